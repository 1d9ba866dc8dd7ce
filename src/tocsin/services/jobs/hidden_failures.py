"""The warning about a job whose shell text exits with 0 although its work has failed."""

import re

from tocsin.domain.jobs.model import Job
from tocsin.domain.targets.command import CommandTarget
from tocsin.standalone.cron.commands import basename
from tocsin.standalone.cron.cures import JOB_CURES, Reading, find_single_line
from tocsin.standalone.cron.shells import SHELLS

_HANDLES_FAILURES = re.compile(r"\bset -[A-Za-z]{0,9}e|\b(errexit|exit|trap)\b")


def has_shell_text(job: Job) -> bool:
    """Whether a job sends text for a shell. The text of a named command stays on its host."""
    return isinstance(target := job.spec.target, CommandTarget) and target.shell is not None


def describe_hidden_failures(job: Job) -> str | None:
    """Return how a job's shell text hides a failure, and the cure. It quotes none of the text."""
    target = job.spec.target
    if not isinstance(target, CommandTarget) or target.shell is None:
        return None
    line = find_single_line(target.command, target.shell)
    if not line:
        return _describe_script(target.command.replace("\\\n", ""), basename(target.shell))
    doubt = Reading(line, target.shell).explain_hiding(JOB_CURES)
    return doubt and doubt.describe()


def _describe_script(script: str, shell: str) -> str | None:
    lines = [line for line in map(str.strip, script.splitlines()) if line]
    if lines and lines[0].startswith("#!") and shell not in map(basename, lines[0][2:].split()):
        return (
            f"the script's #! line is ignored, and {shell} runs it; "
            "set the job's shell to the program in that line"
        )
    code = "\n".join(line for line in lines if not line.startswith("#"))
    has_several = "\n" in code.partition("<<")[0]  # The lines of a here-document are no commands.
    if shell in SHELLS and has_several and not _HANDLES_FAILURES.search(code):
        return "the script succeeds whenever its last command does; begin it with `set -e`"
    return None
