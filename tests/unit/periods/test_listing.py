"""Finding a job's periods, page by page."""

import pytest

from tests.support.build import HOUR
from tests.support.tables import table
from tests.unit.periods.facts import (
    DAILY,
    HOURLY,
    NOW,
    TOMORROW,
    UNKNOWN_ZONE,
    Facts,
    T,
    daily,
    job,
    key_of,
    keys,
    ran,
    times_of,
    triggered,
)
from tocsin.domain.periods import listing
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import (
    find_unsettled,
    list_newest_times,
    list_periods,
    list_scheduled_keys,
)
from tocsin.domain.periods.starts import PastSchedule


def hours(*numbers):
    return [T + number * HOUR for number in numbers]


@table(
    ("first", "last", "limit", "times"),
    {
        "both ends are included": (T, NOW, 9, hours(0, 1, 2, 3)),
        "times just outside are left out": (T + 1, NOW - 1, 9, hours(1, 2)),
        "a range can be one instant": (T, T, 9, hours(0)),
        "a reversed range is empty": (T + 1, T, 9, []),
        "the limit keeps the newest": (T, NOW, 2, hours(2, 3)),
        "the newest are counted from the range's end": (0, NOW - 1, 2, hours(1, 2)),
        "a range may reach back to the epoch": (0, NOW, 1, hours(3)),
    },
)
def test_the_newest_times_of_a_range_include_its_ends(first, last, limit, times):
    assert list_newest_times(HOURLY, first, last, limit) == times


@table(
    ("former", "until", "first", "numbers"),
    {
        "each schedule gives its own times": (daily(6, 7), T + HOUR, T, [0, 1, 2, 3]),
        "the old one includes the edit's instant": (daily(6), T + HOUR, T, [0, 2, 3]),
        "the new one applies after the edit": (daily(6, 7), T + HOUR - 1, T, [0, 1, 2, 3]),
        "up to the edit only the old schedule gives times": (daily(6, 12), TOMORROW, T, [0]),
        "a range after the edit has only new times": (daily(6), T, NOW, [3]),
        "an unknown zone gives no times": (UNKNOWN_ZONE, T + HOUR, T, [2, 3]),
    },
)
def test_each_time_comes_from_the_schedule_that_applied_then(former, until, first, numbers):
    facts = Facts(job(HOURLY, past=[PastSchedule(until, former)]))
    assert list(list_scheduled_keys(facts, facts.job, first, NOW, 9)) == keys(*hours(*numbers))


RUNS = ran("failed"), ran("succeeded", T + HOUR), ran("running", T + 2 * HOUR), ran("misfired", NOW)


@table(
    ("first", "before", "limit", "states", "numbers", "following"),
    {
        "the list goes back to the job's creation": (0, NOW + 1, 9, (), [3, 2, 1, 0, -1], None),
        "a page that holds all has no next one": (0, TOMORROW, 5, (), [3, 2, 1, 0, -1], None),
        "one more period needs another page": (0, NOW + 1, 4, (), [3, 2, 1, 0], 0),
        "the next page goes on before the last item": (0, NOW + 1, 3, (), [3, 2, 1], 1),
        "a page leaves out the key that it follows": (0, NOW, 1, (), [2], 2),
        "the first time is included": (T, NOW, 9, (), [2, 1, 0], None),
        "earlier times are left out": (T + 1, NOW, 9, (), [2, 1], None),
        "the limit counts only matching periods": (0, NOW + 1, 1, ["open"], [0], None),
        "any of several states matches": (0, NOW + 1, 9, ["open", "done"], [1, 0], None),
        "a status works as a filter too": (0, NOW + 1, 9, ["check"], [3], None),
        "a period without a run can match": (0, NOW + 1, 1, ["skipped"], [-1], None),
    },
)
def test_a_page_lists_periods_newest_first(first, before, limit, states, numbers, following):
    facts = Facts(job(HOURLY, *RUNS, created_at=T - 2 * HOUR))
    page = list_periods(facts, facts.job, first, PeriodKey(before), limit=limit, states=states)
    assert times_of(page.items) == hours(*numbers)
    assert page.next == (None if following is None else PeriodKey(*hours(following)))


def test_a_page_that_ends_at_a_trigger_continues_with_the_scheduled_run_of_that_instant():
    trigger = triggered("failed", T)
    facts = Facts(job(DAILY, ran("failed"), trigger, created_at=T - 1))
    page = list_periods(facts, facts.job, 0, key_of(trigger), limit=9)
    assert [period.key for period in page.items] == keys(T)


@pytest.mark.parametrize(("states", "times"), [((), []), (["check"], []), (["unknown"], [T])])
def test_a_time_that_was_never_due_is_listed_only_for_its_state(states, times):
    facts = Facts(job(evidence={"rescheduled": True}))
    page = list_periods(facts, facts.job, T, PeriodKey(NOW), limit=9, states=states)
    assert times_of(page.items) == times


@pytest.mark.parametrize(
    ("first", "following"), [(0, PeriodKey(T - 2 * HOUR)), (T - 2 * HOUR, None)]
)
def test_a_page_ends_after_three_batches_and_says_where_to_go_on(monkeypatch, first, following):
    monkeypatch.setattr(listing, "BATCH", 2)
    facts = Facts(job(HOURLY, *RUNS))
    page = list_periods(facts, facts.job, first, PeriodKey(NOW + 1), limit=9, states=["done"])
    assert (times_of(page.items), page.next) == (hours(1), following)


@table(
    ("first", "last", "limit", "numbers", "is_all"),
    {
        "failed and running periods are unsettled": (0, NOW, 9, [2, 0], True),
        "a result that just fits is complete": (0, NOW, 2, [2, 0], True),
        "the limit keeps the newest and says so": (0, NOW, 1, [2], False),
        "both ends are included": (T, T, 9, [0], True),
        "a success is settled": (T + 1, T + 2 * HOUR - 1, 9, [], True),
    },
)
def test_unsettled_periods_are_found_by_their_runs(first, last, limit, numbers, is_all):
    facts = Facts(job(HOURLY, *RUNS))
    found, is_complete = find_unsettled(facts, facts.job, first, last, limit)
    assert times_of(found) == hours(*numbers)
    assert is_complete is is_all


@pytest.mark.parametrize(("batches", "numbers", "is_all"), [(2, [2], False), (3, [2, 0], True)])
def test_a_search_that_runs_out_of_batches_is_incomplete(monkeypatch, batches, numbers, is_all):
    monkeypatch.setattr(listing, "BATCH", 1)
    monkeypatch.setattr(listing, "MAX_BATCHES", batches)
    facts = Facts(job(HOURLY, *RUNS))
    found, is_complete = find_unsettled(facts, facts.job, T, NOW, 9)
    assert times_of(found) == hours(*numbers)
    assert is_complete is is_all
