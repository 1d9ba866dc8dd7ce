"""Which calls may have done the work of a period that is not done."""

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, SECOND, attempt, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    CANCELLED,
    CREATED,
    DAILY,
    DATED,
    EVERY,
    HOURLY,
    LATEST,
    MONTHLY,
    NOW,
    ONCE,
    POLLS,
    SINCE,
    STRICT,
    TOMORROW,
    UNKNOWN_ZONE,
    WEEKLY,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    key_of,
    keys,
    marked,
    ran,
    retried,
    triggered,
)
from tests.unit.periods.ledger import at
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.jobs.parameters import Parameter
from tocsin.domain.periods.doubts import can_have_worked, has_other_run, needs_mark_after_extra_runs
from tocsin.domain.periods.starts import PastSchedule
from tocsin.domain.periods.state import Doubt, DoubtKind

FAILED, END, C = ran("failed"), T + SECOND, T + HOUR
UNRETRIED = (attempt(error_kind=ErrorKind.EXPECT), failed_attempt(2))
LOST = (attempt(error_kind=ErrorKind.LOST),)
REGION = {"params": {"region": Parameter(default="eu")}}


def doubt(record, key=T, **options):
    found = Facts(record, **options).period(key).doubt
    return found and (found.kind.name, found.at)


@pytest.mark.parametrize(
    ("run", "worked"),
    [
        (ran("succeeded"), True),
        (ran("timed_out"), True),
        (FAILED, False),
        (ran("cancelled"), False),
        (ran("aborted"), True),
        (ran("aborted", finished_at=T), True),
        (ran("aborted", finished_at=T - 1), False),
    ],
)
def test_a_run_can_have_worked_if_it_succeeded_or_a_call_has_no_result(run, worked):
    assert can_have_worked(run) is worked


@pytest.mark.parametrize(
    ("record", "kind"),
    [
        (job(DAILY, FAILED, **EVERY), None),
        (job(DAILY, ran("timed_out"), **EVERY), "CALL"),
        (job(DAILY, ran("timed_out")), "REPEATABLE_CALL"),
        (job(DAILY, ran("timed_out", at_most_once=False), **STRICT, **LATEST), "CALL"),
        (job(DAILY, ran("failed", attempts=LOST)), "REPEATABLE_CALL"),
        (job(DAILY, ran("failed", attempts=UNRETRIED)), "CALL"),
        (job(DAILY, ran("aborted")), "CALL"),
        (job(DAILY, ran("aborted", reason=Reason.REPLACED)), None),
        (job(DAILY, ran("aborted", reason=Reason.REPLACED), **EVERY), "CALL"),
        (job(DAILY, ran("timed_out"), **EVERY, **CANCELLED), None),
        (job(DAILY, ran("timed_out"), marks=marked("skipped"), **EVERY), None),
        (job(POLLS, ran("timed_out"), has_url=True), "REPEATABLE_CALL"),
        (job(ONCE, ran("timed_out")), "CALL"),
        (job(ONCE, ran("timed_out"), **LATEST), None),
        (job(ONCE, ran("timed_out"), **EVERY), "CALL"),
        (job(ONCE, ran("timed_out"), entries=keys(T), **LATEST), "REPEATABLE_CALL"),
    ],
)
def test_a_periods_own_call_without_a_result_is_a_doubt(record, kind):
    assert doubt(record) == (kind and (kind, END))


@pytest.mark.parametrize(("has_url", "kind"), [(True, "CALL"), (False, "REPEATABLE_CALL")])
def test_a_delivery_needs_a_check_although_the_jobs_polls_do_not(has_url, kind):
    run = triggered("timed_out", T, extra=False)
    assert doubt(job(POLLS, run, has_url=has_url), key_of(run)) == (kind, END)


@pytest.mark.parametrize(
    ("upgraded_at", "counts"), [(END - 1, True), (END, True), (END + 1, False)]
)
def test_only_a_call_since_the_upgrade_is_a_doubt(upgraded_at, counts):
    assert (doubt(job(DAILY, ran("timed_out")), upgraded_at=upgraded_at) is not None) is counts


@pytest.mark.parametrize(
    ("first", "found"),
    [("aborted", ("CALL", END)), ("timed_out", ("REPEATABLE_CALL", C + SECOND))],
)
def test_the_newest_doubt_counts_unless_an_older_one_needs_a_check(first, found):
    assert doubt(job(DAILY, ran(first), retried("timed_out"))) == found


@table(
    ("own", "later", "values", "has_doubt"),
    {
        "a timeout may have done it": (FAILED, ran("timed_out", C, since=T - 1), SINCE, True),
        "a window leaves out its own start": (FAILED, ran("timed_out", C, since=T), SINCE, False),
        "a clear failure has done nothing": (FAILED, ran("failed", C, since=T - 1), SINCE, False),
        "an untracked job needs no check": (
            FAILED,
            ran("timed_out", C, since=T - 1),
            SINCE | LATEST,
            False,
        ),
        "a job without windows does other work in each run": (
            FAILED,
            ran("timed_out", C, since=T - 1),
            EVERY,
            False,
        ),
        "a skipped period needs no check": (
            ran("overlap"),
            ran("timed_out", C, since=T - 1),
            SINCE,
            False,
        ),
    },
)
def test_a_later_call_whose_window_includes_a_period_is_a_doubt(own, later, values, has_doubt):
    found = doubt(job(HOURLY, own, later, **values))
    assert found == (("LATER_WINDOW", C + SECOND) if has_doubt else None)


@pytest.mark.parametrize(
    ("first", "marks", "has_doubt"),
    [
        ("succeeded", {}, True),
        ("failed", {}, False),
        ("failed", marked("done", at=C - 1), True),
        ("failed", marked("skipped", at=C - 1), False),
    ],
)
def test_a_failed_repeat_of_a_done_period_has_a_doubt(first, marks, has_doubt):
    found = doubt(job(DAILY, ran(first), retried("failed"), marks=marks))
    assert found == (("EARLIER_SUCCESS", C + SECOND) if has_doubt else None)


MONDAY, LAST_WEEK = at("01-11T00:00"), T - 7 * DAY


@table(
    ("schedule", "values", "time", "counts"),
    {
        "a trigger just after the time counts": (DAILY, EVERY, T + 1, True),
        "a trigger at the time itself does not count": (DAILY, EVERY, T, False),
        "an earlier trigger does other work": (DAILY, EVERY, T - 1, False),
        "without a date, any later trigger counts": (DAILY, EVERY, T + 9 * DAY, True),
        "an untracked job's triggers are not searched": (DAILY, LATEST, C, False),
        "with windows, only the window decides": (DAILY, SINCE, C, False),
        "a dated trigger counts until the next time": (DAILY, DATED, TOMORROW - 1, True),
        "from the next time on, it sends a later date": (DAILY, DATED, TOMORROW, False),
        "a time that an edit adds to the same day does not end its date": (
            daily(8),
            DATED,
            TOMORROW + 2 * HOUR - 1,
            True,
        ),
        "after such an edit the date ends at the next day's time": (
            daily(8),
            DATED,
            TOMORROW + 2 * HOUR,
            False,
        ),
        "an unknown zone sets no end": (UNKNOWN_ZONE, DATED | STRICT | EVERY, T + 9 * DAY, True),
        "if calls never repeat, the whole day counts": (DAILY, STRICT, T - 6 * HOUR, True),
        "the day before is other work": (DAILY, STRICT, T - 6 * HOUR - 1, False),
        "an hourly job's earlier trigger is other work": (HOURLY, STRICT, T - 1, False),
        "a monthly job's whole month counts": (MONTHLY, STRICT, CREATED, True),
        "a one-off job's earlier trigger counts too": (ONCE, EVERY, CREATED, True),
        "nothing counts before the job's creation": (ONCE, EVERY, CREATED - 1, False),
        "a one-off job has no later date": (ONCE, EVERY | DATED, T + 9 * DAY, True),
    },
)
def test_when_a_trigger_may_have_done_a_periods_work(schedule, values, time, counts):
    found = doubt(job(schedule, FAILED, triggered("succeeded", time), **values))
    assert found == (("RUN_BY_HAND", time) if counts else None)


@pytest.mark.parametrize(
    ("last_week", "time", "counts"),
    [("succeeded", MONDAY, True), ("failed", MONDAY, False), ("failed", T - HOUR, True)],
)
def test_a_trigger_before_the_weeks_day_may_be_for_an_undone_last_week(last_week, time, counts):
    record = job(WEEKLY, ran(last_week, LAST_WEEK), FAILED, triggered("succeeded", time), **STRICT)
    assert doubt(record) == (("RUN_BY_HAND", time) if counts else None)


@pytest.mark.parametrize(
    ("run", "counts"),
    [
        (triggered("running"), True),
        (triggered("timed_out"), True),
        (triggered("failed"), False),
        (triggered("succeeded", input="{}"), False),
        (triggered("succeeded", params={"region": "eu"}), True),
        (triggered("succeeded", params={"region": "us"}), False),
        (triggered("succeeded", delivered=True), False),
    ],
)
def test_a_trigger_counts_if_it_has_the_same_inputs_and_has_not_clearly_failed(run, counts):
    found = doubt(job(DAILY, FAILED, run, **EVERY, **REGION))
    assert found == (("RUN_BY_HAND", C) if counts else None)


@table(
    ("first", "second", "time", "counts"),
    {
        "key order and spaces do not matter": ('{"a": 1, "b": 2}', '{"b":2,"a":1}', C, True),
        "other values are other work": ('{"a": 1}', '{"a": 2}', C, False),
        "the same body counts days later": ("text", "text", T + 9 * DAY, True),
        "an earlier delivery does not count": ("text", "text", T - 1, False),
        "another text is other work": ("text", "other", C, False),
    },
)
@pytest.mark.parametrize(("schedule", "values"), [(DAILY, STRICT | DATED), (ONCE, EVERY | SINCE)])
def test_a_later_delivery_of_the_same_body_is_a_doubt(
    schedule, values, first, second, time, counts
):
    failed = triggered("failed", T, input=first, extra=False)
    again = triggered("succeeded", time, input=second, extra=False, delivered=True)
    found = doubt(job(schedule, failed, again, **values), key_of(failed))
    assert found == (("RUN_BY_HAND", time) if counts else None)


def test_a_mark_keeps_the_doubt_of_an_extra_run_whose_history_has_expired():
    assert doubt(job(DAILY, FAILED, marks=marked("extra_run", at=C))) == ("RUN_BY_HAND", C)


EDITED, SECOND_RUN = T + MINUTE, T + 2 * HOUR
MOVED = {
    "past": [
        PastSchedule(CREATED + DAY, daily(1)),
        PastSchedule(T - HOUR, daily(2)),
        PastSchedule(EDITED, DAILY),
    ]
}


@table(
    ("runs", "values", "now", "since"),
    {
        "a run to come counts from the edit": ([], EVERY, C, EDITED),
        "a success counts from its end": (
            [ran("succeeded", SECOND_RUN)],
            EVERY,
            NOW,
            SECOND_RUN + SECOND,
        ),
        "a timeout may have done it": (
            [ran("timed_out", SECOND_RUN)],
            EVERY,
            NOW,
            SECOND_RUN + SECOND,
        ),
        "a running call counts at once": ([ran("running", SECOND_RUN)], EVERY, NOW, SECOND_RUN),
        "a run created early counts at once": (
            [ran("pending", SECOND_RUN)],
            EVERY,
            SECOND_RUN - 1,
            SECOND_RUN - 1,
        ),
        "a run whose result a restore has lost may have done it": (
            [ran("restored", SECOND_RUN)],
            EVERY,
            NOW,
            SECOND_RUN + SECOND,
        ),
        "a clear failure has done nothing": ([ran("failed", SECOND_RUN)], EVERY, NOW, None),
        "an untracked job needs no check": ([ran("succeeded", SECOND_RUN)], LATEST, NOW, None),
        "a job with windows repeats no work after an edit": (
            [ran("succeeded", SECOND_RUN)],
            SINCE,
            NOW,
            None,
        ),
        "a mark as done counts": (
            [],
            EVERY | {"marks": marked("done", SECOND_RUN, at=NOW)},
            NOW,
            NOW,
        ),
        "a restore's mark counts": (
            [],
            EVERY | {"marks": marked("restored", SECOND_RUN, at=NOW)},
            NOW,
            NOW,
        ),
        "a skip does no work": (
            [],
            EVERY | {"marks": marked("skipped", SECOND_RUN, at=NOW)},
            NOW,
            None,
        ),
    },
)
def test_the_run_that_an_edit_added_to_the_same_day_is_a_doubt(runs, values, now, since):
    found = Facts(job(daily(8), FAILED, *runs, **MOVED, **values), now=now).period().doubt
    assert found == (since and Doubt(DoubtKind.COUNTERPART, since, "2027-01-12 08:00 UTC"))


@pytest.mark.parametrize(
    ("run", "past", "has_doubt"),
    [
        (FAILED, [], True),
        (FAILED, [PastSchedule(C, HOURLY)], False),
        (ran("paused", finished_at=T - 1), [], False),
        (triggered("failed", T), [], False),
    ],
)
def test_the_new_time_of_a_one_off_job_is_a_doubt_for_its_old_one(run, past, has_doubt):
    record = job(build.at(TOMORROW), run, past=past, updated_at=C, **EVERY)
    found = doubt(record, key_of(run) if run.context else T)
    assert found == (("COUNTERPART", C) if has_doubt else None)


@pytest.mark.parametrize(
    ("others", "upgraded_at", "has_other"),
    [
        ([], 0, False),
        ([triggered("succeeded")], 0, True),
        ([triggered("succeeded")], C, True),
        ([triggered("succeeded")], C + 1, False),
    ],
)
def test_an_uncertain_periods_own_call_is_no_other_run(others, upgraded_at, has_other):
    facts = Facts(job(DAILY, ran("timed_out"), *others, **STRICT), upgraded_at=upgraded_at)
    assert has_other_run(facts, facts.job, facts.period()) is has_other


@table(
    ("latest", "values", "extra", "needs_mark"),
    {
        "a success may have done the failed work": ("failed", {}, triggered("succeeded"), True),
        "only a success leaves a mark": ("failed", {}, triggered("timed_out"), False),
        "a run triggered just before counts": ("failed", {}, triggered("succeeded", T - 1), True),
        "an earlier window cannot have done it": (
            "failed",
            {},
            triggered("succeeded", T - 1, since=YESTERDAY),
            False,
        ),
        "a window that ends at its time counts": (
            "failed",
            {},
            triggered("succeeded", T, since=YESTERDAY),
            True,
        ),
        "a later window counts": ("failed", {}, triggered("succeeded", C, since=YESTERDAY), True),
        "a period that a timeout has put in doubt is marked too": (
            "timed_out",
            EVERY,
            triggered("succeeded"),
            True,
        ),
        "a done period needs no mark": ("succeeded", {}, triggered("succeeded"), False),
        "a blocked run must not call again": (
            "blocked",
            STRICT | LATEST,
            triggered("timed_out", T - 1),
            True,
        ),
        "a job that may repeat keeps waiting": ("blocked", EVERY, triggered("succeeded"), False),
        "the mark replaces a waiting run that would repeat the call": (
            "waiting",
            STRICT,
            triggered("succeeded", T + 1),
            True,
        ),
        "only a trigger after its time replaces the waiting run": (
            "waiting",
            STRICT,
            triggered("succeeded", T),
            False,
        ),
        "a trigger from before its time does not replace the waiting run": (
            "waiting",
            STRICT,
            triggered("succeeded", T - 1),
            False,
        ),
        "an untracked job's waiting run stays, as no list would show its removal": (
            "waiting",
            STRICT | LATEST,
            triggered("succeeded"),
            False,
        ),
    },
)
def test_when_an_extra_run_marks_the_latest_period(latest, values, extra, needs_mark):
    facts = Facts(job(DAILY, ran(latest), **values))
    assert needs_mark_after_extra_runs(facts, facts.job, facts.period(), [extra]) is needs_mark
