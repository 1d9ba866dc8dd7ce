"""The time that a trigger runs a job for (``--for``)."""

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.nominal_times import moved_time, nominal_schedule
from tocsin.domain.schedule.zones import format_local_time
from tocsin.services.common.local_times import read_local_time

_FIELD = "fire_time"


def read_past_time(text: str, schedule: Schedule, now: Millis) -> Millis:
    """Return the instant that a text names; raises ``InvalidInput`` unless it has passed.

    A date stands for the job's scheduled time on that day, or else for the one that was moved from
    it, or else for the day's start.
    """
    first, last, is_day = read_local_time(text, _FIELD, schedule.timezone)
    instant = _only_time(schedule, first, last + 1) if is_day else first
    if instant > now:
        when = format_local_time(instant, schedule.timezone)
        if instant > last:
            when = f"the run of {text.strip()} was moved to {when}, which"
        raise InvalidInput.of(_FIELD, f"{when} is in the future; give a time that has passed")
    return instant


def _first_times(schedule: Schedule, start: Millis, end: Millis) -> list[Millis]:
    return [at for at in schedule.preview(start - 1, 2) if at < end]


def _only_time(schedule: Schedule, start: Millis, end: Millis) -> Millis:
    times = _first_times(schedule, start, end) or [
        moved
        for nominal in _first_times(nominal_schedule(schedule), start, end)
        if (moved := moved_time(schedule, nominal)) is not None
    ]
    if len(times) > 1:
        raise InvalidInput.of(
            _FIELD,
            "names a day with several scheduled times; give one, such as "
            f"{format_local_time(times[0], schedule.timezone)}, or backfill the day",
        )
    return times[0] if times else start
