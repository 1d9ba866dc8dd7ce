"""No transaction matches for long. What it postpones is matched in the background, and alerts."""

import asyncio
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.api.dependencies.driver import MONITORS, Site, instant
from tests.api.harness import JOBS, serving
from tests.support import drive
from tests.support.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, every, fail, succeed, triggered
from tests.support.monitors import monitor, report
from tests.support.stores import InMemory
from tocsin.domain.alerts import policy_matching
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.policy_matching import STEP_COST
from tocsin.domain.alerts.rules_and_silences import FOREVER, Silence
from tocsin.domain.alerts.selectors import SubjectSelector
from tocsin.domain.alerts.subjects import as_subject
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.instant import SECOND
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector
from tocsin.pacing import Pacer
from tocsin.store.sql.alerts import background_matching, policies
from tocsin.store.sql.alerts import store as alert_store
from tocsin.store.sql.alerts.incidents import REVIEW_RETRY

FAILED, SUCCEEDED = ReportStatus.FAILED, ReportStatus.SUCCEEDED


@pytest.fixture(autouse=True)
def tried(monkeypatch):
    """The cost of each filter that is tried."""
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
    while desk.store._matcher._list_busy():
        woken.clear()
        await asyncio.wait_for(woken.wait(), 20)
    if (task := desk.store._matcher._task) is not None:
        await task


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


async def test_a_failure_that_waits_is_notified_and_its_recovery_does_not_overtake_it(desk):
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    await says(desk, SUCCEEDED, "it")
    await match_in_background(desk)
    await desk.check_monitors()
    assert [view.state.closing for view in await desk.incidents()] == ["recovered"]
    assert desk.news() == ["ops closed"]


async def test_subjects_without_room_to_wait_cause_no_endless_loop(desk, monkeypatch):
    monkeypatch.setattr(policy_matching, "MAX_WAITING", 0)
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


async def test_a_sweep_before_the_stored_failure_does_not_lose_the_recovery(desk):
    for prefix in "xyz":
        await add_patterns(desk, prefix)
    await desk.rule(skipped_percent=50)
    await desk.store.refresh_policies()
    await drive.join(desk.store)
    await desk.job("it", schedule=every(HOUR), retry=RetryPolicy(max_attempts=1))
    for end in (fail, succeed):
        now = desk.clock.now()
        claim = await drive.claim_one(desk.store, now)
        await drive.record(desk.store, end(claim, now + 1), now=now + 1)
        desk.clock.pass_by(HOUR if end is fail else SECOND)
    await match_in_background(desk)
    await desk.wait(MINUTE)
    await desk.step()
    assert [view.state.closing for view in await desk.incidents()] == ["recovered"]


@pytest.mark.parametrize("names", [["a"] * 4, ["a", "b", "c", "d"]], ids=["signals", "subjects"])
async def test_a_namespace_with_much_waiting_hides_no_other(desk, monkeypatch, names):
    monkeypatch.setattr(policy_matching, "MAX_WAITING", 1)
    monkeypatch.setattr(background_matching, "MAX_WAITING", 1)
    monkeypatch.setattr(alert_store, "BATCH", 1)
    monkeypatch.setattr(background_matching.BackgroundMatcher, "start", lambda _: None)
    for prefix in "wxyz":
        await add_patterns(desk, prefix)
    for name in dict.fromkeys(names):
        await desk.monitor(name)
    for name in names:
        await says(desk, FAILED, name)
    await desk.monitor("quiet", namespace="other")
    with monkeypatch.context() as busy:
        busy.setattr(policies.StoredPolicies, "admits", lambda *_: False)
        await says(desk, FAILED, "quiet")
    for _ in names:
        desk.clock.pass_by(SECOND)
        await desk.store.process_alerts(now=desk.clock.now())
    assert await desk.store.count_open_incidents("other") == 1


async def test_after_an_edit_many_subjects_are_matched_in_one_turn(desk, monkeypatch):
    await add_patterns(desk)
    subjects = [as_subject(monitor(f"it-{number}")) for number in range(20)]
    before = (await desk.store.refresh_policies())["default"]
    for subject in subjects:
        before.rule_for(subject)
    await desk.quiet(scope=SubjectSelector(names=("i?",)))
    after = (await desk.store.refresh_policies())["default"]
    assert not any(after.selectors.try_match(subject, 0)[0] for subject in subjects)
    pause = AsyncMock()
    monkeypatch.setattr(Pacer, "pause", pause)
    await match_in_background(desk)
    assert pause.await_count == 1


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
    await match_in_background(other)
    await other.check_monitors()
    await other.store.close()
    assert other.news() == ["ops opened it"]


async def test_constant_edits_postpone_no_reminder_and_the_last_edit_applies(desk):
    await desk.rule(remind=MINUTE)
    await desk.fail("it")
    desk.news()
    desk.clock.pass_by(MINUTE)
    for prefix in "xyz":
        if prefix == "z":
            await desk.outbox.step(desk.clock.now())
            await desk.outbox.finish(10)
            assert desk.news() == ["ops reminder it"]
            await desk.quiet("a", scope=SubjectSelector(names=("i?",)))
        await add_patterns(desk, prefix)
        await match_in_background(desk)
        desk.clock.pass_by(REVIEW_RETRY)
    await match_in_background(desk)
    assert [view.state.silenced for view in await desk.incidents()] == [True]


async def test_edits_that_outpace_the_matching_postpone_no_alert(desk, monkeypatch):
    await add_patterns(desk)
    await desk.rule(scope=SubjectSelector(names=("i?",)), severity=Severity.INFO)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    edits = list("uvwxyz")
    seen = []

    async def edit(_pacer) -> None:
        if edits:
            await add_patterns(desk, edits.pop())
            await desk.store.process_alerts(now=desk.clock.now())
            seen[:] = [view.state.severity for view in await desk.incidents()]

    monkeypatch.setattr(Pacer, "pause", edit)
    await match_in_background(desk)
    assert seen == ["info"]


async def test_a_match_from_long_before_an_edit_is_not_used(desk):
    await add_patterns(desk)
    await desk.monitor("it")
    await says(desk, FAILED, "it")
    await says(desk, SUCCEEDED, "it")
    await match_in_background(desk)
    for _ in range(3):
        await desk.wait(5 * MINUTE)
    desk.news()
    await desk.quiet("a", scope=SubjectSelector(names=("i?",)))
    await add_patterns(desk, "x")
    await says(desk, FAILED, "it")
    await match_in_background(desk)
    await desk.step()
    assert (await desk.down(), desk.news()) == ({2: ["it"]}, [])


@pytest.mark.parametrize("is_stuck", [False, True])
async def test_a_slow_success_of_an_unmatched_job_is_judged_once_it_is_matched(desk, is_stuck):
    await desk.rule(failures=2, longest=SECOND, skipped_percent=50, late=MINUTE)
    for prefix in "xyz":
        await add_patterns(desk, prefix)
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
    await match_in_background(desk)
    await desk.wait(MINUTE)
    await desk.step()
    troubles = [item.trouble for view in await desk.incidents() for item in view.subjects]
    assert troubles == ["late" if is_stuck else "overrun"]


@pytest.mark.parametrize("trouble", ["missed", "failed"])
@pytest.mark.parametrize("unmatched", ["problem", "recovery"])
async def test_the_next_original_ends_the_miss_of_an_unmatched_standby(
    store, monkeypatch, trouble, unmatched
):
    async with serving(store) as api:
        api.clock.now, site = instant("11T12:00"), Site(api)
        await site.monitor("nightly", schedule={"cron": "0 2 * * *"}, grace="10m")
        standby = [{"monitor": "nightly", "on": "missed"}]
        await site.job("backup", after=standby, wait="1h", retry={"max_attempts": 1})
        if trouble == "missed":
            await api.ask("POST", f"{MONITORS}/nightly/pause")
        with monkeypatch.context() as busy:
            if unmatched == "problem":
                busy.setattr(policies.StoredPolicies, "admits", lambda *_: False)
            await site.go("12T02:00")
            if await site.go("12T03:00"):
                await site.end("backup", ok=False)
            busy.setattr(policies.StoredPolicies, "admits", lambda *_: False)
            await site.go("13T02:00")
            if unmatched == "recovery":  # Only a job with other work is checked.
                await api.ask("POST", f"{JOBS}/backup/trigger", status=202)
            await site.report("nightly")
            assert ("skipped", "not_needed") in await site.outcomes("backup")
        await store.process_alerts(now=api.clock.now)
        states = [found["backup"] for found in await site.incidents() if "backup" in found]
        assert states == ["up" if trouble == "missed" else trouble]
