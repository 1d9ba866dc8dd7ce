"""Makes a source's monitors match its entries."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol, cast
from uuid import uuid4

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.dependencies.standbys import keep_timing
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.monitors.model import Monitor, MonitorOrigin
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.sources.discovery import LastRun, apply_last_run
from tocsin.domain.sources.entries import apply_entry, is_settled_by_user, list_removals
from tocsin.domain.sources.model import MAX_WARNINGS, EntryWarning, Inventory, Source
from tocsin.domain.sources.names import monitor_name, monitor_prefix, source_tag
from tocsin.domain.value import Json
from tocsin.pacing import cooperatively
from tocsin.services.calendars.lookup import load_calendars
from tocsin.services.common.inventories import Comparison, compare_inventory
from tocsin.services.common.masking import masked_definition, masked_diff
from tocsin.services.common.scope import AuditedService, CallerScope
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.monitors.changes import audit_fields
from tocsin.services.monitors.parents import MonitorParents
from tocsin.services.sources.entries import (
    MAX_KEY,
    EntryDefinition,
    hash_entry,
    read_entry,
    read_last_run,
)
from tocsin.services.sources.schemas import EntryIn
from tocsin.store.port import MonitorDefinitionStore, SourceStore
from tocsin.store.port.monitors import MonitorEdit, MonitorEditor, MonitorQuery, MonitorWithState
from tocsin.store.port.sources import MonitorBatch

BATCH = 200
"""Monitors in one transaction."""

RETRY_AFTER = 40
"""Intervals after which entries that are not fully in effect are read again."""

MAX_WARNING = 300


class InventoryStore(IndirectChangeStore, SourceStore, Protocol):
    """What applying an inventory needs from the store."""


@dataclass(frozen=True, kw_only=True, slots=True)
class MonitorLimits:
    """The settings that restrict a source's monitors."""

    max_monitors: int
    retention: Millis
    """How long the monitor of a removed entry is kept."""
    namespaces: LimitCache


async def compare_monitors(
    store: MonitorDefinitionStore, source: Source, names: Collection[str]
) -> Comparison[MonitorWithState]:
    """Compare the names in an inventory with the stored monitors."""
    return await compare_inventory(
        names,
        lambda cursor: store.list_monitors(
            MonitorQuery(namespace=source.namespace, limit=BATCH, cursor=cursor)
        ),
        (monitor_prefix(source.name),),
        name_of=lambda current: current.monitor.name,
        is_own=lambda current: current.monitor.source == source.name,
    )


def _find_aliases(
    wanted: Mapping[str, EntryIn], stored: Comparison[MonitorWithState]
) -> dict[str, str]:
    """Map the names of the entries whose key has changed to those of their existing monitors."""
    by_hash = {
        current.monitor.name.rpartition("-")[2]: current.monitor.name for current in stored.unlisted
    }
    return {
        name: by_hash.pop(former)
        for name, sent in wanted.items()
        if (former := sent.get("former_hash") or "") in by_hash
    }


class InventoryWriter(AuditedService[InventoryStore]):
    """Writes the monitors of one request in batches, and only those that differ.

    Each batch raises ``Conflict`` if a newer inventory has begun.
    """

    def __init__(
        self,
        source: Source,
        scope: CallerScope,
        *,
        store: InventoryStore,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        limits: MonitorLimits,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._source = source
        self._scope = scope
        self._limits = limits
        self.names: dict[str, str] = {}
        """The name of each entry's monitor, by key."""
        self.changes = Counter[str]()
        self.ignored_fields: dict[str, list[str]] = {}
        """The fields that were dropped, by key."""
        self._warnings: list[EntryWarning] = []
        self._last_runs: dict[str, LastRun] = {}
        """Those that change a monitor's state, by its name."""
        self._is_complete = True
        """``False`` if a concurrent request kept an entry from being stored."""
        self._new: list[tuple[MonitorWithState, AuditEntry]] = []
        self._edited: list[tuple[str, MonitorEditor]] = []
        self._deleted: list[tuple[str, AuditEntry]] = []

    async def apply(
        self, entries: Sequence[EntryIn], entries_hash: str | None, *, complete: bool
    ) -> Inventory:
        """Create, update and pause monitors, and delete those whose retention has ended."""
        wanted = await self._name_entries(entries)
        stored = await compare_monitors(self._store, self._source, wanted)
        if aliases := _find_aliases(wanted, stored):
            wanted = {aliases.get(name, name): sent for name, sent in wanted.items()}
            self.names = {key: aliases.get(name, name) for key, name in self.names.items()}
            stored = await compare_monitors(self._store, self._source, wanted)
        calendars = await load_calendars(self._store, self._source.namespace)
        async for name, sent in cooperatively(wanted.items()):
            await self._apply_entry(sent, stored.listed.get(name), calendars)
            await self._flush_if_full()
        now = self._now()
        removed = [current.monitor for current in stored.unlisted]
        if entries or complete:  # Otherwise the adapter has probably lost access to them.
            removed = await self._remove(stored.unlisted, now)
        await self._flush()
        await self._apply_last_runs()
        reviews = [
            max(monitor.entry.removed_at + self._limits.retention, now + DAY)
            for monitor in removed
            if monitor.entry and monitor.entry.removed_at
        ]
        if self._warnings or self.ignored_fields or any(sent.get("problem") for sent in entries):
            reviews.append(now + RETRY_AFTER * self._source.interval)
        return Inventory(
            size=len(wanted),
            digest=entries_hash,
            is_emptied=complete and not entries and bool(removed),
            aliases=aliases,
            warnings=tuple(self._warnings),
            removals=list_removals(removed, self._source.interval),
            review_at=min(reviews, default=None) if self._is_complete else now,
        )

    async def delete(self, monitors: Sequence[MonitorWithState]) -> None:
        """Delete monitors with their history."""
        for current in monitors:
            self._delete(current)
            await self._flush_if_full()
        await self._flush()

    async def update_states(
        self, change: Callable[[Monitor, MonitorState, Millis], MonitorUpdate | None]
    ) -> None:
        """Apply a change to the state of each of the source's monitors."""
        after = None
        while after := await self._store.update_source_states(
            self._source, change, after=after, now=self._now()
        ):
            pass

    async def _name_entries(self, entries: Sequence[EntryIn]) -> dict[str, EntryIn]:
        wanted: dict[str, EntryIn] = {}
        async for sent in cooperatively(entries):
            name = self.names[sent["key"]] = monitor_name(self._source.name, sent["key"])
            if wanted.setdefault(name, sent) is not sent:
                self._warn(sent["key"], "is listed twice; only the first counts")
        return wanted

    async def _apply_entry(
        self, sent: EntryIn, current: MonitorWithState | None, calendars: Mapping[str, OpenDays]
    ) -> None:
        key, before = sent["key"], None if current is None else current.monitor
        last = self._read_last_run(sent)
        if current and before and before.entry and before.entry.digest == hash_entry(sent):
            self._note_last_run(last, current.monitor, current.state)
            return
        if current and not self._may_adopt(current):
            remedy = f"give it the tag {source_tag(self._source.name)}, or rename it"
            self._warn(key, f"another monitor is named {current.monitor.name}; {remedy}")
            return
        allowed = await self._with_parent(sent, before)
        try:
            definition = read_entry(self._source.name, allowed, before, calendars, self._now())
        except InvalidInput as error:
            self._warn(key, str(error))
            return
        if definition.ignored_fields:
            self.ignored_fields.setdefault(key, []).extend(definition.ignored_fields)
        if (problem := sent.get("problem")) and not (
            current and is_settled_by_user(current.monitor, current.state)
        ):
            self._warn(key, problem)
        for message in definition.warnings:
            self._warn(key, message)
        if current is None:
            self._create(self.names[key], definition, last)
        else:
            await self._update(current.monitor, definition)
            self._note_last_run(last, replace(current.monitor, spec=definition.spec), current.state)

    async def _with_parent(self, sent: EntryIn, before: Monitor | None) -> EntryIn:
        """Return an entry without a parent that the key may not name, and warn of that."""
        ref = sent.get("parent")
        if self._scope.sees_all_jobs or not (ref and isinstance(ref, str)):
            return sent
        parents = MonitorParents(self._store, self._scope)
        try:
            name = await parents.resolve(ref, before, planned=self.names.values())
        except InvalidInput as error:
            self._warn(sent["key"], str(error))
            self.ignored_fields[sent["key"]] = ["parent"]
            name = None
        return cast("EntryIn", {**sent, "parent": name})

    def _read_last_run(self, sent: EntryIn) -> LastRun | None:
        try:
            return read_last_run(sent, self._now())
        except InvalidInput as error:
            self._warn(sent["key"], str(error))
            return None

    def _note_last_run(self, last: LastRun | None, monitor: Monitor, state: MonitorState) -> None:
        if last and apply_last_run(monitor, state, last, self._now()):
            self._last_runs[monitor.name] = last

    async def _apply_last_runs(self) -> None:
        def change(monitor: Monitor, state: MonitorState, now: Millis) -> MonitorUpdate | None:
            last = self._last_runs.get(monitor.name)
            return apply_last_run(monitor, state, last, now) if last else None

        if self._last_runs:
            await self.update_states(change)

    def _may_adopt(self, current: MonitorWithState) -> bool:
        """Whether a monitor has the source's tag, or a report with the same key created it."""
        return source_tag(self._source.name) in current.monitor.spec.tags or (
            current.monitor.origin is MonitorOrigin.REPORT
            and current.state.defined_by == self._scope.actor.name
        )

    def _create(self, name: str, definition: EntryDefinition, last: LastRun | None) -> None:
        now = self._now()
        monitor = Monitor(
            id=self._new_id(),
            namespace=self._source.namespace,
            name=name,
            spec=definition.spec,
            entry=definition.entry,
            ping_id=str(uuid4()),
            slug=name,
            created_at=now,
            updated_at=now,
        )
        state = initial_state(monitor.spec, now)
        if not definition.entry.is_active:
            state = apply_entry(replace(monitor, entry=None), monitor, state, now)[1].state
        if last and (update := apply_last_run(monitor, state, last, now)):
            if update.signals:  # An alert needs the stored monitor.
                self._last_runs[name] = last
            else:
                state = update.state
        current = MonitorWithState(monitor=monitor, state=state)
        fields = masked_definition(audit_fields(current))
        self._new.append((current, self._audit_entry("create", monitor, None, fields)))

    async def _update(self, before: Monitor, definition: EntryDefinition) -> None:
        entry = definition.entry
        # This origin keeps the definitions in reports from changing it.
        after = replace(before, spec=definition.spec, entry=entry, origin=MonitorOrigin.PERSON)
        reviewer, limits = IndirectChanges.of(self), self._limits.namespaces
        try:
            indirect = await reviewer.review_edit(before, after, limits)
        except (Forbidden, InvalidInput) as error:
            self._warn(entry.key, f"its schedule was not changed: {error}")
            spec = replace(after.spec, schedule=before.spec.schedule)
            after = replace(after, spec=spec, entry=replace(entry, digest=""))
            try:
                indirect = await reviewer.review_edit(before, after, limits)
            except Forbidden:  # Its deadlines would start a hidden standby.
                after, indirect = (replace(after, spec=keep_timing(before.spec, spec)), [])
        if after != before:
            self._edit(before, after, indirect)
            self.changes["updated"] += 1
            if indirect:  # Its children fill the transaction.
                await self._flush()

    async def _remove(self, unlisted: Sequence[MonitorWithState], now: Millis) -> list[Monitor]:
        """Pause or delete the monitors that have left the inventory; return those that are kept."""
        kept = []
        for current in unlisted:
            monitor, entry = current.monitor, current.monitor.entry
            assert entry is not None  # noqa: S101  # it is the source's
            if entry.removed_at is None:
                kept.append(replace(monitor, entry=replace(entry, removed_at=now, digest="")))
                self._edit(monitor, kept[-1], [])
                self.changes["removed"] += 1
            elif now < entry.removed_at + self._limits.retention or (
                await self._store.list_children(monitor.id, limit=1)
            ):
                kept.append(monitor)
            else:
                self._delete(current)
            await self._flush_if_full()
        return kept

    def _edit(self, before: Monitor, after: Monitor, indirect: list[AuditEntry]) -> None:
        def change(current: MonitorWithState) -> MonitorEdit | None:
            if current.monitor != before:
                self._is_complete = False
                return None
            now = self._now()
            edited = replace(after, version=before.version + 1, updated_at=now)
            edited, step = apply_entry(before, edited, current.state, now)
            result = MonitorWithState(monitor=edited, state=step.state)
            diff = masked_diff(audit_fields(current), audit_fields(result))
            audit = [self._audit_entry("update", edited, *diff)] if any(diff) else []
            return MonitorEdit(monitor=edited, step=step, audit=[*audit, *indirect])

        self._edited.append((before.id, change))

    def _delete(self, current: MonitorWithState) -> None:
        fields = masked_definition(audit_fields(current))
        entry = self._audit_entry("delete", current.monitor, fields, None)
        self._deleted.append((current.monitor.id, entry))

    async def _flush_if_full(self) -> None:
        # An edit or a deletion takes several statements, and other writes wait for the batch.
        if len(self._new) + 5 * (len(self._edited) + len(self._deleted)) >= BATCH:
            await self._flush()

    async def _flush(self) -> None:
        batch = MonitorBatch(new=self._new, edited=self._edited, deleted=self._deleted)
        if not (batch.new or batch.edited or batch.deleted):
            return
        self._new, self._edited, self._deleted = [], [], []
        limit = self._limits.max_monitors
        added = set(
            await self._store.save_source_monitors(
                self._source, batch, now=self._now(), limit=limit
            )
        )
        self.changes["created"] += len(added)
        missing = [current.monitor for current, _ in batch.new if current.monitor.name not in added]
        if not missing:
            return
        if (await self._store.count_monitors(None, self._now())).total < limit:
            self._is_complete = False  # A report has created it in the meantime.
            return
        message = (
            f"has no monitor, because {limit:,} exist; delete some, or raise TOCSIN_MAX_MONITORS"
        )
        for entry in filter(None, (monitor.entry for monitor in missing)):
            self._warn(entry.key, message)

    def _warn(self, key: str, message: str) -> None:
        if len(self._warnings) < MAX_WARNINGS:
            line = " ".join(message.split())[:MAX_WARNING]
            self._warnings.append(EntryWarning(key=key[:MAX_KEY], message=line))

    def _audit_entry(self, action: str, monitor: Monitor, before: Json, after: Json) -> AuditEntry:
        subject = AuditSubject(type="monitor", id=monitor.id, name=monitor.name)
        return self._new_audit_entry(f"monitor.{action}", subject, before, after)
