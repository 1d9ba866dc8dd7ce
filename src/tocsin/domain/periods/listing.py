"""Finding a job's periods: those of its schedule, and those that only its executions show."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from typing import NamedTuple

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, PeriodState
from tocsin.domain.schedule import Schedule

UNSETTLED = frozenset({PeriodState.IN_PROGRESS, PeriodState.OPEN, PeriodState.UNCERTAIN})
"""The states of an unsettled period. A search finds these by their unsuccessful runs."""

BATCH = 1_000

MAX_BATCHES = 100
"""A search for unsettled periods reads at most this many batches of unsuccessful runs."""

LISTED_BATCHES = 3
"""A page of a list examines at most this many batches, and may then be short."""


class PeriodPage(NamedTuple):
    """Some periods, newest first."""

    items: list[Period]
    next: PeriodKey | None
    """The key before which the list continues."""


def list_periods(
    reader: PeriodReader,
    job: Job,
    first: Millis,
    before: PeriodKey,
    *,
    limit: int,
    states: Collection[str] = (),
) -> PeriodPage:
    """List a page of the periods from the time ``first`` up to the key ``before``, newest first.

    ``states`` filters by values of ``PeriodState`` or ``Status``; if it is empty, any is accepted.
    """
    only_unsettled = bool(states) and UNSETTLED.issuperset(states)
    batches = _read_batches(reader, job, first, before, limit + 1, unsettled=only_unsettled)
    items: list[Period] = []
    for number, (periods, following) in enumerate(batches, 1):
        # After an edit, the new schedule has past times at which the job was never due. List those
        # only if the caller asks for their state.
        items += (
            period
            for period in periods
            if period.state in states
            or (
                period.reason is not Cause.SCHEDULE_CHANGED
                and (not states or period.status in states)
            )
        )
        if len(items) > limit:
            return PeriodPage(items[:limit], items[limit - 1].key)
        if number == LISTED_BATCHES:
            return PeriodPage(items, following)
    return PeriodPage(items, None)


def find_unsettled(
    reader: PeriodReader, job: Job, first: Millis, last: Millis, limit: int
) -> tuple[list[Period], bool]:
    """Return the newest unsettled periods in ``[first, last]``, and whether these are all."""
    found: list[Period] = []
    batches = _read_batches(reader, job, first, PeriodKey(last + 1), limit + 1, unsettled=True)
    for number, (periods, following) in enumerate(batches, 1):
        found += (
            period
            for period in periods
            if period.state in UNSETTLED and (period.runs or period.uncertain_call)
        )
        if len(found) > limit or (number == MAX_BATCHES and following):
            return found[:limit], False
    return found, True


def _read_batches(
    reader: PeriodReader, job: Job, first: Millis, before: PeriodKey, size: int, *, unsettled: bool
) -> Iterator[tuple[list[Period], PeriodKey | None]]:
    """Yield periods, newest first, and with each batch the key before which the next begins.

    The first batch has about ``size`` periods, which is often enough.
    """
    size = min(size, BATCH)
    while True:
        last = before.time - 1 if before.is_regular else before.time
        keys, reached = reader.find_keys(job, first, last, limit=size, unsettled=unsettled)
        if not unsettled:
            since = max(reached, job.created_at + 1)
            scheduled = [*list_scheduled_keys(reader, job, since, min(last, reader.now), size)][
                -size:
            ]
            reached = scheduled[0].time if len(scheduled) == size else reached
            # A time that an edit moved into the past is undone work, but was on no schedule.
            keys.update(scheduled, reader.list_entries(job))
        wanted = sorted((key for key in keys if key.time >= reached and key < before), reverse=True)
        before = PeriodKey(reached)
        yield list(reader.load_periods(job, wanted).values()), before if reached > first else None
        if reached <= first:
            return
        size = BATCH


def list_newest_times(schedule: Schedule, first: Millis, last: Millis, limit: int) -> list[Millis]:
    """List the newest fire times in ``[first, last]``, oldest first."""
    if first > last:
        return []
    start, span = first, limit * (schedule.shortest_gap() or SECOND)
    while last - span > first:
        if schedule.count(last - span, last + 1) >= limit:
            start = last - span
            break
        span *= 4
    return list(schedule.between(start, last + 1)[-limit:])


def list_scheduled_keys(
    reader: PeriodReader, job: Job, first: Millis, last: Millis, limit: int
) -> Iterator[PeriodKey]:
    """Yield the scheduled periods in ``[first, last]``, by the schedule that applied at each time.

    Each past or present schedule contributes at most its newest ``limit``.
    """
    for until, schedule in (*reader.list_past_schedules(job), (last, job.spec.schedule)):
        with suppress(ValueError):  # An unknown time zone must not fail the transaction.
            yield from map(PeriodKey, list_newest_times(schedule, first, min(last, until), limit))
        first = max(first, until + 1)
