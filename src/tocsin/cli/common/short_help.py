"""A ``--help`` that fits one screen, and the ``--help-all`` that has everything."""

import re
import shutil
import textwrap
from functools import cache
from typing import Annotated, Any

import typer

from tocsin.cli.common.help_summaries import SUMMARIES, Summary
from tocsin.cli.common.lazy_commands import visit_subcommands

HELP_ALL = "--help-all"

_MIN_WIDTH = 60
_MAX_WIDTH = 100
_MAX_NAME_WIDTH = 24


def add_short_help(command: Any, path: str = "") -> None:
    """Add ``--help-all`` to a command and its subcommands, and shorten those with a summary.

    ``path`` is the words after ``tocsin`` that name the command.
    """
    visit_subcommands(command, lambda name, child: add_short_help(child, f"{path} {name}".lstrip()))
    command.params.append(_help_all_option())
    if summary := SUMMARIES.get(path):
        format_all = command.format_help

        def format_help(ctx: Any, formatter: Any) -> None:
            if ctx.meta.get(HELP_ALL):
                format_all(ctx, formatter)
            else:
                # Printed, like Typer's own help: a group without arguments would make an error
                # message of what is written to the formatter.
                typer.echo(_format_summary(summary, ctx), nl=False)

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


def _format_summary(summary: Summary, ctx: Any) -> str:
    command, formatter = ctx.command, ctx.make_formatter()
    formatter.width = min(max(shutil.get_terminal_size().columns, _MIN_WIDTH), _MAX_WIDTH)
    command.format_usage(ctx, formatter)
    paragraphs = command.help.split("\n\n")
    examples = [text for text in paragraphs if text.startswith("tocsin ")]
    _write_paragraph(formatter, " ".join(text for text in paragraphs if text not in examples))

    subcommands = getattr(command, "commands", {})
    rows = {
        name: (name, _first_sentence(subcommand.help)) for name, subcommand in subcommands.items()
    }
    rows |= {param.opts[0]: _describe(param) for param in command.params}
    arguments = [param.opts[0] for param in command.params if param.param_type_name == "argument"]
    shown = [*arguments, *summary.shown.split()]
    formatter.write_paragraph()
    with formatter.indentation():
        formatter.write_dl([rows[name] for name in shown], col_max=_MAX_NAME_WIDTH)
    if others := sorted(subcommands.keys() - shown):
        _write_paragraph(formatter, f"Other commands: {', '.join(others)}")

    formatter.write("\nExamples:\n")
    for example in [*examples, *summary.examples]:
        formatter.write(textwrap.indent(_wrap_command(example, formatter.width - 2), "  ") + "\n")
    _write_paragraph(formatter, f"'{ctx.command_path} {HELP_ALL}' {summary.rest}.")
    return str(formatter.getvalue())


def _write_paragraph(formatter: Any, text: str) -> None:
    filled = textwrap.fill(" ".join(text.split()), formatter.width, break_on_hyphens=False)
    formatter.write(f"\n{filled}\n")


def _first_sentence(text: str) -> str:
    return re.split(r"(?<=\.)\s", text)[0]


def _describe(param: Any) -> tuple[str, str]:
    if param.param_type_name == "argument":
        return param.metavar or param.name.upper(), param.help or ""
    value = "" if param.is_flag else param.metavar or "N"  # Only numbers lack a placeholder.
    return f"{', '.join(param.opts)} {value}".rstrip(), param.help or ""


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
