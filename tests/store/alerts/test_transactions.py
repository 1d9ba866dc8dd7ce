"""The change, its incident and its messages are one transaction, on every path and store."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from structlog.testing import capture_logs

from tests.store.rows import sql
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, every
from tests.support.monitors.monitors import report
from tests.support.store import drive
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import DeliveryMode, Misfire, MisfirePolicy
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.maintenance.alert_timers import AlertTimers
from tocsin.store.sql.alerts import transactions


async def says(desk: AlertDesk, said: ReportStatus, *names: str) -> None:
    """Monitors report, and no duty runs."""
    desk.clock.pass_by(1)
    for name in names:
        if name not in desk.known:
            await desk.monitor(name)
    now = desk.clock.now()
    await desk.store.ingest_reports(
        [(desk.known[name].id, report(said, now)) for name in names], apply_report
    )


async def outbox(desk: AlertDesk) -> list[str]:
    return [row[0] for row in await sql(desk.store, "SELECT telling FROM notices")]


async def reported(desk: AlertDesk) -> None:
    await says(desk, ReportStatus.FAILED, "it")


async def silent(desk: AlertDesk) -> None:
    await desk.monitor("it", schedule=every(HOUR))
    await desk.store.check_monitors(check_deadlines, now=NOW + DAY)


async def recorded(desk: AlertDesk) -> None:
    await desk.job("it", retry=RetryPolicy(max_attempts=1))
    await drive.record(desk.store, build.fail(await drive.claim_one(desk.store), NOW))


async def lost(desk: AlertDesk) -> None:
    await desk.job("it", delivery=DeliveryMode.AT_MOST_ONCE)
    await drive.claim_one(desk.store)
    await desk.store.leave("inc-a")
    await drive.rescue_all(desk.store)


async def missed(desk: AlertDesk) -> None:
    await desk.job("it", schedule=every(DAY), misfire=Misfire(policy=MisfirePolicy.SKIP))
    await drive.claim(desk.store, NOW + DAY + HOUR)


@pytest.mark.parametrize("fall", [reported, silent, recorded, lost, missed])
async def test_a_failure_and_a_deletion_need_no_second_transaction(
    desk: AlertDesk, fall: Callable[[AlertDesk], Awaitable[None]]
) -> None:
    hints = []
    desk.store.add_alert_listener(lambda: hints.append(1))
    await drive.join(desk.store)
    await fall(desk)
    assert (await desk.down(), await outbox(desk), len(hints)) == ({1: ["it"]}, ["opened"], 1)
    desk.clock.pass_by(2 * DAY)
    assert await desk.claim_messages()
    if fall in {reported, silent}:
        await desk.store.delete_monitor(desk.known["it"].id, now=NOW + 2 * DAY)
    else:
        await drive.delete(desk.store, desk.known["it"], now=NOW + 2 * DAY)
    assert (await desk.down(), await outbox(desk)) == ({}, ["closed"])
    assert await sql(desk.store, "SELECT * FROM signals") == []


async def test_an_incident_opens_by_the_clock_of_the_server(desk: AlertDesk) -> None:
    one = await desk.monitor("it")
    await desk.store.ingest_reports(
        [(one.id, report(ReportStatus.FAILED, NOW + HOUR, client_time=NOW + 1))], apply_report
    )
    assert [view.state.opened_at for view in await desk.incidents()] == [NOW + HOUR]


async def test_a_healthy_subject_causes_no_alert_work(
    desk: AlertDesk, monkeypatch: pytest.MonkeyPatch
) -> None:
    await reported(desk)
    decided = []
    monkeypatch.setattr(transactions, "process_signals", lambda *args, **_: decided.append(args))
    await says(desk, ReportStatus.SUCCEEDED, "well")
    await drive.join(desk.store)
    await desk.job("fine")
    await drive.record(desk.store, build.succeed(await drive.claim_one(desk.store), NOW))
    assert decided == []


async def test_a_transaction_that_fails_at_its_end_leaves_nothing(
    desk: AlertDesk, monkeypatch: pytest.MonkeyPatch
) -> None:
    decide = transactions.process_signals

    def dies(*args: Any, **more: Any) -> None:
        assert decide(*args, **more)
        raise RuntimeError("before the commit")

    monkeypatch.setattr(transactions, "process_signals", dies)
    with pytest.raises(RuntimeError):
        await reported(desk)
    await says(desk, ReportStatus.SUCCEEDED, "other")
    assert await desk.store.list_transitions(desk.known["it"].id) == []
    assert (await desk.incidents(), await outbox(desk)) == ([], [])


@pytest.mark.parametrize(
    "fault",
    [lambda *_: 1 / 0, lambda tx, *_: tx.conn.exec_driver_sql("BAD")],
    ids=["python", "sql"],
)
async def test_a_fault_in_the_alerts_loses_no_result_and_no_alert(
    desk: AlertDesk, monkeypatch: pytest.MonkeyPatch, fault: Any
) -> None:
    await drive.join(desk.store)
    # structlog's default renderer takes seconds for a traceback, which would idle the transaction.
    with monkeypatch.context() as broken, capture_logs():
        broken.setattr(transactions, "save_incidents", fault)
        await recorded(desk)
        await desk.check_monitors()
    assert [one.state for one in await drive.executions(desk.store)] == ["failed"]
    assert await desk.incidents() == []
    await desk.check_monitors()
    assert (await desk.down(), desk.news()) == ({1: ["it"]}, ["ops opened it"])


async def test_a_subject_on_which_alerts_fail_holds_up_no_other(
    desk: AlertDesk, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply = transactions.apply_signals

    def picky(signals: Any, situation: Any, *args: Any, **more: Any) -> Any:
        assert desk.known["bad"].id not in situation.subjects
        return apply(signals, situation, *args, **more)

    monkeypatch.setattr(transactions, "apply_signals", picky)
    await says(desk, ReportStatus.FAILED, "bad", "good")
    await desk.check_monitors()
    assert desk.news() == ["ops opened good"]


async def test_signals_that_an_earlier_version_stored_come_first(desk: AlertDesk) -> None:
    for name in ("stays", "goes"):
        of = (await desk.monitor(name)).id
        data = f'{{"kind":"monitor","id":"{of}","sign":"down","at":{NOW},"trouble":"failed"}}'
        await sql(desk.store, f"INSERT INTO signals VALUES ({NOW}, '{of}', 'down', '{data}')")
    await desk.delete("goes")
    assert desk.news() == ["ops opened stays"]


async def test_a_recovery_does_not_overtake_a_failure_that_was_postponed(
    desk: AlertDesk, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as broken:
        broken.delattr(transactions, "apply_signals")
        await reported(desk)
    await says(desk, ReportStatus.SUCCEEDED, "it")
    await desk.check_monitors()
    assert [view.state.closing for view in await desk.incidents()] == ["recovered"]


async def test_a_requested_pause_is_returned_until_it_is_applied(desk: AlertDesk) -> None:
    await desk.rule(pause_after=1)
    await drive.join(desk.store)
    await recorded(desk)
    assert await desk.store.next_alert_due(NOW) == NOW
    (pause,) = (await desk.store.process_alerts(now=NOW)).pauses
    tried: list[JobPauseRequest] = []

    async def carry_out(one: JobPauseRequest) -> None:
        tried.append(one)
        if len(tried) == 1:
            raise StoreUnavailable("away")

    duty = AlertTimers(store=desk.store, clock=desk.clock, pause=carry_out)
    with pytest.raises(StoreUnavailable):
        await duty.step(NOW)
    await duty.step(NOW)
    assert tried == [pause, pause]
    assert (pause.job_id, await desk.store.next_alert_due(NOW)) == (
        desk.known["it"].id,
        NOW + 2 * MINUTE,
    )
