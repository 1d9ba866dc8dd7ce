"""The time limit that follows from a monitor's earlier successes."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE
from tests.support.fields import assert_fields
from tests.support.tables import table
from tocsin.domain.monitors.state import Durations
from tocsin.domain.monitors.usual_duration import add_duration, find_usual_limit, usual_duration_of

MONTH = 31 * DAY


def known(successes=5, longest=MINUTE, before=None):
    return Durations(successes=successes, month=10, longest=longest, longest_before=before)


@table(
    ("before", "at", "duration", "expected"),
    {
        "the first success begins the record": (
            None,
            10 * MONTH,
            0,
            {"successes": 1, "month": 10, "longest": 0, "longest_before": None},
        ),
        "a shorter one keeps the month's longest": (
            known(3, 9, 7),
            11 * MONTH - 1,
            8,
            {"successes": 4, "month": 10, "longest": 9, "longest_before": 7},
        ),
        "a longer one replaces it": (
            known(5, 9, 7),
            10 * MONTH,
            12,
            {"successes": 5, "longest": 12},
        ),
        "a clock that was set back loses nothing": (
            known(5, 9, 7),
            9 * MONTH,
            2,
            {"longest": 9, "longest_before": 7},
        ),
        "a new month keeps the one before": (
            known(5, 9, 7),
            11 * MONTH,
            2,
            {"month": 11, "longest": 2, "longest_before": 9},
        ),
        "a month without a success drops the older ones": (
            known(5, 9, 7),
            12 * MONTH,
            2,
            {"month": 12, "longest": 2, "longest_before": None},
        ),
        "a longer gap drops them too": (known(5, 9, 7), 13 * MONTH, 2, {"longest_before": None}),
    },
)
def test_the_longest_successes_of_two_months_are_kept(before, at, duration, expected):
    assert_fields(add_duration(before, duration, at), expected)


@pytest.mark.parametrize(
    ("durations", "month", "limit"),
    [
        (None, 10, None),
        (known(4), 10, None),
        (known(), 10, 63 * MINUTE),
        (known(before=HOUR), 10, 4 * HOUR),
        (known(before=HOUR), 11, 63 * MINUTE),
        (known(), 12, None),
    ],
)
def test_five_successes_give_three_times_the_longest_plus_an_hour(durations, month, limit):
    assert find_usual_limit(durations, month * MONTH) == limit


def test_the_longest_success_follows_from_the_limit():
    assert usual_duration_of(7 * HOUR) == 2 * HOUR
