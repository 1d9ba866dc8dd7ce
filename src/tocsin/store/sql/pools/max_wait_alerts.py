"""What alerts need to know about pools: how long runs may wait, since when they do, and why."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, select

from tocsin.domain.instant import Millis
from tocsin.domain.pools.model import DEFAULT_MAX_WAIT, Pool, describe_wait
from tocsin.store.port.pools import SHOWN_HOLDERS
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.pools.entries import (
    IDS,
    IS_POOL,
    NOT_ADMITTED,
    OF_POOL,
    WAITS,
    PoolKey,
    entry,
    list_entries,
    load_wait_reason,
)
from tocsin.store.sql.resources.tables import documents

_QUEUES = select(entry.namespace, entry.pool).where(NOT_ADMITTED).distinct()
_LONG_WAITERS = select(entry.job_id).where(OF_POOL, entry.since <= bindparam("by"), WAITS)
_SINCE = select(entry.execution_id, entry.since).where(entry.execution_id.in_(IDS))
_DEFINITION = select(documents.c.data).where(
    IS_POOL, documents.c.namespace == bindparam("space"), documents.c.name == bindparam("name")
)


class PoolWaits:
    """Reads the waits in pools within one transaction, loading each pool once."""

    def __init__(self, conn: Connection, now: Millis) -> None:
        self._conn = conn
        self._now = now
        self._limits: dict[PoolKey, Millis] = {}
        self._explanations: dict[PoolKey, str] = {}

    def max_wait(self, key: PoolKey) -> Millis:
        """Return a pool's ``max_wait``, or the default if the pool is missing or unreadable."""
        if key not in self._limits:
            data = self._conn.scalar(_DEFINITION, {"space": key[0], "name": key[1]})
            try:
                self._limits[key] = Pool.from_json(load_json(data or "{}")).max_wait
            except ValueError, KeyError, TypeError, AttributeError:
                self._limits[key] = DEFAULT_MAX_WAIT
        return self._limits[key]

    def explain(self, key: PoolKey) -> str:
        """Say why a pool's waiting executions do not start."""
        if key not in self._explanations:
            holders = list_entries(self._conn, key, SHOWN_HOLDERS, waiting=False)
            reason = load_wait_reason(self._conn, key, self._now)
            self._explanations[key] = describe_wait(reason, [holder.job_name for holder in holders])
        return self._explanations[key]

    def waiting_since(self, execution_ids: Sequence[str]) -> dict[str, Millis]:
        """Return when each of these waiting executions joined its queue."""
        return {row[0]: row[1] for row in self._conn.execute(_SINCE, {"ids": execution_ids})}

    def jobs_waiting_too_long(self) -> set[str]:
        """Return the ids of the jobs with a run that has waited for its pool's ``max_wait``."""
        found: set[str] = set()
        for namespace, name in self._conn.execute(_QUEUES).all():
            by = self._now - self.max_wait((namespace, name))
            parameters = {"space": namespace, "name": name, "by": by}
            found.update(self._conn.scalars(_LONG_WAITERS.distinct(), parameters))
        return found
