"""Running a command, and mapping its errors to messages and exit codes."""

import sys
from collections.abc import Sequence
from typing import Any

import typer

from tocsin.cli.common.failure import CommandFailed, ExitCode
from tocsin.cli.common.suggestions import suggest_option
from tocsin.standalone.cron_quotes import NEEDS_QUOTES, is_split_cron


def run_command(command: Any, args: Sequence[str], *, name: str = "tocsin") -> int:
    """Run a command and return its exit code.

    Errors are printed on standard error; only bugs produce a traceback.
    """
    _replace_unencodable_characters()
    exit_code = _run(command, args, name)
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except BrokenPipeError:  # Python would report it at exit
            from tocsin.cli.display.terminal import discard_output

            discard_output(stream)
    return exit_code


def _run(command: Any, args: Sequence[str], name: str) -> int:
    try:
        result = command.main(args=list(args), prog_name=name, standalone_mode=False)
    except CommandFailed as failure:
        if failure.hint is None and failure.compute_hint is not None:
            failure.hint = failure.compute_hint()
        _print_failure(failure)
        return int(failure.exit_code)
    except typer.TyperException as error:
        return _print_usage_error(error, args)
    except typer.Abort, KeyboardInterrupt:
        print(file=sys.stderr)
        return int(ExitCode.INTERRUPTED)
    return result if isinstance(result, int) else int(ExitCode.OK)


def _replace_unencodable_characters() -> None:
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="replace")


def _print_failure(failure: CommandFailed) -> None:
    from tocsin.cli.display.output import error_console  # A server does without Rich.

    console = error_console()
    console.print("[bold red]Error:[/]", end=" ")
    console.print(failure.message, markup=False)
    for line in failure.details:
        console.print(f"  {line}", markup=False)
    if failure.hint:
        console.print(failure.hint, markup=False, style="dim")


def _has_split_cron(args: Sequence[str]) -> bool:
    for index, word in enumerate(args):
        if word.startswith("--cron="):
            return is_split_cron(word.removeprefix("--cron="), args[index + 1 :])
        if word == "--cron" and args[index + 1 :]:
            return is_split_cron(args[index + 1], args[index + 2 :])
    return False


def _print_usage_error(error: typer.TyperException, args: Sequence[str]) -> int:
    message = NEEDS_QUOTES if _has_split_cron(args) else error.format_message()
    context = getattr(error, "ctx", None)
    if context is not None and hasattr(error, "possibilities"):  # an option that does not exist
        option_names = [
            flag for option in context.command.get_params(context) for flag in option.opts
        ]
        name = str(getattr(error, "option_name", ""))
        suggestion = suggest_option(name, option_names)
        message = f"No such option: {name}"
        message += f". Did you mean {suggestion}?" if suggestion else ""
    if message.strip():  # empty if no command was given and the help was shown
        hint = f"Try '{context.command_path} --help'." if context is not None else None
        _print_failure(CommandFailed(message, hint=hint))
    return error.exit_code
