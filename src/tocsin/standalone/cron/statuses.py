"""What the exit status of a crontab line can mean: its guard, and what hides a failure.

``analyze`` follows every path through the shell text. On these paths a program that does work
succeeds or fails, a test is true or false, and a lock is free or taken. ``dump | gzip`` has a path
on which ``dump`` fails and the line exits with 0, so its status 0 proves nothing. ``[ -f x ] &&
work`` has a path on which nothing fails and the line exits with 1, so it has a guard.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from typing import NamedTuple

from tocsin.standalone.cron.commands import (
    basename,
    find_detaching_wrapper,
    is_setup_command,
    strip_wrapper_commands,
)
from tocsin.standalone.cron.shells import COMMAND_OPTION, SHELLS, skip_options

LEADING_TEST = re.compile(r"\s*(?:\[\[?|(?:/usr/bin/)?test|expr|command -v) |\s*\(\(")

_NONBLOCKING_LOCK = re.compile(r"\bflock(?: -\S+){0,3} (?:-[a-mo-z]*n|--nb|--non)")
_LOCK_SUCCEEDS = re.compile(r"(?:-E|--conflict-exit-code)[ =]?0")

_LOCK_OPTIONS = re.compile(r"(?:^| |/)flock((?: (?:-\S+|[\d.]+(?= )))+)")
_LOCK_MAY_FAIL = re.compile(r" (?:-[a-z]*[nw]|--(?:nb|non|wait|timeout))")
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
_HIDERS = ("&>", "&", "setsid", "systemd-run", "|", "$(", ";", "||", "if", "-E 0")
_MAX_OPERANDS = dict.fromkeys(SHELLS, 0) | {"flock": 1, "su": 1, "runuser": 1}
"""The programs whose ``-c`` takes shell text. With more operands, it is another program's."""
_TAKES_VALUE = re.compile(r"-[A-Za-z]*[oO]|-s")
_PIPEFAIL = re.compile(r" ([-+])[A-Za-z]*o pipefail")
_ERREXIT = re.compile(r" ([-+])[A-Za-z]*(?:e|o errexit)")
_AS_GUARD = {"false": "test", "search": "test"}
"""A test is a guard only if it skips a command. At the end of a line, it checks the work."""
_NEVER_FAILING = frozenset({"date", "hostname", "logger", "ps", "seq", "yes"})
"""They only feed or record the work."""

_QUOTED = r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|`[^`]*`"""
_PARENTHESES = r"\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)"
_TOKEN = re.compile(
    rf"#.*|\[\[ .{{0,200}}? \]\]|(?=\(\([^;]{{0,200}}\)\)){_PARENTHESES}"
    rf"|&&|\|\||\|&|&>>?|;;|[;&|()]|(?:{_QUOTED}|[$<>]{_PARENTHESES}|[<>][&|]|[^\s;&|()])+"
)
_SUBSTITUTION = re.compile(
    rf"""\\.|'[^']*'|> ?(?:"[^"]*"|\S+)|\$(?!\(\()({_PARENTHESES})|(`[^`]*`)"""
)
"""The alternatives without a group skip literal text and the names of output files."""
_CLOSERS = frozenset({")", "}", "then", "elif", "else", "fi", "do", "done"})
_ENDS_COMMAND = frozenset({"&&", "||", "|", "|&", ";", ";;", "&", "&>", "(", ")"})
_MAX_LENGTH = 2_000
"""Twice what cron runs. It limits the time that another user's line can cost."""
_MAX_DEPTH = 8


class Meaning(NamedTuple):
    """What the exit statuses of a command do not say."""

    hidden_by: str = ""
    """What lets it exit with 0 after a failure: ``|``, ``;``, ``||``, ``if``, ``&`` or ``&>``.

    It is ``-E 0`` if ``flock`` exits with 0 although it could not run the work, ``$(`` if only
    the work's output is used, and ``setsid`` or ``systemd-run`` if they do not wait for it.
    """
    guard: str = ""
    """What lets it exit with 1 when nothing has failed: a "lock", a "test" or a "search"."""
    lock_status: int | None = None
    """Its exit status if its lock is taken."""
    guard_statuses: tuple[int, ...] = ()
    """The statuses besides 1 with which a guard says that there is nothing to do."""


def analyze(command: str, shell: str = "/bin/bash", sh: str = "") -> Meaning:
    """Return the meaning of a command's statuses.

    ``shell`` runs the command, and ``sh`` is what ``sh -c`` starts, if that is another shell.
    Neither has a symbolic link left.
    """
    script = _Script(command[:_MAX_LENGTH], shell, sh or shell, "", 0)
    ends = script.run({_Path()})
    # Beside other work, "$(...)" usually only computes an argument. Otherwise it is the work.
    if not script.has_work:
        script = _Script(command[:_MAX_LENGTH], shell, sh or shell, "", 0)
        script.reads_substitutions = True
        ends = script.run({_Path()})
    statuses = {code for path in ends if path.status == "test" for code in path.false_statuses}
    hidden = {path.hidden_by for path in ends if path.status == "ok"}
    guards = {path.status for path in ends}
    if script.lock_status != 1:
        guards.discard("lock")
    return Meaning(
        next(filter(hidden.__contains__, _HIDERS), ""),
        next(filter(guards.__contains__, ("lock", "test", "search")), ""),
        script.lock_status,
        tuple(sorted(statuses)),
    )


def fails_if_locked(command: str) -> bool:
    """Whether a command exits with 1 at once if ``flock`` finds its lock taken."""
    return bool(_NONBLOCKING_LOCK.search(command)) and not _LOCK_SUCCEEDS.search(command)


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

    def __init__(self, text: str, shell: str, sh: str, options: str, depth: int) -> None:
        self._shell, self._sh, self._options, self._depth = shell, sh, options, depth
        # Dash reads "work &> log" as "work &" and "> log".
        plain = "&>" if basename(shell) in _DASH else ">"
        tokens = (token for token in _TOKEN.findall(text) if not token.startswith("#"))
        self._tokens = deque(plain if token.startswith("&>") else token for token in tokens)
        self.lock_status: int | None = None
        self.has_work = self.reads_substitutions = False

    def run(self, paths: set[_Path]) -> set[_Path]:
        """Return the paths at the end of the text. What it cannot parse separates commands."""
        paths = self._list(paths)
        while self._tokens:
            self._tokens.popleft()
            paths = self._list(paths)
        return paths

    def _is_set(self, option: re.Pattern[str]) -> bool:
        """The last mention decides, because ``set +e`` undoes ``set -e``."""
        return option.findall(self._options)[-1:] == ["-"]

    def _take(self, *tokens: str) -> str:
        return self._tokens.popleft() if self._tokens and self._tokens[0] in tokens else ""

    def _list(self, paths: set[_Path]) -> set[_Path]:
        while self._tokens and self._tokens[0] not in _CLOSERS:
            paths = self._and_or(paths)
            if operator := self._take("&", "&>"):
                paths = {path.discard(operator)._replace(status="ok") for path in paths}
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
        return paths

    def _and_or(self, paths: set[_Path]) -> set[_Path]:
        paths = self._pipeline(paths, ";")
        while operator := self._take("&&", "||"):
            going = {path for path in paths if (path.status == "ok") == (operator == "&&")}
            skipping = {
                path._replace(status=_AS_GUARD.get(path.status, path.status), was_tested=True)
                for path in paths - going
            }
            paths = skipping | self._pipeline(going, operator)
        return paths

    def _pipeline(self, paths: set[_Path], after: str) -> set[_Path]:
        exited = {path for path in paths if path.has_exited}
        is_negated = self._take("!")
        paths = self._command(paths - exited, after)
        while self._take("|", "|&"):
            kept = {path for path in paths if path.status in {"failed", "lock"}}
            kept = kept if self._is_set(_PIPEFAIL) else set()
            going = {path._replace(has_exited=False).discard("|") for path in paths - kept}
            paths = kept | self._command(going, "|")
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
        while self._tokens and self._tokens[0] not in _ENDS_COMMAND:
            words.append(self._tokens.popleft())
        if not words:
            self._take("(")  # It is nested too deeply.
        return words

    def _simple_command(self, tokens: list[str], paths: set[_Path], after: str) -> set[_Path]:
        words = [_unquote(token) for token in tokens]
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
            ends |= {path.discard(wrapper) for path in ends}
        lock = _LOCK_OPTIONS.search(" ".join(word for word in words if " " not in word))
        if lock and _LOCK_MAY_FAIL.search(lock[1]):
            self.lock_status = int([1, *_LOCK_STATUS.findall(lock[1])][-1])
            if self.lock_status == 0:
                return ends | {_Path("ok", path.hidden_by or "-E 0") for path in paths}
            return ends | _end_with(paths, "lock")
        return ends

    def _substitute(self, text: str, paths: set[_Path]) -> set[_Path]:
        """Run the substitutions that are work. One that captures its errors always is."""
        paths = _end_with(paths, "ok")
        for found in _SUBSTITUTION.findall(text) if self._depth < _MAX_DEPTH else ():
            command = "".join(found)[1:-1]
            if command and (self.reads_substitutions or "2>&1" in command):
                inner = _Script(command, self._shell, self._sh, self._options, self._depth + 1)
                paths = self._run_inner(inner, {path.discard("$(") for path in paths})
        return paths

    def _run_inner(self, inner: _Script, paths: set[_Path]) -> set[_Path]:
        inner.reads_substitutions = self.reads_substitutions
        ends = {path._replace(has_exited=False) for path in inner.run(paths)}
        self.lock_status = inner.lock_status if self.lock_status is None else self.lock_status
        self.has_work |= inner.has_work
        return ends

    def _run_program(self, words: list[str], paths: set[_Path]) -> set[_Path]:
        if (inner := self._find_inner_script(words)) is not None:
            return self._run_inner(inner, paths)
        main = strip_wrapper_commands(words)
        # /opt/export is a program of the user's, and not the shell's command of that name.
        program = re.sub(r"^(/usr)?/s?bin/", "", main[0]) if main else ""
        text = " ".join([program, *main[1:]])
        if _TEST.match(text) or "".join(words[:1]).startswith(("[[", "((")):
            statuses = _find_false_statuses(text, self._shell)
            false = {_Path("false", path.hidden_by, false_statuses=statuses) for path in paths}
            return _end_with(paths, "ok") | false
        if program.endswith("grep"):
            return _end_with(paths, "ok", "search")
        if program == "false":
            return _end_with(paths, "failed")
        is_work = program and not re.match(r"\d*[<>]", program) and program not in _NEVER_FAILING
        if is_work and not is_setup_command([program, *main[1:]]):
            self.has_work = True
            return _end_with(paths, "ok", "failed")
        return _end_with(paths, "ok")

    def _find_inner_script(self, words: list[str]) -> _Script | None:
        """Return the text that a command such as ``bash -c`` or ``flock FILE -c`` runs."""
        words = [part for word in words for part in re.split("(?<=^--command)=", word)]
        program, start, operands = "", 0, 0
        for at, word in enumerate(words[:-1] if self._depth < _MAX_DEPTH else ()):
            if (
                at
                and _TAKES_VALUE.fullmatch(words[at - 1])
                and not word.startswith("-")
                and program
            ):
                continue
            if basename(word) in _MAX_OPERANDS:
                program, start, operands = basename(word), at, 0
            elif not re.fullmatch(r"-.*|[\d.]+", word):
                operands += 1
            elif operands <= _MAX_OPERANDS.get(program, -1) and (
                word == "--command" or COMMAND_OPTION.fullmatch(word)
            ):
                own = {"sh": self._sh, "flock": self._shell, "su": "", "runuser": ""}
                text_at = min(skip_options(words, at), len(words) - 1)
                shell = own.get(program, program)
                options = f" {' '.join(words[start + 1 : text_at])}" if program in SHELLS else ""
                return _Script(words[text_at], shell, self._sh, options, self._depth + 1)
        return None


def _find_false_statuses(test: str, shell: str) -> tuple[int, ...]:
    if test.startswith("command -v") and basename(shell) in _DASH:
        return (127,)
    return next((codes for guard, codes in _OTHER_FALSE_STATUSES.items() if guard.match(test)), ())


def _end_with(paths: Iterable[_Path], *statuses: str) -> set[_Path]:
    return {_Path(status, path.hidden_by) for path in paths for status in statuses}


def _exit(path: _Path, argument: str, after: str) -> _Path:
    if argument == "0":
        path = path.discard(after)._replace(status="ok")
    elif argument.isdecimal():  # "flock -n 9 || exit 1" is the idiom for a lock on a descriptor.
        path = path if (path.status, argument) == ("lock", "1") else _Path("failed")
    elif "PIPESTATUS" in argument or (argument not in {"", "$?"} and path.hidden_by != "|"):
        path = _Path("failed") if path.hidden_by else path  # It exits with a saved status.
    elif path.status == "false" and after == "||":
        path = path._replace(status="test")
    return path._replace(has_exited=True)


def _unquote(token: str) -> str:
    def plain(quoted: re.Match[str]) -> str:
        if quoted[0].startswith('"'):
            return re.sub(r'\\(["$`\\])', r"\1", quoted[0][1:-1])
        return {"'": quoted[0][1:-1], "\\": quoted[0][1:]}.get(quoted[0][0], quoted[0])

    return re.sub(_QUOTED, plain, token)
