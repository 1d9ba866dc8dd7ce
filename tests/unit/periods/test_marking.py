"""Which periods a person may mark, and what follows from a mark."""

import pytest

from tests.support.build import DAY, HOUR
from tests.support.tables import table
from tests.unit.periods.facts import (
    CANCELLED,
    DAILY,
    HOURLY,
    NOW,
    ON_DEMAND,
    PAUSED,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    after,
    daily,
    job,
    keys,
    marked,
    ran,
    times_of,
    triggered,
)
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.executions.model import State
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marking import (
    as_success,
    find_dependent_periods,
    move_window_start,
    select_for_mark,
)
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.starts import PastSchedule

H1, H2 = T + HOUR, T + 2 * HOUR


def select(record, kind, key=T):
    key = key if isinstance(key, PeriodKey) else PeriodKey(key)
    mark = Mark(kind=MarkKind(kind), at=NOW)
    return times_of(select_for_mark(Facts(record), record.subject, [key, key], mark))


@table(
    ("record", "kind", "time", "changes"),
    {
        "a failed period can be marked": (job(DAILY, ran("failed")), "done", T, True),
        "a waiting period can be marked": (job(DAILY, ran("waiting")), "skipped", T, True),
        "a success needs no mark": (job(DAILY, ran("succeeded")), "done", T, False),
        "the same mark changes nothing": (job(marks=marked("done")), "done", T, False),
        "a skip replaces a mark as done": (job(marks=marked("done")), "skipped", T, True),
        "a mark as done replaces a skip": (job(marks=marked("skipped")), "done", T, True),
        "another note is a change": (job(marks=marked("done", note="by hand")), "done", T, True),
        "the next time can be marked": (job(), "skipped", TOMORROW, True),
        "a paused job has a next time too": (job(**PAUSED), "skipped", TOMORROW, True),
        "a time that is due now is past": (job(HOURLY), "done", NOW, True),
        "a run shows that the period exists": (job(DAILY, ran("failed", H1)), "done", H1, True),
        "a mark shows that it exists": (job(marks=marked("skipped", H1)), "done", H1, True),
        "an entry shows that it exists": (job(entries=keys(H1)), "done", H1, True),
        "an old schedule's time exists": (job(past=[PastSchedule(NOW, HOURLY)]), "done", H1, True),
        "a past time of the present schedule exists too": (
            job(past=[PastSchedule(NOW, daily(7))]),
            "done",
            T,
            True,
        ),
    },
)
def test_a_mark_changes_a_period_that_has_neither_succeeded_nor_that_mark(
    record, kind, time, changes
):
    assert select(record, kind, time) == ([time] if changes else [])


@table(
    ("record", "key", "error", "text"),
    {
        "a success cannot be skipped": (
            job(DAILY, ran("succeeded")),
            T,
            Conflict,
            "cannot be skipped",
        ),
        "a later window has done it": (
            job(DAILY, ran("succeeded", H1, since=T - 1)),
            T,
            Conflict,
            "cannot be skipped",
        ),
        "a later window is doing it": (
            job(DAILY, ran("running", H1, since=T - 1)),
            T,
            Conflict,
            "has a run in progress",
        ),
        "the job was never due then": (job(), H1, InvalidInput, "does not exist"),
        "no such trigger took place": (
            job(),
            PeriodKey(T, "trigger"),
            InvalidInput,
            "does not exist",
        ),
        "only the next future time can be marked": (
            job(),
            TOMORROW + DAY,
            InvalidInput,
            "neither past nor the next",
        ),
        "a cancelled job has no next time": (
            job(**CANCELLED),
            TOMORROW,
            InvalidInput,
            "neither past nor the next",
        ),
    },
)
def test_a_mark_is_refused(record, key, error, text):
    with pytest.raises(error, match=text):
        select(record, "skipped", key)


def move_start(record, start, *wanted):
    facts = Facts(record)
    return move_window_start(facts, facts.job, start, [facts.period(key) for key in wanted])


@pytest.mark.parametrize(
    ("record", "wanted", "start"),
    [
        (job(HOURLY), [H1], H1),
        (job(HOURLY), [H1, H2], H2),
        (job(HOURLY), [T - HOUR], T),
        (job(HOURLY), [PeriodKey(H2, variant="custom")], T),
        (job(HOURLY, ran("succeeded", H1)), [H2], H2),
        (job(HOURLY, triggered("failed", T + 5)), [H1], H1),
    ],
)
def test_the_next_window_begins_at_the_latest_mark(record, wanted, start):
    assert move_start(record, T, *wanted) == start


@pytest.mark.parametrize("record", [job(HOURLY), job(ON_DEMAND, triggered("failed", H1))])
def test_a_mark_cannot_leave_a_gap_before_the_next_window(record):
    with pytest.raises(Conflict, match="begins with the period 2027-01-12 07:00"):
        move_start(record, T, H2)


def child(ending, name="mail", parent="pay", **values):
    return job(DAILY, ran(ending), name=name, **after(parent), **values)


@table(
    ("parent", "children", "time", "found"),
    {
        "a waiting child lacks it": ("failed", [child("waiting")], T, ["mail"]),
        "a listed child lacks it": ("failed", [child("misfired", entries=keys(T))], T, ["mail"]),
        "it passes through a waiting child": (
            "failed",
            [child("waiting"), child("waiting", "post", "mail")],
            T,
            ["mail", "post"],
        ),
        "it stops at a running child": (
            "failed",
            [child("running"), child("waiting", "post", "mail")],
            T,
            [],
        ),
        "a done child lacks nothing": ("failed", [child("succeeded", entries=keys(T))], T, []),
        "a skipped child needs nothing": ("failed", [child("skipped", entries=keys(T))], T, []),
        "the child waits for another day": ("failed", [child("waiting")], YESTERDAY, []),
        "a child's next run needs it too": ("failed", [child("running")], TOMORROW, ["mail"]),
        "a child's own failure is not reached": ("succeeded", [child("failed")], T, []),
    },
)
def test_a_mark_reaches_the_descendants_that_lack_its_period(parent, children, time, found):
    entries = find_dependent_periods(Facts(job(DAILY, ran(parent)), *children), "pay", keys(time))
    assert [(entry.job.name, entry.period.key.time) for entry in entries] == [
        (n, time) for n in found
    ]


@pytest.mark.parametrize(("variant", "is_custom"), [("", False), ("custom", True)])
def test_a_mark_stands_for_a_success_of_its_period(variant, is_custom):
    run = as_success(job().subject, PeriodKey(T, variant=variant), NOW)
    assert (run.state, run.logical_time, run.finished_at) == (State.SUCCEEDED, T, NOW)
    assert run.is_custom is is_custom
