"""``usual`` is quiet in healthy years, and notices a fall of 90 % within two runs."""

from datetime import UTC, datetime, timedelta
from itertools import islice

import pytest

from tests.property.schedule.generated_years import HARD_YEARS, YEARS
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.numbers.history import (
    Measurement,
    NumberHistory,
    accept_warnings,
    add_measurement,
)
from tocsin.domain.numbers.rules import NumberRules

MONDAY = datetime(2027, 1, 4, tzinfo=UTC)

FIRST_FALL = 30
"""Falls are tried from this day of a year on."""


def add(history, name, at, value):
    run = Measurement(
        kind=SubjectKind.JOB,
        subject_id="",
        rules=NumberRules(usual=(name,)),
        readings={name: value},
        at=int(at.timestamp() * 1_000),
        day=int(at.timestamp()) // 86_400,
        succeeded=True,
        is_regular=True,
    )
    return add_measurement(history, run)


def try_year(year, seed, every=1):
    """Return the number of false warnings, and whether each fall of 90 % was noticed in time."""
    runs, history = list(year.runs(seed)), NumberHistory(kind=SubjectKind.JOB)
    false, noticed = 0, []
    for index, (at, value) in enumerate(runs):
        is_due = index % every == 0 and index > 2 and (at - runs[0][0]).days >= FIRST_FALL
        if is_due and not history.warnings and value:
            # A run without work cannot fall, and so does not count.
            fallen, count, warned = history, 0, False
            for later, healthy in islice(runs, index, None):
                fallen = add(fallen, year.name, later, healthy / 10)
                count, warned = count + bool(healthy), bool(fallen.warnings)
                if warned or count == 2:
                    noticed.append(warned)
                    break
        before, history = history, add(history, year.name, at, value)
        false += bool(history.warnings and not before.warnings)
    return false, noticed


def measure(year, seeds, every=1):
    results = [try_year(year, seed, every) for seed in range(seeds)]
    noticed = [warned for _, falls in results for warned in falls]
    counts = [false for false, _ in results]
    return sum(counts) / seeds, max(counts), sum(noticed) / len(noticed)


@pytest.mark.slow
@pytest.mark.parametrize("year", YEARS, ids=lambda year: year.title)
def test_a_year_has_at_most_two_false_warnings_and_falls_are_noticed(year):
    _, false, noticed = measure(year, seeds=3, every=3)
    assert false <= 2
    # A tenth of a month end's peak can be a normal amount.
    assert noticed >= (0.85 if "month end" in year.title or year.title == "all of it" else 0.98)


def test_a_weekday_with_a_new_level_stops_warning_after_three_weeks():
    history, warned = NumberHistory(kind=SubjectKind.JOB), []
    for day in range(98):
        is_closed = day >= 35 and day % 7 == 0
        history = add(history, "rows", MONDAY + timedelta(day), 0 if is_closed else 100)
        warned += [day] * bool(history.warnings)
    assert warned == [35, 42, 49]


def find_warned_days(sizes, closed_on=None):
    history, warned = NumberHistory(kind=SubjectKind.JOB), []
    for day, size in enumerate(sizes):
        history = add(history, "bytes", MONDAY + timedelta(day), size)
        warned += [day] * bool(history.warnings)
        if day == closed_on:
            history = accept_warnings(history, frozenset(["bytes"]))
    return warned


@pytest.mark.parametrize("empty", [0, 20])
@pytest.mark.parametrize("good", [0, 2, 3])
def test_an_empty_dump_warns_while_an_accepted_level_is_learned(good, empty):
    sizes = [1e7] * 20 + [3e6] * (1 + good) + [empty] * 11 + [3e6]
    assert find_warned_days(sizes, closed_on=20) == [20, *range(21 + good, 32 + good)]


@pytest.mark.parametrize(("good", "empty", "first"), [(5, 20, 5), (2, 20, 2), (5, 0, 8), (2, 0, 8)])
def test_dumps_that_become_empty_in_the_first_week_keep_warning(good, empty, first):
    assert find_warned_days([1e7] * good + [empty] * (60 - good)) == list(range(first, 60))


@pytest.mark.parametrize(("early", "empty"), [(0, 20), (2, 20), (5, 20), (3, 0)])
def test_one_empty_dump_in_the_first_week_does_not_hide_later_ones(early, empty):
    # One that raised no warning may be a quiet weekday, until that weekday has been normal.
    quiet = {early + 7} if early < 2 or not empty else set()
    for later in set(range(7, 40)) - quiet:
        assert later in find_warned_days(
            empty if day in {early, later} else 1e7 for day in range(40)
        )


def test_a_weekday_of_zero_waits_for_a_second_run_if_weekends_are_zero():
    assert find_warned_days(0 if day % 7 > 4 or day >= 23 else 300 for day in range(25)) == [24]


if __name__ == "__main__":
    print(f"{'20 years of':42} false a year  at most  falls noticed")
    for year in YEARS + HARD_YEARS:
        print("{:42} {:12.1f} {:8} {:14.1%}".format(year.title, *measure(year, 20)))
