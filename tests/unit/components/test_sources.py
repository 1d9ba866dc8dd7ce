"""The problems of a source that sends every 15 seconds."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW
from tests.support.tables import table
from tocsin.domain.components.sources import check_sources
from tocsin.domain.sources.model import AdapterError, Environment, Inventory, Removal, Source

SOURCE = Source(
    namespace="default",
    name="shop",
    kind="celery",
    owner="a",
    created_at=NOW - DAY,
    confirmed_at=NOW,
)


def problems(**fields):
    return list(check_sources([replace(SOURCE, **fields)], (), NOW))


@pytest.mark.parametrize(
    ("confirmed_at", "error_at", "expected"),
    [
        (None, NOW, [("source_problem", True)]),
        (NOW, NOW, [("source_problem", False)]),
        (NOW - MINUTE, NOW, []),
        (NOW - HOUR, NOW, [("source_offline", True)]),
        (NOW, NOW - 3 * MINUTE - 1, []),
    ],
)
def test_an_adapters_current_error_is_the_cause_of_one_problem(confirmed_at, error_at, expected):
    found = problems(
        confirmed_at=confirmed_at, error=AdapterError(message="no access", at=error_at)
    )
    assert [(problem.kind, problem.critical) for problem in found] == expected
    assert all(problem.cause.endswith(": no access") for problem in found)


@pytest.mark.parametrize(("is_emptied", "count"), [(False, 1), (True, 0)])
def test_an_empty_inventory_is_a_problem_unless_it_is_certain(is_emptied, count):
    assert len(problems(inventory=Inventory(size=0, is_emptied=is_emptied))) == count


@table(
    ("name", "key", "overlap", "count"),
    {
        "a deploy may overlap briefly": ("staging", "a", 5 * MINUTE, 0),
        "a longer overlap is a second environment": ("staging", "a", 5 * MINUTE + 1, 1),
        "another key is another environment": ("live", "b", HOUR, 1),
        "an unnamed broker may be the same": ("", "a", HOUR, 0),
    },
)
def test_two_environments_are_a_problem_if_they_overlap_for_longer_than_a_deploy(
    name, key, overlap, count
):
    first = Environment(id="live", key="a", since=NOW - DAY, seen_at=NOW - MINUTE)
    second = Environment(id=name, key=key, since=first.seen_at - overlap, seen_at=NOW)
    found = problems(environments=(first, second))
    assert ["different keys or brokers" in problem.cause for problem in found] == [True] * count


def test_removals_are_announced_from_ten_minutes_to_a_day_and_newest_first():
    ages = {"old": DAY, "a": HOUR, "b": 10 * MINUTE, "new": 10 * MINUTE - 1}
    removals = tuple(Removal(at=NOW - age, count=3, keys=(key,)) for key, age in ages.items())
    [problem] = problems(inventory=Inventory(size=1, removals=removals))
    assert problem.cause.endswith(": b, a and 4 more")
    assert problem.since == NOW - HOUR


def test_deleting_an_offline_source_is_no_recovery():
    offline = problems(confirmed_at=NOW - HOUR)
    assert [problem.dismissed for problem in check_sources([], offline, NOW)] == [True]
    assert list(check_sources([SOURCE], offline, NOW)) == []
