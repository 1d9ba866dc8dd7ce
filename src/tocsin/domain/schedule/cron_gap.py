"""The minimum gap between two fires of a cron expression."""

from collections.abc import Iterable
from datetime import date, timedelta
from functools import lru_cache
from itertools import pairwise

from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.schedule.cron_syntax_and_day_rule import DayRule, parse_cron

_DAY = 86_400
_ONE_DAY = timedelta(days=1)


@lru_cache(maxsize=1_024)
def shortest_gap(expression: str) -> Millis:
    """Return the minimum time between fires, ignoring clock changes."""
    fields = parse_cron(expression)
    seconds, minutes, hours = (
        sorted(field.values) for field in (fields.second, fields.minute, fields.hour)
    )
    of_minute = seconds[-1] - seconds[0]
    of_hour = of_minute + 60 * (minutes[-1] - minutes[0])
    of_day = of_hour + 3_600 * (hours[-1] - hours[0])
    gaps = [
        *_adjacent_gaps(seconds),
        *(60 * gap - of_minute for gap in _adjacent_gaps(minutes)),
        *(3_600 * gap - of_hour for gap in _adjacent_gaps(hours)),
    ]
    over_night = _DAY - of_day
    if not gaps or over_night < min(gaps):
        gaps.append(over_night + _DAY * (_min_days_apart(fields.day_rule) - 1))
    return min(gaps) * SECOND


def _adjacent_gaps(values: list[int]) -> Iterable[int]:
    return (later - earlier for earlier, later in pairwise(values))


@lru_cache(maxsize=1_024)
def _min_days_apart(rule: DayRule) -> int:
    """Return the minimum number of days between two matching dates, capped at 366."""
    if rule.every_day:
        return 1
    fewest, last = 366, None
    day = date(2001, 1, 1)
    # Four years that follow each other have every length of month, and dates on most weekdays.
    for number in range(4 * 366):
        if day.month in rule.months and rule.matches(day):
            if last is not None:
                fewest = min(fewest, number - last)
            if fewest == 1:
                break
            last = number
        day += _ONE_DAY
    return fewest
