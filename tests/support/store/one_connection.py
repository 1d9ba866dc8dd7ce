"""The store's methods inside a transaction that a test has begun."""

from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any

from sqlalchemy import Connection

from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.jobs.columns import PAUSE_COLUMNS
from tocsin.store.sql.jobs.tables import job_capabilities
from tocsin.store.sql.operations.tables import unfinished_operations
from tocsin.store.sql.pools.tables import pool_entries
from tocsin.store.sql.store import SqlStore


class _Begun:
    """``Database`` where the transaction is begun already, and ended by somebody else."""

    def __init__(self, conn: Connection) -> None:
        self._conn = conn

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        return work(self._conn)

    async def write[T](self, work: Callable[[Connection], T], kind: str = "user") -> T:
        return work(self._conn)


class Within:
    """``SqlStore`` with methods that are done when they return."""

    def __init__(self, conn: Connection, statements: Statements, cache: JobCache | None = None):
        self._store = SqlStore(_Begun(conn), statements)  # type: ignore[arg-type]
        if cache is not None:
            self._store._cache = cache

    def __getattr__(self, name: str) -> Callable[..., Any]:
        method = getattr(self._store, name)

        @wraps(method)
        def done(*args: Any, **options: Any) -> Any:
            return at_once(method(*args, **options))

        return done


def at_once[T](asked: Coroutine[Any, Any, T]) -> T:
    """What a coroutine returns that waits for nothing."""
    try:
        asked.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("it waits for something")


@contextmanager
def with_claim_schema(conn: Connection) -> Iterator[None]:
    """Temporarily add to an old schema what today's claim query reads."""
    job_capabilities.create(conn)
    pool_entries.create(conn)
    facts.create(conn)
    unfinished_operations.create(conn)
    conn.exec_driver_sql("ALTER TABLE executions ADD COLUMN original_fire_time BIGINT")
    conn.exec_driver_sql("ALTER TABLE executions ADD COLUMN context TEXT")
    for name in PAUSE_COLUMNS:
        conn.exec_driver_sql(f"ALTER TABLE jobs ADD COLUMN {name} BIGINT")
    yield
    for name in PAUSE_COLUMNS:
        conn.exec_driver_sql(f"ALTER TABLE jobs DROP COLUMN {name}")
    conn.exec_driver_sql("ALTER TABLE executions DROP COLUMN original_fire_time")
    conn.exec_driver_sql("ALTER TABLE executions DROP COLUMN context")
    job_capabilities.drop(conn)
    pool_entries.drop(conn)
    facts.drop(conn)
    unfinished_operations.drop(conn)
