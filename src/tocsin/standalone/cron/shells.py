"""A crontab's ``SHELL``, which is a shell or the watcher's script for that shell.

Cron passes on only one ``SHELL``, so the script's path says which shell it starts:
``/usr/local/lib/tocsin/bin/bash`` starts ``/bin/bash``. No file is needed to resolve it.
"""

from __future__ import annotations

import re

SHELLS = frozenset({"sh", "ash", "bash", "dash", "ksh", "ksh93", "mksh", "zsh"})
"""The shells with POSIX syntax."""
COMMAND_OPTION = re.compile(r"-[A-Zabd-z]*c[A-Za-z]*")
"""A shell's ``-c``, alone or among other letters, as in ``-lc`` and ``-ce``."""

DEFAULT_SHELL = "/bin/sh"
SCRIPTS = "/usr/local/lib/tocsin"
PLAIN_PATH = re.compile(r"(/\w[\w.+-]*)+", re.ASCII)
"""Any user can choose a shell, and its path becomes a part of what root writes and prints."""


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
