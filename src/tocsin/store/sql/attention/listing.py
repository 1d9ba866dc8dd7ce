"""Builds the list of what needs attention. Nothing else decides what is on it."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, lru_cache
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, Select, select, text

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.incident_part import find_opening
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.subject_order import order_subjects
from tocsin.domain.alerts.subjects import SubjectInfo, refresh_entry
from tocsin.domain.attention.items import (
    AttentionItem,
    AttentionKind,
    add_subjects,
    channel_item,
    down_item,
    find_resting_sources,
    incident_item,
    is_at_rest,
    sort_by_urgency,
)
from tocsin.domain.attention.pauses import Pause, paused_item
from tocsin.domain.components.problem import WORK_DROPPED
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health
from tocsin.domain.sources.names import source_of
from tocsin.domain.value import Value
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.sql.alerts.incident_list import any_tag_condition, last_deliveries
from tocsin.store.sql.alerts.incidents import load_incident_views, load_incidents, query_incidents
from tocsin.store.sql.alerts.inputs import load_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import SUBJECT
from tocsin.store.sql.alerts.tables import OPEN, STILL_DOWN, incident_subjects, incidents
from tocsin.store.sql.attention.pauses import list_long_pauses, list_routed_subjects
from tocsin.store.sql.attention.undone import UndoneReader
from tocsin.store.sql.attention.unhealthy import (
    Unhealthy,
    add_job_errors,
    list_unhealthy,
    omit_closed_by_hand,
)
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements

_member = incident_subjects.c
_STILL_DOWN = select(_member.incident_id, _member.data).where(
    in_ids(_member.incident_id), text(STILL_DOWN)
)


class _SubjectOutline(Value, frozen=True):
    """The fields of a stored ``Subject`` that say whether its incident is plain."""

    kind: SubjectKind
    id: str
    caused_by: tuple[str, ...] = ()


_OUTLINE = StructCodec(_SubjectOutline)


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
        self._undone = UndoneReader(conn, cache, now)
        self._plain: dict[str, IncidentState] = {}
        """The incidents that were listed without their subject, by id."""
        self._resting: set[str] = set()
        """The names of the offline sources that a recurring silence excuses."""

    def list_items(self) -> list[AttentionItem]:
        """Return all items in order.

        Until ``complete`` is called, many have only what sorting and merging need: undone work
        lacks its error, and a plain incident its subject.
        """
        query = UndoneQuery(namespace=self._namespace, any_tags=self._tags)
        undone = self._undone.list_items(self._statements, query, self._policy)
        pauses = self.list_pauses()
        items = [
            *self._list_failing_channels(),
            *self._list_incidents(undone),
            *self._list_down(),
            *undone,
            *([paused_item(pauses)] if pauses else ()),
        ]
        return sort_by_urgency(self._apply_quiet_hours(items))

    def _apply_quiet_hours(self, items: list[AttentionItem]) -> list[AttentionItem]:
        """Mark what a recurring silence covers, and excuse its offline sources and their misses."""
        if not (ends := self._policy.list_quiet_ends(self._now)):
            return items
        quiet = {item.id for item in items if item.incident and item.silenced_until in ends}
        subjects, _ = self._load_down_subjects(list(load_incidents(self._conn, quiet)))
        self._resting = {name for part in subjects.values() for name in find_resting_sources(part)}
        excused = {key for key, part in subjects.items() if is_at_rest(part, self._resting)}
        return [
            replace(
                item,
                quiet_until=item.silenced_until,
                is_excused=item.is_excused or item.id in excused,
            )
            if item.silenced_until in ends
            else item
            for item in items
        ]

    def complete(self, items: Sequence[AttentionItem]) -> list[AttentionItem]:
        """Add what ``list_items`` has left out, because it is slow to read for all items."""
        states = [self._plain[item.id] for item in items if item.id in self._plain]
        subjects, _ = self._load_down_subjects(states)

        def add_details(item: AttentionItem) -> AttentionItem:
            if item.kind is AttentionKind.UNDONE and item.error is None:
                return self._undone.add_error(item)
            if item.kind is AttentionKind.INCIDENT and item.id in subjects:
                return add_subjects(item, subjects[item.id], 1)
            return item

        return list(map(add_details, items))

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
            is_resting = (
                subject.health == Health.UNKNOWN
                and not subject.failure
                and source_of(subject.name) in self._resting
            )
            if subject.id not in listed and not is_resting:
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
        if self._tags is None:
            for key, subject_id in _find_plain_incidents(self._conn, states.values()).items():
                self._plain[key] = states.pop(key)
                yield incident_item(self._plain[key], [subject_id], self._now)
        subjects, ids = self._load_down_subjects(list(states.values()))
        # An incident's own state says whether its only subject is muted.
        shared = [subject for part in subjects.values() if len(part) > 1 for subject in part]
        quiet = self._find_quiet(shared)
        # A warning about a job's undone work is about that job.
        warned = {
            _id_of_warning(self._namespace, item.subjects[0].name): item.id
            for item in undone
            if states
        }
        for key, part in subjects.items():
            covers = (warned.get(own, own) for own in ids[key])
            item = incident_item(states[key], covers, self._now)
            if self._tags is not None and part:
                item = replace(item, since=find_opening(states[key], part))
            yield add_subjects(item, part, len(ids[key]), quiet)

    def _find_quiet(self, subjects: Sequence[Subject]) -> set[str]:
        """Return the ids of the subjects that are silenced or muted."""
        overrides = {key: info.channels for key, info in self._load_infos(subjects).items()}
        alerts = (self._policy.evaluate(own, overrides.get(own.id), self._now) for own in subjects)
        return {alert.subject.id for alert in alerts if alert.silenced or alert.muted}

    def _load_down_subjects(
        self, states: Sequence[IncidentState]
    ) -> tuple[dict[str, list[Subject]], dict[str, Sequence[str]]]:
        """Return, by visible incident, its first subjects that are down, and the ids of all."""
        if self._tags is not None:
            tagged = _load_tagged_subjects(self._conn, [state.id for state in states], self._tags)
            first = {key: order_subjects(own)[:MAX_LISTED_SUBJECTS] for key, own in tagged.items()}
            return first, {key: [subject.id for subject in own] for key, own in tagged.items()}
        first, ids = {}, dict[str, Sequence[str]]()
        for view in load_incident_views(self._conn, states):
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

    def _load_infos(self, subjects: Sequence[Subject]) -> dict[str, SubjectInfo]:
        return load_subjects(self._conn, self._statements, self._cache, subjects)


@lru_cache(maxsize=4_096)
def _id_of_warning(namespace: str, job: str) -> str:
    return WORK_DROPPED.problem(job, cause="", remedy="", namespace=namespace).id


def _find_plain_incidents(conn: Connection, states: Iterable[IncidentState]) -> dict[str, str]:
    """Return, by incident, its only subject's id, if that is a job or monitor with no cause."""
    single = [state.id for state in states if state.subjects == state.down == 1]
    return {
        key: subject.id
        for part in sorted_chunks(single)
        for key, data in conn.execute(_STILL_DOWN, {"ids": part}).all()
        if (subject := _OUTLINE.try_load(data))
        and subject.kind is not SubjectKind.COMPONENT
        and not subject.caused_by
    }


def _load_tagged_subjects(
    conn: Connection, incident_ids: Sequence[str], tags: Sequence[str]
) -> dict[str, list[Subject]]:
    """Return the subjects that are down and have one of the tags, by incident."""
    found = defaultdict(list)
    down = select(_member.incident_id, _member.data).where(
        text(STILL_DOWN), any_tag_condition(tags)
    )
    for part in sorted_chunks(incident_ids):
        for incident_id, data in conn.execute(down.where(_member.incident_id.in_(part))):
            if (subject := SUBJECT.try_load(data)) and not set(tags).isdisjoint(subject.tags):
                found[incident_id].append(subject)
    return found
