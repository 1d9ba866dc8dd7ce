"""What nodes do for monitors and alerts all the time, on a store whose methods return at once."""

from dataclasses import replace
from typing import Any

from tests.support.alerts.alert_desk import delivered
from tests.support.build import HOUR, MINUTE, NO_LIMITS, NOW, at, every, job
from tests.support.monitors.monitors import monitor, report
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.deadlines import check_deadlines
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.state import ReportStatus
from tocsin.services.common.ids import Uuid7
from tocsin.store.port import NewJob
from tocsin.store.port.access import ActionQuery
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.monitors import LAST_AVAILABLE_AT, MonitorWithState
from tocsin.store.sql.alerts import sweep
from tocsin.store.sql.common.metadata_keys import swap_metadata

MONITORS = [monitor(f"watched-{number}", every(HOUR), grace=0) for number in range(3)]


def prepare(store: Any) -> None:
    """Monitors, and a channel."""
    for one in MONITORS:
        store.add_monitor(
            MonitorWithState(monitor=one, state=initial_state(one.spec, NOW)), limit=100
        )
    ops = Document(
        kind=DocumentKind.CHANNEL,
        namespace="default",
        name="ops",
        created_at=NOW,
        updated_at=NOW,
        data={"default": True},
    )
    store.put_document(ops, if_version=None)


def find_unreported(conn):
    """Run every query of an idle node's sweep."""
    swap_metadata(conn, LAST_AVAILABLE_AT, str(NOW))
    for name, find in vars(sweep).items():
        if name.startswith("find_") and find.__module__ == sweep.__name__:
            find(conn, NOW, *([{}] if find is sweep.find_stalled_jobs else []))


def expire(store: Any) -> None:
    """Run every query of the search for expired jobs."""
    first = "00000000-0000-7000-8000-00000000000"
    one = replace(job("expired", id=f"{first}1", schedule=at(NOW)), status=JobStatus.CANCELLED)
    store.create_jobs([NewJob(job=one, timer=None)], limits=NO_LIMITS)
    found, _ = store.find_finished_jobs(before=NOW + HOUR, after=f"{first}0", limit=500)
    assert [each.name for each in found] == ["expired"]


def read_timeline(store: Any) -> None:
    """Run the queries behind an incident's timeline, its retries and the reason for a pause."""
    ids = [one.id for one in MONITORS]
    for subject_type, subjects in (
        ("job", ids),
        ("job", ids[:1]),
        ("execution", ["a", "b"]),
        ("silence", None),
    ):
        query = ActionQuery(
            namespace="default",
            subject_type=subject_type,
            subjects=subjects,
            actions=[f"{subject_type}.cancel"],
            limit=20,
        )
        store.list_actions(query)
    store.count_unfinished_retries(ids, NOW)


def work(store: Any) -> None:
    """Hear, look, decide and tell."""
    now, new_id = NOW + HOUR, Uuid7(lambda: NOW)
    assert store.find_by_ping_ids([MONITORS[0].ping_id]) != [None]
    store.ingest_reports(
        [(one.id, report(ReportStatus.FAILED, NOW)) for one in MONITORS[:2]], apply_report
    )
    assert store.next_monitor_check() == now
    store.check_monitors(check_deadlines, now=now)
    assert store.next_alert_due(now) <= now
    assert store.next_message_due() == NOW
    assert store.pending_work(now, key="none").outbox_at == NOW
    store.retry_failed_channels(now=now)
    for _ in MONITORS:
        (message,) = store.claim_messages(new_id(), now=now, until=now + MINUTE, limit=10)
        store.renew_message(message, until=now + HOUR)
        store.record_attempt(message, delivered(message, now))
    store.process_alerts(now=now + HOUR)
    store.ingest_reports(
        [(one.id, report(ReportStatus.SUCCEEDED, now)) for one in MONITORS], apply_report
    )
    store.process_alerts(now=now)
    now += HOUR
    while True:  # Alerts go first, and the database may hold some from earlier tests.
        (message,) = store.claim_messages(new_id(), now=now, until=now + MINUTE, limit=10)
        if message.parts and not message.parts[0].view.state.open:
            return
        store.record_attempt(message, delivered(message, now))
        now += MINUTE
