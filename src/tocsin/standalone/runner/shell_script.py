"""What the runner adds to a shell script with a ``#!`` line, and how it guards the script's ``$0``.

The shell opens the script as ``./NAME``, and changes to the job's directory before its first
command. So ``dirname "$0"`` is that directory, but ``$0`` itself names no file there.
"""

from __future__ import annotations

import os
import re
import shlex

from tocsin.standalone.runner.policy import NotStarted, ProcessSpec, Script

LINE_SIZE = 16

_NOTE_LINE = """{{ if [[ $- == *e* && ${{BASHPID-$$}} == $$ &&
( " ${{PIPESTATUS[*]}} " == *" $? "* ||
${{BASH_COMMAND::2}} == "((" || ${{BASH_COMMAND::2}} == "[[" ) ]];
then if [[ ${{BASH_SOURCE-}} == "$0" ]]; then builtin echo "$LINENO";
else builtin echo "${{BASH_LINENO[@]: -2:1}}"; fi 1<>{file} || :;
builtin trap - ERR; fi; }} 2>/dev/null""".replace("\n", " ")
"""The trap that notes where ``-e`` stops a script, or where it has called a library that fails.

It prints nothing, even with ``-x``. It must not note ``$BASH_COMMAND``, which can hold secrets.
After a loop's redirection has failed, ``LINENO`` and ``PIPESTATUS`` are still those of the command
before it, so nothing is noted then. Bash's own message has that line. A test or an arithmetic
command is the exception, because it has not set ``PIPESTATUS`` yet.
"""

_FUNCTION = re.compile(r"\(\)|\bfunction\b")
_NOTICES_INHERITED_TRAP = re.compile(
    r"\b(ERR|source)\b|\btrap\b.{0,200}\berr\b|(^|[;&|{\s])\.[ \t]{1,9}\S{0,99}[/$.]"
    r"|\b(ps|pgrep|pkill|pidof|fuser|lsof|kill|killall|jobs|PPID)\b|\$\{?!|/proc/"
)
"""A failure in a function has a line only with ``set -E``, which a script notices in two ways.

A trap of its own or of its libraries fires in more places. And a subshell stays beside its last
command instead of becoming it, which changes ``$!`` and what ``pgrep`` counts.
"""

_STARTUP_OPTION = re.compile(r"-[A-Za-hjkm-z]*[il][A-Za-z]*|(--)?login")
_END_OF_OPTIONS = re.compile(r"(^|\s)--?$")
_NOTICES_SOURCING = re.compile(
    r"\( ?return\b|\breturn( \S{1,9})? [2&]?>|#BASH_SOURCE|\bcaller\b|(?i:zsh_eval_context)"
    r"|\bFUNCNAME\b.{0,200}\b(main|source)\b"
)
"""How a script asks whether it is sourced. If it is, it usually succeeds without doing its work."""

_OWN_PATH = re.compile(r"\$\{?(?:0|BASH_SOURCE)\b")
_VARIABLE = r"\"?\$\{?(\w{1,99})(?:\[0\])?\}?\"?(?![^\s;&|)])"
_OWN_FILE_VARIABLE = re.compile(
    r"\b(\w{1,99})=\"?(?:\$\((?:realpath|readlink)(?: --?\w?){0,2} \"?)?"
    r"\$\{?(?:0|BASH_SOURCE)(?:\[0\])?\}?[\")]{0,3}(?![^\s;])"
)
_OPENED_FOR_LOCK = re.compile(rf"(?:\bexec|[)}}]) (?:\d{{1,3}}|\{{\w{{1,99}}\}})< ?{_VARIABLE}")
_RUN_UNDER_LOCK = re.compile(rf"\bflock .{{0,200}}sh(?: -\w{{1,9}})? {_VARIABLE}")
_COMMENT = re.compile(r"^[ \t]{0,80}#.*", re.MULTILINE)

_BEFORE_PATH = (b" ", b"'", b'"', b"`", "\u2018".encode())
_IS_MISSING = re.compile(
    rb"(?:['\"]|\xe2\x80\x99)?(?: for reading)?:? \(?(?:No such file|(?:command )?not found)"
)
"""How the shells and the usual programs say that a file is missing. Only zsh names it last."""
_LONGEST_MESSAGE = 1_000


def start_shell(spec: ProcessSpec, script: Script, folder: str) -> ProcessSpec:
    """Return the process in which a shell opens its script, which is in ``folder``, as ``./NAME``.

    A shell opens a script only after its start-up files, which may change the directory. A shell
    that has such files is therefore told to go to the folder after them, and to source the script.
    """
    path = f"./{script.name}"
    has_startup_files = (
        script.program == "zsh"
        or (script.program == "bash" and spec.env.get("BASH_ENV"))
        or any(map(_STARTUP_OPTION.fullmatch, script.options))
    )
    if not has_startup_files or _NOTICES_SOURCING.search(_COMMENT.sub("", script.text)):
        return spec._replace(argv=[*script.interpreter, path, *spec.argv], start_in=folder)
    *words, last = script.interpreter
    words += filter(None, [_END_OF_OPTIONS.sub("", last)])  # It would make `-c` a file's name.
    source = f"cd -- {shlex.quote(folder)} || exit; . {shlex.quote(path)}"
    return spec._replace(argv=[*words, "-c", source, path, *spec.argv])


def replace_first_line(script: Script, directory: str, line_file: str) -> str:
    """Return a script with the runner's commands in place of ``#!``, so that no line moves.

    Raises ``NotStarted`` if it locks its own file, since it could take the lack of that file for a
    lock that another run holds, and succeed without ever working.
    """
    code = _COMMENT.sub("", script.text)
    own_file = {"0", "BASH_SOURCE", *_OWN_FILE_VARIABLE.findall(code)}
    locked = {*_OPENED_FOR_LOCK.findall(code), *_RUN_UNDER_LOCK.findall(code)}
    if "flock" in code and own_file & locked:
        raise NotStarted(
            'the script locks "$0", which is no file; lock a file with a fixed path, or set the '
            "job's overlap to skip"
        )
    steps = [f"cd -P -- {shlex.quote(directory)} || exit", "unset OLDPWD"]
    if script.program == "bash":
        steps.append(f"trap {shlex.quote(_NOTE_LINE.format(file=shlex.quote(line_file)))} ERR")
        if _FUNCTION.search(code) and not _NOTICES_INHERITED_TRAP.search(code):
            steps.append("set -E")
    return f"{{ {'; '.join(steps)}; }} 2>/dev/null\n" + script.text.partition("\n")[2]


class OwnFileGuard:
    """Notices in a shell script's output that it has tried to open or start ``$0``."""

    def __init__(self, spec: ProcessSpec) -> None:
        self.error: str | None = None
        """Why the run must fail, once the output has shown that."""
        self._tail = b""
        self._paths: list[bytes] = []
        script = spec.script
        # A script that names `./NAME` itself means a file of its own, which may rightly be missing.
        if not (script and script.is_shell) or f"./{script.name}" in script.text:
            return
        if _OWN_PATH.search(script.text):
            folders = ".", os.path.realpath(spec.directory).rstrip("/")
            self._paths = [f"{folder}/{script.name}".encode(errors="replace") for folder in folders]

    def feed(self, data: bytes) -> None:
        """Look at the next bytes of output."""
        if not self._paths or self.error:
            return
        data = self._tail + data
        self._tail = data[-_LONGEST_MESSAGE:]
        if any(_says_missing(data, path) for path in self._paths):
            self.error = (
                'the script tried to open or start "$0", which is no file; keep such a script in '
                "a file on the host, and call that"
            )


def _says_missing(output: bytes, path: bytes) -> bool:
    parts = output.split(path)
    return any(
        (before.endswith(_BEFORE_PATH) and _IS_MISSING.match(after))
        or (before.endswith(b"no such file or directory: ") and after.startswith(b"\n"))
        for before, after in zip(parts, parts[1:])
    )
