"""What the exit status of a crontab line can mean: its guard, and what hides a failure."""

from __future__ import annotations

import re

from tocsin.standalone.cron.commands import (
    SUBSTITUTION,
    basename,
    find_main_statement,
    is_setup_command,
    split_statements,
    strip_wrapper_commands,
)

LEADING_TEST = re.compile(r"\s*(?:\[\[?|(?:/usr/bin/)?test|expr|command -v) |\s*\(\(")

_NONBLOCKING_LOCK = re.compile(r"\bflock(?: -\S+){0,3} (?:-[a-mo-z]*n|--nb|--non)")

_LOCK_SUCCEEDS = re.compile(r"(?:-E|--conflict-exit-code)[ =]?0")
_HANDLES_STATUS = re.compile(r"\b(?:pipefail|set -e|exit [1-9$])")


def find_guard(command: str) -> str:
    """Return what makes a healthy command exit with 1: a "lock", a "test" or a "search"."""
    if fails_if_locked(command):
        return "lock"
    if "&&" in command and (LEADING_TEST.match(command) or re.match(r"\S*(grep|pidof) ", command)):
        return "test"
    last = strip_wrapper_commands(split_statements(command)[-1]) if "grep" in command else []
    return "search" if last and last[0].endswith("grep") else ""


def fails_if_locked(command: str) -> bool:
    """Whether a command exits with 1 if ``flock`` finds its lock taken."""
    return bool(_NONBLOCKING_LOCK.search(command)) and not _LOCK_SUCCEEDS.search(command)


def runs_in_background(command: str, shell: str) -> bool:
    """Whether a command may leave its work running. Debian's ``sh`` does so after ``&>`` too."""
    unquoted = _mask_literals(command)
    if basename(shell) in {"bash", "zsh"}:
        unquoted = unquoted.replace("&>", ">")
    return bool(re.search(r"(?<![&<>|])&(?!&)", unquoted))


def find_hiding_operator(command: str) -> str:
    """Return the ``|``, ``;`` or ``||`` that discards the exit status of a command's work."""
    plain = SUBSTITUTION.sub("_", _mask_literals(command))
    if _HANDLES_STATUS.search(plain):
        return ""
    parts = re.split(r"(\|\|?|;(?!\s*(?:$|[})]|fi\b|then\b)))", plain)
    for before, operator in zip(parts[::2], parts[1::2]):
        words = find_main_statement(before)
        if words and not is_setup_command(words) and not words[0].endswith(("grep", "pidof")):
            return str(operator)
    return ""


def _mask_literals(command: str) -> str:
    """Replace what is quoted or escaped, and remove a comment, so that all operators are real."""
    return re.sub(r"\s#.*", "", re.sub(r"""'[^']*'|"[^"]*"|\\.""", "_", command))
