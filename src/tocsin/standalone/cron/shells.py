"""A crontab's ``SHELL``, which is a shell or the watcher's script for that shell.

Cron passes on only one ``SHELL``, so the script's path says which shell it starts:
``/usr/local/lib/tocsin/bin/bash`` starts ``/bin/bash``. No file is needed to resolve it.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from tocsin.standalone.cron.commands import basename

SHELLS = frozenset({"sh", "ash", "bash", "dash", "ksh", "ksh93", "mksh", "zsh"})
"""The shells with POSIX syntax."""
COMMAND_OPTION = re.compile(r"-[A-Zabd-z]*c[A-Za-z]*")
"""A shell's ``-c``, alone or among other letters, as in ``-lc`` and ``-ce``."""

DEFAULT_SHELL = "/bin/sh"
SCRIPTS = "/usr/local/lib/tocsin"
PLAIN_PATH = re.compile(r"(/\w[\w.+-]*)+", re.ASCII)
"""Any user can choose a shell, and its path becomes a part of what root writes and prints."""

_MAX_OPERANDS = dict.fromkeys(SHELLS, 0) | {"flock": 1, "su": 1, "runuser": 1}
"""The programs whose ``-c`` takes shell text. With more operands, it is another program's."""
_TAKES_VALUE = re.compile(r"-[A-Za-z]*[oO]|-s")


class InnerScript(NamedTuple):
    """The text after the ``-c`` of a program, and that program's options if it is a shell."""

    text: str
    program: str
    options: str


def is_script(shell: str) -> bool:
    """Whether a value of ``SHELL`` names one of the watcher's scripts."""
    return shell.startswith(f"{SCRIPTS}/")


def real_shell(shell: str) -> str:
    """Return the shell that runs the commands under a value of ``SHELL``."""
    return shell.removeprefix(SCRIPTS) if is_script(shell) else shell


def script_for(shell: str) -> str:
    """Return the path of the script that runs commands as a value of ``SHELL`` does."""
    return SCRIPTS + real_shell(shell)


def skip_options(words: list[str], at: int) -> int:
    """Return the position after a shell's options. Its text need not follow ``-c`` directly."""
    while at < len(words) and words[at].startswith(("-", "+")):
        at += 2 if re.fullmatch("[-+][A-Za-z]*[oO]|--rcfile|--init-file", words[at]) else 1
    return at


def find_inner_script(words: list[str]) -> InnerScript | None:
    """Return the text that a command such as ``bash -c`` or ``flock FILE -c`` runs."""
    words = [part for word in words for part in re.split("(?<=^--command)=", word)]
    program, start, operands = "", 0, 0
    for at, word in enumerate(words[:-1]):
        if at and _TAKES_VALUE.fullmatch(words[at - 1]) and not word.startswith("-") and program:
            continue
        if basename(word) in _MAX_OPERANDS:
            program, start, operands = basename(word), at, 0
        elif not re.fullmatch(r"-.*|[\d.]+", word):
            operands += 1
        elif operands <= _MAX_OPERANDS.get(program, -1) and (
            word == "--command" or COMMAND_OPTION.fullmatch(word)
        ):
            text_at = min(skip_options(words, at), len(words) - 1)
            options = f" {' '.join(words[start + 1 : text_at])}" if program in SHELLS else ""
            return InnerScript(words[text_at], program, options)
    return None
