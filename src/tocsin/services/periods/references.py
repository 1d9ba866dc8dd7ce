"""How a request names a period."""

from collections.abc import Sequence
from typing import Annotated

from pydantic import Field

from tocsin.domain.backfills.repair import MAX_SEARCHED
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.since_windows import find_time_before
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.chains import find_descendants
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marking import find_next_time, require_period
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.starts import find_timezone_of
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import Entry, find_latest_period, list_undone_between
from tocsin.services.common.local_times import read_local_time
from tocsin.services.executions.trigger_times import read_period_time

PeriodRef = Annotated[
    str,
    Field(
        max_length=120,
        description="A period's `id`, its date or time in the schedule's zone, `latest` or `next`. "
        "`FIRST..LAST` names the undone scheduled times from one date or time to another.",
        examples=["2026-12-01"],
    ),
]


def read_span(subject: Job | Monitor, text: str, zone: str = "") -> tuple[Millis, Millis] | None:
    """Return the instants of a ``PeriodRef`` that is a range, or ``None`` for any other.

    It is read in ``zone``, or else in the zone of the subject's schedule.
    """
    start, dots, end = text.partition("..")
    if not dots or subject.spec.schedule is None:
        return None
    zone = zone or subject.spec.schedule.timezone
    first, last = (read_local_time(bound, "periods", zone) for bound in (start, end))
    if last.last < first.first:
        raise InvalidInput.of("periods", f"the range {text!r} ends before it begins")
    return first.first, last.last


def list_undone_in_range(reader: PeriodReader, job: Job, member: Job, text: str) -> list[Period]:
    """Return the undone periods of a job, or of its descendant ``member``, in one of its ranges.

    A period from before an edit of the job's time zone has the date that it had in the old zone.
    """
    past = reader.list_past_schedules(job)
    zones = {job.spec.schedule.timezone, *(former.schedule.timezone for former in past)}
    found = [
        period
        for zone in zones
        if (span := read_span(job, text, zone))
        for period in list_undone_between(reader, member, *span)
        if find_timezone_of(job, past, period.key.time) == zone
    ]
    return sorted(found, key=lambda period: period.key)


def read_period(reader: PeriodReader, subject: Job | Monitor, text: str) -> PeriodKey:
    """Return the key that a ``PeriodRef`` stands for; raises ``InvalidInput`` if there is none."""
    schedule, word = subject.spec.schedule, text.strip().lower()
    if schedule is None:
        raise InvalidInput.of("periods", f"{subject.name} has no schedule, so it has no periods")
    if key := PeriodKey.from_id(word):
        return key
    time: int | None
    if word == "next":
        time = (
            find_next_time(reader, subject)
            if isinstance(subject, Job)
            else schedule.next_after(reader.now)
        )
    elif word != "latest":
        time = read_period_time(reader, subject, schedule, text, "periods")
    elif isinstance(subject, Job) and (latest := find_latest_period(reader, subject)):
        return latest.key
    else:
        time = find_time_before(schedule, reader.now + 1)
    if time is None:
        raise InvalidInput.of("periods", f"{subject.name} has no {word} period", "not_found")
    return PeriodKey(time)


def read_past_periods(reader: PeriodReader, job: Job, texts: Sequence[str]) -> list[Entry]:
    """Load the periods to repair that texts name; raises ``InvalidInput`` unless each was due.

    A range includes the job's descendants. It leaves out the periods that a call or a person may
    have done, which run only if they are named one by one.
    """
    spans = {text: read_span(job, text) for text in texts}
    named = [read_period(reader, job, text) for text, span in spans.items() if span is None]
    periods = reader.load_periods(job, named).values()
    for period in periods:
        require_period(reader, job, period)
        if period.key.time > reader.now:
            raise InvalidInput.of("periods", "has one in the future; only past periods can run")
    return [Entry(job, period) for period in periods] + [
        Entry(member, period)
        for text in filter(spans.get, spans)
        for member, _ in find_descendants(reader, job, MAX_SEARCHED) or ()
        for period in list_undone_in_range(reader, job, member, text)
        if period.is_repaired_by_range
    ]
