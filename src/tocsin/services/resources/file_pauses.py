"""``status: paused`` in a file set: adding the line pauses, and removing it resumes.

The set's record has the pause that each line stands for. So an unchanged file leaves a person's
decision alone, and removing the line ends no pause that somebody else has begun since.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from tocsin.domain.access.permissions import Action
from tocsin.domain.errors import Forbidden, InvalidInput, TocsinError
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.domain.resources.kinds import JOB, MONITOR, plural
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.service import JobService
from tocsin.services.resource_services import ResourceServices
from tocsin.services.resources.steps import Resource, Step
from tocsin.store.port.monitors import MonitorWithState

_OWED = "its scheduled times in this pause go on the list of undone work"
_TIMED = "is paused only until the time that somebody chose; see 'tocsin {} pause'"
_LEFT_RUNNING = "is not paused, because it was resumed; remove `status`, or see 'tocsin {} pause'"


def read_status(kind: str, status: object) -> bool:
    """Return whether a definition's ``status`` is paused. A response's other ones mean nothing."""
    word = status.strip().lower() if isinstance(status, str) else status
    if kind in (JOB, MONITOR) and word not in (None, "", *JobStatus):
        raise InvalidInput.of("status", "must be paused or active", "not_one_of")
    return word == JobStatus.PAUSED


def identify_pause(stored: Job | MonitorWithState) -> str | None:
    """Return a text that is different for each pause; it ends with a slash if that has no end."""
    if isinstance(stored, Job):
        return f"{stored.paused_at or 0}/{stored.paused_until or ''}" if stored.is_paused else None
    state = stored.state
    return f"{state.since}/{state.wait_until or ''}" if state.health is Health.PAUSED else None


def has_line(step: Step[Any]) -> bool:
    """Whether a step's line counts. That of a job which has ended waits until it runs again."""
    stored = step.after.stored if step.after else None
    has_ended = isinstance(stored, Job) and stored.status not in {
        JobStatus.ACTIVE,
        JobStatus.PAUSED,
    }
    return step.paused and not has_ended


async def plan_pauses(
    steps: Sequence[Step[Any]],
    recorded: Mapping[str, str | None] | None,
    services: ResourceServices,
    scope: CallerScope,
) -> dict[Step[Any], TocsinError]:
    """Decide which drafted steps pause or resume, and return the errors for a key that may not.

    ``recorded`` is ``Ownership.list_pauses``, and ``None`` for files without an owner.
    """
    jobs = services.jobs.with_scope(scope)
    for step in steps:
        is_decided = step.error or step.keeps_status or step.kind not in (JOB, MONITOR)
        if step.before and step.after and not is_decided:
            await _plan_pause(step, step.after, recorded, jobs)
    denied = Forbidden("adding or removing `status: paused` needs the permission pause")
    changing = (step for step in steps if step.pauses_or_resumes)
    return {} if scope.grant.allows(Action.PAUSE) else dict.fromkeys(changing, denied)


async def _plan_pause(
    step: Step[Any],
    after: Resource[Any],
    recorded: Mapping[str, str | None] | None,
    jobs: JobService,
) -> None:
    pause, line = identify_pause(after.stored), (recorded or {}).get(after.id)
    if not has_line(step):
        if pause and pause == line:
            step.change_status(JobStatus.PAUSED, JobStatus.ACTIVE)
        elif pause and step.kind == JOB and step.definition:
            step.warn("stays paused; see 'tocsin jobs resume'")
    elif pause:
        if recorded is not None and line is None and not pause.endswith("/"):
            step.warn(_TIMED.format(plural(step.kind)))
    elif recorded is None:
        step.warn("is not paused: without `owner`, `status` applies only on creation")
    elif line is not None or (after.id not in recorded and await _was_resumed(step, after, jobs)):
        step.warn(_LEFT_RUNNING.format(plural(step.kind)))
    else:
        step.change_status(JobStatus.ACTIVE, JobStatus.PAUSED)
        if step.kind == JOB and await jobs.owes_paused_times(after.stored):
            step.warn(_OWED)


async def _was_resumed(step: Step[Any], running: Resource[Any], jobs: JobService) -> bool:
    """Whether somebody has resumed a job, perhaps one that this line had created paused."""
    if step.kind == MONITOR and running.stored.monitor.spec.resume_on_report:
        return True  # A report leaves no audit entry.
    return await jobs.was_resumed(step.kind, running.id)
