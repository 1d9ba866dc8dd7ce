"""No transaction matches for long. What it postpones is matched in the background, and alerts."""

import asyncio

import pytest
from msgspec.structs import replace

from tests.support import drive
from tests.support.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, every
from tests.support.monitors import report
from tocsin.domain.alerts import selectors
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.rules_and_silences import FOREVER
from tocsin.domain.alerts.selectors import STEP_COST, SubjectSelector
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector
from tocsin.store.sql.alerts import policies
from tocsin.store.sql.alerts.incidents import REVIEW_RETRY

FAILED, SUCCEEDED = ReportStatus.FAILED, ReportStatus.SUCCEEDED


@pytest.fixture(autouse=True)
def tried(monkeypatch):
    """The cost of each filter that is tried, in a process that has matched nothing yet."""
    monkeypatch.setattr(policies, "_latest", {})
    matches, costs = SubjectSelector.matches, []

    def record(selector, subject):
        costs.append(selector.cost)
        return matches(selector, subject)

    monkeypatch.setattr(SubjectSelector, "matches", record)
    return costs


async def add_patterns(desk: AlertDesk, prefix: str = "other") -> None:
    for number in range(8):
        names = tuple(f"{prefix}-{number}-{at}-{'x' * 80}*" for at in range(100))
        await desk.quiet(f"{prefix}-{number}", scope=SubjectSelector(names=names))


async def says(desk: AlertDesk, status: ReportStatus, *names: str) -> None:
    desk.clock.pass_by(1)
    reports = [(desk.known[name].id, report(status, desk.clock.now())) for name in names]
    await desk.store.ingest_reports(reports, apply_report)


async def match_in_background(desk: AlertDesk) -> None:
    woken = asyncio.Event()
    desk.store.set_alert_listener(woken.set)
    await desk.store.process_alerts(now=desk.clock.now())
    while any(policy.selectors.next_waiting() for policy in policies.loaded_policies()):
        woken.clear()
        await asyncio.wait_for(woken.wait(), 20)


async def test_a_failure_is_matched_outside_its_transaction_and_delays_no_other(desk, tried):
    await add_patterns(desk)
    await desk.rule(scope=SubjectSelector(names=("l*d",)), severity=Severity.INFO)
    await desk.monitor("loud")
    await desk.monitor("quiet", namespace="other")
    await says(desk, FAILED, "loud", "quiet")
    assert sum(tried) < 2 * STEP_COST
    assert await desk.incidents() == []
    assert await desk.store.count_open_incidents("other") == 1
    await match_in_background(desk)
    tried.clear()
    await desk.check_monitors()
    assert [view.state.severity for view in await desk.incidents()] == ["info"]
    assert "ops opened loud" in desk.news()
    assert tried == []


async def test_a_recovery_does_not_overtake_a_failure_that_waits(desk):
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    await says(desk, SUCCEEDED, "it")
    await match_in_background(desk)
    await desk.check_monitors()
    assert [view.state.closing for view in await desk.incidents()] == ["recovered"]


async def test_subjects_without_room_to_wait_cause_no_endless_loop(desk, monkeypatch):
    monkeypatch.setattr(selectors, "MAX_WAITING", 0)
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    assert not (await desk.store.process_alerts(now=desk.clock.now())).more


async def test_after_an_edit_only_the_new_filter_is_tried(desk, tried):
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    await match_in_background(desk)
    await desk.check_monitors()
    tried.clear()
    await desk.quiet(scope=SubjectSelector(names=("i?",)))
    await desk.check_monitors()
    assert [view.state.silenced for view in await desk.incidents()] == [True]
    assert len(tried) == 1


async def test_a_postponed_review_happens_although_the_incident_is_saved_meanwhile(desk, tried):
    await desk.fail("it")
    tried.clear()
    await desk.quiet(scope=SubjectSelector(names=("i?",)))
    await add_patterns(desk)
    await desk.store.process_alerts(now=desk.clock.now())
    assert sum(tried) < 6 * STEP_COST
    (view,) = await desk.incidents()
    assert not view.state.silenced
    await desk.store.change_incident(view.state.id, lambda state: replace(state, revision=9))
    await match_in_background(desk)
    await desk.wait(REVIEW_RETRY)
    assert [view.state.silenced for view in await desk.incidents()] == [True]


async def test_an_overdue_job_is_reported_by_a_later_sweep(desk):
    await add_patterns(desk)
    await drive.join(desk.store)
    await desk.job("it", schedule=every(HOUR))
    desk.clock.pass_by(3 * HOUR)
    await desk.store.record_availability(desk.clock.now(), gap=FOREVER)
    await desk.store.reconcile_alerts(desk.clock.now(), full=False)
    assert await desk.down() == {}
    await match_in_background(desk)
    await desk.store.reconcile_alerts(desk.clock.now(), full=False)
    assert await desk.down() == {1: ["it"]}


async def test_a_long_call_is_reported_by_a_later_step(desk):
    await add_patterns(desk)
    await desk.rule(longest=MINUTE)
    await drive.join(desk.store)
    await desk.job("it")
    claim, loaded = await drive.claim_one(desk.store), await desk.store.refresh_policies()
    detector = OverrunDetector(
        store=desk.store, calls=lambda: [(claim, 5 * MINUTE)], policies=lambda: loaded
    )
    assert await detector.step(NOW + 5 * MINUTE) == 0
    await match_in_background(desk)
    assert await detector.step(NOW + 5 * MINUTE) == 1
    assert await desk.down() == {1: ["it"]}
