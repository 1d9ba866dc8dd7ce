"""Which resources a job or a schedule uses."""

from collections.abc import Iterator
from typing import NamedTuple

from tocsin.domain.jobs.model import JobSpec, JobStatus
from tocsin.domain.resources.kinds import SECRET, DocumentKind
from tocsin.domain.schedule import Schedule

CAN_RUN = (JobStatus.ACTIVE, JobStatus.PAUSED)

NEEDED_TO_RUN = (DocumentKind.CREDENTIAL, DocumentKind.POOL, DocumentKind.CHANNEL)
"""The kinds that a job uses only while it can still run. It uses others until it is deleted."""


class Reference(NamedTuple):
    """A field of a resource that names another resource."""

    field: str
    kind: str
    name: str
    schedule: Schedule | None = None
    """For a calendar, the schedule that names it, unless that is inherited from a parent."""


def job_references(spec: JobSpec) -> Iterator[Reference]:
    """Yield the secrets and documents that a job's definition names."""
    for field, name in spec.target.secret_refs():
        yield Reference(field, SECRET, name)
    for reference in calendar_references(spec.schedule):
        yield reference._replace(schedule=None) if spec.inherits_schedule else reference
    if use := spec.target.credential_use():
        yield Reference("target.credential", DocumentKind.CREDENTIAL, use.name)
    if spec.pool is not None:
        yield Reference("pool", DocumentKind.POOL, spec.pool)
    for name in spec.notify_output:
        yield Reference("notify_output", DocumentKind.CHANNEL, name)


def calendar_references(schedule: Schedule | None, field: str = "schedule") -> Iterator[Reference]:
    """Yield a schedule's calendar, if it has one."""
    if schedule is not None and schedule.calendar is not None:
        yield Reference(f"{field}.calendar", DocumentKind.CALENDAR, schedule.calendar, schedule)
