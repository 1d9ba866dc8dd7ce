"""The status of a period whose run was dropped, held back or done by a window (``state``)."""

import pytest

from tests.support.build import HOUR, MINUTE, SECOND, every, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    DAILY,
    NOW,
    ON_DEMAND,
    ONCE,
    POLLS,
    SINCE,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    key_of,
    marked,
    need,
    ran,
    retried,
    triggered,
)
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.model import Reason
from tocsin.domain.periods.state import creation_order

C = T + HOUR
OWED, HELD = {"evidence": {"owed_since": YESTERDAY}}, {"marks": marked("moved", at=T - 1)}


def waited(minutes, extra=0):
    return ran("overlap", wait=ParentWait(since=T + minutes * MINUTE + extra))


@table(
    ("record", "state", "status", "reason"),
    {
        "a time without a run was not due": (job(), "dropped", "skipped", "no_run"),
        "a time just after the job's creation is not before it": (
            job(created_at=T - 1),
            "dropped",
            "skipped",
            "no_run",
        ),
        "a time at the job's creation was never due": (
            job(created_at=T),
            "dropped",
            "skipped",
            "before_creation",
        ),
        "nothing is owed before creation": (
            job(created_at=C, **OWED),
            "dropped",
            "skipped",
            "before_creation",
        ),
        "a tracked job's paused time may still be wanted": (
            job(**OWED),
            "dropped",
            "check",
            "paused",
        ),
        "an unscheduled period that nothing has started is missing": (
            job(ON_DEMAND),
            "dropped",
            "not_done",
            "not_started",
        ),
        "a time under another schedule may never have been due": (
            job(daily(7)),
            "unknown",
            "check",
            "schedule_changed",
        ),
        "the coming run is skipped": (
            job(evidence={"unplanned": True}, skipped_fire_at=T),
            "waived",
            "skipped",
            "requested",
        ),
        "a later skip leaves it expected": (
            job(evidence={"unplanned": True}, skipped_fire_at=C),
            "in_progress",
            "in_progress",
            "expected",
        ),
        "an earlier skip leaves it expected": (
            job(evidence={"unplanned": True}, skipped_fire_at=T - 1),
            "in_progress",
            "in_progress",
            "expected",
        ),
        "somebody skipped it": (job(DAILY, ran("skipped")), "waived", "skipped", "requested"),
        "an unneeded standby leaves no work undone": (
            job(DAILY, ran("not_needed")),
            "waived",
            "skipped",
            "not_needed",
        ),
        "a poll's next run makes up for its parent's skip": (
            job(DAILY, ran("parent_skipped"), is_poll=True),
            "dropped",
            "skipped",
            "parent_skipped",
        ),
        "a parent's skip leaves any other job's work undone": (
            job(DAILY, ran("parent_skipped")),
            "open",
            "not_done",
            "parent_skipped",
        ),
        "a run lost to an outage may no longer be wanted": (
            job(DAILY, ran("misfired")),
            "dropped",
            "check",
            "misfire",
        ),
        "a run that an edit removed may no longer be wanted": (
            job(DAILY, ran("changed")),
            "dropped",
            "check",
            "changed",
        ),
        "a run that was already due at the pause is missing": (
            job(DAILY, ran("paused", finished_at=T)),
            "dropped",
            "not_done",
            "paused",
        ),
        "a restore leaves a doubt": (job(DAILY, ran("restored")), "uncertain", "check", "restored"),
        "giving up on a parent leaves the work undone": (
            job(DAILY, ran("gave_up")),
            "open",
            "not_done",
            "upstream",
        ),
        "giving up counts despite expired history": (
            job(DAILY, retried("gave_up"), evidence={"expired": True}),
            "open",
            "not_done",
            "upstream",
        ),
        "a repeat that gives up reopens it, but the first run may suffice": (
            job(DAILY, ran("succeeded"), retried("gave_up")),
            "open",
            "check",
            "upstream",
        ),
        "skipping a repeat undoes nothing": (
            job(DAILY, ran("succeeded"), retried("skipped")),
            "done",
            "done",
            "succeeded",
        ),
        "a run that was cancelled before its call may no longer be wanted": (
            job(DAILY, ran("cancelled")),
            "open",
            "check",
            "cancelled",
        ),
        "a cancellation after a failed call leaves the work undone": (
            job(DAILY, ran("cancelled", attempts=(failed_attempt(),))),
            "open",
            "not_done",
            "cancelled",
        ),
        "a full queue drops a scheduled run": (
            job(DAILY, ran("queue_full")),
            "dropped",
            "not_done",
            "queue_full",
        ),
        "no next run makes up for a retry that found the queue full": (
            job(DAILY, retried("queue_full")),
            "open",
            "not_done",
            "queue_full",
        ),
        "no next run makes up for an unscheduled run that found the queue full": (
            job(ON_DEMAND, ran("queue_full")),
            "open",
            "not_done",
            "queue_full",
        ),
        "waiting for a parent is in progress": (
            job(DAILY, ran("waiting")),
            "in_progress",
            "in_progress",
            "waiting",
        ),
        "a blocked run is in progress until it gives up": (
            job(DAILY, ran("blocked")),
            "in_progress",
            "in_progress",
            "blocked",
        ),
        "a running call outranks a waiting one": (
            job(DAILY, ran("running"), retried("waiting")),
            "in_progress",
            "in_progress",
            "running",
        ),
        "a run held back is no chosen skip": (
            job(DAILY, ran("skipped"), **HELD),
            "dropped",
            "check",
            "moved",
        ),
        "a run that started is no longer held": (
            job(DAILY, ran("failed"), **HELD),
            "open",
            "not_done",
            "failed",
        ),
        "a misfire outranks holding back": (
            job(DAILY, ran("misfired"), **HELD),
            "dropped",
            "check",
            "misfire",
        ),
        "a person's skip outranks a move": (
            job(DAILY, ran("skipped"), marks=marked("moved", at=T)),
            "waived",
            "skipped",
            "requested",
        ),
        "an extra run may have done it": (
            job(DAILY, ran("paused"), marks=marked("extra_run")),
            "open",
            "check",
            "extra_run",
        ),
        "a period that a restore has listed may have been done": (
            job(marks=marked("restored")),
            "uncertain",
            "check",
            "restored",
        ),
        "a mark at the failure's end counts": (
            job(DAILY, ran("failed", finished_at=C), marks=marked("done", at=C)),
            "done",
            "done",
            "marked",
        ),
        "a later failure ends the mark": (
            job(DAILY, ran("failed", finished_at=C), marks=marked("done", at=C - 1)),
            "open",
            "not_done",
            "failed",
        ),
        "a later window has done it": (
            job(DAILY, ran("failed"), ran("succeeded", C, since=T - 1)),
            "done",
            "done",
            "window",
        ),
        "a window that ends after a failed retry has done it": (
            job(
                DAILY,
                retried("failed", C + MINUTE),
                ran("succeeded", C, since=T - 1, finished_at=NOW),
            ),
            "done",
            "done",
            "window",
        ),
        "a failure after the window reopens it": (
            job(DAILY, retried("failed", NOW), ran("succeeded", C, since=T - 1)),
            "open",
            "not_done",
            "failed",
        ),
    },
)
def test_the_evidence_gives_a_period_its_state_status_and_reason(record, state, status, reason):
    period = Facts(record).period()
    assert (period.state, period.status, period.reason) == (state, status, reason)


@pytest.mark.parametrize(
    ("record", "status"),
    [
        (job(DAILY, ran("overlap")), "not_done"),
        (job(every(HOUR), ran("overlap")), "not_done"),
        (job(every(HOUR - 1), ran("overlap")), "skipped"),
        (job(ONCE, ran("overlap")), "not_done"),
        (job(DAILY, ran("overlap"), evidence={"schedule": POLLS}), "skipped"),
        (job(DAILY, ran("overlap"), **SINCE), "skipped"),
        (job(ON_DEMAND, ran("overlap"), **SINCE), "not_done"),
        (job(DAILY, ran("aborted", reason=Reason.REPLACED)), "skipped"),
        (job(POLLS, ran("overlap", finished_at=T + MINUTE)), "skipped"),
        (job(POLLS, ran("overlap", finished_at=T + MINUTE + 1)), "check"),
        (job(POLLS, ran("cancelled", reason=Reason.REPLACED, finished_at=C)), "skipped"),
        (job(POLLS, waited(10)), "skipped"),
        (job(POLLS, waited(10, 1)), "check"),
    ],
)
def test_an_overlap_skips_a_period_only_if_the_next_run_makes_up_for_it(record, status):
    assert Facts(record).period().status == status


@pytest.mark.parametrize(("extra", "status"), [(True, "skipped"), (False, "not_done")])
def test_an_overlap_loses_a_delivery_but_not_an_extra_run(extra, status):
    run = triggered("overlap", T, extra=extra)
    again = retried("overlap", retry_of=run.id)
    assert Facts(job(POLLS, run, again)).period(key_of(run)).status == status


@pytest.mark.parametrize(("upgraded_at", "status"), [(T + 1, "skipped"), (T, "not_done")])
def test_an_overlap_from_before_the_upgrade_keeps_its_status(upgraded_at, status):
    assert Facts(job(DAILY, ran("overlap")), upgraded_at=upgraded_at).period().status == status


@table(
    ("ending", "is_unmet"),
    {
        "a run that gave up still lacks its parent": ("gave_up", True),
        "a run that started had all that it needed": ("failed", False),
    },
)
def test_a_period_has_the_needs_of_its_newest_run_that_recorded_any(ending, is_unmet):
    needs = (need(period=T, met=not is_unmet),)
    first = ran(ending, wait=ParentWait(since=T, needs=needs), origin="load")
    period = Facts(job(DAILY, first, retried("paused", wait=ParentWait(since=C)))).period()
    assert (period.needs, period.origin) == (needs, "load")
    assert period.unmet == (needs if is_unmet else ())


def test_a_run_that_a_parent_starts_is_as_new_as_its_wait():
    late = ran("failed", wait=ParentWait(since=NOW), finished_at=NOW + SECOND)
    earlier = retried("succeeded", C)
    assert sorted([late, earlier], key=creation_order) == [earlier, late]
