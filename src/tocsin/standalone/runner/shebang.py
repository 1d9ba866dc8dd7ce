"""The ``#!`` line of a job's script, as the runner, the server and the command line read it."""

from __future__ import annotations

import re
from typing import NamedTuple

from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.shells import DEFAULT_SHELL

_LINE = re.compile(r"\ufeff?#![ \t]*(/\S+)(.*)")
_WORD = re.compile(r"""(?:"[^"]*"|'[^']*'|\S)+""")
_COMMENT = re.compile(r"\s#.*")

_NEEDS_FILE = re.compile(
    r"(perl|raku|node(js)?|bun|deno|php|ruby|lua(jit)?|Rscript|julia|tclsh)([\d.-].*)?"
)
"""The interpreters in which ``-c`` does not run text, with any version in their name.

Other programs keep ``-c``, because saved jobs may rely on it, as with Python or a shell's wrapper.
"""


class Shebang(NamedTuple):
    """A script's first line: a program, and what it gets before the path of the script."""

    path: str
    rest: str

    @property
    def argv(self) -> list[str]:
        """The program and its options.

        Linux passes the rest of the line as one argument, with which ``bash -eo pipefail`` would
        fail. So it is split into words, as on macOS, unless ``env -S`` does that.
        """
        is_split = basename(self.path) == "env" and self.rest.startswith("-S")
        return [self.path, *([self.rest] if is_split else self.rest.split())]

    @property
    def interpreter(self) -> list[str]:
        """The program that reads the script and its options, without an ``env`` before them."""
        if basename(self.path) != "env":
            return self.argv
        words = _WORD.findall(self.rest.removeprefix("-S"))
        while words and (words[0].startswith("-") or "=" in words[0]):
            del words[: 2 if words[0] in {"-u", "-C"} else 1]
        return words or [self.path]

    @property
    def shell(self) -> str:
        """The interpreter's usual path, which becomes the ``shell`` of a job that names none."""
        program = self.interpreter[0]
        if program.startswith("/"):
            return program
        name = re.split(r"[^\w.]", program)[0]
        return f"{'/bin' if name.endswith('sh') else '/usr/bin'}/{name}"


def read_shebang(script: str) -> Shebang | None:
    """Return a script's ``#!`` line, if it begins with one."""
    found = _LINE.match(script)
    return Shebang(found[1], _COMMENT.sub("", found[2]).strip()) if found else None


def default_shell(script: str) -> str:
    """Return the ``shell`` that is stored for a script if the user has chosen none."""
    line = read_shebang(script)
    return line.shell if line else DEFAULT_SHELL


def imply_shebang(shell: str) -> Shebang | None:
    """Return the ``#!`` line that a ``shell`` stands for, if it cannot take text with ``-c``."""
    return Shebang(shell, "") if _NEEDS_FILE.fullmatch(basename(shell)) else None


def find_shebang(script: str, shell: str) -> Shebang | None:
    """Return the ``#!`` line that runs a job's script; ``None`` if the job's ``shell`` does.

    A shell that somebody has chosen wins, because saved jobs may rely on it.
    """
    line = read_shebang(script)
    return line if line and shell in {DEFAULT_SHELL, line.shell} else None
