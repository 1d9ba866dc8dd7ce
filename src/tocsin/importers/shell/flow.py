"""The control flow of a shell script: pipelines, ``&&``, ``||``, ``!``, braces and ``if``."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from tocsin.importers.errors import Untranslatable
from tocsin.importers.shell.parser import Command


@dataclass(kw_only=True, slots=True)
class Statement:
    """A pipeline, an ``if``, or a group in braces, which is an ``if`` without a condition."""

    operator: str
    """The shell operator before it."""
    negated: bool = False
    pipeline: list[Command] = field(default_factory=list)
    """For an ``if`` or a group: the redirections and filters of its output."""
    condition: Sequence[Statement] = ()
    body: Sequence[Statement] = ()
    otherwise: Sequence[Statement] = ()


class ScriptExit(Exception):
    """The script has ended, through ``exit`` or ``set -e``."""

    def __init__(self, *, succeeded: bool) -> None:
        super().__init__()
        self.succeeded = succeeded


def parse_statements(commands: Sequence[Command]) -> list[Statement]:
    """Nest a script's commands; raises ``Untranslatable`` if a block is not closed."""
    return _read_until(deque(commands))


def iter_commands(statements: Sequence[Statement]) -> Iterator[Command]:
    """Yield the commands of all branches, in the order of the script."""
    for statement in statements:
        yield from iter_commands([*statement.condition, *statement.body, *statement.otherwise])
        yield from statement.pipeline


def _take_keyword(rest: deque[Command], keyword: str) -> bool:
    if not rest or rest[0].words[:1] != [keyword]:
        return False
    command = rest.popleft()
    if command.words[1:] or command.redirects or keyword in {"fi", "}"}:
        rest.appendleft(Command(";", command.words[1:], command.redirects))
    return True


def _read_until(rest: deque[Command], *ends: str) -> list[Statement]:
    statements = []
    while rest and not (rest[0].words and rest[0].words[0] in ends):
        statement = Statement(operator=rest[0].operator, negated=_take_keyword(rest, "!"))
        if _take_keyword(rest, "if"):
            _read_branches(rest, statement)
        elif _take_keyword(rest, "{"):
            statement.body = _read_until(rest, "}")
            _take_keyword(rest, "}")
        while rest and (not statement.pipeline or rest[0].operator == "|"):
            statement.pipeline.append(_read_command(rest))
        statements.append(statement)
    if ends and not (rest and statements):
        raise Untranslatable(f"it has a block without commands or without '{ends[0]}'")
    return statements


def _read_branches(rest: deque[Command], statement: Statement) -> None:
    statement.condition = _read_until(rest, "then")
    _take_keyword(rest, "then")
    statement.body = _read_until(rest, "fi", "elif", "else")
    if _take_keyword(rest, "elif"):
        statement.otherwise = [Statement(operator=";")]
        _read_branches(rest, statement.otherwise[0])
        return
    if _take_keyword(rest, "else"):
        statement.otherwise = _read_until(rest, "fi")
    _take_keyword(rest, "fi")


def _read_command(rest: deque[Command]) -> Command:
    """Take one command. Between ``[[`` and ``]]``, operators are words."""
    command = rest.popleft()
    words, redirects = list(command.words), list(command.redirects)
    while rest and words[:1] == ["[["] and words[-1] != "]]":
        part = rest.popleft()
        words += [part.operator, *part.words]
        redirects += part.redirects
    return replace(command, words=words, redirects=redirects)


class Flow(ABC):
    """Follows the branches that a shell would take. A subclass gives each command's result."""

    errexit = False
    pipefail = False
    succeeded = True
    """The result of the last statement."""

    @abstractmethod
    def execute(self, command: Command) -> bool:
        """Return whether a command succeeds, or raise ``ScriptExit``."""

    def set_options(self, options: Sequence[str]) -> None:
        """Apply the arguments of ``set``."""
        for previous, option in zip(["", *options], options, strict=False):
            if option == "pipefail":
                self.pipefail = previous.startswith("-")
            elif option == "errexit":
                self.errexit = previous.startswith("-")
            elif option.startswith(("-", "+")) and "e" in option:
                self.errexit = option[0] == "-"

    def run(self, statements: Sequence[Statement], *, is_tested: bool = False) -> bool:
        """Return the last result. ``set -e`` ignores a failure that ``is_tested``."""
        following = [statement.operator for statement in statements[1:]]
        for statement, after in zip(statements, [*following, ";"], strict=False):
            if statement.operator == ("||" if self.succeeded else "&&"):
                continue
            tested = is_tested or statement.negated or after != ";"
            self.succeeded = self._run_statement(statement, is_tested=tested) != statement.negated
        return self.succeeded or not statements

    def _run_statement(self, statement: Statement, *, is_tested: bool) -> bool:
        if statement.body:
            if statement.pipeline[1:]:
                raise Untranslatable("it pipes the output of several commands")
            holds = self.run(statement.condition, is_tested=True)
            return self.run(statement.body if holds else statement.otherwise, is_tested=is_tested)
        results = [self.execute(command) for command in statement.pipeline]
        succeeded = all(results if self.pipefail else results[-1:])
        if self.errexit and not (succeeded or is_tested):
            raise ScriptExit(succeeded=False)
        return succeeded
