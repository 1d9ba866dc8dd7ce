"""Find out for which responses a script succeeds, by following it once for each status."""

import re
from collections import ChainMap
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import groupby
from typing import override

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import COMPUTED, format_placeholders
from tocsin.importers.shell.calls import STATUS, HttpCall, check_output_files
from tocsin.importers.shell.conditions import evaluate_test, is_test
from tocsin.importers.shell.flow import Flow, ScriptExit, Statement, iter_commands
from tocsin.importers.shell.parser import ASSIGNMENT, Command, WordExpander, parse_script
from tocsin.importers.targets import NETWORK_ERRORS
from tocsin.standalone.cron.commands import basename

LOGGING = frozenset({":", "true", "echo", "printf", "date", "logger"})
MAX_TESTED_LENGTH = 8_192
"""Characters that may follow a request whose status is tested, and that variables may add there."""

_STATUSES = range(200, 600)
_VIEWERS = frozenset({"cat", "head", "tail", "jq"})
_FILTERS = _VIEWERS | {"logger", "tee", "ts"}
_OTHER_VIEWER = re.compile(r"sed (?:-e )?\$ ?d|python3? -m json\.tool")
_HERE_STRING = re.compile(r'([^<|]*)<<< *("[^"]*")')
_LAST_LINE = re.compile(
    r"""\$\((?:echo|printf ['"]%s(?:\\n)?['"]) "\$\{?(\w+)\}?" *\| *tail -(?:n ?)?1 *\)"""
    r"|\$\{(\w+)##\*\$'\\n'\}"
)
_LAST_DIGITS = re.compile(r"\$\{(\w+): -3\}")
_SUBSTRING = re.compile(r"\$\{\w+(?:[%#](?:\$'\\n'|[^$`])*|:\d*:-?\d+)\}")


def unsupported_command_error(program: str) -> Untranslatable:
    """Return the error for a command that a job cannot replace."""
    if basename(program) in {"curl", "wget"}:
        return Untranslatable("it makes more than one request")
    if assignment := ASSIGNMENT.fullmatch(program):
        return Untranslatable(f"it sets {assignment[1]} for a command")
    return Untranslatable(f"it also runs '{basename(format_placeholders(program))[:60]}'")


def check_redirects(command: Command, expander: WordExpander) -> list[str]:
    """Return a note for each log that a command writes, and refuse any other file."""
    return [
        comment
        for operator, file in command.redirects
        for comment in check_output_files([expander.expand(file)], errors_only=operator[0] == "2")
    ]


class ResponseHandling(Flow):
    """The statements of a script from its request on."""

    def __init__(
        self, statements: Sequence[Statement], before: Flow, variables: ChainMap[str, str]
    ) -> None:
        self._statements = statements
        self._request, *self._later = iter_commands(statements)
        self._request_succeeds = False
        self._before = before
        self._variables = variables.new_child()
        self._expander = _ResponseExpander(self._variables)

    def apply(self, call: HttpCall, variable: str, fallback: str | None) -> HttpCall:
        """Return the call with the script's failures; raise ``Untranslatable`` if it does more.

        ``variable`` receives the request's output, if there is one. ``fallback`` is the text that
        ``|| echo`` appends to it after a failure.
        """
        self._variables[variable] = COMPUTED
        for command in self._later:
            call = call.with_comments(*self._require_only_logging(command))
        output = call.output

        def succeeds(status: int) -> bool:
            failed = not status or f"{status // 100}xx" in call.fails_on
            text = output.replace(STATUS, f"{status:03}") + ((failed and fallback) or "")
            return self._follow(
                {variable: text.rstrip("\n")}, ok=not failed or fallback is not None
            )

        def passes_test(status: int) -> bool:
            passes = succeeds(status)
            # A long variable that is used often would be expanded again for each status.
            _check_tested_length(self._expander.substituted_length)
            return passes

        if STATUS in output and variable and any(map(is_test, self._later)):
            _check_tested_length(sum(len(word) for later in self._later for word in later.words))
            accepted = set(filter(passes_test, _STATUSES))
            if not accepted:
                raise Untranslatable("no status passes its test")
            if rejected := _format_ranges(set(_STATUSES) - accepted):
                errors = [] if succeeds(0) else NETWORK_ERRORS
                return replace(call, success=_format_ranges(accepted), fails_on=errors + rejected)
        succeeds(200)  # Refuses a test of the body, which a failed request may not reach.
        return replace(call, fails_on=[]) if succeeds(0) else call

    def _follow(self, captured: dict[str, str], *, ok: bool) -> bool:
        self._variables.maps[0] = captured
        self._expander = _ResponseExpander(self._variables)
        self._request_succeeds, self.succeeded = ok, True
        self.errexit, self.pipefail = self._before.errexit, self._before.pipefail
        try:
            return self.run(self._statements)
        except ScriptExit as end:
            return end.succeeded

    @override
    def execute(self, command: Command) -> bool:
        if command is self._request:
            return self._request_succeeds
        if is_test(command):
            return evaluate_test(command, self._expander)
        if self._assign(command):
            return True
        program, *arguments = self._expander.expand_all(command.words) or [":"]
        if program == "exit":
            keeps_result = command.words[1:] in ([], ["$?"])
            raise ScriptExit(succeeded=self.succeeded if keeps_result else arguments == ["0"])
        if program == "set":
            self.set_options(arguments)
        return basename(program) != "false"

    def _assign(self, command: Command) -> bool:
        match = ASSIGNMENT.fullmatch(command.words[0]) if len(command.words) == 1 else None
        if match:
            self._variables[match[1]] = self._expander.expand(match[2])
        return bool(match)

    def _require_only_logging(self, command: Command) -> list[str]:
        """Return notes about a command that only logs, tests or exits; refuse any other."""
        if command.operator == "&":
            raise Untranslatable(
                "an unquoted '&' ends the command; quote the URL if it is part of it"
            )
        comments = check_redirects(command, self._expander)
        words = self._expander.expand_all(command.words) or [":"]
        if is_test(command) or self._assign(command) or _is_viewer(words):
            return comments
        program = basename(words[0])
        allowed = _FILTERS if command.operator == "|" else {*LOGGING, "exit", "false", "set"}
        if program not in allowed:
            raise unsupported_command_error(words[0])
        if program == "tee":
            comments += check_output_files(word for word in words[1:] if not word.startswith("-"))
        elif program in {"echo", "printf", "logger"}:
            comments.append(
                f"'{program}' is dropped; Tocsin records each result and alerts on failures"
            )
        return comments


class _ResponseExpander(WordExpander):
    """Also expands what splits a captured response into its status and its body."""

    @override
    def _compute(self, part: str) -> str:
        if part.startswith("$(") and (here := _HERE_STRING.fullmatch(part[2:-1])):
            part = f"$(echo {here[2]} | {here[1]})"
        if found := _LAST_LINE.fullmatch(part):
            return self.expand(f"${found[1] or found[2]}").rpartition("\n")[2]
        if found := _LAST_DIGITS.fullmatch(part):
            digits = self.expand(f"${found[1]}")[-3:]
            return digits if digits.isdigit() else COMPUTED
        if _SUBSTRING.fullmatch(part) or (
            part.startswith("$(") and all(map(self._only_prints, parse_script(part[2:-1])))
        ):
            return COMPUTED
        return super()._compute(part)

    def _only_prints(self, command: Command) -> bool:
        words = self.expand_all(command.words) or [":"]
        check_redirects(command, self)
        return words[0] in LOGGING or _is_viewer(words)


def _check_tested_length(length: int) -> None:
    if length > MAX_TESTED_LENGTH:
        raise Untranslatable(f"it has over {MAX_TESTED_LENGTH:,} characters after its request")


def _is_viewer(words: Sequence[str]) -> bool:
    program = basename(words[0])
    if program == "jq" and any(re.match(r"-\w*e|--exit", word) for word in words[1:]):
        raise Untranslatable("it checks the response with jq")
    return program in _VIEWERS or bool(_OTHER_VIEWER.fullmatch(" ".join(words)))


def _format_ranges(statuses: Iterable[int]) -> list[str]:
    groups = groupby(enumerate(sorted(statuses)), lambda pair: pair[1] - pair[0])
    ranges = ([status for _, status in group] for _, group in groups)
    return [f"{first}-{rest[-1]}" if rest else str(first) for first, *rest in ranges]
