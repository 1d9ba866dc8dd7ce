"""Detection of bursts: minutes in which many jobs fire together."""

from collections.abc import Mapping
from dataclasses import dataclass

from tocsin.domain.instant import DAY, MINUTE, Millis
from tocsin.domain.rehearsal.minute_counts import CALL, calls_by_day, unpack_minutes
from tocsin.domain.schedule import Schedule


@dataclass(frozen=True, kw_only=True, slots=True)
class PeakMinute:
    """The earliest minute with the most calls."""

    calls: int
    at: Millis


def find_peak_minute(
    schedules: Mapping[Schedule, int], since: Millis, until: Millis
) -> PeakMinute | None:
    """Return the whole minute with the most calls in a range; ``None`` if there are no calls.

    ``schedules`` maps each schedule to the number of jobs that use it.
    """
    start, size = -(-since // MINUTE) * MINUTE, until // MINUTE - -(-since // MINUTE)
    days = calls_by_day(schedules, start, -(-size * MINUTE // DAY))
    best, seen = None, set()
    for number, day in enumerate(days):
        if day in seen:
            continue
        seen.add(day)
        minutes = unpack_minutes(day)[: size - number * (DAY // MINUTE)]
        peak = max(minutes)
        if peak >= CALL and (best is None or peak // CALL > best.calls):
            at = start + number * DAY + minutes.index(peak) * MINUTE
            best = PeakMinute(calls=peak // CALL, at=at)
    return best


def max_calls_per_minute(schedule: Schedule) -> int:
    """Return the maximum number of times that a schedule can fire in one minute."""
    if schedule.interval is not None:
        return -(-MINUTE // schedule.interval)
    return (
        len({second for fields in schedule.cron_fields() for second in fields.second.values}) or 1
    )
