"""Operations on pools."""

import re
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Protocol, override

from tocsin.cluster.bus import Bus, ExecutionsChanged, WorkDue
from tocsin.domain.access.audit import AuditEntry, AuditSubject
from tocsin.domain.duration import format_duration
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, SECOND, Millis, format_optional
from tocsin.domain.jobs.model import Json
from tocsin.domain.pools.model import DEFAULT_MAX_WAIT
from tocsin.services.common.documents import ConfigurationStore, DocumentContent, DocumentService
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.pools.schemas import READ_ONLY, PoolIn
from tocsin.store.port import DocumentStore, PoolStore
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.pools import PoolEntry, PoolUsage

_RATE = re.compile(r"[1-9][0-9]{0,5}/(second|minute|hour)")


class _Store(ConfigurationStore, IndirectChangeStore, PoolStore, Protocol): ...


class PoolService(DocumentService[_Store]):
    """Stores, pauses and purges pools, and lists their running and waiting executions."""

    kind = DocumentKind.POOL
    response_fields = READ_ONLY | {"paused", "held_until"}

    def __init__(
        self, *, store: _Store, bus: Bus, now: Callable[[], Millis], new_id: Callable[[], str]
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(PoolIn, data, self.response_fields)
        concurrency, rate, burst = (
            fields.get("concurrency"),
            fields.get("rate"),
            fields.get("burst"),
        )
        problems: list[FieldProblem] = []
        if rate is not None and not _RATE.fullmatch(rate):
            message = "must be a rate such as 10/second, 600/minute or 1000/hour, up to 999999"
            add_problem(problems, "rate", message, "pattern")
        if rate is None and concurrency is None:
            message = "is required unless the pool has a rate"
            add_problem(problems, "concurrency", message, "required")
        if rate is None and burst is not None:
            message = "applies only to a rate; set rate, or leave burst out"
            add_problem(problems, "burst", message, "conflict")
        max_wait = read_optional_duration(fields, "max_wait", SECOND, 30 * DAY, problems)
        expire_after = read_optional_duration(fields, "expire_after", SECOND, 30 * DAY, problems)
        if problems:
            raise InvalidInput(problems)
        stored: dict[str, Json] = {
            "description": fields.get("description") or "",
            "concurrency": concurrency,
            "rate": rate,
            "burst": burst,
            "max_wait": format_duration(max_wait or DEFAULT_MAX_WAIT),
        }
        if expire_after is not None:  # Otherwise a pool of an earlier version would seem changed.
            stored["expire_after"] = format_duration(expire_after)
        return DocumentContent(data=stored)

    @override
    def definition(self, document: Document) -> dict[str, Any]:
        return dict(document.data)

    @override
    async def _review_users(self, before: Document, after: Document) -> Sequence[AuditEntry]:
        if {**before.data, "description": ""} == {**after.data, "description": ""}:
            return []
        return await IndirectChanges.of(self).review_pool(after.name)

    @override
    async def _add(self, new: Document, audit: Sequence[AuditEntry], *, paused: bool) -> bool:
        if not paused:
            return await super()._add(new, audit, paused=False)
        return await self._store.add_paused_pool(
            new, audit=[*audit, self._pause_entry(new, paused=True)]
        )

    @override
    async def _after_save(self) -> None:
        self._bus.publish(WorkDue(at=self._now()))  # Waiting executions may now fit the limits.

    @override
    async def delete(self, name: str) -> None:
        """Delete a pool; raises ``Conflict`` while a job that can still run uses it."""
        await self.get(name)
        if users := await self._list_some_users(name):
            raise Conflict(
                f"jobs use the pool {name}, such as {users}; change them first",
                code="pool_in_use",
            )
        await super().delete(name)

    async def pause(self, name: str) -> Document:
        """Let no attempt start in a pool until it is resumed; idempotent."""
        pool = await self.get(name)
        if await self._is_paused(pool):
            await self._record_note("pool.pause", AuditSubject(type="pool", name=name))
        await self._set_paused(pool, paused=True)
        return pool

    async def find_pause(self, name: str) -> AuditEntry | None:
        """Return the audit entry that says who paused a pool and why; ``None`` if it is unknown."""
        paused = await self._is_paused(await self.get(name))
        return await self._find_pause("pool", name) if paused else None

    async def _is_paused(self, pool: Document) -> bool:
        return (await self.usage(pool.namespace)).get(pool.name, PoolUsage()).paused

    async def resume(self, name: str) -> Document:
        """End a pool's pause, and a hold that a target asked for; idempotent."""
        pool = await self.get(name)
        await self._set_paused(pool, paused=False)
        return pool

    async def _set_paused(self, pool: Document, *, paused: bool) -> None:
        action = "job.pause_pool" if paused else "job.resume_pool"
        indirect = await IndirectChanges.of(self).review_pool(pool.name, action, edit=False)
        audit = [self._pause_entry(pool, paused=paused), *indirect]
        await self._store.set_pool_paused(
            pool.namespace, pool.name, paused=paused, now=self._now(), audit=audit
        )
        if not paused:
            self._bus.publish(WorkDue(at=self._now()))

    def _pause_entry(self, pool: Document, *, paused: bool) -> AuditEntry:
        subject = AuditSubject(type="pool", name=pool.name)
        if not paused:
            return self._new_audit_entry("pool.resume", subject)
        return self._new_audit_entry(
            "pool.pause", subject, {"status": "active"}, {"status": "paused"}
        )

    async def purge(self, name: str) -> int:
        """Cancel the executions that are waiting for a pool; return how many."""
        pool, began, count = await self.get(name), self._now(), 0
        subject = AuditSubject(type="pool", name=name)

        def audit(runs: Sequence[Execution]) -> list[AuditEntry]:
            entries = [self._new_audit_entry("pool.purge", subject).with_count(len(runs))]
            names = {run.job_id: run.job_name for run in runs}
            for job_id, lost in Counter(run.job_id for run in runs).items():
                job = AuditSubject(type="job", id=job_id, name=names[job_id])
                entry = self._new_audit_entry("job.purge", job, after={"via": f"pool {name}"})
                entries.append(entry.with_count(lost))
            return entries

        while purged := await self._store.purge_pool(
            pool.namespace, name, since=began, now=self._now(), audit=audit
        ):
            self._bus.publish(ExecutionsChanged(executions=purged))
            count += len(purged)
        if not count:
            await self._record_note("pool.purge", subject)
        return count

    async def usage(self, namespace: str) -> Mapping[str, PoolUsage]:
        """Return the usage of a namespace's pools by name; one with the defaults may be missing."""
        return await self._store.pool_usage(namespace, now=self._now())

    async def running_and_waiting(
        self, name: str, limit: int
    ) -> tuple[Sequence[PoolEntry], Sequence[PoolEntry]]:
        """List the first few executions that run in a pool, and the first few that wait for it."""
        await self.get(name)
        return await self._store.pool_entries(self._scope.namespace, name, limit=limit)


def state_json(usage: PoolUsage) -> dict[str, Json]:
    """Render the fields that say whether a pool is stopped."""
    return {"paused": usage.paused, "held_until": format_optional(usage.throttled_until)}


async def load_pool_names(store: DocumentStore, namespace: str) -> set[str]:
    """Return the names of a namespace's pools."""
    return {pool.name for pool in await store.list_documents(namespace, DocumentKind.POOL)}


def require_pool(name: str, existing: Collection[str]) -> None:
    """Raise ``InvalidInput`` unless a job's pool exists."""
    if name not in existing:
        near = get_close_matches(name, existing, 1)
        remedy = f"did you mean {near[0]}?" if near else "create it first"
        raise InvalidInput.of("pool", f"there is no pool {name}; {remedy}", "unknown_pool")
