"""Operations on pools."""

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from difflib import get_close_matches

from typing_extensions import override

from tocsin.cluster.bus import Bus, WorkDue
from tocsin.domain.duration import format_duration
from tocsin.domain.errors import Conflict, FieldProblem, InvalidInput
from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.pools import DEFAULT_MAX_WAIT
from tocsin.services.alerts.documents import DocumentContent, DocumentService
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.validation import add_problem, validate_input
from tocsin.services.pools.schemas import READ_ONLY, PoolIn
from tocsin.store.port import Store
from tocsin.store.port.documents import Document, DocumentKind
from tocsin.store.port.pools import PoolEntry, PoolUsage

_RATE = re.compile(r"[1-9][0-9]{0,5}/(second|minute|hour)")


class PoolService(DocumentService):
    """Stores concurrency pools, and lists their running and waiting executions."""

    kind = DocumentKind.POOL

    def __init__(
        self, *, store: Store, bus: Bus, now: Callable[[], Millis], new_id: Callable[[], str]
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._bus = bus

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        fields = validate_input(PoolIn, data, READ_ONLY)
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
        if problems:
            raise InvalidInput(problems)
        return DocumentContent(
            data={
                "description": fields.get("description") or "",
                "concurrency": concurrency,
                "rate": rate,
                "burst": burst,
                "max_wait": format_duration(max_wait or DEFAULT_MAX_WAIT),
            }
        )

    @override
    async def _after_save(self) -> None:
        self._bus.publish(WorkDue(at=self._now()))  # Waiting executions may now fit the limits.

    @override
    async def delete(self, name: str) -> None:
        """Delete a pool; raises ``Conflict`` while a job that can still run uses it."""
        await self.get(name)
        if users := await self._store.jobs_using_pool(self._scope.namespace, name, limit=5):
            raise Conflict(
                f"jobs use the pool {name}, such as {', '.join(users)}; change them first",
                code="pool_in_use",
            )
        await super().delete(name)

    async def usage(self, namespace: str) -> Mapping[str, PoolUsage]:
        """Return the usage of a namespace's pools by name, omitting idle ones."""
        return await self._store.pool_usage(namespace)

    async def running_and_waiting(
        self, name: str, limit: int
    ) -> tuple[Sequence[PoolEntry], Sequence[PoolEntry]]:
        """List the first few executions that run in a pool, and the first few that wait for it."""
        await self.get(name)
        return await self._store.pool_entries(self._scope.namespace, name, limit=limit)


async def load_pool_names(store: Store, namespace: str) -> set[str]:
    """Return the names of a namespace's pools."""
    return {one.name for one in await store.list_documents(namespace, DocumentKind.POOL)}


def require_pool(name: str, existing: Collection[str]) -> None:
    """Raise ``InvalidInput`` unless a job's pool exists."""
    if name not in existing:
        near = get_close_matches(name, existing, 1)
        remedy = f"did you mean {near[0]}?" if near else "create it first"
        raise InvalidInput.of("pool", f"there is no pool {name}; {remedy}", "unknown_pool")
