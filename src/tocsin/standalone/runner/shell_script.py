"""What the runner adds to a shell script with a ``#!`` line, and how it guards the script's ``$0``.

The shell is started as ``./NAME``, and changes to the job's directory before the script's first
command. So ``dirname "$0"`` is that directory, but ``$0`` itself names no file there.
"""

from __future__ import annotations

import os
import re
import shlex

from tocsin.standalone.runner.policy import NotStarted, ProcessSpec, Script

LINE_SIZE = 16

_NOTE_LINE = """{{ if [[ $- == *e* && ${{BASHPID-$$}} == $$ ]]; then
if [[ ${{BASH_SOURCE-}} == "$0" ]]; then builtin echo "$LINENO";
else builtin echo "${{BASH_LINENO[@]: -2:1}}"; fi 1<>{file} || :;
builtin trap - ERR; fi; }} 2>/dev/null""".replace("\n", " ")
"""The trap that notes where ``-e`` stops a script, or where it has called a library that fails.

It prints nothing, even with ``-x``. It must not note ``$BASH_COMMAND``, which can hold secrets.
"""

_MAY_SET_TRAP = re.compile(r"\b(ERR|source)\b|\btrap\b.{0,200}\berr\b|(^|[;&|{\s])\.[ \t]+\S*[/$.]")
"""With ``set -E``, a trap of the script or of its libraries would fire in more places."""

_OWN_PATH = r"\$\{?(?:0|BASH_SOURCE)\b"
_OWN_FILE = r"\"?\$(?:0|\{0\}|BASH_SOURCE|\{BASH_SOURCE(?:\[0\])?\})\"?(?![^\s;&|)])"
_OPENS_OWN_FILE = re.compile(rf"(?:<[ \t]?|\b\w{{0,2}}sh(?: -\w{{1,9}})? ){_OWN_FILE}")
_COMMENT = re.compile(r"^[ \t]{0,80}#.*", re.MULTILINE)

_MISSING_FILE = (
    "(?:[ '\"`]|\u2018)PATH(?:['\"]|\u2019)?(?: for reading)?:? [(]?"
    "(?:No such file|(?:command )?not found)|o such file or directory: PATH\n"
)
"""How the shells and the usual programs say that a file is missing."""
_LONGEST_MESSAGE = 1_000


def replace_first_line(script: Script, directory: str, line_file: str) -> str:
    """Return a script with the runner's commands in place of ``#!``, so that no line moves.

    Raises ``NotStarted`` if it locks its own file, since it could take the lack of that file for a
    lock that another run holds, and succeed without ever working.
    """
    code = _COMMENT.sub("", script.text)
    if "flock" in code and _OPENS_OWN_FILE.search(code):
        raise NotStarted(
            'the script locks "$0", which is no file; lock a file with a fixed path, or set the '
            "job's overlap to skip"
        )
    steps = [f"cd -P -- {shlex.quote(directory)} || exit", "unset OLDPWD"]
    if script.program == "bash":
        steps.append(f"trap {shlex.quote(_NOTE_LINE.format(file=shlex.quote(line_file)))} ERR")
        if not _MAY_SET_TRAP.search(code):
            steps.append("set -E")  # Without it, a failure in a function has no line.
    return f"{{ {'; '.join(steps)}; }} 2>/dev/null\n" + script.text.partition("\n")[2]


class OwnFileGuard:
    """Notices in a shell script's output that it has tried to open or start ``$0``."""

    def __init__(self, spec: ProcessSpec) -> None:
        self.error: str | None = None
        """Why the run must fail, once the output has shown that."""
        self._tail, self._pattern = b"", None
        script = spec.script
        # A script that names `./NAME` itself means a file of its own, which may rightly be missing.
        if not (script and script.is_shell) or f"./{script.name}" in script.text:
            return
        if re.search(_OWN_PATH, script.text):
            folder, name = re.escape(os.path.realpath(spec.directory)), re.escape(script.name)
            pattern = _MISSING_FILE.replace("PATH", rf"(?:\.|{folder})/{name}")
            self._pattern = re.compile(pattern.encode(errors="replace"))

    def feed(self, data: bytes) -> None:
        """Look at the next bytes of output."""
        if self._pattern is None or self.error:
            return
        data = self._tail + data
        self._tail = data[-_LONGEST_MESSAGE:]
        if (b"o such file" in data or b"not found" in data) and self._pattern.search(data):
            self.error = (
                'the script tried to open or start "$0", which is no file; keep such a script in '
                "a file on the host, and call that"
            )
