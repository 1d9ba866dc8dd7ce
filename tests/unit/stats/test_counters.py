"""Counts of ended executions and their start delays."""

import json
from typing import Any

import pytest

from tests.support.build import NOW, attempt, execution, failed_attempt, job
from tocsin.domain.executions.model import Execution, Reason, State, close_execution
from tocsin.domain.stats.counters import (
    BOUNDS_MS,
    ExecutionCounters,
    count_outcomes,
    floor_to_minute,
    lateness,
)


def ended(state: State, *, late: int | None = None, **fields: Any) -> Execution:
    if late is not None:
        fields["attempts"] = (attempt(started_at=NOW + late),)
    return close_execution(execution(job(), **fields), state, None, NOW + 100)


def test_each_final_state_has_its_count() -> None:
    tally = count_outcomes(
        [ended(State.SUCCEEDED)] * 4
        + [ended(State.FAILED)] * 3
        + [ended(State.CANCELLED)] * 2
        + [ended(State.SKIPPED)]
    )
    assert (tally.succeeded, tally.failed, tally.cancelled, tally.skipped) == (4, 3, 2, 1)


def test_a_skipped_range_counts_each_of_its_fire_times() -> None:
    tally = count_outcomes([ended(State.SKIPPED, reason=Reason.MISFIRE, skipped_count=999)])
    assert tally.skipped == 999


@pytest.mark.parametrize("state", [State.PENDING, State.CLAIMED])
def test_a_live_execution_is_not_counted(state: State) -> None:
    tally = count_outcomes([execution(job(), state=state, attempts=(failed_attempt(),))])
    assert tally == ExecutionCounters()


def test_all_attempts_are_counted_but_only_the_first_for_lateness() -> None:
    one = ended(State.FAILED, attempts=(failed_attempt(1, started_at=NOW + 3), failed_attempt(2)))
    tally = count_outcomes([one])
    assert tally.attempts == 2
    assert sum(tally.lateness) == 1
    assert tally.lateness[BOUNDS_MS.index(3)] == 1


def test_lateness_counts_from_the_due_instant() -> None:
    one = ended(State.SUCCEEDED, late=250, due=NOW + 200)
    assert lateness(one) == 50


def test_a_call_that_left_early_by_the_clock_is_not_late() -> None:
    assert lateness(ended(State.SUCCEEDED, late=-3)) == 0


def test_without_a_call_there_is_no_lateness() -> None:
    assert lateness(ended(State.SKIPPED)) is None
    assert sum(count_outcomes([ended(State.CANCELLED)]).lateness) == 0


@pytest.mark.parametrize(
    ("late", "bucket"), [(0, 0), (1, 1), (6, 6), (7, 6), (8, 7), (3_600_000, -2), (10**9, -1)]
)
def test_a_lateness_falls_into_the_first_bucket_that_holds_it(late: int, bucket: int) -> None:
    counts = count_outcomes([ended(State.SUCCEEDED, late=late)]).lateness
    assert counts[bucket] == 1


def test_merged_tallies_count_as_if_counted_together() -> None:
    some = [ended(State.SUCCEEDED, late=5), ended(State.SKIPPED, skipped_count=3)]
    others = [ended(State.FAILED, late=700), ended(State.CANCELLED)]
    merged = count_outcomes(some)
    merged.merge(count_outcomes(others))
    assert merged == count_outcomes(some + others)


def test_merging_leaves_the_other_as_it_was() -> None:
    other = count_outcomes([ended(State.SUCCEEDED, late=5)])
    before = ExecutionCounters.from_json(json.loads(json.dumps(other.to_json())))
    target = ExecutionCounters()
    target.merge(other)
    target.add(ended(State.SUCCEEDED, late=5))
    assert other == before


def test_a_tally_survives_a_json_round_trip() -> None:
    tally = count_outcomes([ended(State.SUCCEEDED, late=5), ended(State.FAILED, late=10**7)])
    assert ExecutionCounters.from_json(json.loads(json.dumps(tally.to_json()))) == tally


def test_an_empty_tally_has_no_percentiles() -> None:
    assert ExecutionCounters().percentile(0.5) is None


def test_percentiles_are_interpolated_within_a_bucket() -> None:
    tally = count_outcomes([ended(State.SUCCEEDED, late=9)] * 10)  # 7 .. 10 ms
    assert tally.percentile(1.0) == pytest.approx(10)
    assert tally.percentile(0.5) == pytest.approx(8.5)


def test_percentiles_find_their_bucket() -> None:
    tally = count_outcomes(
        [ended(State.SUCCEEDED, late=0)] * 98 + [ended(State.SUCCEEDED, late=400)] * 2
    )
    assert tally.percentile(0.5) == 0
    assert tally.percentile(0.98) == 0
    p99 = tally.percentile(0.99)
    assert p99 is not None
    assert 250 < p99 <= 500


def test_the_last_bucket_is_given_by_its_lower_bound() -> None:
    assert count_outcomes([ended(State.SUCCEEDED, late=10**9)]).percentile(0.99) == 3_600_000


def test_an_instant_is_rounded_down_to_its_minute() -> None:
    assert floor_to_minute(NOW) == NOW
    assert floor_to_minute(NOW + 59_999) == NOW
    assert floor_to_minute(NOW + 60_000) == NOW + 60_000
