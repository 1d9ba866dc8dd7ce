"""The cells that a chain's grid has for each period of one job."""

import pytest

from tests.support.build import HOUR, MINUTE, cron
from tests.unit.periods.facts import (
    AFTER_CAM,
    AFTER_PAY,
    DAILY,
    HOURLY,
    NOW,
    ON_DEMAND,
    ONCE,
    WEEKLY,
    YESTERDAY,
    Facts,
    T,
    after,
    daily,
    job,
    keys,
    monitor,
    need,
    ran,
    retried,
    triggered,
)
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.periods import grid
from tocsin.domain.periods.grid import build_grid
from tocsin.domain.periods.identity import PeriodKey

BOTH = [YESTERDAY, T]
TRIGGER = triggered("succeeded", T, extra=False)


def draw(*records, now=NOW, limit=2):
    facts = Facts(*records, now=now)
    return build_grid(facts, facts.job, PeriodKey(now + 1), limit, lambda subject: True)


def cells(name, *records, **options):
    (row,) = (row for row in draw(*records, **options).rows if row.subject.name == name)
    return row.cells


def times(row):
    return [cell and cell.period.key.time for cell in row]


def mail(schedule=DAILY, *runs, **values):
    return job(schedule, *runs, name="mail", **{**AFTER_PAY, **values})


def needing(**values):
    return ran("waiting", wait=ParentWait(since=T, needs=(need("a"), need(**values), need("z"))))


def test_columns_are_oldest_first_and_rows_have_parents_first():
    found = draw(mail(), job())
    assert (found.columns, found.next) == (keys(*BOTH), PeriodKey(YESTERDAY))
    assert [row.subject.name for row in found.rows] == ["pay", "mail"]


@pytest.mark.parametrize(("children", "has_more"), [(1, False), (2, False), (3, True)])
def test_a_grid_says_whether_it_leaves_rows_out(monkeypatch, children, has_more):
    monkeypatch.setattr(grid, "MAX_ROWS", 3)
    found = draw(job(), *(job(name=f"child{n}", **AFTER_PAY) for n in range(children)))
    assert len(found.rows) == min(children + 1, 3)
    assert found.more_rows is has_more


@pytest.mark.parametrize(
    ("child", "parent", "expected"),
    [
        (mail(daily(7)), job(), BOTH),
        (mail(DAILY, needing(period=T - HOUR)), job(), [YESTERDAY, T - HOUR]),
        (mail(DAILY, needing(period=T - HOUR, since=T)), job(), BOTH),
        (mail(DAILY, needing()), job(), BOTH),
        (mail(DAILY, triggered("failed")), job(), [T, None]),
        (mail(), job(ON_DEMAND), [None, None]),
        (mail(), job(ONCE), [None, T]),
        (mail(), job(created_at=NOW), [None, None]),
        (mail(DAILY, ran("blocked")), job(created_at=NOW), [None, T]),
        (mail(DAILY, ran("gave_up")), job(created_at=NOW), [None, T]),
        (mail(**AFTER_CAM), monitor(), BOTH),
        (mail(**AFTER_CAM), monitor(created_at=T), [None, T]),
    ],
)
def test_a_parents_cell_is_the_period_that_the_child_needs(child, parent, expected):
    assert times(cells(parent.subject.name, child, parent)) == expected


def test_a_parents_cell_counts_the_custom_runs_that_children_accept():
    parent = job(DAILY, retried("succeeded", partial=True, for_children=True))
    assert cells("pay", mail(), parent)[-1].period.state == "done"


@pytest.mark.parametrize(
    ("parent", "child", "expected"),
    [
        (job(), mail(), BOTH),
        (job(), mail(cron("0 6 * * *", jitter=MINUTE)), BOTH),
        (job(), mail(created_at=T - 1), [None, T]),
        (job(), mail(daily(7)), [YESTERDAY + HOUR, T + HOUR]),
        (job(), mail(daily(7), created_at=T), [None, T + HOUR]),
        (job(), mail(daily(12)), [YESTERDAY + 6 * HOUR, None]),
        (job(), mail(WEEKLY), [None, T]),
        (job(), mail(ON_DEMAND, ran("running")), [None, T]),
        (job(DAILY, triggered("failed")), mail(), [T, None]),
        (job(DAILY, triggered("failed"), created_at=T), mail(daily(7)), [None]),
        (job(ON_DEMAND, TRIGGER), mail(), [None]),
        (job(ON_DEMAND, TRIGGER), mail(ON_DEMAND), [None]),
        (job(ON_DEMAND, TRIGGER), mail(ON_DEMAND, ran("running")), [T]),
        (job(ON_DEMAND, TRIGGER), mail(ON_DEMAND, ran("running", trigger_id=TRIGGER.id)), [T]),
    ],
)
def test_a_childs_cell_is_the_period_that_needs_the_parents(parent, child, expected):
    assert times(cells("mail", parent, child)) == expected


def test_a_grandchild_inherits_the_trigger_although_the_child_has_no_run():
    run = ran("waiting", trigger_id=TRIGGER.id)
    post = job(ON_DEMAND, run, name="post", **after("mail"))
    assert times(cells("post", job(ON_DEMAND, TRIGGER), mail(ON_DEMAND), post)) == [T]


@pytest.mark.parametrize(
    ("endings", "hour"),
    [
        ("succeeded succeeded succeeded succeeded", 3),
        ("running succeeded succeeded succeeded", 0),
        ("failed running succeeded succeeded", 0),
        ("failed failed succeeded succeeded", 1),
        ("succeeded timed_out failed failed", 1),
    ],
)
def test_a_cell_with_several_periods_shows_the_most_urgent_and_then_the_newest(endings, hour):
    runs = (ran(ending, T + n * HOUR) for n, ending in enumerate(endings.split()))
    yesterday, today = cells(
        "mail", job(), mail(HOURLY, *runs, triggered("timed_out", T + 5, input="{}"))
    )
    assert (today.period.key.time, today.periods) == (T + hour * HOUR, 4)
    assert (yesterday.period.key.time, yesterday.periods) == (T - HOUR, 24)


@pytest.mark.parametrize(("now", "count"), [(T, 1), (T + HOUR - 1, 1), (T + HOUR, 2)])
def test_a_cell_counts_the_periods_that_were_due(now, count):
    assert cells("mail", job(), mail(HOURLY), now=now)[-1].periods == count


@pytest.mark.parametrize(
    ("failed", "shown"), [(YESTERDAY, [YESTERDAY, NOW]), (NOW - 1, [T - HOUR, NOW - 1])]
)
def test_a_failure_shows_in_any_column(failed, shown):
    assert times(cells("mail", job(), mail(HOURLY, ran("failed", failed)))) == shown
