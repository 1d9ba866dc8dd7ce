"""How a request names a period."""

from collections.abc import Sequence
from typing import Annotated

from pydantic import Field

from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.since_windows import find_time_before
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marking import find_next_time, require_period
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.tracking import Entry, find_latest_period
from tocsin.services.executions.trigger_times import read_period_time

PeriodRef = Annotated[
    str,
    Field(
        max_length=120,
        description="A period's `id`, its date or time in the schedule's zone, `latest` or `next`.",
        examples=["2026-12-01"],
    ),
]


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
    """Load the periods that texts name; raises ``InvalidInput`` unless each was due."""
    periods = reader.load_periods(job, [read_period(reader, job, text) for text in texts]).values()
    for period in periods:
        require_period(reader, job, period)
        if period.key.time > reader.now:
            raise InvalidInput.of("periods", "has one in the future; only past periods can run")
    return [Entry(job, period) for period in periods]
