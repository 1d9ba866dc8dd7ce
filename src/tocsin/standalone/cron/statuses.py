"""What the exit status of a crontab line can mean: its guard, and what hides a failure.

``analyze`` follows every path through the shell text. On these paths a program that does work
succeeds or fails, a test is true or false, and a lock is free or taken. ``dump | gzip`` has a path
on which ``dump`` fails and the line exits with 0, so its status 0 proves nothing. ``[ -f x ] &&
work`` has a path on which nothing fails and the line exits with 1, so it has a guard.

Scripts and the commands given to ``ssh``, ``fish`` or ``csh`` are not read. If one of them hides a
failure, its status 0 counts as a success.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from tocsin.standalone.cron import curl
from tocsin.standalone.cron.commands import (
    basename,
    find_detaching_wrapper,
    is_setup_command,
    strip_wrapper_commands,
)
from tocsin.standalone.cron.shells import find_inner_script
from tocsin.standalone.cron.tokens import (
    COMMAND_SUBSTITUTION,
    ENDS_COMMAND,
    read_pipeline,
    split_tokens,
    unquote,
)

_LOCK_OPTIONS = re.compile(r"(?:^| |/)flock((?: (?:-\S+|[\d.]+(?= )))+)")
_LOCK_MAY_FAIL = re.compile(r" (?:-[a-z]*[nw]|--(?:nb|non|wait|timeout))")
_LOCK_NEVER_WAITS = re.compile(r" (?:-[a-z]*n|--nb|--non)")
_LOCK_STATUS = re.compile(r" (?:-[a-z]*E|--conflict-exit-code)[ =]?(\d{1,3})")
_TEST = re.compile(
    r"(?:\[\[?|test|expr|command -v|which|pidof|pgrep|mountpoint|systemctl (?:-\S+ )*is-\w+)(?: |$)"
)
_OTHER_FALSE_STATUSES = {
    re.compile(r"^mountpoint "): (32,),
    re.compile(r"^systemctl (?:-\S+ )*is-active "): (3, 4),
    re.compile(r"^systemctl (?:-\S+ )*is-(?:enabled|failed) "): (4,),
}
_DASH = frozenset({"dash", "ash"})
_HIDERS = (
    *("&>", "&", "setsid", "systemd-run", "|", "$(", ";", "||", "if", "-E 0", "curl"),
    *("| head", "|| &"),  # These have no cure, so they come last.
)
_PIPEFAIL = re.compile(r" ([-+])[A-Za-z]*o pipefail")
_ERREXIT = re.compile(r" ([-+])[A-Za-z]*(?:e|o errexit)")
_AS_GUARD = {"false": "test", "search": "test"}
"""A test is a guard only if it skips a command. At the end of a line, it checks the work."""
_NEVER_FAILING = frozenset({"date", "hostname", "logger", "ps", "seq", "yes"})
"""They only feed or record the work."""

_CLOSERS = frozenset({")", "}", "then", "elif", "else", "fi", "do", "done"})
MAX_LENGTH = 2_000
"""Twice what cron runs. It limits the time that another user's line can cost."""
_MAX_DEPTH = 8


class Meaning(NamedTuple):
    """What the exit statuses of a command do not say."""

    hidden_by: str = ""
    """What lets it exit with 0 after a failure: ``|``, ``;``, ``||``, ``if``, ``&`` or ``&>``.

    It is ``-E 0`` if ``flock`` exits with 0 although it could not run the work, ``$(`` if only
    the work's output is used, and ``setsid`` or ``systemd-run`` if they do not wait for it.
    It is ``curl`` if that lacks ``-f``, ``| head`` for a pipeline with ``head``, and ``|| &`` if
    the work goes to the background after a false test, as a daemon that was not running does.
    """
    guard: str = ""
    """What lets it exit with 1 when nothing has failed: a "lock", a "test" or a "search"."""
    lock_status: int | None = None
    """Its exit status if its lock is taken."""
    guard_statuses: tuple[int, ...] = ()
    """The statuses besides 1 with which a guard says that there is nothing to do."""
    skips_if_locked: bool = False
    """Whether it gives up at once if its lock is taken."""


def analyze(command: str, shell: str = "/bin/bash", sh: str = "") -> Meaning:
    """Return the meaning of a command's statuses.

    ``shell`` runs the command, and ``sh`` is what ``sh -c`` starts, if that is another shell.
    Neither has a symbolic link left.
    """
    # Cron cuts a line at an unescaped %, as in "$(date +%F)". The shell then refuses all of it.
    if command.rfind("$(") > command.rfind(")") and command.endswith(("+", "+'", '+"')):
        return Meaning()
    command = command[:MAX_LENGTH]
    line = _Line(sh or shell, curl.checks_status(command))
    ends = _Script(command, shell, "", 0, line).run({_Path()})
    # Beside other work, "$(...)" only computes an argument, and a ping only reports.
    if not line.has_work:
        line = _Line(line.sh, line.checks_status, is_all_work=True)
        ends = _Script(command, shell, "", 0, line).run({_Path()})
    statuses = {code for path in ends if path.status == "test" for code in path.false_statuses}
    hidden = {path.hidden_by for path in ends if path.status == "ok"}
    guards = {path.status for path in ends}
    if line.lock_status != 1:
        guards.discard("lock")
    return Meaning(
        next(filter(hidden.__contains__, _HIDERS), ""),
        next(filter(guards.__contains__, ("lock", "test", "search")), ""),
        line.lock_status,
        tuple(sorted(statuses)),
        line.skips_if_locked,
    )


def is_test(statement: str) -> bool:
    """Whether a statement begins with a test, such as ``[ -f x ]``."""
    words = read_pipeline(split_tokens(statement[:MAX_LENGTH]))[0]
    return bool(_TEST.match(_without_system_directory(words))) or _is_builtin_test(words)


@dataclass
class _Line:
    """What is known about the whole line, which the scripts inside it share."""

    sh: str
    checks_status: bool
    """Whether it tests the HTTP status that ``curl`` prints."""
    is_all_work: bool = False
    has_work: bool = False
    has_local_work: bool = False
    """Whether it has run other work than ``curl`` so far."""
    lock_status: int | None = None
    skips_if_locked: bool = False
    follows_false_test: bool = False
    """Whether the present command comes after ``test ||``."""


class _Path(NamedTuple):
    """One way in which the commands so far may have gone."""

    status: str = "ok"
    """Or "failed", or "false" after a test, or the kind of a guard."""
    hidden_by: str = ""
    has_exited: bool = False
    was_tested: bool = False
    """The status has skipped a command after ``&&``, so ``set -e`` ignores it."""
    false_statuses: tuple[int, ...] = ()
    """The statuses besides 1 that the last test may have exited with."""
    is_captured: bool = False
    """The status is that of an assignment such as ``out=$(work)``."""

    def discard(self, operator: str) -> _Path:
        """Return the path after an operator has dropped its status."""
        if self.has_exited or self.status != "failed":
            return self
        operator = "$(" if self.is_captured and operator == ";" else operator
        return _Path("ok", self.hidden_by or operator)


class _Script:
    """Reads shell text once from left to right, with the set of paths that reach each command."""

    def __init__(self, text: str, shell: str, options: str, depth: int, line: _Line) -> None:
        self._shell, self._options, self._depth, self._line = shell, options, depth, line
        # Dash reads "work &> log" as "work &" and "> log".
        plain = "&>" if basename(shell) in _DASH else ">"
        tokens = split_tokens(text)
        self._tokens = deque(plain if token.startswith("&>") else token for token in tokens)
        self._is_response_searched = False

    def run(self, paths: set[_Path]) -> set[_Path]:
        """Return the paths at the end of the text. What it cannot parse separates commands."""
        paths = self._list(paths)
        while self._tokens:
            self._tokens.popleft()
            paths = self._list(paths)
        return paths

    def run_inside(self, paths: set[_Path]) -> set[_Path]:
        """Run the text in a shell of its own, whose ``exit`` does not end the line."""
        return {path._replace(has_exited=False) for path in self.run(paths)}

    def _is_set(self, option: re.Pattern[str]) -> bool:
        """The last mention decides, because ``set +e`` undoes ``set -e``."""
        return option.findall(self._options)[-1:] == ["-"]

    def _take(self, *tokens: str) -> str:
        return self._tokens.popleft() if self._tokens and self._tokens[0] in tokens else ""

    def _list(self, paths: set[_Path]) -> set[_Path]:
        followed_false_test = self._line.follows_false_test
        while self._tokens and self._tokens[0] not in _CLOSERS:
            paths = self._and_or(paths)
            if operator := self._take("&", "&>"):
                hider = self._name_background(operator) if operator == "&" else operator
                paths = {path.discard(hider)._replace(status="ok") for path in paths}
                if operator == "&>":
                    self._tokens.appendleft(">")
            elif self._is_set(_ERREXIT):
                paths = {
                    path._replace(has_exited=True)
                    if path.status != "ok" and not path.was_tested
                    else path
                    for path in paths
                }
            self._take(";", ";;")
            self._line.follows_false_test = followed_false_test
        return paths

    def _name_background(self, hider: str) -> str:
        return "|| &" if self._line.follows_false_test else hider

    def _and_or(self, paths: set[_Path]) -> set[_Path]:
        paths = self._pipeline(paths, ";")
        while operator := self._take("&&", "||"):
            going = {path for path in paths if (path.status == "ok") == (operator == "&&")}
            skipping = {
                path._replace(status=_AS_GUARD.get(path.status, path.status), was_tested=True)
                for path in paths - going
            }
            if any(path.status in _AS_GUARD for path in going):
                self._line.follows_false_test = True
            paths = skipping | self._pipeline(going, operator)
        return paths

    def _pipeline(self, paths: set[_Path], after: str) -> set[_Path]:
        exited = {path for path in paths if path.has_exited}
        is_negated = self._take("!")
        stages = [strip_wrapper_commands(words) or [""] for words in read_pipeline(self._tokens)]
        pipe = "| head" if any(basename(words[0]) == "head" for words in stages[1:]) else "|"
        # A search in the response of a failed request finds nothing, and so fails too.
        is_searched = self._is_response_searched = curl.is_response_searched(stages)
        paths = self._command(paths - exited, after)
        while self._take("|", "|&"):
            kept = {path for path in paths if path.status in {"failed", "lock"}}
            kept = kept if is_searched or self._is_set(_PIPEFAIL) else set()
            going = {path._replace(has_exited=False).discard(pipe) for path in paths - kept}
            paths = kept | self._command(going, pipe)
        if is_searched and (self._line.checks_status or curl.is_search_a_check(stages)):
            searches = {path for path in paths if path.status == "search"}
            paths = paths - searches | _end_with(searches, "false")
        if is_negated:
            paths = _end_with(paths, "ok", "false")
        return exited | paths

    def _command(self, paths: set[_Path], after: str) -> set[_Path]:
        """``after`` is the operator that drops the status of the paths, unless this is ``exit``."""
        opener = self._depth < _MAX_DEPTH and self._take("(", "{", "if", "for", "while", "until")
        if not opener:
            return self._simple_command(self._take_words(), paths, after)
        self._depth += 1
        if opener == "if":
            paths = self._conditional({path.discard(after) for path in paths})
        elif opener in {"(", "{"}:
            paths = self._list({path.discard(after) for path in paths})
            if self._take(")", "}") == ")":
                paths = {path._replace(has_exited=False) for path in paths}
        else:
            paths = self._loop({path.discard(after) for path in paths})
        self._depth -= 1
        self._take_words()  # These are redirections.
        return paths

    def _conditional(self, paths: set[_Path]) -> set[_Path]:
        ends: set[_Path] = set()
        while True:
            tested = self._list(paths)
            self._take("then")
            ends |= self._list({path for path in tested if path.status == "ok"})
            paths = _end_with((path.discard("if") for path in tested if path.status != "ok"), "ok")
            if not self._take("elif"):
                break
        if self._take("else"):
            paths = self._list(paths)
        self._take("fi")
        return ends | paths

    def _loop(self, paths: set[_Path]) -> set[_Path]:
        while self._tokens and not self._take("do"):
            self._tokens.popleft()
        paths = self._list(paths)
        self._take("done")
        return paths | {path.discard(";") for path in paths}  # The next round follows a failure.

    def _take_words(self) -> list[str]:
        words = []
        while self._tokens and self._tokens[0] not in ENDS_COMMAND:
            words.append(self._tokens.popleft())
        if not words:
            self._take("(")  # It is nested too deeply.
        return words

    def _simple_command(self, tokens: list[str], paths: set[_Path], after: str) -> set[_Path]:
        words = [unquote(token) for token in tokens]
        if words[:1] == ["exit"]:
            return {_exit(path, "".join(words[1:2]), after) for path in paths}
        paths = {path.discard(after) for path in paths}
        if words[:1] == ["set"]:
            self._options += f" {' '.join(words)}"
        program = "".join(strip_wrapper_commands(words)[:1])
        if basename(program) in {"", "echo", "printf", "logger"}:
            paths = self._substitute(" ".join(tokens), paths)
            if words and all(re.match(r"\w+=", word) for word in words):
                return {path._replace(is_captured=True) for path in paths}
            paths = {path.discard("$(") for path in paths}
        ends = self._run_program(words, paths)
        if wrapper := find_detaching_wrapper(words):
            ends |= {path.discard(self._name_background(wrapper)) for path in ends}
        lock = _LOCK_OPTIONS.search(" ".join(word for word in words if " " not in word))
        if lock and _LOCK_MAY_FAIL.search(lock[1]):
            self._line.lock_status = int([1, *_LOCK_STATUS.findall(lock[1])][-1])
            self._line.skips_if_locked |= bool(_LOCK_NEVER_WAITS.search(lock[1]))
            if self._line.lock_status == 0:
                return ends | {_Path("ok", path.hidden_by or "-E 0") for path in paths}
            return ends | _end_with(paths, "lock")
        return ends

    def _substitute(self, text: str, paths: set[_Path]) -> set[_Path]:
        """Run the substitutions that are work. One that captures its errors always is."""
        paths = _end_with(paths, "ok")
        for found in COMMAND_SUBSTITUTION.findall(text) if self._depth < _MAX_DEPTH else ():
            command = "".join(found)[1:-1]
            if command and (self._line.is_all_work or "2>&1" in command):
                inner = self._enter(command, self._shell, self._options)
                paths = inner.run_inside({path.discard("$(") for path in paths})
        return paths

    def _enter(self, text: str, shell: str, options: str) -> _Script:
        return _Script(text, shell, options, self._depth + 1, self._line)

    def _run_program(self, words: list[str], paths: set[_Path]) -> set[_Path]:
        if self._depth < _MAX_DEPTH and (inner := find_inner_script(words)):
            own = {"sh": self._line.sh, "flock": self._shell, "su": "", "runuser": ""}
            shell = own.get(inner.program, inner.program)
            return self._enter(inner.text, shell, inner.options).run_inside(paths)
        main = strip_wrapper_commands(words)
        program, text = _without_system_directory(main[:1]), _without_system_directory(main)
        if _TEST.match(text) or _is_builtin_test(words):
            statuses = _find_false_statuses(text, self._shell)
            false = {_Path("false", path.hidden_by, false_statuses=statuses) for path in paths}
            return _end_with(paths, "ok") | false
        if program.endswith("grep"):
            return _end_with(paths, "ok", "search")
        if program == "false":
            return _end_with(paths, "failed")
        if basename(program) == "curl":
            return self._run_curl(main[1:], paths)
        is_work = program and not re.match(r"\d*[<>]", program) and program not in _NEVER_FAILING
        if is_work and not is_setup_command([program, *main[1:]]):
            self._line.has_work = self._line.has_local_work = True
            return _end_with(paths, "ok", "failed")
        return _end_with(paths, "ok")

    def _run_curl(self, arguments: list[str], paths: set[_Path]) -> set[_Path]:
        line = self._line
        if curl.is_ping(arguments) and not line.is_all_work:
            return _end_with(paths, "ok")
        line.has_work = True
        if line.checks_status and not self._is_response_searched:
            return _end_with(paths, "ok")  # The line's own test decides.
        ends = _end_with(paths, "ok", "failed")
        only_reports = line.has_local_work and not curl.transfers_file(arguments)
        if only_reports or self._is_response_searched or curl.fails_on_error(arguments):
            return ends
        return ends | {_Path("ok", path.hidden_by or "curl") for path in paths}


def _without_system_directory(words: list[str]) -> str:
    """/opt/export is a program of the user's, and not the shell's command of that name."""
    return re.sub(r"^(/usr)?/s?bin/", "", " ".join(words))


def _is_builtin_test(words: list[str]) -> bool:
    return "".join(words[:1]).startswith(("[[", "(("))


def _find_false_statuses(test: str, shell: str) -> tuple[int, ...]:
    if test.startswith("command -v") and basename(shell) in _DASH:
        return (127,)
    return next((codes for guard, codes in _OTHER_FALSE_STATUSES.items() if guard.match(test)), ())


def _end_with(paths: Iterable[_Path], *statuses: str) -> set[_Path]:
    return {_Path(status, path.hidden_by) for path in paths for status in statuses}


def _exit(path: _Path, argument: str, after: str) -> _Path:
    is_piped = path.hidden_by in {"|", "| head"}
    if argument == "0":
        path = path.discard(after)._replace(status="ok")
    elif argument.isdecimal():  # "flock -n 9 || exit 1" is the idiom for a lock on a descriptor.
        path = path if (path.status, argument) == ("lock", "1") else _Path("failed")
    elif "PIPESTATUS" in argument or (argument not in {"", "$?"} and not is_piped):
        # It exits with a saved status, which for curl is still 0.
        path = path if path.hidden_by in {"", "curl"} else _Path("failed")
    elif path.status == "false" and after == "||":
        path = path._replace(status="test")
    return path._replace(has_exited=True)
