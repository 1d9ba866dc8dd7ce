"""Whether a request that may do work twice is refused, or only gets a warning.

``same_work`` recognizes a repeat. The request decides what follows if it says so. Otherwise only a
job that must never repeat a call refuses one, and being tracked never does.
"""

from enum import Enum, auto
from typing import Final

from msgspec.structs import replace

from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution
from tocsin.domain.jobs.model import DeliveryMode, Job, Track
from tocsin.domain.periods.tracking import is_dated
from tocsin.domain.schedule.nominal_times import is_weekly_or_rarer

REPEATS_WORK: Final = "repeats_work"
"""The code of the error for a request that is refused because it may do work twice."""


class OnRepeat(Enum):
    """What a request wants if it may do work twice."""

    UNSAID = auto()
    RUN = auto()
    """It has the option ``repeat``."""
    REFUSE = auto()
    """It has the option ``refuse_repeat``."""


def refuses_repeats(job: Job) -> bool:
    """Whether a job refuses to run a period again, unless the request asks for a repeat."""
    return job.spec.delivery is DeliveryMode.AT_MOST_ONCE


def refuses_trigger(job: Job, run: Execution) -> bool:
    """Whether a job refuses a trigger that is a repeat, unless the request asks for one.

    A plain trigger of a daily job without a date is more often a sync after a deploy than a second
    payment, so it only gets a warning.
    """
    schedule, names_period = job.spec.schedule, run.original_fire_time is not None
    return refuses_repeats(job) and (
        names_period or schedule.is_once or is_dated(job) or is_weekly_or_rarer(schedule)
    )


def as_tracked(job: Job) -> Job:
    """Return a job as ``refuse_repeat`` judges it: as if each of its runs mattered."""
    return replace(job, spec=replace(job.spec, track=Track.EVERY))


def warn_or_refuse(warning: str, on_repeat: OnRepeat, *, is_strict: bool) -> list[str]:
    """Return the warning about a repeat, or raise it as a ``Conflict``.

    ``is_strict`` says whether the job refuses it if the request says nothing.
    """
    if on_repeat is OnRepeat.REFUSE:
        raise Conflict(warning, code=REPEATS_WORK)
    if on_repeat is OnRepeat.UNSAID and is_strict:
        raise Conflict(
            f"{warning}; the job must never repeat a call, so to run it anyway, use the option "
            "repeat (--repeat)",
            code=REPEATS_WORK,
        )
    return [warning]
