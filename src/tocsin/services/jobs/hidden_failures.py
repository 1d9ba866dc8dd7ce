"""The warnings about a job whose script exits with 0 although its work has failed."""

import re
from collections.abc import Iterator, Sequence

from tocsin.domain.jobs.model import Job
from tocsin.domain.targets.command import CommandTarget
from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.cures import JOB_CURES, Reading, find_single_line
from tocsin.standalone.cron.shells import SHELLS
from tocsin.standalone.runner.shebang import find_shebang

CURE = "begin it with the lines `#!/bin/bash` and `set -eo pipefail`"
_SCRIPT_CURES = JOB_CURES._replace(bash=f"Instead of its first line, {CURE}.")

_ERREXIT = re.compile(r"\bset( -\w{1,9}){0,5} -[A-Za-z]{0,9}e|(?<!\+o )\berrexit\b")
_HANDLES_FAILURES = re.compile(r"\b(exit|trap)\b")
_PREPARATION = re.compile(
    r"(set|shopt|export|readonly|declare|unset|umask|trap|source|echo|\.)\s|\w+=|exec [\d<>&]"
    r"|(conda|module) |.{0,200}&& (set|source|\.) "
)
"""A line that does none of the work, so that the shell's options may follow it."""
_FUNCTION = re.compile(r"function\s|[\w:.-]+ ?\(\)")
_PIPE = re.compile(r"(?<![|>\\])\|(?!\|)")
_PIPEFAIL = re.compile(r"(?<!\+o )\bpipe_?fail\b", re.IGNORECASE)
_NO_CODE = re.compile(
    r"""("[^"$]*\$\([^"]*")|"[^"]*"|'[^']*'|\s#.*|\[\[ .{0,200}? \]\]|\(\([^()]*\)\)|^[^\s()]+\)"""
)
"""Quoted text, a comment, a test, arithmetic and the pattern of a ``case``.

The group is quoted text that has a command in it.
"""
_HERE_DOCUMENT = re.compile(r"(?<!<)<<-? ?[\"'\\]?([A-Za-z_]\w*)")
_OPTIONS = re.compile(r"set [-+][\w +-]*")


def has_shell_text(job: Job) -> bool:
    """Whether a job sends text for a shell. The text of a named command stays on its host."""
    return isinstance(target := job.spec.target, CommandTarget) and target.shell is not None


def describe_hidden_failures(job: Job) -> str | None:
    """Return how a job's shell text hides a failure, and the cure. It quotes none of the text."""
    target = job.spec.target
    if not isinstance(target, CommandTarget) or target.shell is None:
        return None
    return describe_script_failures(target.command, target.shell)


def describe_script_failures(script: str, job_shell: str) -> str | None:
    """Return how a script hides a failure if its job has this ``shell``, and the cure."""
    line = find_shebang(script, job_shell)
    if line is None and (ignored := _describe_ignored_line(script, job_shell)):
        return ignored
    shell, *options = line.interpreter if line else [job_shell]
    if basename(shell) not in SHELLS:
        return None
    commands = list(_read_commands(script))
    code = [" ".join(["set", *options]), *commands] if options else commands
    if len(commands) > 1 and (warning := _describe_script(code)):
        return warning
    # Apart from the shell's options, a script may have only one line, which can be read exactly.
    settings = [command for command in code if _OPTIONS.fullmatch(command)]
    work = [command for command in commands if not _OPTIONS.fullmatch(command)]
    if not (text := find_single_line("; ".join([*settings, "\n".join(work)]), shell)):
        return None
    doubt = Reading(text, shell).explain_hiding(_SCRIPT_CURES if line else JOB_CURES)
    return doubt and doubt.describe()


def _describe_ignored_line(script: str, shell: str) -> str | None:
    first, name = script.lstrip().partition("\n")[0], basename(shell)
    if not first.startswith("#!") or name in map(basename, first[2:].split()):
        return None
    cure = "set the job's shell to the program in that line"
    if not script.startswith("#!"):
        cure = "remove the space or the empty lines before it"
    return f"the script's #! line is ignored, and {name} runs it; {cure}"


def _read_commands(script: str) -> Iterator[str]:
    """Yield a script's lines, without comments and the text of here-documents."""
    lines = map(str.strip, re.sub(r"(\\|(?<=&&))\r?\n|^\ufeff", "", script).splitlines())
    for line in lines:
        if line and not line.startswith("#"):
            yield line
            if here := _HERE_DOCUMENT.search(line):
                next((end for end in lines if end == here[1]), None)


def _describe_script(code: Sequence[str]) -> str | None:
    """Return the warning about a script's lines. An option guards only the lines after it."""
    bare = [_NO_CODE.sub(r"\1", line) for line in code]
    work = _find_first_work(bare)
    pipe, pipefail = _find_line(_PIPE, bare), _find_line(_PIPEFAIL, bare)
    if pipe is not None and (pipefail is None or pipefail > max(pipe, work)):
        return f"the script's '|' hides a failure of the command before it; {CURE}"
    errexit = _find_line(_ERREXIT, code)
    if errexit is not None and errexit <= work:
        return None
    is_last = errexit == len(code) - 1 and _OPTIONS.fullmatch(code[-1])
    # A script with `exit` or `trap` is assumed to handle its failures, and needs no -e.
    if not is_last and any(map(_HANDLES_FAILURES.search, code)):
        return None
    if errexit is not None:
        return f"the script's `set -e` does not guard the commands before it; {CURE}"
    return f"the script succeeds whenever its last command does; {CURE}"


def _find_line(pattern: re.Pattern[str], lines: Sequence[str]) -> int | None:
    return next((index for index, line in enumerate(lines) if pattern.search(line)), None)


def _find_first_work(lines: Sequence[str]) -> int:
    """Return the index of the first line that neither prepares the work nor defines a function."""
    is_in_function = False
    for index, line in enumerate(lines):
        if is_in_function or _FUNCTION.match(line):
            is_in_function = not (line == "}" or line.endswith("; }"))
        elif not _PREPARATION.match(line):
            return index
    return len(lines)
