"""Where ``{{ since }}`` windows begin, and which periods they count for."""

import pytest

from tests.support.build import HOUR, MINUTE
from tests.support.tables import table
from tests.unit.periods.facts import (
    HOURLY,
    NOW,
    SINCE,
    STRICT,
    UNKNOWN_ZONE,
    YESTERDAY,
    Facts,
    T,
    after,
    job,
    key_of,
    keys,
    marked,
    ran,
    retried,
    times_of,
    triggered,
)
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import KeyPage
from tocsin.domain.periods.windows import (
    add_uncertain_times,
    bind_covered_periods,
    find_changed_keys,
    find_first_start,
    find_late_start,
    is_overtaken,
    load_periods_between,
)

H1, H2, H3, BEFORE = T + HOUR, T + 2 * HOUR, T + 3 * HOUR, T - HOUR
LATE = T + 5 * HOUR


def hourly(*runs, **values):
    return job(HOURLY, *runs, **SINCE, **values)


@pytest.mark.parametrize(
    ("since", "end", "times"),
    [
        (T, H3, [H1, H1 + 5, H2]),
        (T - 1, H1 + 1, [T, H1]),
        (H1 + 4, H1 + 6, [H1 + 5]),
        (H1 + 3, H1 + 6, [H1 + 5]),
        (H1 + 5, H2, []),
    ],
)
def test_the_periods_between_two_times_exclude_both_and_all_variants(since, end, times):
    facts = Facts(hourly(triggered("failed", H1 + 5), retried("failed", H3, H1, partial=True)))
    assert times_of(load_periods_between(facts, facts.job, since, end)) == times


def test_an_unknown_time_zone_has_no_times_between():
    facts = Facts(job(UNKNOWN_ZONE))
    assert load_periods_between(facts, facts.job, YESTERDAY, NOW) == []


@pytest.mark.parametrize(
    ("run", "covers"),
    [
        (ran("pending", H3, since=BEFORE), ((T, 2 * HOUR, 2),)),
        (ran("pending", H3, since=H2), ()),
        (ran("pending", H3, since=BEFORE, covers=()), ()),
        (ran("pending", H3, since=BEFORE, partial=True), None),
        (ran("pending", H3, origin="load"), None),
    ],
)
def test_a_childs_window_counts_for_the_periods_that_its_parent_has_done(run, covers):
    parent = job(HOURLY, ran("succeeded"), ran("failed", H1), ran("succeeded", H2), name="load")
    facts = Facts(hourly(**after("load")), parent)
    assert bind_covered_periods(facts, run, facts.job).context.covers == covers


@table(
    ("record", "floor", "before", "start"),
    {
        "without a run it begins at the earliest start": (hourly(), BEFORE, H3, BEFORE),
        "the newest success counts": (
            hourly(ran("succeeded"), ran("succeeded", H1), ran("failed", H2)),
            BEFORE,
            H3,
            H1,
        ),
        "a success just inside the range counts": (hourly(ran("succeeded")), T - 1, T + 1, T),
        "an older success does not count": (hourly(ran("succeeded")), T + 1, H3, T + 1),
        "a success at its end does not count": (hourly(ran("succeeded")), BEFORE, T, BEFORE),
        "it begins after an uncertain period, so as not to repeat it": (
            hourly(ran("timed_out"), **STRICT),
            BEFORE,
            H3,
            T,
        ),
        "it begins after a skipped period, whose work is not wanted": (
            hourly(ran("failed"), marks=marked("skipped")),
            BEFORE,
            H3,
            T,
        ),
        "a window that ends after this run may come from a wrong clock": (
            hourly(ran("failed"), ran("succeeded", H3, since=BEFORE)),
            BEFORE,
            H2,
            BEFORE,
        ),
        "a run for part of the work does not count": (
            hourly(retried("succeeded", partial=True)),
            BEFORE,
            H3,
            BEFORE,
        ),
        "a trigger without a window has covered no time": (
            hourly(triggered("succeeded", T)),
            BEFORE,
            H3,
            BEFORE,
        ),
        "a trigger with a window counts": (
            hourly(triggered("succeeded", T, since=BEFORE)),
            BEFORE,
            H3,
            T,
        ),
    },
)
def test_a_first_window_begins_at_the_newest_period_that_is_covered(record, floor, before, start):
    assert find_first_start(Facts(record), record.subject, floor, before) == start


@pytest.mark.parametrize(
    ("ending", "ended_at", "overtaken"),
    [("succeeded", H1 + 1, True), ("succeeded", H1, False), ("failed", H1 + 1, False)],
)
def test_only_a_success_after_a_runs_creation_overtakes_it(ending, ended_at, overtaken):
    period = Facts(hourly(ran(ending, finished_at=ended_at))).period()
    assert is_overtaken(retried("pending", H1), period) is overtaken


def rerun(**values):
    return retried("pending", LATE, H2, **values)


WIDE = ran("failed", H2, since=BEFORE)
RETRY, HALF = rerun(retry_of=WIDE.id), H1 + 30 * MINUTE


@pytest.mark.parametrize(
    ("record", "run", "start"),
    [
        (hourly(), rerun(), H1),
        (hourly(), rerun(period_start=T), T),
        (hourly(ran("misfired", H2, period_start=T)), rerun(), T),
        (hourly(triggered("succeeded", HALF, since=H1)), rerun(), HALF),
        (hourly(triggered("succeeded", HALF, since=T)), rerun(), HALF),
        (hourly(triggered("succeeded", H1 + 1, since=H1)), rerun(), H1 + 1),
        (hourly(triggered("succeeded", H2 - 1, since=H1)), rerun(), H2 - 1),
        (hourly(triggered("succeeded", HALF, since=H1 + 1)), rerun(), H1),
        (hourly(triggered("succeeded", HALF, since=H1)), rerun(partial=True), H1),
        (
            hourly(triggered("succeeded", HALF, since=H1), ran("succeeded", H2, since=HALF)),
            rerun(),
            H1,
        ),
        (hourly(ran("succeeded", H1)), rerun(period_start=T), H1),
        (hourly(ran("failed", H2)), rerun(), H1),
        (hourly(ran("paused", H2, since=BEFORE)), RETRY, H1),
        (hourly(WIDE), RETRY, BEFORE),
        (hourly(WIDE), rerun(), H1),
        (hourly(ran("failed", H2, since=HALF)), rerun(), HALF),
        (hourly(WIDE, marks=marked("skipped")), RETRY, T),
        (hourly(WIDE, retried("running", H3)), RETRY, T),
        (hourly(WIDE, retried("succeeded", H3)), RETRY, T),
        (hourly(WIDE, ran("succeeded", finished_at=H2)), RETRY, T),
        (hourly(WIDE, ran("succeeded", finished_at=H2 - 1)), RETRY, BEFORE),
        (hourly(ran("timed_out", H2, since=BEFORE), **STRICT), RETRY, BEFORE),
        (hourly(ran("timed_out", H2, since=BEFORE), retried("succeeded", H3), **STRICT), RETRY, T),
    ],
)
def test_a_late_run_takes_the_part_of_its_period_that_no_other_run_has(record, run, start):
    facts = Facts(record, now=LATE)
    assert find_late_start(facts, facts.job, run, facts.period(H2)) == start


@pytest.mark.parametrize(
    ("since", "until", "start"), [(T, H2, T), (HALF, H2, H1), (HALF + 1, H2, H1), (T, HALF, H1)]
)
def test_a_triggers_period_begins_with_the_later_window_that_included_it(since, until, start):
    trigger = triggered("failed", HALF)
    facts = Facts(hourly(trigger, ran("succeeded", until, since=since)))
    run = retried("pending", LATE, HALF, partial=True)
    assert find_late_start(facts, facts.job, run, facts.period(key_of(trigger))) == start


@table(
    ("run", "first", "last", "limit", "page"),
    {
        "its own ends are left out": (ran("timed_out", H3, since=T), 0, LATE, 9, ([H1, H2], 0)),
        "times just inside are added": (
            ran("timed_out", H2 + 1, since=T - 1),
            0,
            LATE,
            9,
            ([T, H1, H2], 0),
        ),
        "the page's range limits them": (ran("timed_out", H3, since=BEFORE), H1, H1, 9, ([H1], H1)),
        "a full page begins at its oldest time": (
            ran("timed_out", H3, since=BEFORE),
            0,
            LATE,
            2,
            ([H1, H2], H1),
        ),
        "a clear failure leaves no doubt": (ran("failed", H3, since=BEFORE), 0, LATE, 9, ([], 0)),
    },
)
def test_a_page_gains_the_times_inside_an_uncertain_window(run, first, last, limit, page):
    found = add_uncertain_times(KeyPage(set(), first), hourly(**STRICT).subject, [run], last, limit)
    assert (sorted(key.time for key in found.keys), found.first) == page


def test_a_full_page_of_uncertain_times_keeps_the_newest_windows():
    runs = [ran("timed_out", T, since=T - 2 * HOUR), ran("timed_out", H3, since=H1)]
    found = add_uncertain_times(KeyPage(set(), 0), hourly(**STRICT).subject, runs, LATE, 1)
    assert found == KeyPage({PeriodKey(H2)}, H2)


DELIVERED = PeriodKey(H3, "trigger")


@pytest.mark.parametrize(
    ("run", "values", "changed"),
    [
        (ran("succeeded", H3), {"entries": keys(T)}, keys(H3)),
        (ran("misfired", H1, skipped_until=H3, skipped_count=3), {}, keys(H1, H2, H3)),
        (ran("succeeded", H3, since=BEFORE), {}, keys(H3)),
        (ran("failed", H3, since=BEFORE), {}, keys(T, H3)),
        (ran("timed_out", H3, since=H1), STRICT, keys(H2, H3)),
        (
            ran("succeeded", H3, since=T),
            {"entries": [*keys(BEFORE, T, H1, H3 + 1), DELIVERED]},
            [*keys(H1, H3), DELIVERED],
        ),
    ],
)
def test_the_end_of_a_run_changes_the_periods_in_its_window_or_range(run, values, changed):
    facts = Facts(hourly(ran("failed"), run, **values))
    assert find_changed_keys(facts, facts.job, [run]) == set(changed)
