"""Command groups that accept aliases, and suggest a command when an unknown one is typed."""

from collections.abc import Callable
from typing import Any

import typer
from typer.core import TyperCommand, TyperGroup

from tocsin.cli.common.suggestions import find_command_hint, find_similar

HELP_OPTIONS = ["-h", "--help"]

READ_PANEL = "Inspect"
WRITE_PANEL = "Define"
CONTROL_PANEL = "Control"
"""The headings under which a group's help lists its commands."""

ALIASES = {
    "ls": "list",
    "get": "show",
    "describe": "show",
    "inspect": "show",
    "add": "create",
    "new": "create",
    "edit": "update",
    "rm": "delete",
    "remove": "delete",
    "run": "trigger",
    "suspend": "pause",
    "disable": "pause",
    "unpause": "resume",
    "enable": "resume",
    "ack": "acknowledge",
    "job": "jobs",
    "monitor": "monitors",
    "execution": "runs",
    "secret": "secrets",
    "node": "nodes",
    "key": "keys",
    "incident": "incidents",
    "channel": "channels",
    "namespace": "namespaces",
}
"""Alternative command names, hidden from the help. A real command takes precedence."""


class AliasGroup(TyperGroup):
    """A group of CLI commands that can also be called by their aliases."""

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Return the command with this name or alias, or ``None``."""
        return super().get_command(ctx, cmd_name) or super().get_command(
            ctx, ALIASES.get(cmd_name, cmd_name)
        )

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[Any, Any, list[str]]:
        """Resolve a command, adding a suggestion to the error if it is unknown."""
        try:
            return super().resolve_command(ctx, args)
        except typer.TyperException as error:
            if not (word := args[0]).startswith("-"):
                suggestion = self._suggest_command(ctx, word)
                error.message = f"No such command {word!r}."
                error.message += f" Did you mean '{suggestion}'?" if suggestion else ""
            raise

    def _suggest_command(self, ctx: Any, word: str) -> str | None:
        name, is_root = ALIASES.get(word, word), ctx.parent is None
        if hint := find_command_hint("" if is_root else str(self.name), name):
            return f"tocsin {hint}"
        for group, command in self.commands.items() if is_root else ():
            if name in getattr(command, "commands", {}):
                return f"tocsin {group} {name}"
        return find_similar(word, self.commands)


def with_more_help(describe: Callable[[], str]) -> type[TyperCommand]:
    """Return a command class whose help ends with a text that is built only when it is shown."""

    class Command(TyperCommand):
        describe_more = staticmethod(describe)

    return Command


def create_command_group(description: str) -> typer.Typer:
    """Create a subcommand group of ``tocsin`` with alias support and the given help text."""
    return typer.Typer(
        cls=AliasGroup,
        help=description,
        no_args_is_help=True,
        rich_markup_mode=None,
        context_settings={"help_option_names": HELP_OPTIONS},
    )
