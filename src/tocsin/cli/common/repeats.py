"""Warnings about repeated options, of which Typer silently keeps the last."""

from typing import Any

from tocsin.cli.common.lazy_commands import visit_subcommands
from tocsin.standalone.repeats import warn_about_repeats


def add_repeat_warnings(command: Any) -> None:
    """Make a command and its subcommands warn if an option that takes one value gets several."""
    visit_subcommands(command, lambda _, subcommand: add_repeat_warnings(subcommand))
    make_plain_parser = command.make_parser

    def make_parser(ctx: Any) -> Any:
        parser = make_plain_parser(ctx)
        parse_silently = parser.parse_args

        def parse_args(args: list[str]) -> Any:
            values, rest, given = parse_silently(args)
            warn_about_repeats(
                param.opts[0]
                for param in given
                if not (param.multiple or getattr(param, "is_flag", False))
            )
            return values, rest, given

        if not ctx.resilient_parsing:  # Shell completion must print nothing.
            parser.parse_args = parse_args
        return parser

    command.make_parser = make_parser
