"""Signals, incidents and the outbox, on each store.

What follows from which signal is tested in ``tests/unit/alerts``.
"""

import pytest

from tests.store.rows import sql
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every, triggered
from tests.support.monitors.monitors import report
from tests.support.store import drive
from tests.support.store.drive import by_overlap
from tocsin.domain.alerts.detection.job_signals import overrun_signal
from tocsin.domain.alerts.incident_lifecycle import close_manually
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.engine.notifier_port import NotificationError
from tocsin.store.port.alerts import IncidentQuery
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.maintenance import PendingWork

HOSTILE = "long " * 2_000 + "\0 \ud83d \U0001f600 ' \" \\ %s :name {}"


async def test_an_incident_is_opened_closed_and_purged(desk: AlertDesk) -> None:
    for name in ("a", "b"):
        await desk.monitor(name, schedule=every(HOUR), grace=0)
    await desk.succeed("a", "b")
    await desk.wait(HOUR)
    (view,) = await desk.incidents()
    assert (view.state.down, [one.name for one in view.subjects]) == (2, ["a", "b"])
    assert (
        await desk.store.count_open_incidents(None)
        == await desk.store.count_open_incidents("default")
        == 1
    )
    assert await desk.store.find_incident("default", "1") == view
    assert await desk.store.find_incident("default", view.state.id) == view
    assert await desk.store.find_incident("other", "1") is None
    await desk.succeed("a", "b")
    assert desk.news() == ["ops opened a b", "ops closed"]
    assert (await desk.store.list_incidents(IncidentQuery(open=True))).items == []
    told = await desk.store.list_deliveries("default", "ops")
    assert [str(one.notification_type) for one in told] == ["closed", "opened"]
    assert await desk.store.purge_incidents(before=desk.clock.now() + HOUR) == 1
    assert (await desk.incidents(), await desk.store.next_message_due()) == ([], None)


async def test_signals_of_one_subject_are_processed_in_order(
    desk: AlertDesk,
) -> None:
    """Whatever their instants are: programs and nodes have clocks of their own."""
    one = await desk.monitor("import")
    now = desk.clock.now()
    for said, told in (
        (ReportStatus.FAILED, 0),
        (ReportStatus.SUCCEEDED, -10),
        (ReportStatus.FAILED, -10),
    ):
        await desk.store.ingest_reports([(one.id, report(said, now + told))], apply_report)
    await desk.wait(SECOND)
    assert await desk.down() == {1: ["import"]}
    for said in (ReportStatus.SUCCEEDED, ReportStatus.FAILED, ReportStatus.SUCCEEDED):
        await desk.store.ingest_reports([(one.id, report(said, now))], apply_report)
    await desk.wait(SECOND)
    assert await desk.down() == {}


async def test_a_manually_closed_incident_waits_for_no_recovery(desk: AlertDesk) -> None:
    await desk.fail("import")
    await desk.by_hand(lambda state: close_manually(state, desk.clock.now()))
    waiting = "SELECT subject_id FROM incident_subjects WHERE recovered_at IS NULL"
    assert await sql(desk.store, waiting) == []
    (view,) = await desk.incidents()
    assert [one.recovered_at for one in view.subjects] == [None]


async def test_any_text_reaches_the_channels(desk: AlertDesk) -> None:
    await desk.monitor("import", title=HOSTILE, owner=HOSTILE, tags=("x",))
    await desk.fail("import", error=HOSTILE)
    assert desk.news() == ["ops opened import"]


async def test_unreadable_settings_block_no_other_alert(desk: AlertDesk) -> None:
    await desk.quiet("bad")
    await desk.rule("bad")
    await sql(desk.store, "UPDATE documents SET data = '{}' WHERE name = 'bad'")
    await desk.monitor("bad")
    await desk.monitor("good")
    await desk.fail("bad", "good")
    assert sorted(desk.news()) == ["ops opened bad", "ops opened good"]


async def test_unreadable_rows_block_no_other_alert(desk: AlertDesk) -> None:
    await desk.fail("a", "b", "c")
    await desk.wait(MINUTE)
    desk.news()
    await sql(desk.store, "UPDATE incidents SET data = '{}', look_at = 1 WHERE number = 1")
    await sql(
        desk.store,
        "UPDATE incident_subjects SET data = '{}' WHERE incident_id = "
        "(SELECT id FROM incidents WHERE number = 2)",
    )
    await desk.fail("a", "b", "d")
    await sql(
        desk.store,
        f"INSERT INTO signals VALUES (1, '{desk.known['a'].id}', 'down', '{{}}')",
    )
    await desk.succeed("c")
    assert "ops opened d" in desk.news()
    assert "d" in str(await desk.down())


async def test_a_document_write_requires_the_current_version(desk: AlertDesk) -> None:
    store = desk.store
    (ops,) = await store.list_documents("default", DocumentKind.CHANNEL)
    assert not await store.put_document(ops, if_version=None)
    assert not await store.put_document(ops, if_version=7)
    assert await store.put_document(ops, if_version=1)
    assert await store.list_documents(None, DocumentKind.RULE, DocumentKind.CHANNEL) == [ops]
    assert await store.delete_document(DocumentKind.CHANNEL, "default", "ops")
    assert not await store.delete_document(DocumentKind.CHANNEL, "default", "ops")


async def test_a_due_message_is_claimed_once(desk: AlertDesk) -> None:
    desk.outbox_sleeps = True
    await desk.fail("a", "b", "c")
    now = desk.clock.now()
    (first,) = await desk.claim_messages(MINUTE)
    assert await desk.claim_messages() == []
    assert await desk.store.next_message_due() == now + MINUTE
    desk.outbox_sleeps = False
    await desk.wait(MINUTE)
    repeated = [one.notice.incident.id for one in desk.channels.news if one.notice.repeated]
    assert repeated == [first.parts[0].view.state.id]
    assert sorted(desk.news()) == ["ops opened a", "ops opened b", "ops opened c"]


async def test_a_channel_that_was_expired_is_notified_when_it_is_saved_again(
    desk: AlertDesk,
) -> None:
    desk.channels.broken["ops"] = NotificationError("revoked", permanent=True)
    await desk.fail("lasts", "passes")
    await desk.succeed("passes")
    desk.channels.broken.clear()
    (ops,) = await desk.store.list_documents("default", DocumentKind.CHANNEL)
    for _ in range(2):
        await desk.store.put_document(ops, if_version=1)
        await desk.wait(MINUTE)
    assert desk.news() == ["ops opened lasts", "ops closed"]


async def test_an_overrun_counts_only_of_an_execution_that_is_live(desk: AlertDesk) -> None:
    found = {}
    for name in ("hangs", "gone"):
        job = await desk.job(name)
        execution = triggered(job)
        if name == "hangs":
            await desk.store.add_execution(execution, admit=by_overlap, now=NOW)
        signal = overrun_signal(job, NOW - 2 * DAY, AlertPolicy(), NOW)
        assert signal is not None
        found[execution.id] = signal
    await desk.store.record_overruns(found)
    await desk.wait(SECOND)
    assert desk.news() == ["ops opened hangs"]


async def test_one_poll_returns_all_due_work(desk: AlertDesk) -> None:
    store, desk.outbox_sleeps = desk.store, True
    empty = await store.pending_work(NOW, key="some")
    assert empty == PendingWork(documents=empty.documents, format=await store.stored_format())
    await store.set_metadata("some", "value", if_value=None)
    await desk.rule(remind=DAY)
    await desk._put(DocumentKind.BOARD, "night", {})
    await desk.monitor("waits", schedule=every(HOUR))
    await desk.fail("import")
    await desk.job("held")
    await drive.join(store)
    await drive.claim_one(store)
    seen = await store.pending_work(NOW, key="some")
    assert seen.documents != empty.documents
    assert seen == PendingWork(
        runs_at=0,
        monitors_at=await store.next_monitor_check(),
        alerts_at=NOW + 2 * MINUTE,
        outbox_at=NOW,
        lease_end_at=NOW + 5 * SECOND,
        documents=seen.documents,
        boards=True,
        metadata="value",
        format=empty.format,
    )
    await store.leave("inc-a")
    assert (await store.pending_work(NOW, key="some")).orphans


@pytest.mark.slow
async def test_open_incidents_follow_changes_of_their_rule(desk: AlertDesk) -> None:
    async def told_within(minutes: int) -> list[str]:
        await desk.wait(minutes * MINUTE)
        return desk.news()

    await desk.channel("boss", default=False)
    await desk.fail("import")
    assert await told_within(10) == ["ops opened import"]
    await desk.rule(remind=15 * MINUTE)
    assert await told_within(5) == ["ops reminder import"]
    await desk.rule(escalate_after=HOUR, escalate_to=("boss",))
    assert await told_within(44) == []
    assert await told_within(1) == ["boss escalated import"], "counted from the first message"
    await desk.rule(escalate_after=MINUTE, escalate_to=("boss",), remind=HOUR)
    assert await told_within(30) == [], "not escalated again"
    await desk.store.delete_document(DocumentKind.RULE, "default", "rule")
    assert await told_within(600) == []
