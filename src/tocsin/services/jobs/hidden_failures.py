"""The warning about a job whose shell text exits with 0 although its work has failed."""

from tocsin.domain.jobs.model import Job
from tocsin.domain.targets.command import CommandTarget
from tocsin.standalone.cron.cures import JOB_CURES, Reading, find_single_line


def has_shell_text(job: Job) -> bool:
    """Whether a job sends text for a shell. The text of a named command stays on its host."""
    return isinstance(target := job.spec.target, CommandTarget) and target.shell is not None


def describe_hidden_failures(job: Job) -> str | None:
    """Return how a job's shell text hides a failure, and the cure. It quotes none of the text."""
    target = job.spec.target
    if not isinstance(target, CommandTarget) or target.shell is None:
        return None
    line = find_single_line(target.command, target.shell)
    doubt = Reading(line, target.shell).explain_hiding(JOB_CURES)
    return doubt and doubt.describe()
