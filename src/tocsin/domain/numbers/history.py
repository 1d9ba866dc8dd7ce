"""The stored numbers of one job or monitor: the latest values, and what ``usual`` has learned."""

from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum

from msgspec import field
from msgspec.structs import replace

from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.numbers.rules import NumberRules
from tocsin.domain.numbers.scanner import Reading
from tocsin.domain.numbers.usual import Baseline, Verdict
from tocsin.domain.numbers.wording import (
    DURATION,
    describe_unreadable,
    format_number,
    format_range,
)
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import zone_offsets
from tocsin.domain.value import Value

POINTS_KEPT = 60
"""How many values of each number are kept for its chart. Each run rewrites them all."""


class PointStatus(StrEnum):
    """What a value has led to."""

    OK = "ok"
    UNUSUAL = "unusual"
    FAILED = "failed"


class Point(Value, frozen=True, kw_only=True, array_like=True):
    """The value of a number in one run."""

    at: Millis
    value: int | float | None
    """``None`` if the number was missing or ambiguous."""
    status: PointStatus
    low: float | None = None
    high: float | None = None
    """The normal range with which the value was compared."""


class Series(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The history of one number."""

    points: tuple[Point, ...] = ()
    baseline: Baseline = Baseline()
    former: Baseline | None = None
    """What had been learned when a person closed the warning, until the next run has ended."""
    unusual: str | None = None
    """The warning about the last value that could be compared."""
    unreadable: str | None = None
    """The warning about a number that is missing or ambiguous."""

    @property
    def warning(self) -> str | None:
        """Why ``usual`` warns about the number, if it does."""
        return self.unreadable or self.unusual


class NumberHistory(Value, frozen=True, kw_only=True):
    """The numbers of a job or monitor, by name."""

    kind: SubjectKind
    series: dict[str, Series] = field(default_factory=dict)

    @property
    def warnings(self) -> dict[str, str]:
        """The warnings of ``usual``, by name."""
        return {name: own.warning for name, own in self.series.items() if own.warning}


class Measurement(Value, frozen=True, kw_only=True):
    """The numbers of a run that succeeded, or that only a bound has failed."""

    kind: SubjectKind
    subject_id: str
    rules: NumberRules
    readings: Mapping[str, Reading]
    at: Millis
    day: int
    """The run's day, as ``find_day`` counts."""
    succeeded: bool
    is_regular: bool
    """False for a manual, repeated or late run, which may have an unusual amount of work."""


def find_day(schedule: Schedule | None, at: Millis) -> int:
    """Return the days since 1970 in a schedule's time zone, or else in UTC."""
    with suppress(ValueError):  # An unknown time zone must not fail the transaction.
        if schedule is not None:
            at += zone_offsets(schedule.timezone).period_at(at // SECOND).offset * SECOND
    return at // DAY


def add_measurement(history: NumberHistory, run: Measurement) -> NumberHistory:
    """Add a run's numbers, and forget the names that its job or monitor no longer has."""
    series = {name: history.series.get(name, Series()) for name in run.rules.names}
    for name in series.keys() & run.readings.keys():
        series[name] = _add_reading(series[name], name, run)
    return replace(history, series=series)


def accept_warnings(history: NumberHistory, names: frozenset[str]) -> NumberHistory:
    """End the warnings about some numbers. The level of an unusual one is then learned anew.

    A person may also close the warning because they have removed its cause, so the former level
    applies again if the next value is back at it.
    """
    accepted = {
        name: _accept_level(own) if own.unusual else replace(own, unreadable=None)
        for name, own in history.series.items()
        if name in names
    }
    return replace(history, series=history.series | accepted)


def _accept_level(series: Series) -> Series:
    unusual = (point.value for point in series.points[::-1] if point.status is PointStatus.UNUSUAL)
    baseline = series.baseline.start_anew(next(unusual, None) or 0)
    return Series(points=series.points, baseline=baseline, former=series.baseline)


def _add_reading(series: Series, name: str, run: Measurement) -> Series:
    reading, status = run.readings[name], PointStatus.OK
    value = reading if isinstance(reading, int | float) else None
    normal = series.baseline.find_range(run.day) if name in run.rules.usual else None
    if not run.succeeded:
        if any(bound.name == name and bound.check(reading) for bound in run.rules.bounds):
            status = PointStatus.FAILED
    elif name in run.rules.usual:
        if value is None:
            series = _add_unreadable(series, name, reading)
            verdict = Verdict.UNUSUAL if series.unreadable else Verdict.UNKNOWN
        else:
            series, verdict = _add_value(series, name, value, run)
        status = PointStatus.UNUSUAL if verdict is Verdict.UNUSUAL else status
    low, high = normal or (None, None)
    point = Point(at=run.at, value=value, status=status, low=low, high=high)
    return replace(series, points=(*series.points[1 - POINTS_KEPT :], point))


def _add_unreadable(series: Series, name: str, reading: Reading) -> Series:
    # One start ping can get lost, and that says nothing about the run.
    if name == DURATION and series.points and series.points[-1].value is not None:
        return series
    return replace(series, unreadable=describe_unreadable(name, reading))


def _add_value(series: Series, name: str, value: float, run: Measurement) -> tuple[Series, Verdict]:
    is_duration, former = name == DURATION, series.former
    if former and former.compare(value, run.day, is_duration=is_duration) is Verdict.NORMAL:
        series = replace(series, baseline=former, former=None)
    elif run.is_regular:
        series = replace(series, former=None)
    baseline, unusual = series.baseline, series.unusual
    verdict = baseline.compare(value, run.day, is_duration=is_duration)
    if run.is_regular:
        baseline = baseline.learn(value, run.day, verdict)
    elif verdict is Verdict.NORMAL:  # A run by hand can show that the cause has been removed.
        baseline = replace(baseline, last=verdict)
    else:
        verdict = Verdict.UNKNOWN
    if verdict is Verdict.NORMAL:
        unusual = None
    elif verdict is Verdict.UNUSUAL and (
        normal := series.baseline.find_range(run.day) or series.baseline.find_early_range(run.day)
    ):
        unusual = f"{name} is {format_number(name, value)}, usually {format_range(name, *normal)}"
    return replace(series, baseline=baseline, unusual=unusual, unreadable=None), verdict
