"""The problem of a job or monitor whose numbers are unusual or unreadable."""

from collections.abc import Mapping

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.components.problem import JOB_UNUSUAL, MONITOR_UNUSUAL, Problem
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.numbers.history import Series

_UNUSUAL = (
    "The run succeeded, so check that it did all of its work. The next normal run ends this "
    "warning. If the change is intended, close the incident, and Tocsin learns the new level."
)
_UNREADABLE = (
    "Have each run print or return the number, as in rows=1204, and check that its output reaches "
    "Tocsin. A monitor knows a run's duration only if the run reports its start. To stop checking "
    "a number, remove it from `usual`."
)


def unusual_numbers_problem(subject: Job | Monitor, warned: Mapping[str, Series]) -> Problem:
    """Describe the warnings about a job's or monitor's numbers."""
    is_monitor = isinstance(subject, Monitor)
    problem = (MONITOR_UNUSUAL if is_monitor else JOB_UNUSUAL).problem(
        subject.name,
        namespace=subject.namespace,
        cause="; ".join(series.warning or "" for series in warned.values()),
        remedy=_UNREADABLE if any(own.unreadable for own in warned.values()) else _UNUSUAL,
    )
    channels = subject.spec.channels if isinstance(subject, Monitor) else None
    return replace(
        problem,
        tags=subject.spec.tags,
        timezone=own_timezone(subject.spec.schedule),
        channels=channels,
    )
