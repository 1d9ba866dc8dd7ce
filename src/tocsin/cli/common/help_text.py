"""The help of every command: a ``--help`` that fits one screen, and a complete ``--help-all``."""

import inspect
import re
import shutil
import textwrap
from enum import Enum
from functools import cache
from pathlib import Path
from typing import Annotated, Any, get_args, get_origin

import typer

from tocsin.cli.common.help_summaries import SUMMARIES, Summary
from tocsin.cli.common.lazy_commands import visit_subcommands

HELP_ALL = "--help-all"

_MIN_WIDTH = 60
_MAX_WIDTH = 100
_MAX_NAME_WIDTH = 24
_PLACEHOLDERS = {int: "N", float: "N", Path: "PATH"}


def add_help(command: Any, path: str = "") -> None:
    """Give a command and its subcommands their help, and the option ``--help-all``.

    ``path`` is the words after ``tocsin`` that name the command.
    """
    visit_subcommands(command, lambda name, child: add_help(child, f"{path} {name}".lstrip()))
    command.params.append(_help_all_option())

    def format_help(ctx: Any, _formatter: Any) -> None:
        summary = None if ctx.meta.get(HELP_ALL) else SUMMARIES.get(path)
        # Printed, because a group without arguments would make an error message of what is
        # written to the formatter.
        typer.echo(_format_help(summary, ctx), nl=False)

    command.format_help = format_help


@cache
def _help_all_option() -> Any:
    def show_all(ctx: typer.Context, requested: bool) -> None:
        if requested and not ctx.resilient_parsing:
            ctx.meta[HELP_ALL] = True
            typer.echo(ctx.get_help())
            raise typer.Exit

    holder = typer.Typer(add_completion=False)

    @holder.command()
    def declare(
        # Hidden, because it is the same as --help unless that is short, and then --help names it.
        _all: Annotated[
            bool,
            typer.Option(
                HELP_ALL, callback=show_all, is_eager=True, expose_value=False, hidden=True
            ),
        ] = False,
    ) -> None:
        """Typer builds options only from a function's parameters."""

    return typer.main.get_command(holder).params[0]


def _format_help(summary: Summary | None, ctx: Any) -> str:
    command, formatter = ctx.command, ctx.make_formatter()
    formatter.width = min(max(shutil.get_terminal_size().columns, _MIN_WIDTH), _MAX_WIDTH)
    usage = " ".join(command.collect_usage_pieces(ctx))
    formatter.write_usage(ctx.command_path, re.sub(r"[{}]|(?<=\.\.\.[}\]])\.\.\.", "", usage))
    paragraphs = inspect.cleandoc(command.help or "").split("\n\n")
    examples = [text for text in paragraphs if text.startswith("tocsin ")]
    prose = [text for text in paragraphs if text not in examples]
    for text in [" ".join(prose)] if summary else prose:
        _write_paragraph(formatter, text)
    if summary:
        _write_summary(formatter, command, summary)
    else:
        _write_sections(formatter, ctx)
    lines = [line for text in examples for line in re.split(r"\n(?=tocsin )", text)]
    if lines := [*lines, *(summary.examples if summary else ())]:
        formatter.write("\nExamples:\n")
    for example in lines:
        formatter.write(textwrap.indent(_wrap_command(example, formatter.width - 2), "  ") + "\n")
    if summary:
        _write_paragraph(formatter, f"'{ctx.command_path} {HELP_ALL}' {summary.rest}.")
    elif command.epilog:
        _write_paragraph(formatter, command.epilog)
    elif describe_more := getattr(command, "describe_more", None):
        formatter.write(f"\n{describe_more().strip()}\n")
    return str(formatter.getvalue())


def _write_summary(formatter: Any, command: Any, summary: Summary) -> None:
    subcommands = {
        name: subcommand
        for name, subcommand in getattr(command, "commands", {}).items()
        if not subcommand.hidden
    }
    rows = {
        name: (name, _first_sentence(subcommand.help)) for name, subcommand in subcommands.items()
    }
    rows |= {param.opts[0]: (_format_names(param), param.help or "") for param in command.params}
    arguments = [param.opts[0] for param in command.params if param.param_type_name == "argument"]
    shown = [*arguments, *summary.shown.split()]
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_dl([rows[name] for name in shown], col_max=_MAX_NAME_WIDTH)
    if others := sorted(subcommands.keys() - shown):
        _write_paragraph(formatter, f"Other commands: {', '.join(others)}")


def _write_sections(formatter: Any, ctx: Any) -> None:
    """Write all subcommands, arguments and options, each under its heading."""
    sections: dict[str, list[tuple[str, str]]] = {}

    def add(entry: Any, default_heading: str, name: str, text: str) -> None:
        heading = entry.rich_help_panel
        if not entry.hidden:
            heading = heading if isinstance(heading, str) else default_heading
            sections.setdefault(heading, []).append((name, text))

    subcommands = getattr(ctx.command, "commands", {})
    for name, subcommand in subcommands.items():
        add(subcommand, "Commands", name, _first_sentence(subcommand.help))
    for param in ctx.command.get_params(ctx):
        if param.name != "help":
            heading = f"{param.param_type_name.capitalize()}s"
            add(param, heading, _format_names(param), _describe(param))
    for heading, rows in sections.items():
        with formatter.section(heading):
            formatter.write_dl(rows, col_max=_MAX_NAME_WIDTH)
    hidden = [name for name, subcommand in subcommands.items() if subcommand.hidden]
    if hidden and ctx.meta.get(HELP_ALL):
        _write_paragraph(formatter, f"Also accepted: {', '.join(hidden)}")


def _write_paragraph(formatter: Any, text: str) -> None:
    filled = textwrap.fill(" ".join(text.split()), formatter.width, break_on_hyphens=False)
    formatter.write(f"\n{filled}\n")


def _first_sentence(text: str) -> str:
    return " ".join(re.split(r"(?<=\.)\s", text)[0].split())


def _format_names(param: Any) -> str:
    if param.param_type_name == "argument":
        return str(param.metavar or param.name.upper())
    names = " / ".join(", ".join(opts) for opts in (param.opts, param.secondary_opts) if opts)
    if param.is_flag:
        return names
    kind = param.type_descriptor.annotation
    kind = get_args(kind)[0] if get_origin(kind) is list else kind
    choices = get_args(kind) or [
        member.value for member in getattr(kind, "__members__", {}).values()
    ]
    return f"{names} {param.metavar or '|'.join(choices) or _PLACEHOLDERS.get(kind, 'TEXT')}"


def _describe(param: Any) -> str:
    """Return the help of an argument or option, with its default and its variable."""
    default = param.default.value if isinstance(param.default, Enum) else param.default
    text: str = param.help or ""
    has_default = param.show_default and type(default) in {str, int, float} and default != ""
    if has_default and "Default:" not in text:
        text += f" Default: {default}."
    if param.envvar and param.show_envvar:
        text += f" Variable: {param.envvar}."
    return f"{text} Required." if param.required and param.param_type_name == "option" else text


def _wrap_command(command: str, width: int) -> str:
    """Continue a long command line before an option, so that it can be pasted into a shell."""
    first, *options = re.split(r" (?=--)", command)
    lines = [first]
    for option in options:
        if len(f"{lines[-1]} {option} \\") <= width:
            lines[-1] += f" {option}"
        else:
            lines.append(f"  {option}")
    return " \\\n".join(lines)
