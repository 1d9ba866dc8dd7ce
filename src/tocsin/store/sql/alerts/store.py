"""SQL storage for incidents and the delivery history of alert channels."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TypeAlias, override

from sqlalchemy import (
    Connection,
    delete,
    exists,
    func,
    select,
    text,
)

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.alerts.announcements.status import SubjectAlert
from tocsin.domain.alerts.incident import Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.policy.rules import NO_LIMITS, RunLimits
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import FOREVER, Millis
from tocsin.store.port.alerts import (
    AlertProcessingResult,
    AlertStore,
    Delivery,
    IncidentQuery,
    IncidentView,
)
from tocsin.store.port.documents import DocumentKind
from tocsin.store.port.page import Page
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts import sweep, waiting_jobs
from tocsin.store.sql.alerts.announcements import explain_alerts, summarize_announcements
from tocsin.store.sql.alerts.incident_failures import load_incident_subjects, load_unsuccessful
from tocsin.store.sql.alerts.incident_list import (
    delete_deliveries,
    delivery_history_query,
    find_deliveries,
    find_incidents,
    has_delivered,
    last_deliveries,
    store_delivery,
)
from tocsin.store.sql.alerts.incident_review import review_due_incidents
from tocsin.store.sql.alerts.incidents import (
    load_incident_views,
    load_incidents,
    query_incidents,
    save_incidents,
)
from tocsin.store.sql.alerts.outbox_rows import load_waiting_alerts, retry_failed_messages
from tocsin.store.sql.alerts.policies import StoredPolicies, load_policies
from tocsin.store.sql.alerts.rows import DELIVERY
from tocsin.store.sql.alerts.signals import (
    FULL_SWEEP_AT,
    add_signals,
    find_alerting_subjects,
    lock_incidents,
    next_pause_requests,
    request_full_sweep,
    subjects_with_deferred_signals,
)
from tocsin.store.sql.alerts.tables import (
    CLOSED,
    OPEN,
    deliveries,
    incident_subjects,
    incidents,
    job_deadlines,
    notices,
)
from tocsin.store.sql.alerts.transactions import process_signals
from tocsin.store.sql.backfills.tables import NO_BACKFILL
from tocsin.store.sql.common.base import (
    StoreBase,
    engine_transaction,
    read_transaction,
    write_transaction,
)
from tocsin.store.sql.common.ids import is_id, sorted_chunks
from tocsin.store.sql.common.json_fields import json_equals
from tocsin.store.sql.common.metadata_keys import get_metadata, swap_metadata
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.executions.tables import LIVE, executions
from tocsin.store.sql.jobs.tables import jobs
from tocsin.store.sql.maintenance.pending_work import NEXT_ALARM
from tocsin.store.sql.pools import entries
from tocsin.store.sql.reliability.incidents import archive_incidents
from tocsin.store.sql.resources.lookup import load_documents

BATCH = 500
"""Maximum subjects whose stored signals one transaction processes."""

MAX_FAILED_SUBJECTS = 3
"""Once applying stored signals has failed for this many subjects, the rest wait for a later try."""

SWEEP_BATCH = 100
"""Subjects per transaction of the sweep, which reads the history of each."""

_SweepStep: TypeAlias = tuple[
    Callable[[Connection, Millis], Sequence[str]],
    Callable[[Transaction, Sequence[str], Millis], None],
]
"""A search for ids, and what to do with them."""


class SqlAlerts(StoreBase, AlertStore):
    """Stores incidents and the delivery history of channels in SQL, and runs the sweep."""

    @override
    @engine_transaction
    def process_alerts(
        self, tx: Transaction, *, now: Millis, paused: Sequence[str] = ()
    ) -> AlertProcessingResult:
        lock_incidents(tx.conn)
        ids = subjects_with_deferred_signals(tx.conn, BATCH)
        done = bool(ids) and process_signals(tx, ids, now)
        if len(ids) > 1 and not done:
            # Retry individually from a varying offset, so that failures block no other subject.
            start, faults = now % len(ids), 0
            for subject_id in ids[start:] + ids[:start]:
                if not process_signals(tx, [subject_id], now):
                    faults += 1
                if faults == MAX_FAILED_SUBJECTS:
                    break
        more = review_due_incidents(tx, now) or done
        return AlertProcessingResult(more=more, pauses=next_pause_requests(tx.conn, paused))

    @override
    async def reconcile_alerts(self, now: Millis, *, full: bool) -> None:
        requested = await self._db.read(lambda conn: get_metadata(conn, FULL_SWEEP_AT))
        if int(requested or FOREVER) <= now:
            await self._db.write(lambda conn: swap_metadata(conn, FULL_SWEEP_AT, str(FOREVER)))
            full = True
        steps: list[_SweepStep] = []
        if full:
            steps += [
                (sweep.find_down_monitors, sweep.report_down_monitors),
                (sweep.find_failing_jobs, sweep.report_failing_jobs),
                (sweep.find_overdue_jobs, sweep.recheck_deadlines),
                (sweep.find_overdue_heartbeats, sweep.report_overdue_heartbeats),
            ]
        find_stalled = partial(sweep.find_stalled_jobs, cache=self._cache.policies)
        steps += [
            (find_stalled, sweep.check_stalled_jobs),
            (sweep.find_due_deadlines, sweep.check_deadlines),
            (waiting_jobs.find_waiting_runs, waiting_jobs.report_waiting_runs),
            (entries.find_ended_entries, entries.delete_ended_entries),
        ]
        while steps:
            steps = await self._sweep(now, steps)

    async def _sweep(self, now: Millis, steps: list[_SweepStep]) -> list[_SweepStep]:
        """Take the first step that finds anything, and return those after it."""

        def find_first(conn: Connection) -> tuple[int, Sequence[str]]:
            for index, (find, _) in enumerate(steps):
                if ids := find(conn, now):
                    return index, ids
            return len(steps) - 1, ()

        taken, found = await self._db.read(find_first)

        def handle_batch(ids: Sequence[str], tx: Transaction) -> None:
            steps[taken][1](tx, ids, now)

        for ids in sorted_chunks(found, SWEEP_BATCH):
            await self._write(partial(handle_batch, ids))
        return steps[taken + 1 :]

    @override
    @read_transaction
    def refresh_policies(self, conn: Connection) -> Mapping[str, AlertPolicy]:
        policies = load_policies(conn, self._cache.policies)
        limits = RunLimits.from_rules(rule for policy in policies.values() for rule in policy.rules)
        self._cache.limits = NO_LIMITS if limits == NO_LIMITS else limits
        return policies

    @override
    @read_transaction
    def load_alert_policy(self, conn: Connection, namespace: str) -> AlertPolicy:
        return StoredPolicies(conn, self._cache.policies).get(namespace, AlertPolicy())

    @override
    @write_transaction
    def record_overruns(self, tx: Transaction, found: Mapping[str, Signal]) -> None:
        # Lock the runs, so that a concurrent result waits for this transaction, sees the new alert
        # and reports the recovery.
        live = select(executions.c.id).where(text(LIVE), text(NO_BACKFILL))
        for ids in sorted_chunks(found):
            locked = live.where(executions.c.id.in_(ids)).with_for_update(skip_locked=True)
            add_signals(tx, [found[run_id] for run_id in tx.conn.scalars(locked).all()])

    @override
    async def set_job_aside(self, job_id: str, *, now: Millis) -> None:
        if await self._db.read(lambda conn: find_alerting_subjects(conn, [job_id])):
            signal = Signal(kind=SubjectKind.JOB, id=job_id, sign=SignalKind.SET_ASIDE, at=now)
            await self._write(lambda tx: add_signals(tx, [signal]))

    @override
    @read_transaction
    def next_alert_due(self, conn: Connection, now: Millis) -> Millis | None:
        signal, earliest = conn.execute(NEXT_ALARM).one()
        due: Millis | None = earliest if signal is None else now
        return due

    @override
    @read_transaction
    def list_incidents(self, conn: Connection, query: IncidentQuery) -> Page[IncidentView]:
        return find_incidents(conn, query)

    @override
    @read_transaction
    def find_incident(self, conn: Connection, namespace: str, ref: str) -> IncidentView | None:
        if is_id(ref):
            same = incidents.c.id == ref
        elif ref.isascii() and ref.isdecimal() and len(ref) < 19:
            same = incidents.c.number == int(ref)
        else:
            return None
        own = incidents.c.namespace == namespace
        found = load_incident_views(
            conn, query_incidents(conn, select(incidents.c.data).where(same, own))
        )
        return found[0] if found else None

    @override
    @read_transaction
    def incident_subjects(self, conn: Connection, incident_id: str) -> Sequence[Subject]:
        return load_incident_subjects(conn, incident_id)

    @override
    @read_transaction
    def explain_alerts(
        self, conn: Connection, incident: IncidentView, *, now: Millis
    ) -> Mapping[str, SubjectAlert]:
        # The view of a limited key has other counts than the stored incident.
        for state in load_incidents(conn, [incident.state.id]):
            policies = StoredPolicies(conn, self._cache.policies)
            return explain_alerts(conn, state, incident.subjects, policies, now)
        return {}

    @override
    @read_transaction
    def list_unsuccessful(
        self, conn: Connection, periods: Mapping[str, tuple[Millis, Millis]]
    ) -> Sequence[Execution]:
        return load_unsuccessful(conn, periods)

    @override
    @read_transaction
    def count_unfinished_retries(
        self, conn: Connection, job_ids: Sequence[str], until: Millis
    ) -> int:
        row = executions.c
        retries = select(func.count()).where(
            text(LIVE), row.retry_of.is_not(None), row.original_fire_time <= until
        )
        return sum(
            conn.scalar(retries.where(row.job_id.in_(chunk))) or 0
            for chunk in sorted_chunks(job_ids)
        )

    @override
    @write_transaction
    def change_incident(
        self,
        tx: Transaction,
        incident_id: str,
        change: Callable[[IncidentState], IncidentState],
        *,
        audit: Sequence[AuditEntry] = (),
    ) -> IncidentView | None:
        conn = tx.conn
        lock_incidents(conn)
        found = load_incidents(conn, [incident_id])
        if not found:
            return None
        if (after := change(found[0])) != found[0]:
            policies, now = StoredPolicies(conn, tx.cache.policies), after.updated_at
            save_incidents(
                tx, summarize_announcements(conn, [after], (), policies, now), policies, now
            )
            if not after.open:
                request_full_sweep(tx, now)
            write_audit(tx, audit, [after.namespace])
        return load_incident_views(conn, load_incidents(conn, [incident_id]))[0]

    @override
    @read_transaction
    def count_open_incidents(self, conn: Connection, namespace: str | None) -> int:
        counted = select(func.count()).select_from(incidents).where(text(OPEN))
        if namespace is not None:
            counted = counted.where(incidents.c.namespace == namespace)
        return conn.scalar(counted) or 0

    @override
    @read_transaction
    def undeliverable_incidents(self, conn: Connection, namespace: str | None) -> Mapping[str, int]:
        query = select(incidents.c.id, incidents.c.number).where(text(OPEN))
        if namespace is not None:
            query = query.where(incidents.c.namespace == namespace)
        query = query.where(json_equals(incidents.c.data, "undeliverable", value=True))
        return {row.id: row.number for row in conn.execute(query)}

    @override
    @write_transaction
    def add_delivery(self, tx: Transaction, delivery: Delivery) -> None:
        store_delivery(tx.conn, delivery)
        if delivery.notification_type is NotificationType.TEST and delivery.error is None:
            lock_incidents(tx.conn)
            retry_failed_messages(tx, delivery.namespace, delivery.channel, delivery.at)

    @override
    @read_transaction
    def list_deliveries(
        self,
        conn: Connection,
        namespace: str,
        channel: str,
        *,
        limit: int = 100,
        before: str | None = None,
    ) -> Sequence[Delivery]:
        page = delivery_history_query(namespace, channel).limit(limit)
        if before is not None:
            if not is_id(before):
                return []
            page = page.where(deliveries.c.id < before)
        rows = conn.scalars(page)
        return [DELIVERY.load(row) for row in rows]

    @override
    @read_transaction
    def last_deliveries(
        self, conn: Connection, namespace: str, channels: Sequence[str]
    ) -> Mapping[str, Delivery]:
        return last_deliveries(conn, namespace, channels)

    @override
    @read_transaction
    def incident_deliveries(
        self, conn: Connection, state: IncidentState, *, limit: int = 100
    ) -> Sequence[Delivery]:
        return find_deliveries(conn, state, limit)

    @override
    @read_transaction
    def failing_channels(
        self, conn: Connection, namespace: str | None
    ) -> Mapping[tuple[str, str], str]:
        found = {}
        by_namespace = defaultdict(list)
        for channel in load_documents(conn, namespace, DocumentKind.CHANNEL):
            if channel.enabled:
                by_namespace[channel.namespace].append(channel.name)
        for space, names in by_namespace.items():
            for name, delivery in last_deliveries(conn, space, names).items():
                if delivery.error is not None:
                    found[space, name] = delivery.error
        return found

    @override
    @read_transaction
    def is_alerting_stalled(self, conn: Connection, due_before: Millis) -> bool:
        channels = load_documents(conn, None, DocumentKind.CHANNEL)
        enabled = [(channel.namespace, channel.name) for channel in channels if channel.enabled]
        waiting = load_waiting_alerts(conn, due_before)
        since = max((waiting[key] for key in enabled if key in waiting), default=None)
        return since is not None and not any(has_delivered(conn, *key, since) for key in enabled)

    @override
    @write_transaction
    def purge_incidents(self, tx: Transaction, *, before: Millis, limit: int = 1_000) -> int:
        conn = tx.conn
        old = list(
            conn.scalars(
                select(incidents.c.id)
                .where(text(CLOSED), incidents.c.closed_at < before)
                .order_by(incidents.c.closed_at)
                .limit(min(limit, 500))
            )
        )
        if old:
            archive_incidents(conn, self._statements, old)
            conn.execute(delete(incident_subjects).where(incident_subjects.c.incident_id.in_(old)))
            conn.execute(delete(notices).where(notices.c.incident_id.in_(old)))
            conn.execute(delete(incidents).where(incidents.c.id.in_(old)))
        delete_deliveries(conn, before)
        purged = ~exists().where(jobs.c.id == job_deadlines.c.job_id)
        conn.execute(delete(job_deadlines).where(job_deadlines.c.due < before, purged))
        return len(old)
