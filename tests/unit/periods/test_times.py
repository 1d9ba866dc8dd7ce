"""The times of periods: in lists, in pauses, and across edits of the schedule."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, every, job
from tocsin.domain.executions.since_windows import period_start
from tocsin.domain.periods.chains import is_within
from tocsin.domain.periods.listing import list_newest_times
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.series import append_time, count_times, includes_time, pack_times
from tocsin.domain.periods.starts import PastSchedule, find_period_start


@pytest.mark.parametrize("times", [[], [1, 3, 5, 6, 7, 8, 15], [2, 2, 3], [1, 2, 9, 12, 15]])
def test_a_series_holds_exactly_the_times_that_were_added(times):
    packed = ()
    for time in times:
        packed = append_time(packed, time)
    assert packed == pack_times(times)
    assert count_times(packed) == len(times)
    assert {time for time in range(20) if includes_time(packed, time)} == set(times)


@pytest.mark.parametrize(("ended_at", "times"), [(3, [2, 3]), (None, [2, 3, 4])])
def test_a_pause_includes_its_end_but_not_its_beginning(ended_at, times):
    assert list(filter(Pause(1, ended_at, by_rule=False).includes, range(5))) == times


def test_a_span_includes_its_beginning_but_not_its_end():
    assert [time for time in range(8) if is_within([(1, 3), (5, 6)], time)] == [1, 2, 5]


@pytest.mark.parametrize(
    ("edited", "end", "start"), [(9, 12, 8), (6, 12, 4), (9, 18, 12), (8, 8, 4)]
)
def test_a_period_begins_when_the_job_was_last_due_under_any_schedule(edited, end, start):
    past = [PastSchedule(NOW + edited * HOUR, every(4 * HOUR))]
    assert (
        find_period_start(job(schedule=every(6 * HOUR)), past, NOW + end * HOUR)
        == NOW + start * HOUR
    )


def test_the_first_period_of_an_interval_is_one_interval_long():
    assert period_start(every(HOUR), NOW) == NOW - HOUR


def test_a_long_range_lists_its_newest_times():
    last = NOW + DAY
    assert list_newest_times(every(MINUTE), NOW, last, 3) == [
        last - 2 * MINUTE,
        last - MINUTE,
        last,
    ]


@pytest.mark.parametrize(
    ("times", "packed"),
    [
        ([5], ((5, 1, 1),)),
        ([5, 8], ((5, 3, 2),)),
        ([5, 8, 11, 14], ((5, 3, 4),)),
        ([5, 8, 10], ((5, 3, 2), (10, 1, 1))),
        ([5, 8, 12, 14, 16], ((5, 3, 2), (12, 2, 3))),
        ([5, 5], ((5, 1, 1), (5, 1, 1))),
    ],
)
def test_evenly_spaced_times_share_a_series(times, packed):
    assert pack_times(times) == packed
