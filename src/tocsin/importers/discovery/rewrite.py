"""Wrap a crontab command in ``tocsin exec`` without changing what it does."""

import re
import shlex

from tocsin.importers.errors import Untranslatable
from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.cron.lines import split_cron_stdin
from tocsin.standalone.cron.shells import SHELLS

MAX_COMMAND_LENGTH = 998
"""The longest command that every cron implementation accepts."""

_KEYWORDS = """
! { } [[ case coproc do done elif else esac fi for function if in select then time until while
"""
_BUILTINS = """
. : [ alias bg break builtin cd command continue declare dirs disown echo enable eval exec exit
export false fc fg getopts hash help history jobs kill let local logout mapfile popd print printf
pushd pwd read readarray readonly return set shift shopt source suspend test times trap true type
typeset ulimit umask unalias unset wait
"""
_NOT_PROGRAMS = frozenset([*_KEYWORDS.split(), *_BUILTINS.split()])
"""Shell keywords and builtins, which may differ from programs of the same name."""

_PROGRAM = re.compile(r"(~/)?[\w./][\w./+@:-]*", re.ASCII)
_PLAIN = re.compile(r"[\w./+@:=, -]+", re.ASCII)


def find_monitor_name(command: str) -> str | None:
    """Return the monitor's name if a command is already wrapped in ``tocsin exec``."""
    return next(iter(find_monitor_names(command)), None)


def wrap_command(command: str, monitor: str, *, program: str, shell: str) -> str:
    """Return the command wrapped in ``tocsin exec``, in crontab syntax.

    ``shell`` is the crontab's SHELL. Raises ``Untranslatable`` if the command cannot be quoted for
    that shell or becomes too long for cron.
    """
    wrapper = f"{shlex.quote(program)} exec --monitor {monitor} --"
    run, standard_input = split_cron_stdin(command)
    is_posix = shell.rpartition("/")[2] in SHELLS
    if is_simple_command(run) and (is_posix or _PLAIN.fullmatch(run)):
        replacement = f"{wrapper} {command}"
    elif not is_posix:
        raise Untranslatable(
            f"its shell is {shell}, which quotes differently; put "
            f"'{wrapper}' before the command yourself"
        )
    else:
        end = "" if run.rstrip().endswith("\\") else " \t"
        quoted = run.rstrip(end).replace("'", "'\\''")
        replacement = f"{wrapper} {shlex.quote(shell)} -c '{quoted}'{standard_input}"
    if len(replacement.encode()) > MAX_COMMAND_LENGTH >= len(command.encode()):
        raise Untranslatable(
            f"it would be longer than the {MAX_COMMAND_LENGTH} characters that cron allows; "
            "put the command into a script"
        )
    return replacement


def is_simple_command(command: str) -> bool:
    """Return whether a command is certainly one program with arguments and redirections."""
    first = re.split(r"[ \t]", command, maxsplit=1)[0]
    if first in _NOT_PROGRAMS or not _PROGRAM.fullmatch(first):
        return False
    quote, before = "", ""
    at = 0
    while at < len(command):
        char = command[at]
        if char == "\\" and quote != "'":
            if command[at + 1 : at + 2] in {"\\", ""}:
                return False  # some crons collapse two backslashes into one
            at += 1
        elif quote:
            if char == quote:
                quote = ""
            elif quote == '"' and (char == "`" or command.startswith("$(", at)):
                return False
        elif char in "'\"":
            quote = char
        elif char in "`;|()\n" or (char == "&" and before not in {">", "<"}):
            return False
        elif char == "#" and before.isspace():
            return True
        before = command[at]
        at += 1
    return not quote
