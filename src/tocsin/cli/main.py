"""The ``tocsin`` entry point. Its commands are listed in ``registry``.

Commands import their dependencies lazily, so ``tocsin --help`` and the client commands never load
the engine, the database or the web framework.
"""

import os
import sys
from collections.abc import Sequence
from functools import cache, partial
from typing import Annotated, Any

import typer

from tocsin.cli.common.groups import HELP_OPTIONS, AliasGroup
from tocsin.cli.common.help_text import add_help
from tocsin.cli.common.identity import clear_identity_options, set_identity_options
from tocsin.cli.common.identity_options import Key, Namespace
from tocsin.cli.common.lazy_commands import LazyCommands
from tocsin.cli.common.plain_values import skip_needless_conversions
from tocsin.cli.common.repeats import add_repeat_warnings
from tocsin.cli.common.running import run_command
from tocsin.cli.registry import COMMANDS

EPILOG = (
    "Exit codes: 0 done · 1 failed · 2 wrong usage or a refused definition · "
    "3 server not reachable · 4 not found · 5 conflict · 6 not allowed · "
    "7 apply --check: something differs · 130 interrupted by Ctrl-C"
)


class _RootGroup(AliasGroup):
    """The top-level command group, which loads a command only when it is used."""

    commands: Any

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        self.commands = LazyCommands(
            {name: partial(entry.load, name) for name, entry in COMMANDS.items()}
        )

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[Any, Any, list[str]]:
        name, command, rest = super().resolve_command(ctx, args)
        if name == "serve":
            from tocsin.cli.host.serve import build_serve_command

            command = build_serve_command()
        return name, command, rest


app = typer.Typer(
    cls=_RootGroup,
    help="Tocsin runs jobs on schedule, monitors cron jobs, and alerts you when they fail.",
    epilog=EPILOG,
    no_args_is_help=True,
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
    context_settings={"help_option_names": HELP_OPTIONS},
)


def _print_version(requested: bool) -> None:
    if requested:
        from tocsin.cli.host.version import version

        version()
        raise typer.Exit


@app.callback()
def _handle_global_options(
    _version: Annotated[
        bool,
        typer.Option(
            "--version", help="Print the version.", is_eager=True, callback=_print_version
        ),
    ] = False,
    server: Annotated[
        str | None,
        typer.Option("--server", help="URL of the server. Also accepted after the command."),
    ] = None,
    key: Key = None,
    namespace: Namespace = None,
) -> None:
    clear_identity_options()
    set_identity_options({"key": key, "namespace": namespace})
    if server is not None:
        # The default of each command's --server.
        os.environ["TOCSIN_SERVER"] = server


def show_help(
    words: Annotated[
        list[str] | None, typer.Argument(metavar="COMMAND...", help="Such as: channels set.")
    ] = None,
) -> None:
    """Show the help of a command."""
    # Only names are passed on, so that a command cannot take --help as a value and run.
    command, path = _build_root_command(), []
    for word in words or ():
        if word.startswith("-") or not hasattr(command, "commands"):
            break
        path.append(word)
        command = command.get_command(None, word)
    raise typer.Exit(run([*path, "--help"]))


def main() -> None:
    """Run the command given in ``sys.argv`` and exit with its exit code."""
    # httpx would load its own command line, which makes each of ours a fifth slower.
    sys.modules.setdefault("httpx._main", None)  # type: ignore[arg-type]
    sys.exit(run(sys.argv[1:]))


def run(args: Sequence[str]) -> int:
    """Run a command and return its exit code."""
    try:
        return run_command(_build_root_command(), args)
    finally:
        clear_identity_options()


@cache
def _build_root_command() -> Any:
    command = typer.main.get_command(app)
    skip_needless_conversions(command)
    add_repeat_warnings(command)
    add_help(command)
    return command
