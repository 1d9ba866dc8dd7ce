"""Operations on sources."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.access.permissions import Action
from tocsin.domain.components.problem import Problem
from tocsin.domain.components.sources import check_sources
from tocsin.domain.errors import (
    CapacityExceeded,
    Conflict,
    FieldProblem,
    Forbidden,
    InvalidInput,
    NotFound,
)
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.diagnosis import MAX_ERROR
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.secrets.credential_patterns import mask_credentials
from tocsin.domain.sources import contacts
from tocsin.domain.sources.environments import has_other_environment, record_environment
from tocsin.domain.sources.model import DEFAULT_INTERVAL, AdapterError, Source
from tocsin.domain.sources.names import SOURCE_PATTERN, monitor_name, source_tag
from tocsin.domain.sources.restarts import count_from_restart
from tocsin.domain.value import Json
from tocsin.services.access.retired_keys import is_key_retired
from tocsin.services.common.documents import MAX_DOCUMENTS
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.scope import AuditedService
from tocsin.services.common.upgrade_guard import require_format
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.jobs.dependencies import ParentFinder
from tocsin.services.monitors.json_reports import sanitize_text
from tocsin.services.sources.inventory import (
    InventoryStore,
    InventoryWriter,
    MonitorLimits,
    compare_monitors,
)
from tocsin.services.sources.schemas import EntryIn, SourceIn
from tocsin.store.port import KeyReader, NodeReader, SourceStore
from tocsin.store.port.monitors import HealthCount

MAX_INTERVAL: Millis = 10 * MINUTE
MAX_DELETED = 5
"""How many expired sources one retirement deletes."""


class _Store(InventoryStore, KeyReader, NodeReader, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class Contact:
    """The outcome of an instance's request."""

    source: Source
    leading: bool
    entries_needed: bool
    shared: bool | None = None
    """Whether another environment uses the name. Only a request that changes nothing is told."""
    monitors: Mapping[str, str] = field(default_factory=dict)
    """The name of each sent entry's monitor, by key."""
    changes: Mapping[str, int] = field(default_factory=dict)
    ignored_fields: Sequence[str] = ()


class SourceService(AuditedService[_Store]):
    """Receives the inventories of sources, and lists and deletes sources."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        limits: MonitorLimits,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._limits = limits

    async def list(self) -> Sequence[Source]:
        """List the sources whose monitors the caller can see, ordered by name."""
        sources = await self._store.list_sources(self._scope.namespace)
        return [source for source in sources if self._is_visible(source.name)]

    async def get(self, name: str) -> Source:
        """Return a source by name; raises ``NotFound`` if there is none."""
        source = await self._store.find_source(self._scope.namespace, name)
        if source is None or not self._is_visible(name):
            raise _source_not_found(name)
        return source

    async def count_monitors(self, source: Source) -> HealthCount:
        """Count the monitors that have a source's tag, by health."""
        tag = source_tag(source.name)
        return await self._store.count_monitors(source.namespace, self._now(), tag)

    async def delete(self, name: str) -> None:
        """Delete a source and its monitors; raises ``Conflict`` if a job waits for one of them."""
        source = await self.get(name)
        parents = ParentFinder(self._store, self._scope)
        for current in (await compare_monitors(self._store, source, ())).unlisted:
            await parents.require_no_children(current.monitor)
        source = await self._change(name, contacts.begin_inventory)
        await self._writer(source).delete(
            (await compare_monitors(self._store, source, ())).unlisted
        )
        await self._store.delete_source(source, audit=[self._audit_entry("delete", source)])

    async def put(self, name: str, data: object) -> Contact:
        """Record an instance's contact (``SourceIn``), and apply its entries if it leads.

        Raises ``Conflict`` if another key owns the source, or if a newer inventory has begun.
        """
        request, interval = _read_request(name, data)
        instance, entries_hash, entries = (
            request["instance"],
            request.get("digest"),
            request.get("entries"),
        )
        if not self._is_visible(name):
            raise Forbidden(f"this key is limited to tags; use one that has {source_tag(name)}")
        await require_format(self._store, DocumentKind.SOURCE, request)
        stored = await self._store.find_source(self._scope.namespace, name)
        known = stored or Source(
            namespace=self._scope.namespace,
            name=name,
            kind=request["kind"],
            owner=self._scope.actor.name,
            created_at=self._now(),
            interval=interval,
        )
        owner, now = await self._find_owner(known), self._now()
        error, has_inventory = (
            _read_error(request, now),
            entries is not None or entries_hash is not None,
        )
        environment = request.get("environment") or ""
        note_environment = partial(
            record_environment,
            id_=environment,
            key=self._scope.actor.name,
            now=now,
            refused=owner is None,
        )
        if owner is None:
            if has_inventory or error:
                await self._change(name, note_environment)
            raise _other_owner_error(name)
        if not (has_inventory or error):
            leads = contacts.is_leading(
                contacts.record_contact(known, instance, now), instance, now
            )
            shared = has_other_environment(known, environment, now)
            return Contact(source=known, leading=leads, entries_needed=leads, shared=shared)
        if stored is None:
            await self._add(known)
        retired_at = now if request.get("retired") else None

        def record(source: Source) -> Source:
            if source.owner not in {known.owner, owner}:
                raise _other_owner_error(name)
            source = note_environment(replace(source, owner=owner))
            if not has_inventory:  # It must neither lead nor end a silence.
                return replace(source, error=error)
            source = contacts.record_contact(source, instance, now)
            if not contacts.is_leading(source, instance, now):
                return source
            cursor = source.cursor if request.get("cursor") is None else request["cursor"]
            source = replace(
                source, kind=request["kind"], interval=interval, cursor=cursor, error=error
            )
            source = replace(source, retired_at=retired_at)
            if entries is not None:
                return contacts.begin_inventory(source)
            return (
                contacts.confirm(source, instance, now)
                if contacts.has_inventory(source, entries_hash)
                else source
            )

        source = await self._change(name, record)
        # Many workers may start together. The check of a deadline takes the last of them.
        if (source.restarted_at or 0) - (known.restarted_at or 0) > source.interval:
            await self._writer(source).update_states(partial(count_from_restart, source))
        leading = contacts.is_leading(source, instance, now)
        if entries is None or not leading:
            needed = leading and contacts.needs_entries(source, entries_hash, now)
            names = {sent["key"]: monitor_name(name, sent["key"]) for sent in entries or ()}
            return Contact(source=source, leading=leading, entries_needed=needed, monitors=names)
        contact = await self._apply(source, request, entries)
        if retired_at is not None:
            await self._delete_long_retired(source)
        return contact

    async def _delete_long_retired(self, newest: Source) -> None:
        """Delete a few sources of the same key whose monitors' retention has ended.

        A fleet that keeps replacing its hosts would otherwise reach the limit of sources.
        """
        before = self._now() - self._limits.retention
        expired = [
            source.name
            for source in await self.list()
            if source.owner == newest.owner and (source.retired_at or before) < before
        ]
        for name in expired[:MAX_DELETED]:
            # A job may wait for one of its monitors, or another request may have deleted it.
            with suppress(Conflict, NotFound):
                await self.delete(name)

    async def _apply(self, begun: Source, request: SourceIn, entries: Sequence[EntryIn]) -> Contact:
        writer, instance = self._writer(begun), request["instance"]
        complete = bool(request.get("complete"))
        inventory = await writer.apply(entries, request.get("digest"), complete=complete)
        now = self._now()

        def end(source: Source) -> Source:
            source = contacts.record_contact(source, instance, now)
            if source.revision != begun.revision:
                return source
            return contacts.confirm(replace(source, inventory=inventory), instance, now)

        source = await self._change(begun.name, end)
        leading = contacts.is_leading(source, instance, now)
        return Contact(
            source=source,
            leading=leading,
            entries_needed=leading
            and inventory.review_at is not None
            and inventory.review_at <= now,
            monitors=writer.names,
            changes=writer.changes,
            ignored_fields=[
                f"entries.{index}.{name}"
                for index, sent in enumerate(entries)
                for name in writer.ignored_fields.get(sent["key"], ())
            ],
        )

    async def _find_owner(self, source: Source) -> str | None:
        """Return the owner after this request, or ``None`` to refuse it."""
        caller = self._scope.actor.name
        if source.owner == caller or self._scope.grant.allows(Action.DEFINE):
            return source.owner
        if await is_key_retired(self._store, source.namespace, source.owner, self._now()):
            return caller
        return None

    async def _add(self, source: Source) -> None:
        if len(await self._store.list_sources(source.namespace)) >= MAX_DOCUMENTS:
            raise CapacityExceeded(
                f"the limit of {MAX_DOCUMENTS:,} sources is reached; delete some", limit="sources"
            )
        await self._store.add_source(source, audit=[self._audit_entry("create", source)])

    async def _change(self, name: str, change: Callable[[Source], Source]) -> Source:
        source = await self._store.change_source(self._scope.namespace, name, change)
        if source is None:
            raise Conflict(f"the source {name} was just deleted; try again", code="contended")
        return source

    def _writer(self, source: Source) -> InventoryWriter:
        return InventoryWriter(
            source,
            self._scope,
            store=self._store,
            now=self._now,
            new_id=self._new_id,
            limits=self._limits,
        )

    def _is_visible(self, name: str) -> bool:
        return self._scope.grant.allows_tags([source_tag(name)])

    def _audit_entry(self, action: str, source: Source) -> AuditEntry:
        fields: Json = {"kind": source.kind, "owner": source.owner}
        subject = AuditSubject(type=str(DocumentKind.SOURCE), name=source.name)
        sides = (None, fields) if action == "create" else (fields, None)
        return self._new_audit_entry(f"source.{action}", subject, *sides)


async def find_source_problems(
    store: SourceStore, known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Return the problems of all sources."""
    return list(check_sources(await store.list_sources(None), known, now))


def _read_request(name: str, data: object) -> tuple[SourceIn, Millis]:
    request = validate_input(SourceIn, data)
    problems: list[FieldProblem] = []
    if not re.fullmatch(SOURCE_PATTERN, name):
        message = "must start with a letter or digit and have at most 40 characters: a-z, 0-9, _ -"
        add_problem(problems, "name", message, "pattern")
    if request.get("retired") and request.get("entries"):
        add_problem(problems, "retired", "cannot be combined with entries", "conflict")
    interval = read_optional_duration(request, "interval", SECOND, MAX_INTERVAL, problems)
    if problems:
        raise InvalidInput(problems)
    if request.get("retired"):
        request.update({"entries": [], "complete": True, "digest": None})
    return request, interval or DEFAULT_INTERVAL


def _read_error(request: SourceIn, now: Millis) -> AdapterError | None:
    line = " ".join(mask_credentials(sanitize_text(request.get("error") or "")).split())
    return AdapterError(message=line[:MAX_ERROR], at=now) if line else None


def _source_not_found(name: str) -> NotFound:
    return NotFound(f"there is no source {name[:100]!r}")


def _other_owner_error(name: str) -> Conflict:
    return Conflict(
        f"another key created the source {name}; use that key or one that may define monitors, "
        "revoke that key, or choose another name",
        code="conflict",
    )
