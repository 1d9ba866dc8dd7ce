"""Command groups that accept aliases, and suggest a command when an unknown one is typed."""

from collections.abc import Callable
from difflib import get_close_matches
from typing import Any

import typer
from typer.core import TyperCommand, TyperGroup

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
    "execution": "executions",
    "secret": "secrets",
    "node": "nodes",
    "key": "keys",
    "incident": "incidents",
    "channel": "channels",
    "namespace": "namespaces",
}
"""Alternative command names, hidden from the help. A real command takes precedence."""

COMMAND_HINTS = {
    "logs": "executions logs JOB",
    "history": "executions list JOB",
    "ps": "jobs list",
    "start": "jobs resume JOB' or 'tocsin jobs trigger JOB",
    "stop": "jobs stop JOB",
    "kill": "jobs stop JOB",
    "abort": "jobs stop JOB",
}
"""The command to suggest when a user types a command name from another tool."""

MONITOR_COMMAND_HINTS = {
    "logs": "monitors output MONITOR",
    "history": "monitors reports MONITOR",
    "ping": "monitors trigger MONITOR --status succeeded",
    "start": "monitors resume MONITOR",
    "stop": "monitors pause MONITOR' or 'tocsin monitors cancel MONITOR",
}
"""The command to suggest for an unknown subcommand of ``tocsin monitors``."""

OPTION_HINTS = {
    "-o": "--json",
    "--output": "--json",
    "--format": "--json",
    "--schedule": "--cron",
    "--interval": "--every",
    "--uri": "--url",
    "--data": "--body",
    "--message-body": "--body",
    "--http-method": "--method",
}
"""Other tools' option names, mapped to Tocsin's."""


class AliasGroup(TyperGroup):
    """A group of CLI commands that can also be called by their aliases."""

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Return the command with this name or alias, or ``None``."""
        found = super().get_command(ctx, cmd_name) or super().get_command(
            ctx, ALIASES.get(cmd_name, cmd_name)
        )
        if found is not None:
            hide_flag_metavars(found)
        return found

    def resolve_command(self, ctx: Any, args: list[str]) -> tuple[Any, Any, list[str]]:
        """Resolve a command, adding a suggestion to the error if it is unknown."""
        try:
            return super().resolve_command(ctx, args)
        except typer.TyperException as error:
            if suggestion := self._suggest_command(ctx, args[0]):
                error.message = f"No such command {args[0]!r}. Did you mean 'tocsin {suggestion}'?"
            raise

    def _suggest_command(self, ctx: Any, word: str) -> str | None:
        if self.name == "monitors":
            return MONITOR_COMMAND_HINTS.get(word)
        if word in COMMAND_HINTS or ctx.parent is not None:
            return COMMAND_HINTS.get(word)
        name = ALIASES.get(word, word)
        groups = (
            group for group, command in self.commands.items() if name in _get_subcommands(command)
        )
        return next((f"{group} {name}" for group in groups), None)


def with_more_help(describe: Callable[[], str]) -> type[TyperCommand]:
    """Return a command class whose help ends with a text that is built only when it is shown."""

    class Command(TyperCommand):
        def format_help(self, ctx: Any, formatter: Any) -> None:
            super().format_help(ctx, formatter)
            typer.echo(describe())

    return Command


def create_command_group(description: str) -> typer.Typer:
    """Create a subcommand group of ``tocsin`` with alias support and the given help text."""
    return typer.Typer(
        cls=AliasGroup,
        help=description,
        no_args_is_help=True,
        rich_markup_mode="rich",
        context_settings={"help_option_names": HELP_OPTIONS},
    )


def _get_subcommands(group: Any) -> Any:
    return getattr(group, "commands", {})


def get_all_params(command: Any) -> Any:
    """Return a command's options and arguments, including ``--help``."""
    # The help option is created once and cached, so the context must supply its names.
    return command.get_params(typer.Context(command, help_option_names=HELP_OPTIONS))


def hide_flag_metavars(command: Any) -> None:
    """In a command's help, show no value placeholder for options that take no value."""
    for option in get_all_params(command):
        if getattr(option, "is_flag", False) and option.metavar is None:
            option.metavar = ""


def suggest_option(name: str, option_names: list[str]) -> str | None:
    """Return the valid option most similar to a mistyped one, or ``None``."""
    if (suggestion := OPTION_HINTS.get(name)) in option_names:
        return suggestion
    return next(iter(get_close_matches(name, option_names, n=1)), None)
