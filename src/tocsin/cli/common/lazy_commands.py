"""Commands that are built on first use, because building all takes longer than running one."""

from collections.abc import Callable, Iterator, Mapping
from copy import copy
from functools import partial
from typing import Any, TypeAlias

import typer
from typer.models import CommandInfo

Visitor: TypeAlias = Callable[[str, Any], None]
"""A function of a command's name and the command."""


class LazyCommands(Mapping[str, Any]):
    """The ``commands`` of a group, each of which is built when it is first looked up."""

    def __init__(self, builders: Mapping[str, Callable[[], Any]]) -> None:
        self._builders = builders
        self._built: dict[str, Any] = {}
        self._visitors: list[Visitor] = []

    def __getitem__(self, name: str) -> Any:
        if name not in self._built:
            command = self._builders[name]()
            for visitor in self._visitors:
                visitor(name, command)
            self._built[name] = command
        return self._built[name]

    def __contains__(self, name: object) -> bool:
        return name in self._builders

    def __iter__(self) -> Iterator[str]:
        return iter(self._builders)

    def __len__(self) -> int:
        return len(self._builders)

    def visit(self, visitor: Visitor) -> None:
        """Call ``visitor`` for each command: now if it is built, otherwise when it is."""
        self._visitors.append(visitor)
        for name, command in self._built.items():
            visitor(name, command)


def visit_subcommands(command: Any, visitor: Visitor) -> None:
    """Call ``visitor`` for each direct subcommand before its use, without building any."""
    subcommands = getattr(command, "commands", {})
    if isinstance(subcommands, LazyCommands):
        subcommands.visit(visitor)
    else:
        for name, subcommand in subcommands.items():
            visitor(name, subcommand)


def build_command(info: CommandInfo) -> Any:
    """Build a command from its declaration."""
    return typer.main.get_command_from_info(
        info, pretty_exceptions_short=True, rich_markup_mode=None
    )


def build_group(app: typer.Typer, name: str, panel: str, *, hidden: bool) -> Any:
    """Build a group whose commands are built on first use. ``panel`` is its heading in the help."""
    without_commands = copy(app)
    without_commands.registered_commands = []
    group: Any = typer.main.get_group(without_commands)
    group.name, group.rich_help_panel, group.hidden = name, panel, hidden
    commands = {_name_of(info): partial(build_command, info) for info in app.registered_commands}
    subgroups = {word: partial(group.commands.get, word) for word in group.commands}
    group.commands = LazyCommands(commands | subgroups)
    return group


def _name_of(info: Any) -> str:
    return info.name or typer.main.get_command_name(info.callback.__name__)
