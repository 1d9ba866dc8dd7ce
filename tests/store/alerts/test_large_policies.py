"""A subject is matched against only those filters of a large policy that can fit."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, every, fail, succeed, triggered
from tests.support.monitors.monitors import report
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.policy.selectors import SubjectSelector
from tocsin.domain.alerts.policy.silences import Silence
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import SECOND
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.store.sql.alerts import policies

FAILED = ReportStatus.FAILED


@pytest.fixture(autouse=True)
def tried(monkeypatch):
    """The filters that are tried."""
    matches, selectors = SubjectSelector.matches, []

    def record(selector, subject):
        selectors.append(selector)
        return matches(selector, subject)

    monkeypatch.setattr(SubjectSelector, "matches", record)
    return selectors


async def add_patterns(desk: AlertDesk, prefix: str = "other") -> None:
    for number in range(policies.FEW_DOCUMENTS + 1):
        names = tuple(f"{prefix}-{number}-{at}-{'x' * 80}*" for at in range(3))
        await desk.quiet(f"{prefix}-{number}", scope=SubjectSelector(names=names))


async def says(desk: AlertDesk, status: ReportStatus, *names: str) -> None:
    desk.clock.pass_by(1)
    reports = [(desk.known[name].id, report(status, desk.clock.now())) for name in names]
    await desk.store.ingest_reports(reports, apply_report)


async def test_a_failure_opens_its_incident_without_trying_other_patterns(desk, tried):
    await add_patterns(desk)
    await desk.rule(scope=SubjectSelector(names=("l*d",)), severity=Severity.INFO)
    await desk.monitor("loud")
    await says(desk, FAILED, "loud")
    assert [view.state.severity for view in await desk.incidents()] == ["info"]
    assert {selector.names for selector in tried} == {("l*d",)}


async def test_an_edit_applies_to_an_open_incident(desk, tried):
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    await desk.check_monitors()
    tried.clear()
    await desk.quiet(scope=SubjectSelector(names=("i?",)))
    await desk.check_monitors()
    assert [view.state.silenced for view in await desk.incidents()] == [True]
    assert len(set(tried)) == 1


async def test_recurring_silences_are_not_evaluated_for_each_incident(desk, monkeypatch):
    await desk.quiet(recurring=every(HOUR), duration=MINUTE)
    names = [f"it-{number}" for number in range(10)]
    for name in names:
        await desk.monitor(name)
    active_until, calls = Silence.active_until, []
    monkeypatch.setattr(
        Silence, "active_until", lambda *args: calls.append(args) or active_until(*args)
    )
    await says(desk, FAILED, *names)
    assert len(await desk.incidents()) == len(names)
    assert len(calls) == 1


async def test_two_stores_in_one_process_share_no_policy(desk):
    other = await AlertDesk(InMemory()).open()
    for place, name in ((desk, "i?"), (other, "other")):
        await add_patterns(place)
        await place.quiet(scope=SubjectSelector(names=(name,)))
        for _ in range(2):
            await place.store.refresh_policies()
    await other.monitor("it")
    await says(other, FAILED, "it")
    await other.check_monitors()
    await other.store.close()
    assert other.news() == ["ops opened it"]


@pytest.mark.slow
@pytest.mark.parametrize("is_stuck", [False, True])
async def test_a_slow_success_is_judged_by_its_rule(desk, is_stuck):
    await desk.rule(failures=2, longest=SECOND, skipped_percent=50, late=MINUTE)
    await add_patterns(desk)
    await desk.store.refresh_policies()
    await drive.join(desk.store)
    job = await desk.job("it", schedule=every(HOUR), retry=RetryPolicy(max_attempts=1))
    await drive.record(desk.store, fail(await drive.claim_one(desk.store), NOW))
    desk.clock.pass_by(HOUR)
    claim = await drive.claim_one(desk.store, NOW + HOUR)
    if is_stuck:
        await drive.trigger(desk.store, triggered(job, NOW + HOUR), now=NOW + HOUR)
    desk.clock.pass_by(2 * MINUTE)
    now = desk.clock.now()
    slow = succeed(claim, now, started_at=NOW + HOUR, duration_ms=float(2 * MINUTE))
    await drive.record(desk.store, slow, now=now)
    await desk.wait(MINUTE)
    await desk.step()
    troubles = [item.trouble for view in await desk.incidents() for item in view.subjects]
    assert troubles == ["late" if is_stuck else "overrun"]
