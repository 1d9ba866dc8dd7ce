"""The state that its runs and its mark give a period."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, MINUTE, NOW, attempt, failed_attempt
from tests.support.tables import table
from tests.unit.periods.runs import JOB, KEY, TIMEOUT, history, mark, period, run
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Need, ParentWait
from tocsin.domain.dependencies.waits import await_parents
from tocsin.domain.executions.model import ErrorKind, Reason
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.periods.descriptions import describe_period
from tocsin.domain.periods.state import Cause, has_unknown_outcome


@pytest.mark.parametrize(
    ("endings", "status", "reason"),
    [
        ("succeeded paused", "done", "succeeded"),
        ("succeeded failed paused", "not_done", "failed"),
        ("succeeded failed succeeded", "done", "succeeded"),
        ("timed_out failed", "check", "unconfirmed"),
        ("timed_out succeeded failed", "not_done", "failed"),
        ("misfired paused", "not_done", "paused"),
        ("succeeded pending", "in_progress", "running"),
    ],
)
def test_the_runs_since_the_last_success_decide(endings, status, reason):
    found = period(*history(endings))
    assert (found.status, found.reason) == (status, reason)


@pytest.mark.parametrize("endings", ["misfired paused", "timed_out timed_out", "failed failed"])
def test_the_newest_of_equal_runs_decides(endings):
    older, newer = history(endings)
    assert period(older, newer).decided_by == newer


@table(
    ("kind", "endings", "status", "reason"),
    {
        "a retry without a result leaves the mark": ("done", "timed_out paused", "done", "marked"),
        "a skip settles a failure": ("skipped", "failed", "skipped", "marked"),
        "a later success outranks a skip": ("skipped", "failed succeeded", "done", "succeeded"),
        "a new run is shown despite the mark": ("done", "failed pending", "in_progress", "running"),
        "a later failure ends the mark": ("done", "timed_out failed paused", "not_done", "failed"),
        "an extra run may have done the failed work": ("extra_run", "failed", "check", "extra_run"),
        "an extra run reopens no skipped period": ("extra_run", "", "skipped", "no_run"),
        "a run moved into the past needs a check": ("moved", "", "check", "moved"),
    },
)
def test_a_mark_counts_until_a_later_run_has_a_result(kind, endings, status, reason):
    found = period(*history(endings), mark=mark(kind))
    assert (found.status, found.reason) == (status, reason)


def test_an_aborted_call_after_a_mark_needs_a_check():
    assert period(run("cancelled", 1, owner="inc-a"), mark=mark("done")).state == "uncertain"


def test_a_skipped_mark_keeps_windows_out_and_leaves_no_doubt():
    marked = period(run("failed"), mark=mark("skipped"))
    assert (marked.is_covered, marked.is_in_doubt) == (True, False)


def test_a_period_is_expected_until_it_has_a_run():
    assert period(unplanned=True, mark=mark("done")).reason == "expected"
    assert period(run("succeeded"), unplanned=True).reason == "succeeded"


@pytest.mark.parametrize(
    ("runs", "reason"),
    [
        ([run("expired", 1)], "history_expired"),
        ([run("cancelled", 1)], "history_expired"),
        ([run("failed", 1)], "failed"),
        (history("misfired expired"), "expired"),
        (history("misfired cancelled"), "cancelled"),
    ],
)
def test_only_the_first_run_or_a_failure_rules_out_an_expired_success(runs, reason):
    assert period(*runs, expired=True).reason == reason


@pytest.mark.parametrize("doubt", ["expired", "rescheduled"])
def test_a_pause_by_a_rule_does_not_hide_an_unknown_history(doubt):
    assert period(paused_by_rule=True).status == "not_done"
    assert period(paused_by_rule=True, **{doubt: True}).status == "check"


@pytest.mark.parametrize(("cancelled_at", "status"), [(NOW - 1, "check"), (NOW, "not_done")])
def test_a_claim_that_is_cancelled_before_it_is_due_has_not_started(cancelled_at, status):
    claim = run(
        "cancelled", owner="inc-a", finished_at=cancelled_at, context=RunContext(at_most_once=False)
    )
    assert period(claim).status == status


def test_a_pause_skips_a_period_only_if_none_of_its_runs_was_due():
    early = run("paused", finished_at=NOW - 1)
    assert period(early).status == "skipped"
    assert period(early, run("paused", 1)).status == "not_done"


@pytest.mark.parametrize(
    ("late", "origin", "status"),
    [(10 * MINUTE, None, "skipped"), (11 * MINUTE, None, "check"), (HOUR, "parent", "skipped")],
)
def test_an_overlap_after_a_late_wait_is_an_outage_unless_it_is_inherited(late, origin, status):
    context = RunContext(origin=origin, wait=ParentWait(since=NOW + late))
    assert period(run("misfired", reason=Reason.OVERLAP, context=context)).status == status


def test_one_custom_run_makes_a_triggered_period_unusual():
    key, usual = KEY._replace(trigger_id="trigger"), run("failed", 1)
    assert period(usual, key=key).is_usual
    assert not period(run("failed", input="{}"), usual, key=key).is_usual


@pytest.mark.parametrize(
    ("attempts", "unknown"),
    [
        ([replace(TIMEOUT, sent=False), TIMEOUT], True),
        ([TIMEOUT, failed_attempt(2)], False),
        ([replace(TIMEOUT, started=False)], False),
        ([failed_attempt(http_status=504)], True),
        ([attempt(http_status=504)], False),
        ([attempt(error_kind=ErrorKind.EXIT, details={"exit_code": 1})], False),
        ([attempt(error_kind=ErrorKind.EXIT, details={"signal": "SIGKILL"})], True),
    ],
)
def test_the_last_attempt_says_whether_the_outcome_is_unknown(attempts, unknown):
    assert has_unknown_outcome(JOB, run("failed", attempts=tuple(attempts))) is unknown


@pytest.mark.parametrize(
    ("found", "text"),
    [
        (
            period(run("failed", attempts=(failed_attempt(), failed_attempt(2, error="no disk")))),
            "Its run failed: no disk.",
        ),
        (period(run("failed", attempts=())), "Its run failed."),
        (period(windows=[run("pending", 60)]), "The window of a later run includes it."),
        (period(windows=[run("succeeded", 60)]), "The window of a later run included it."),
        (replace(period(run("succeeded")), reason=Cause.STANDBY), "A standby succeeded."),
        (replace(period(run("pending")), reason=Cause.STANDBY), "A standby has not finished."),
    ],
)
def test_a_description_gives_the_latest_cause(found, text):
    assert describe_period(found) == text


@pytest.mark.parametrize(("met", "awaited"), [(False, "load"), (True, "its turn")])
def test_a_waiting_run_names_only_unmet_parents(met, awaited):
    need = Need(kind=SubjectKind.JOB, id="1", name="load", met=met)
    waiting = await_parents(run("pending"), NOW, [need])
    assert describe_period(period(waiting)) == f"Its run waits for {awaited}."
