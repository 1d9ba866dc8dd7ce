"""Which result a child needs from each parent, and whether the parent has it."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, cron, every
from tests.support.tables import table
from tests.unit.periods.facts import (
    AFTER_CAM,
    AFTER_PAY,
    CREATED,
    DAILY,
    EVERY,
    GRACE,
    HOURLY,
    LATEST,
    NOW,
    ON_DEMAND,
    PAUSED,
    STANDBY,
    STRICT,
    TOMORROW,
    UNKNOWN_ZONE,
    YESTERDAY,
    Facts,
    T,
    after,
    daily,
    job,
    key_of,
    marked,
    monitor,
    need,
    ran,
    retried,
    triggered,
)
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import Run
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.parents import (
    check_needs_of_period,
    check_parents,
    is_stuck,
    needs_parents,
)
from tocsin.domain.periods.starts import PastSchedule

C = T + HOUR
"""The child's time, an hour after the parent's."""
EXPIRED = {"evidence": {"expired": True}}
HALF_PAST = cron("30 6 * * *")
ROOT_RUN = triggered("running", T, extra=False)
INHERITED = key_of(ROOT_RUN)


def check(parent, *others, child=None, time=C, recorded=(), **options):
    links = AFTER_CAM if parent.state else AFTER_PAY
    facts = Facts(child or job(daily(7), name="mail", **links), parent, *others, **options)
    (checked,) = check_parents(facts, facts.job, PeriodKey(time), None, recorded)
    return checked


@pytest.mark.parametrize(
    ("parent", "status"),
    [
        (job(DAILY, ran("succeeded")), "MET"),
        (job(DAILY, ran("succeeded", YESTERDAY)), "BLOCKED"),
        (job(DAILY, ran("running")), "PENDING"),
        (job(DAILY, ran("failed")), "BLOCKED"),
        (job(DAILY, ran("failed"), results={T: True}), "BLOCKED"),
        (job(DAILY, ran("timed_out"), **STRICT), "BLOCKED"),
        (job(DAILY, ran("not_needed")), "NOT_NEEDED"),
        (job(DAILY, marks=marked("done")), "MET"),
        (job(DAILY, marks=marked("skipped")), "BLOCKED"),
        (job(DAILY, retried("succeeded", partial=True, for_children=True)), "MET"),
        (job(DAILY, retried("succeeded", partial=True)), "BLOCKED"),
        (job(DAILY, **EXPIRED), "BLOCKED"),
        (job(DAILY, results={T: True}, **EXPIRED), "MET"),
        (job(DAILY, ran("succeeded"), is_readable=False), "AWAITED"),
        (job(UNKNOWN_ZONE, ran("succeeded")), "AWAITED"),
        (job(ON_DEMAND), "AWAITED"),
        (job(ON_DEMAND, results={C - DAY + 1: True}), "MET"),
        (job(ON_DEMAND, results={C - DAY: True}), "AWAITED"),
        (job(DAILY, created_at=T + 1), "AWAITED"),
        (job(DAILY, created_at=T + 1, results={TOMORROW: True}), "MET"),
        (monitor(results={T: True}), "MET"),
        (monitor(results={T: False}), "BLOCKED"),
        (monitor(grace=4 * HOUR), "PENDING"),
        (monitor(None), "AWAITED"),
    ],
)
def test_the_state_of_the_parents_period_decides_a_need(parent, status):
    checked = check(parent)
    assert checked.status.name == status
    assert checked.need.met is (status == "MET")
    assert checked.need.blocked is (status == "BLOCKED")


@table(
    ("parent", "recorded", "status"),
    {
        "a met need outlasts the parent's history": (
            job(**EXPIRED),
            need(period=T, met=True),
            "MET",
        ),
        "expired history does not meet an unmet need": (job(**EXPIRED), need(period=T), "BLOCKED"),
        "a need that was met for another period says nothing about this one": (
            job(**EXPIRED),
            need(period=YESTERDAY, met=True),
            "BLOCKED",
        ),
        "a failure that is on record outranks a met need": (
            job(DAILY, ran("failed")),
            need(period=T, met=True),
            "BLOCKED",
        ),
        "a met need outlasts an unscheduled parent's history too": (
            job(ON_DEMAND),
            need(since=C - DAY + 1, met=True),
            "MET",
        ),
    },
)
def test_a_met_need_counts_only_for_its_period_and_until_the_parent_fails_it(
    parent, recorded, status
):
    assert check(parent, recorded=[recorded]).status.name == status


@pytest.mark.parametrize(
    ("parent", "recorded", "period"),
    [
        (job(), need(period=T - HOUR), T),
        (job(rescheduled_at=T - HOUR - 1), need(period=T - HOUR), T),
        (job(rescheduled_at=T - HOUR), need(period=T - HOUR), T - HOUR),
        (job(rescheduled_at=T - 1), need(period=T - HOUR), T - HOUR),
        (job(), need(since=C), T),
        (job(), need(since=C, after=T), None),
        (monitor(rescheduled_at=T - 1), need("cam", period=T - HOUR), T),
    ],
)
def test_a_recorded_need_is_kept_if_it_was_due_before_an_edit(parent, recorded, period):
    assert check(parent, recorded=[recorded]).need.period == period


def moved(edited_at, last_period, *runs, **values):
    """A parent whose run has moved from 06:00 to 06:30."""
    values = {"past": [PastSchedule(edited_at, DAILY)], **values}
    return job(HALF_PAST, *runs, rescheduled_at=edited_at, last_period=last_period, **values)


OLD, NEW, LATER = T, T + 30 * MINUTE, (TOMORROW + HOUR, TOMORROW)


@pytest.mark.parametrize(
    ("parent", "child", "period"),
    [
        (moved(*LATER), {}, OLD),
        (moved(*LATER), {"created_at": C}, OLD),
        (moved(*LATER), {"created_at": C + 1}, NEW),
        (moved(*LATER), {"past": [PastSchedule(TOMORROW, daily(8))]}, NEW),
        (moved(*LATER, created_at=T - 1), {}, OLD),
        (moved(*LATER, created_at=T), {}, NEW),
        (moved(*LATER, created_at=T + 1), {}, NEW),
        (moved(*LATER, past=[]), {}, NEW),
        (moved(*LATER, past=[PastSchedule(LATER[0], UNKNOWN_ZONE)]), {}, NEW),
        (moved(*LATER, past=[PastSchedule(T, daily(5)), PastSchedule(LATER[0], DAILY)]), {}, NEW),
        (moved(C, T, retried("succeeded", of=NEW)), {}, OLD),
        (moved(C - 1, T, retried("succeeded", of=NEW)), {}, NEW),
        (moved(C - 1, T), {}, OLD),
        (moved(C - 1, T, marks=marked("skipped", NEW)), {}, OLD),
        (moved(T + MINUTE, T), {}, NEW),
    ],
)
def test_a_child_needs_the_period_that_its_parent_had_before_an_edit(parent, child, period):
    found = check(parent, child=job(daily(7), name="mail", **AFTER_PAY, **child)).need
    assert (found.period, found.since) == (period, None)


@pytest.mark.parametrize("hour", [5, 6])
def test_an_edit_to_an_earlier_time_keeps_the_parents_last_period(hour):
    parent = job(daily(hour), ran("failed", T - HOUR), rescheduled_at=T + 1, last_period=T)
    found = check(parent).need
    assert (found.period, found.since) == (T, None)


@pytest.mark.parametrize(("make", "schedule"), [(monitor, daily(5)), (job, ON_DEMAND)])
def test_any_later_result_counts_after_an_edit_of_a_monitor_or_to_no_schedule(make, schedule):
    since = T if make is monitor else C - DAY + 1
    assert check(make(schedule, rescheduled_at=T + 1, last_period=since)).need.since == since


@table(
    ("later", "values", "now", "status", "period"),
    {
        "the next success makes up for it": ([ran("succeeded", C)], LATEST, NOW, "MET", C),
        "even an immediate success counts": ([ran("succeeded", T + 1)], LATEST, NOW, "MET", T + 1),
        "a failure in between does not matter": (
            [ran("failed", C), ran("succeeded", NOW)],
            LATEST,
            NOW,
            "MET",
            NOW,
        ),
        "a tracked parent owes that very run": ([ran("succeeded", C)], EVERY, NOW, "BLOCKED", T),
        "an earlier success does not count": ([ran("succeeded", T - 1)], LATEST, NOW, "PENDING", T),
        "an extra run does not count": ([triggered("succeeded")], LATEST, NOW, "PENDING", T),
        "the child waits for a run that is due before its own next time": (
            [],
            LATEST,
            TOMORROW - HOUR - 1,
            "PENDING",
            T,
        ),
        "it is blocked once no run is due before its own next time": (
            [],
            LATEST,
            TOMORROW - HOUR,
            "BLOCKED",
            T,
        ),
        "a running call may succeed": ([ran("running", C)], LATEST, TOMORROW - HOUR, "PENDING", T),
        "a success just before the next time counts": (
            [ran("succeeded", TOMORROW - 1)],
            LATEST,
            TOMORROW + HOUR,
            "MET",
            TOMORROW - 1,
        ),
        "a success at the next time is for the next run": (
            [ran("succeeded", TOMORROW)],
            LATEST,
            TOMORROW + HOUR,
            "BLOCKED",
            T,
        ),
    },
)
@pytest.mark.parametrize("skip", ["misfired", "overlap", "parent_skipped"])
def test_a_success_before_the_childs_next_time_makes_up_for_a_skip(
    skip, later, values, now, status, period
):
    parent = job(HOURLY, ran(skip), *later, **values)
    checked = check(parent, child=job(name="mail", **AFTER_PAY), time=T, now=now)
    assert (checked.status.name, checked.need.period) == (status, period)
    assert checked.need.since == (T if status == "PENDING" else None)


def test_a_success_that_the_childs_next_run_needs_is_not_used_twice():
    parent = job(HOURLY, ran("misfired"), ran("succeeded", C), **LATEST)
    child = job(cron("30 * * * *"), name="mail", **AFTER_PAY)
    assert check(parent, child=child, time=T + 30 * MINUTE).status.name == "BLOCKED"


@table(
    ("schedule", "status"),
    {"a poll's": (cron("*/30 * * * *"), "MET"), "not an hourly job's": (HOURLY, "BLOCKED")},
)
def test_whose_later_success_makes_up_for_a_failure(schedule, status):
    parent = job(schedule, ran("failed"), ran("succeeded", C), **LATEST)
    assert check(parent, child=job(name="mail", **AFTER_PAY), time=T).status.name == status


@table(
    ("later", "values"),
    {
        "the parent is paused": ([], PAUSED),
        "its next run has failed": ([ran("failed", C)], {}),
    },
)
def test_a_blocked_child_is_still_woken_by_a_later_success(later, values):
    parent = job(HOURLY, ran("misfired"), *later, **LATEST, **values)
    checked = check(parent, child=job(name="mail", **AFTER_PAY), time=T)
    assert (checked.status.name, checked.need.since) == ("BLOCKED", T)


@pytest.mark.parametrize(
    ("results", "status"), [([{T: True}], "MET"), ([{T: True}, {}], "AWAITED"), ([], "AWAITED")]
)
def test_the_standbys_of_a_monitor_without_times_meet_a_need_together(results, status):
    standbys = [job(name=f"spare{n}", results=own, **STANDBY) for n, own in enumerate(results)]
    assert check(monitor(None), *standbys).status.name == status


MISSED = T + GRACE


def going(started_at=T, **values):
    return {"runs": (Run(id="1", started_at=started_at, seen_at=started_at, **values),)}


@pytest.mark.parametrize(
    ("parent", "now", "status"),
    [
        (monitor(), MISSED - 1, "PENDING"),
        (monitor(), MISSED, "MET"),
        (monitor(), NOW, "MET"),
        (monitor(results={T: True}), NOW, "NOT_NEEDED"),
        (monitor(results={T: False}), T, "NOT_NEEDED"),
        (monitor(results={YESTERDAY: True}), NOW, "MET"),
        (monitor(marks=marked("skipped")), NOW, "NOT_NEEDED"),
        (monitor(health=Health.PAUSED), NOW, "AWAITED"),
        (monitor(None), NOW, "AWAITED"),
        (monitor(every(HOUR), results={C: False}), NOW, "NOT_NEEDED"),
        (monitor(every(HOUR)), NOW, "MET"),
        (monitor(created_at=T), NOW, "MET"),
        (monitor(created_at=T + 1), NOW, "NOT_NEEDED"),
        (monitor(created_at=T + 1), MISSED - 1, "PENDING"),
        (monitor(rescheduled_at=T + 1, last_period=T), NOW, "MET"),
        (monitor(rescheduled_at=T + 1, last_period=T - HOUR), NOW, "NOT_NEEDED"),
        (monitor(rescheduled_at=C + 1, last_period=C), NOW, "NOT_NEEDED"),
        (monitor(**going()), C - 1, "NOT_NEEDED"),
        (monitor(**going()), C, "MET"),
        (monitor(**going()), C + 1, "MET"),
        (monitor(**going(expired=True)), C - 1, "MET"),
        (monitor(**going(MISSED)), C, "NOT_NEEDED"),
        (monitor(**going(MISSED + 1)), C, "MET"),
    ],
)
def test_a_standby_starts_only_if_its_monitor_has_missed_a_run(parent, now, status):
    assert check(parent, child=job(name="spare", **STANDBY), time=T, now=now).status.name == status


def test_a_standby_waits_while_reports_may_be_delayed():
    checked = check(monitor(), child=job(name="spare", **STANDBY), time=T, deadlines_apply=False)
    assert checked.status.name == "PENDING"


@table(
    ("schedule", "due_at", "minutes"),
    {
        "fixed times give the period's own time plus ten minutes of grace": (DAILY, C, 10),
        "an interval without a due time counts from the standby's time": (every(HOUR), None, 10),
        "a report that is due at the standby's time gets its grace": (every(HOUR), T, 10),
        "a report that is due later is awaited": (every(HOUR), T + 20 * MINUTE, 30),
        "an overdue interval is followed to its next due time": (every(HOUR), T - 40 * MINUTE, 30),
        "a long interval's next due time is awaited too": (every(7 * HOUR), C, 70),
    },
)
def test_a_standby_is_checked_when_the_next_report_is_overdue(schedule, due_at, minutes):
    checked = check(monitor(schedule, due_at=due_at), child=job(name="spare", **STANDBY), time=T)
    assert checked.check_at == T + minutes * MINUTE


def inherit(links, *records, **values):
    facts = Facts(job(ON_DEMAND, name="mail", **links, **values), *records)
    return check_parents(facts, facts.job, INHERITED, records[0].subject.id, [])[-1]


SAME_TRIGGER = (T, None, ROOT_RUN.id, None)
ROOT, LOAD = job(ON_DEMAND), job(ON_DEMAND, name="load", **AFTER_PAY)


@table(
    ("links", "records", "last_start", "wanted"),
    {
        "the triggered parent owes that trigger": (AFTER_PAY, [ROOT], None, SAME_TRIGGER),
        "a parent that it starts owes it too": (after("load"), [ROOT, LOAD], None, SAME_TRIGGER),
        "a scheduled parent owes its own time": (
            after("pay", "load"),
            [ROOT, job(name="load")],
            None,
            (T, None, "", None),
        ),
        "another parent owes any success since creation": (
            after("pay", "load"),
            [ROOT, job(ON_DEMAND, name="load")],
            None,
            (None, T, "", CREATED),
        ),
        "only a success since the last start counts": (
            after("pay", "load"),
            [ROOT, job(ON_DEMAND, name="load")],
            5,
            (None, T, "", 5),
        ),
        "the monitor that began the period owes that run": (
            AFTER_CAM,
            [monitor(None)],
            None,
            (None, T, "", None),
        ),
        "another monitor owes any success since creation": (
            AFTER_CAM,
            [ROOT, monitor(None)],
            None,
            (None, T, "", CREATED),
        ),
        "a standby is not paired with the trigger": (
            STANDBY,
            [ROOT, monitor(None)],
            None,
            (None, T, "", None),
        ),
        "an unreadable parent has no known need": (
            AFTER_PAY,
            [job(ON_DEMAND, is_readable=False)],
            None,
            (None, None, "", None),
        ),
    },
)
def test_an_inherited_period_needs_the_same_trigger_from_the_ancestors_descendants(
    links, records, last_start, wanted
):
    found = inherit(links, *records, last_start=last_start).need
    assert (found.period, found.since, found.trigger_id, found.after) == wanted


@pytest.mark.parametrize(
    ("ending", "status"), [("running", "PENDING"), ("failed", "BLOCKED"), (None, "BLOCKED")]
)
def test_a_parent_without_a_run_is_pending_while_its_ancestor_is_in_progress(ending, status):
    root = job(ON_DEMAND, *([triggered(ending, T, extra=False)] if ending else []))
    assert inherit(after("load"), root, LOAD).status.name == status


@pytest.mark.parametrize(
    ("child", "key", "needs"),
    [
        (job(), T, False),
        (job(**after("load")), T, True),
        (job(DAILY, ROOT_RUN, **after("load")), INHERITED, False),
        (job(ON_DEMAND, ROOT_RUN, **after("load")), INHERITED, False),
        (job(ON_DEMAND, ran("running"), **after("load")), T, False),
        (job(ON_DEMAND, ran("running", origin="load"), **after("load")), T, True),
        (job(ON_DEMAND, ran("blocked"), **after("load")), T, True),
        (job(ON_DEMAND, **after("load")), T, True),
    ],
)
def test_a_period_needs_parents_unless_a_trigger_of_its_own_job_began_it(child, key, needs):
    facts = Facts(child, job(name="load"))
    period = facts.period(key)
    assert needs_parents(facts.job, period) is needs
    assert len(check_needs_of_period(facts, facts.job, period)) == (1 if needs else 0)


@pytest.mark.parametrize(
    ("endings", "depth", "stuck"),
    [
        ("succeeded failed failed", 5, False),
        ("failed succeeded succeeded", 5, True),
        ("running failed failed", 5, False),
        ("waiting failed failed", 5, True),
        ("waiting failed failed", 0, False),
        ("waiting running failed", 5, False),
        ("waiting not_needed failed", 5, False),
        ("waiting waiting failed", 2, True),
        ("waiting waiting failed", 1, False),
    ],
)
def test_a_need_is_stuck_if_somebody_must_act_further_up_the_chain(endings, depth, stuck):
    first, second, third = map(ran, endings.split())
    facts = Facts(
        job(name="mail", **AFTER_PAY),
        job(DAILY, first, **after("load")),
        job(DAILY, second, name="load", **after("fetch")),
        job(DAILY, third, name="fetch"),
    )
    (checked,) = check_needs_of_period(facts, facts.job, facts.period())
    assert is_stuck(facts, checked, depth) is stuck
