"""Recognize scripts whose only effect, apart from logging, is one HTTP request."""

import json
import posixpath
import re
from collections import ChainMap
from collections.abc import Mapping, MutableMapping, Sequence
from dataclasses import replace
from typing import cast, override

from tocsin.importers.errors import Untranslatable
from tocsin.importers.references import COMPUTED, PLACEHOLDER, naming_all_missing, require_resolved
from tocsin.importers.shell.calls import HttpCall
from tocsin.importers.shell.conditions import evaluate_test, is_test
from tocsin.importers.shell.curl import read_curl
from tocsin.importers.shell.flow import Flow, ScriptExit, Statement, iter_commands, parse_statements
from tocsin.importers.shell.parser import ASSIGNMENT, Command, WordExpander, parse_script
from tocsin.importers.shell.response import (
    LOGGING,
    ResponseHandling,
    check_redirects,
    unsupported_command_error,
)
from tocsin.importers.shell.wget import read_wget
from tocsin.standalone.cron.commands import basename

MAX_WRAPPERS = 20

SHELLS = frozenset({"sh", "bash", "ash", "dash"})
_SHELL_OPTIONS = re.compile(r"(?:-[eux]*o \w+ |-[eulx]+ )*-[eulx]*c[eulx]*(?: --)?")
_WRAPPERS = {
    "busybox": ((), 0),
    "chronic": ((), 0),
    "env": ((), 0),
    "exec": ((), 0),
    "flock": (("-w", "-E", "--timeout", "--wait", "--conflict-exit-code"), 1),
    "ionice": (("-c", "-n", "--class", "--classdata"), 0),
    "nice": (("-n", "--adjustment"), 0),
    "nohup": ((), 0),
    "timeout": (("-k", "-s", "--kill-after", "--signal"), 1),
}
"""For each program that runs another: its options that take a value, and its operand count."""

_READERS = {"curl": read_curl, "wget": read_wget}
_MENTIONS_CLIENT = re.compile(r"\b(?:curl|wget)\b", re.IGNORECASE)
_CAPTURE = re.compile(r'([A-Za-z_]\w*)=("?)\$\(([^()]*)\)\2', re.ASCII)
_INSTALL_CLIENT = re.compile(
    r"(?:apk|apt-get|apt)(?: -\S+)* (?:update|add|install)"
    r"(?: (?:-\S+|curl|wget|jq|ca-certificates))*"
)
_PROXY_VARIABLES = ("http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY")


def parse_script_call(
    text: str,
    environment: Mapping[str, str],
    *,
    shell_options: str = "",
    keeps_files: bool = True,
    depth: int = 0,
) -> HttpCall | None:
    """Return the request that a script makes, or ``None`` if it runs neither curl nor wget.

    ``keeps_files`` is false on a machine that is discarded after the run.
    Raises ``Untranslatable`` if a job cannot replace the script.
    """
    interpreter = _ScriptInterpreter(environment, depth, keeps_files=keeps_files)
    interpreter.set_options(shell_options.split())
    try:
        return interpreter.find_http_call(parse_statements(parse_script(text)))
    except Untranslatable:
        if _MENTIONS_CLIENT.search(text):
            raise
        return None


def is_only_logging(text: str) -> bool:
    """Return whether a script certainly does nothing but print."""
    expander = WordExpander({})
    try:
        commands = parse_script(text)
        # The expansion fails for a command substitution that could have an effect.
        words = [list(map(expander.expand, command.words)) for command in commands]
    except Untranslatable:
        return False
    return not any(command.redirects for command in commands) and all(
        word[0] in LOGGING for word in words
    )


def parse_argv_call(
    words: Sequence[str], environment: Mapping[str, str], depth: int = 0
) -> HttpCall | None:
    """Return the HTTP request made by an argument list that runs curl or wget, or ``None``.

    Raises ``Untranslatable`` if a job cannot replace the command.
    """
    if depth > MAX_WRAPPERS:
        raise Untranslatable(f"it nests more than {MAX_WRAPPERS} wrapper commands")
    program = basename(words[0]) if words else ""
    if program in SHELLS and _SHELL_OPTIONS.fullmatch(options := " ".join(words[1:-1])):
        return parse_script_call(words[-1], environment, shell_options=options, depth=depth + 1)
    if program in _WRAPPERS:
        return _parse_wrapped_command(program, words[1:], environment, depth + 1)
    if program not in _READERS:
        return None
    if any(COMPUTED in word for word in words):
        raise Untranslatable(
            "its request is computed on each run; for a date, write the job with {{ fire_time }}"
        )
    with naming_all_missing(words):
        call = _READERS[program](words[1:])
    return call.with_comments(
        *(
            f"{name} is not imported; the job uses the nodes' proxy"
            for name in _PROXY_VARIABLES
            if name in environment
        )
    )


def _parse_wrapped_command(
    program: str, words: Sequence[str], environment: Mapping[str, str], depth: int
) -> HttpCall | None:
    """Return the HTTP request of a command run through a wrapper like ``flock`` or ``timeout``.

    The wrapper's lock or time limit becomes the job's overlap policy or timeout.
    """
    valued, operands = _WRAPPERS[program]
    start = 0
    while start < len(words) and words[start].startswith("-") and program != "env":
        start += 2 if words[start] in valued else 1
    own, wrapped = words[: start + operands], list(words[start + operands :])
    if program == "flock" and wrapped[:1] == ["-c"]:
        wrapped.insert(0, "sh")
    call = parse_argv_call(wrapped, environment, depth)
    if call is None and any(map(_MENTIONS_CLIENT.search, wrapped)):
        raise unsupported_command_error(wrapped[0])
    if call is not None and program == "flock":
        options = " ".join(own[:-1])
        skips = re.search(r"(?<!\S)(?:-[a-z]*n|--nb|--non)", options)
        if wait := re.search(r"(?<!\S)(?:-w|--wait|--timeout)[ =]?(\S+)", options):
            if wait[1] != "0":
                call = call.with_comments(f"flock waited up to {wait[1]} s; the job does not wait")
            skips = wait
        return replace(call, overlap="skip" if skips else "queue").with_comments(
            f"`overlap` replaces the lock {own[-1]}, but does not exclude other jobs that use it"
        )
    if call is not None and program == "timeout":
        return call.with_time_limit(f"{own[-1]}s" if own[-1][-1:].isdigit() else own[-1])
    return call


def _discard_download(words: list[str]) -> list[str]:
    """Return a command in which curl writes its response to no file."""
    if words[:1] != ["curl"]:
        return words
    return [
        "/dev/null" if option in {"-o", "--output"} and word not in {"-", "/dev/stdout"} else word
        for option, word in zip(["", *words], words, strict=False)
    ]


class _ScriptInterpreter(Flow):
    """Extracts the HTTP request from a shell script that otherwise only does setup and logging."""

    def __init__(self, environment: Mapping[str, str], depth: int, *, keeps_files: bool) -> None:
        # A ChainMap writes only to its first mapping.
        self._exported = ChainMap({}, cast("MutableMapping[str, str]", environment))
        self._variables = self._exported.new_child()
        self._expander = WordExpander(self._variables)
        self._depth = depth
        self._comments: list[str] = []
        self._delay = ""
        self._directory = ""
        self._env_files: list[str] = []
        self._keeps_files = keeps_files
        self._assumed_set: set[str] = set()
        """The placeholders of the unresolved variables that guards have tested."""

    def find_http_call(self, statements: list[Statement]) -> HttpCall | None:
        index = 0
        while index < len(statements):
            statement, start = statements[index], index
            index += 1
            if statement.operator not in {";", "&&"} or statement.negated:
                operator = "!" if statement.negated else statement.operator
                raise Untranslatable(f"it has '{operator}' before the request")
            if statement.body or is_test(statement.pipeline[0]):
                while index < len(statements) and statements[index].operator != ";":
                    index += 1
                self._pass_guard(statements[start:index])
            elif call := self._read_request(statements, start):
                return self._add_setup(call)
            else:
                for command in statement.pipeline:
                    self._apply_setup(command)
        return None

    def _read_request(self, statements: list[Statement], index: int) -> HttpCall | None:
        """If a statement makes a request, return that as the rest of the script judges it."""
        command, variable, fallback = self._split_capture(statements[index].pipeline[0])
        if not command.words or command.words[0] == "export" or ASSIGNMENT.match(command.words[0]):
            return None
        words = self._expander.expand_all(command.words)
        if not self._keeps_files:
            words = _discard_download(words)
        call = parse_argv_call(words, self._exported, self._depth)
        if call is None:
            return None
        self._comments += check_redirects(command, self._expander)
        if any(operator[0] != "2" for operator, _ in command.redirects):
            call = replace(call, output=COMPUTED)
        handling = ResponseHandling(statements[index:], self, self._variables)
        handled = handling.apply(call, variable, fallback)
        return call if words[0] == "exec" and not variable else handled

    def _split_capture(self, command: Command) -> tuple[Command, str, str | None]:
        """Split ``name=$(command || echo fallback)``; any other command is returned as it is."""
        found = _CAPTURE.fullmatch(" ".join(command.words))
        if found and not command.redirects and _MENTIONS_CLIENT.search(found[3]):
            match parse_script(found[3]):
                case [inner]:
                    return inner, found[1], None
                case [inner, Command("||", ["true"], [])]:
                    return inner, found[1], ""
                case [inner, Command("||", ["echo", text], [])]:
                    return inner, found[1], self._expander.expand(text)
        return command, "", None

    def _add_setup(self, call: HttpCall) -> HttpCall:
        # A variable that the request does not need may be a switch that is off.
        sent = json.dumps(call.target, ensure_ascii=False)
        require_resolved(
            "".join(sorted(name for name in self._assumed_set if name not in sent)), "a test"
        )
        return replace(
            call,
            output=COMPUTED,
            delay=" ".join(filter(None, [self._delay, call.delay])),
            env_files=(*self._env_files, *call.env_files),
        ).with_comments(*self._comments)

    def _pass_guard(self, statements: list[Statement]) -> None:
        """Follow a test before the request, such as one that exits if a token is missing."""
        for command in iter_commands(statements):
            self._comments += check_redirects(command, self._expander)
            if _MENTIONS_CLIENT.search("".join(command.words[:1])):
                raise Untranslatable("its request is conditional or in a block")
        self.succeeded = True
        try:
            self.run(statements)
        except ScriptExit:
            require_resolved("".join(sorted(self._assumed_set)), "a test")
            raise Untranslatable("it ends before its request") from None

    @override
    def execute(self, command: Command) -> bool:
        if is_test(command):
            text = "".join(self._expander.expand_all(command.words))
            self._assumed_set.update(found[0] for found in PLACEHOLDER.finditer(text))
            return evaluate_test(command, self._expander)
        if command.words[:1] == ["exit"]:
            raise ScriptExit(succeeded=False)
        self._apply_setup(command)
        return True

    def _apply_setup(self, command: Command) -> None:
        if command.operator == "|":
            raise Untranslatable("it has '|' before the request")
        if not self._apply_assignments(command):
            self._comments += check_redirects(command, self._expander)
            self._apply_setup_command(self._expander.expand_all(command.words))

    def _apply_assignments(self, command: Command) -> bool:
        """If a command only assigns shell variables, record them and return true."""
        export = command.words[:1] == ["export"]
        words = command.words[1:] if export else command.words
        matches = [ASSIGNMENT.fullmatch(word) for word in words]
        if command.redirects or not all(match and match[1] != "IFS" for match in matches):
            return False
        for match in filter(None, matches):
            name = match[1]
            self._variables[name] = self._expander.expand(match[2])
            if export or name in self._exported:
                self._exported[name] = self._variables[name]
        return True

    def _apply_setup_command(self, words: list[str]) -> None:
        """Interpret a setup command before the request, such as ``cd``, ``set`` or ``sleep``.

        Raises ``Untranslatable`` for a command with other side effects.
        """
        program, arguments = basename(words[0]) if words else ":", " ".join(words[1:])
        if program == "set":
            self.set_options(words[1:])
        elif program == "sleep":
            self._delay = f"{self._delay} {arguments}".strip()
        elif program in {".", "source"} and re.search(r"\benv|profile", basename(arguments)):
            self._env_files.append(posixpath.join(self._directory, arguments))
            self._comments.append(f"{arguments} was not read; check that it only sets variables")
        elif program == "cd":
            self._directory = arguments
        elif program not in LOGGING and not _INSTALL_CLIENT.fullmatch(" ".join(words)):
            raise unsupported_command_error(words[0])
