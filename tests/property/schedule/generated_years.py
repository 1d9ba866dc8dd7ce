"""Years of made-up runs, with no knowledge of how Tocsin judges them.

Every run of a year is healthy, so each warning in it is false. ``python -m
tests.property.numbers.test_usual_numbers`` prints what the rule makes of them.
"""

import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import holidays

Shape = Callable[[datetime], float]


def weekends(share: float) -> Shape:
    return lambda at: share if at.weekday() >= 5 else 1


def days_off(country: str, share: float) -> Shape:
    closed = holidays.country_holidays(country)
    return lambda at: share if at.date() in closed and at.weekday() < 5 else 1


def month_end(factor: float, days: int = 1) -> Shape:
    return lambda at: factor if (at + timedelta(days)).month != at.month else 1


def full_on_sunday(at: datetime) -> float:
    return 20 if at.weekday() == 6 else 1


def quiet_nights(at: datetime) -> float:
    return 1 if 7 <= at.hour < 20 else 0.05


@dataclass(frozen=True)
class Year:
    title: str
    shapes: tuple[Shape, ...] = ()
    growth: float = 1
    noise: float = 0.1
    """The standard deviation of the logarithm of a value."""
    runs_at: Callable[[datetime], bool] = lambda at: at.hour == 2
    name: str = "rows"
    level: float = 3_000

    def runs(self, seed: int) -> Iterator[tuple[datetime, int]]:
        rng, start = random.Random(f"{self.title}{seed}"), datetime(2027 + seed, 1, 1, tzinfo=UTC)
        start += timedelta(rng.randrange(365))
        for at in filter(self.runs_at, (start + timedelta(hours=n) for n in range(365 * 24))):
            value = (
                self.level
                * self.growth ** ((at - start).days / 365)
                * rng.lognormvariate(0, self.noise)
            )
            for shape in self.shapes:
                value *= shape(at)
            yield at, round(value)


def on_weekdays(at: datetime) -> bool:
    return at.hour == 2 and at.weekday() < 5


YEARS = [
    Year("steady", noise=0.01),
    Year("noise of 15 %", noise=0.15),
    Year("noise of 30 %", noise=0.3),
    Year("doubles in a year", growth=2),
    Year("grows tenfold", growth=10),
    Year("shrinks to a third", growth=1 / 3),
    Year("weekends at 30 %", (weekends(0.3),)),
    Year("weekends at 5 %", (weekends(0.05),), noise=0.2),
    Year("weekends at 0", (weekends(0),)),
    Year("weekly full backup", (full_on_sunday,), noise=0.2),
    Year("weekly full backup, growth", (full_on_sunday,), growth=3),
    Year("month end at 10 times", (month_end(10),)),
    Year("three days of month end, weekends", (month_end(5, 3), weekends(0.1))),
    Year("US holidays like weekends", (weekends(0.1), days_off("US", 0.1))),
    Year("German holidays and weekends at 0", (weekends(0), days_off("DE", 0))),
    Year("French holidays at 20 %, busy weekends", (days_off("FR", 0.2),)),
    Year("weekdays only, US holidays at 5 %", (days_off("US", 0.05),), runs_at=on_weekdays),
    Year("weekdays only, UK holidays at 20 %", (days_off("GB", 0.2),), runs_at=on_weekdays),
    Year("all of it", (weekends(0.15), days_off("US", 0.15), month_end(4)), growth=2, noise=0.2),
    Year("weekly", growth=2, runs_at=lambda at: at.hour == 2 and at.weekday() == 6),
    Year("monthly", growth=2, runs_at=lambda at: (at.hour, at.day) == (2, 1)),
    Year("every 6 hours, weekends", (weekends(0.2),), runs_at=lambda at: at.hour % 6 == 0),
    Year("about 20 rows", noise=0.22, level=20),
    Year("duration, noise of 20 %", noise=0.2, name="duration"),
    Year("duration, weekly full backup", (full_on_sunday,), growth=2, name="duration"),
    Year("duration, month end at 3 times", (month_end(3), weekends(0.3)), name="duration"),
]

HARD_YEARS = [
    Year("hourly, quiet nights", (quiet_nights,), runs_at=lambda _: True),
    Year("noise of 60 %", noise=0.6),
    Year("about 2 rows", noise=0.7, level=2),
    Year("weekdays only, holidays at 0", (days_off("US", 0),), runs_at=on_weekdays),
    Year("duration, three days of month end", (month_end(4, 3),), name="duration"),
]
"""The series for which the manual says that the rule is late or noisy."""
