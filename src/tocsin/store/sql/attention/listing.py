"""Builds the list of what needs attention. Nothing else decides what is on it."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

from sqlalchemy import Connection, Select, select, text

from tocsin.domain.alerts.incident import AlertType, Subject, causes_first
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.rules_and_silences import AlertPolicy
from tocsin.domain.alerts.subjects import SubjectInfo, refresh_entry
from tocsin.domain.attention.items import (
    AttentionItem,
    AttentionKind,
    add_latest_period,
    add_subjects,
    channel_item,
    down_item,
    incident_item,
    sort_by_urgency,
    undone_item,
)
from tocsin.domain.attention.pauses import Pause, paused_item
from tocsin.domain.components.problem import WORK_DROPPED
from tocsin.domain.instant import Millis
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.sql.alerts.incident_list import any_tag_condition, last_deliveries
from tocsin.store.sql.alerts.incidents import load_incident_views, query_incidents
from tocsin.store.sql.alerts.inputs import load_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import OPEN, STILL_DOWN, incident_subjects, incidents
from tocsin.store.sql.attention.pauses import list_long_pauses, list_routed_subjects
from tocsin.store.sql.attention.unhealthy import (
    Unhealthy,
    add_job_errors,
    list_unhealthy,
    omit_closed_by_hand,
)
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.periods import entries
from tocsin.store.sql.periods.reader import SqlPeriodReader

_member = incident_subjects.c


def select_open_incidents(namespace: str) -> Select[Any]:
    """Select the rows of a namespace's open incidents."""
    query = select(incidents.c.data).where(text(OPEN), incidents.c.namespace == namespace)
    return query.with_hint(incidents, "INDEXED BY incidents_open", "sqlite")


class AttentionReader:
    """Reads a namespace's list within one transaction, as far as it has one of ``any_tags``."""

    def __init__(
        self,
        conn: Connection,
        statements: Statements,
        cache: JobCache,
        *,
        namespace: str,
        now: Millis,
        any_tags: Sequence[str] | None = None,
    ) -> None:
        self._conn, self._statements, self._cache = conn, statements, cache
        self._namespace, self._now, self._tags = namespace, now, any_tags
        self._policy = StoredPolicies(conn, cache.policies).get(namespace, AlertPolicy())

    def list_items(self) -> list[AttentionItem]:
        """Return all items in order. Undone work lacks its error until ``add_errors`` is called."""
        undone = self._list_undone()
        pauses = self.list_pauses()
        items = [
            *self._list_failing_channels(),
            *self._list_incidents(undone),
            *self._list_down(),
            *undone,
            *([paused_item(pauses)] if pauses else ()),
        ]
        return sort_by_urgency(items)

    def add_errors(self, items: Iterable[AttentionItem]) -> list[AttentionItem]:
        """Complete the items of undone work, which takes several queries for each."""
        return [
            self._add_latest_period(item)
            if item.kind is AttentionKind.UNDONE and item.error is None
            else item
            for item in items
        ]

    def list_pauses(self, channel: str | None = None) -> list[Pause]:
        """Return the long pauses; for a channel, those of the work whose alerts it gets."""
        conn, namespace, policy = self._conn, self._namespace, self._policy
        pauses = list_long_pauses(conn, namespace, policy, self._now, self._tags)
        if channel is None:
            return pauses
        routed = [(pause, list_routed_subjects(conn, namespace, pause, policy)) for pause in pauses]
        infos = self._load_infos([subject for _, own in routed for subject in own if subject.id])

        def notifies(subject: Subject) -> bool:
            info = infos.get(subject.id)
            current = refresh_entry(subject, info, namespace)
            alert = policy.evaluate(current, info.channels if info else None, self._now)
            return channel in alert.channels

        return [pause for pause, subjects in routed if any(map(notifies, subjects))]

    def list_unlisted(self, items: Iterable[AttentionItem]) -> dict[str, list[str]]:
        """Return, by health, the names of the unhealthy jobs and monitors that no item is about."""
        listed, found = {key for item in items for key in item.covers}, defaultdict(list)
        for subject in self._unhealthy:
            if subject.id not in listed:
                found[subject.health].append(subject.name)
        return found

    @cached_property
    def _unhealthy(self) -> list[Unhealthy]:
        return list_unhealthy(self._conn, self._namespace, self._now, self._tags)

    def _list_failing_channels(self) -> list[AttentionItem]:
        if self._tags is not None:
            return []
        enabled = [channel.name for channel in self._policy.channels if channel.enabled]
        return [
            channel_item(name, delivery.error, delivery.at)
            for name, delivery in last_deliveries(self._conn, self._namespace, enabled).items()
            if delivery.error is not None
        ]

    def _list_incidents(self, undone: Sequence[AttentionItem]) -> Iterator[AttentionItem]:
        query = select_open_incidents(self._namespace)
        states = {state.id: state for state in query_incidents(self._conn, query)}
        subjects, ids = self._load_down_subjects(states)
        # An incident's own state says whether its only subject is muted.
        shared = [subject for part in subjects.values() if len(part) > 1 for subject in part]
        overrides = {key: info.channels for key, info in self._load_infos(shared).items()}
        # A warning about a job's undone work is about that job.
        warned = {self._id_of_warning(item.names[0]): item.id for item in undone if states}
        for key, part in subjects.items():
            alerts = [
                self._policy.evaluate(subject, overrides.get(subject.id), self._now)
                for subject in part
            ]
            item = add_subjects(incident_item(states[key], self._now), alerts, len(ids[key]))
            yield replace(item, covers=frozenset(warned.get(own, own) for own in ids[key]))

    def _id_of_warning(self, job: str) -> str:
        return WORK_DROPPED.problem(job, cause="", remedy="", namespace=self._namespace).id

    def _load_down_subjects(
        self, states: Mapping[str, IncidentState]
    ) -> tuple[dict[str, list[Subject]], dict[str, Sequence[str]]]:
        """Return, by visible incident, its first subjects that are down, and the ids of all."""
        if self._tags is not None:
            tagged = _load_tagged_subjects(self._conn, states, self._tags)
            first = {key: causes_first(own[:MAX_LISTED_SUBJECTS]) for key, own in tagged.items()}
            return first, {key: [subject.id for subject in own] for key, own in tagged.items()}
        first, ids = {}, dict[str, Sequence[str]]()
        for view in load_incident_views(self._conn, list(states.values())):
            key = view.state.id
            first[key] = [subject for subject in view.subjects if subject.recovered_at is None]
            ids[key] = [subject.id for subject in first[key]]
            if view.state.down > len(ids[key]):
                own = select(_member.subject_id).where(_member.incident_id == key, text(STILL_DOWN))
                ids[key] = self._conn.scalars(own).all()
        return first, ids

    def _list_down(self) -> list[AttentionItem]:
        """List what is down without an incident, unless a person closed it or a rule allows it."""
        down = [subject.failure for subject in self._unhealthy if subject.failure]
        failures = add_job_errors(self._conn, omit_closed_by_hand(self._conn, down), self._now)
        infos, found = load_subjects(self._conn, self._statements, self._cache, failures), []
        for signal in failures:
            if (info := infos.get(signal.id)) is None:
                continue
            subject = info.build_subject(signal, signal.trouble or AlertType.FAILED)
            alert = self._policy.evaluate(subject, info.channels, self._now)
            rule = alert.rule.for_one_off() if info.one_off else alert.rule
            if rule.covers(subject):
                found.append(down_item(alert, info.edited_at))
        return found

    def _list_undone(self) -> list[AttentionItem]:
        query = UndoneQuery(namespace=self._namespace, any_tags=self._tags)
        listed, found = entries.count_by_job(self._conn, query), []
        for job in load_jobs(self._conn, self._cache, listed).values():
            item = undone_item(job, *listed[job.id], self._policy, self._now)
            # Its latest period says whether it belongs to the item of a parent.
            found.append(self._add_latest_period(item) if job.spec.after else item)
        return found

    def _add_latest_period(self, item: AttentionItem) -> AttentionItem:
        job = load_jobs(self._conn, self._cache, [item.id])[item.id]
        reader = SqlPeriodReader(self._conn, self._cache, self._now)
        for period in reader.load_periods(job, reader.list_entries(job)[-1:]).values():
            owed = entries.load_ranges(self._conn, job.id).get(period.key)
            return add_latest_period(item, job, period, owed)
        return item

    def _load_infos(self, subjects: Sequence[Subject]) -> dict[str, SubjectInfo]:
        return load_subjects(self._conn, self._statements, self._cache, subjects)


def _load_tagged_subjects(
    conn: Connection, states: Mapping[str, IncidentState], tags: Sequence[str]
) -> dict[str, list[Subject]]:
    """Return the subjects that are down and have one of the tags, by incident."""
    found = defaultdict(list)
    down = select(_member.incident_id, _member.data).where(
        text(STILL_DOWN), any_tag_condition(tags)
    )
    for part in sorted_chunks(states):
        for incident_id, data in conn.execute(down.where(_member.incident_id.in_(part))):
            if (subject := SUBJECT.try_load(data)) and not set(tags).isdisjoint(subject.tags):
                found[incident_id].append(subject)
    return found
