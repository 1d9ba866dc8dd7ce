"""The SQL implementation of ``AttentionStore``."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from sqlalchemy import Connection, Select, select, text
from typing_extensions import override

from tocsin.domain.alerts.attention import (
    AttentionItem,
    AttentionKind,
    AttentionList,
    add_latest_period,
    add_subjects,
    channel_item,
    incident_item,
    undone_item,
)
from tocsin.domain.alerts.incident import Subject, causes_first
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.rules_and_silences import Alert, AlertPolicy
from tocsin.domain.instant import Millis
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS
from tocsin.store.port.attention import AttentionStore
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.sql.alerts import digest_messages
from tocsin.store.sql.alerts.incident_list import any_tag_condition, last_deliveries
from tocsin.store.sql.alerts.incidents import load_incident_views, query_incidents
from tocsin.store.sql.alerts.inputs import load_subjects
from tocsin.store.sql.alerts.outbox_rows import load_alert_times
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import OPEN, STILL_DOWN, incident_subjects, incidents
from tocsin.store.sql.common.base import StoreBase, read_method, read_transaction, write_method
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.periods import entries
from tocsin.store.sql.periods.reader import SqlPeriodReader


class SqlAttention(StoreBase, AttentionStore):
    """Sorts one small row per item, and reads subjects and errors only for those it returns."""

    last_summaries = read_method(digest_messages.load_last_summaries)
    queue_daily_summary = write_method(digest_messages.queue_daily_summary)

    @override
    @read_transaction
    def list_alert_times(
        self, conn: Connection, namespace: str, channel: str
    ) -> Mapping[str, Millis]:
        ids = conn.scalars(_select_open(namespace).with_only_columns(incidents.c.id)).all()
        return load_alert_times(conn, ids, channel)

    @override
    @read_transaction
    def list_attention(
        self,
        conn: Connection,
        namespace: str,
        *,
        now: Millis,
        any_tags: Sequence[str] | None = None,
        limit: int | None = None,
    ) -> AttentionList:
        policy = StoredPolicies(conn, self._cache.policies).get(namespace, AlertPolicy())
        states = {state.id: state for state in query_incidents(conn, _select_open(namespace))}
        visible = None if any_tags is None else _load_tagged_subjects(conn, states, any_tags)
        listed = entries.count_by_job(conn, UndoneQuery(namespace=namespace, any_tags=any_tags))
        jobs = load_jobs(conn, self._cache, listed)
        items = [
            *(incident_item(states[key], now) for key in (states if visible is None else visible)),
            *(undone_item(job, *listed[job.id], policy, now) for job in jobs.values()),
            *(_list_failing_channels(conn, namespace, policy) if any_tags is None else ()),
        ]
        first = sorted(items, key=lambda item: item.urgency)[:limit]

        shown = [states[item.id] for item in first if item.kind is AttentionKind.INCIDENT]
        if visible is None:
            views = load_incident_views(conn, shown)
            subjects = {view.state.id: view.subjects for view in views}
        else:
            subjects = {
                state.id: causes_first(visible[state.id][:MAX_LISTED_SUBJECTS]) for state in shown
            }
        alerts = self._evaluate(conn, subjects, policy, now)
        reader = SqlPeriodReader(conn, self._cache, now)

        def complete(item: AttentionItem) -> AttentionItem:
            if item.kind is AttentionKind.INCIDENT:
                down = states[item.id].down if visible is None else len(visible[item.id])
                return add_subjects(item, alerts[item.id], down)
            if item.kind is AttentionKind.UNDONE:
                job = jobs[item.id]
                for period in reader.load_periods(job, reader.list_entries(job)[-1:]).values():
                    owed = entries.load_ranges(conn, job.id).get(period.key)
                    return add_latest_period(item, job, period, owed)
            return item

        return AttentionList([complete(item) for item in first], len(items))

    def _evaluate(
        self,
        conn: Connection,
        subjects: Mapping[str, Sequence[Subject]],
        policy: AlertPolicy,
        now: Millis,
    ) -> dict[str, list[Alert]]:
        """Return the alerts of the subjects that are down, by incident."""
        # An incident's own state says whether its only subject is muted.
        shared = [subject for part in subjects.values() if len(part) > 1 for subject in part]
        infos = load_subjects(conn, self._statements, self._cache, shared)
        overrides = {key: info.channels for key, info in infos.items()}
        return {
            key: [
                policy.evaluate(subject, overrides.get(subject.id), now)
                for subject in part
                if subject.recovered_at is None
            ]
            for key, part in subjects.items()
        }


def _select_open(namespace: str) -> Select[Any]:
    query = select(incidents.c.data).where(text(OPEN), incidents.c.namespace == namespace)
    return query.with_hint(incidents, "INDEXED BY incidents_open", "sqlite")


def _load_tagged_subjects(
    conn: Connection, states: Mapping[str, IncidentState], tags: Sequence[str]
) -> dict[str, list[Subject]]:
    """Return the subjects that are down and have one of the tags, by incident."""
    member, found = incident_subjects.c, defaultdict(list)
    down = select(member.incident_id, member.data).where(text(STILL_DOWN), any_tag_condition(tags))
    for part in sorted_chunks(states):
        for incident_id, data in conn.execute(down.where(member.incident_id.in_(part))):
            if (subject := SUBJECT.try_load(data)) and not set(tags).isdisjoint(subject.tags):
                found[incident_id].append(subject)
    return found


def _list_failing_channels(
    conn: Connection, namespace: str, policy: AlertPolicy
) -> list[AttentionItem]:
    enabled = [channel.name for channel in policy.channels if channel.enabled]
    return [
        channel_item(name, delivery.error, delivery.at)
        for name, delivery in last_deliveries(conn, namespace, enabled).items()
        if delivery.error is not None
    ]
