"""Schedules that begin or end within a rehearsal cost their days, not their fires."""

from collections import Counter
from collections.abc import Iterator

import pytest

from tocsin.domain.instant import DAY, HOUR, MINUTE, parse_instant
from tocsin.domain.rehearsal.minute_counts import CALL, calls_by_day, jitter_minutes, unpack_minutes
from tocsin.domain.schedule import Cron, Every, Schedule

SINCE = parse_instant("2027-03-20T17:23:00Z")
OFTEN = Cron(expression="*/10 * * * *")


@pytest.mark.parametrize(
    "schedule",
    [
        Schedule(kind=Every(interval=7 * MINUTE, anchor=SINCE + 30 * HOUR)),
        Schedule(kind=Every(interval=7 * MINUTE, anchor=SINCE + DAY)),
        Schedule(kind=Every(interval=10 * MINUTE, anchor=SINCE - DAY), ends_at=SINCE + 40 * DAY),
        Schedule(kind=OFTEN, starts_at=SINCE - DAY),
        Schedule(kind=OFTEN, starts_at=SINCE + 30 * HOUR, ends_at=SINCE + 32 * HOUR),
        Schedule(kind=OFTEN, ends_at=SINCE - HOUR),
        Schedule(
            kind=OFTEN,
            timezone="Europe/Berlin",
            jitter=8 * MINUTE,
            starts_at=SINCE + HOUR,
            ends_at=SINCE + 1_000 * HOUR,
        ),
    ],
)
def test_each_minute_is_right_although_few_fires_are_listed(
    schedule: Schedule, monkeypatch: pytest.MonkeyPatch
) -> None:
    between, listed, minutes = Schedule.between, [], jitter_minutes(schedule)
    expected: Counter[int] = Counter()
    for fire_time in schedule.between(SINCE, SINCE + 60 * DAY):
        for later in range(minutes):
            expected[(fire_time - SINCE) // MINUTE + later] += CALL // minutes

    def counted(self: Schedule, since: int, until: int) -> Iterator[int]:
        for fire_time in between(self, since, until):
            listed.append(fire_time)
            yield fire_time

    monkeypatch.setattr(Schedule, "between", counted)
    found = [one for day in calls_by_day({schedule: 1}, SINCE, 60) for one in unpack_minutes(day)]
    assert {minute: calls for minute, calls in enumerate(found) if calls} == expected
    assert len(listed) < 600
