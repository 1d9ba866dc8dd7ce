"""The base class and transaction decorators of the SQL store.

Each subclass implements one protocol of ``store.port``. The decorators turn a method that takes a
connection or a ``Transaction`` into an async method that runs in its own transaction.
"""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from functools import wraps
from typing import Any, Concatenate, Literal, Protocol, TypeAlias

from sqlalchemy import Connection

from tocsin.domain.errors import StoreUnavailable
from tocsin.group_commit import GroupCommit
from tocsin.store.port.shared_reads import may_share_reads
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.transaction import Transaction

WriteKind: TypeAlias = Literal["bulk", "user", "engine", "ahead", "urgent", "lease"]
"""Decides which queue a write waits in.

Writes of the scheduling ``engine`` must not wait long behind ``user`` writes. Short ``urgent``
writes and ``lease`` renewals go ahead of all queued writes. A ``bulk`` write is a user's write
of megabytes, or a step of one; on SQLite, other writes wait for at most one of those.
A short claim ``ahead`` of time is urgent with a single writer, and otherwise an ``engine`` write.
"""

OVERTAKING: frozenset[WriteKind] = frozenset({"ahead", "urgent", "lease"})
"""The writes that a single writer takes first."""

MAX_SHARED_READS = 100


class Database(Protocol):
    """A database that runs each given function in its own transaction."""

    async def open(self) -> None:
        """Start the database's threads; connections are opened on demand."""

    async def close(self) -> None:
        """Finish running work and close all connections; safe to call twice."""

    def ensure_schema(self, conn: Connection) -> None:
        """Raise ``SchemaMismatch`` unless the database has the current schema."""

    async def write[T](self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run a write transaction; ``work`` may be rerun after a conflict."""

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction on a consistent snapshot."""


class StoreBase(ABC):
    """The base class of the SQL store's mixins."""

    def __init__(self, database: Database, statements: Statements, cache: JobCache) -> None:
        self._db = database
        self._statements = statements
        self._cache = cache
        self._shared_reads = GroupCommit(self._read_together, max_size=MAX_SHARED_READS)

    async def _read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read, which shares its transaction with the others of a ``gather_reads``."""
        return await (self._shared_reads.submit if may_share_reads.get() else self._db.read)(work)

    async def _read_together(self, reads: Sequence[Callable[[Connection], Any]]) -> Sequence[Any]:
        try:
            return await self._db.read(lambda conn: [read(conn) for read in reads])
        except StoreUnavailable:
            raise
        except Exception:  # noqa: BLE001
            # Repeat them apart, so that an error reaches only the caller that caused it.
            return await asyncio.gather(*map(self._db.read, reads), return_exceptions=True)

    async def _read_latest[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read that sees every committed write, also on a follower."""
        return await self._db.read(work)

    @abstractmethod
    async def _write[T](self, work: Callable[[Transaction], T], kind: WriteKind = "user") -> T:
        """Run a write transaction, including the work that it leaves for its end."""

    @abstractmethod
    async def _try_write[T](self, work: Callable[[Transaction], T], kind: WriteKind = "user") -> T:
        """Like ``_write``, but raise ``UnfinishedBatch`` instead of finishing that batch first."""


def read_transaction[S: "StoreBase", **P, T](
    work: Callable[Concatenate[S, Connection, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """Wrap a method in a read-only transaction."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._read(lambda conn: work(self, conn, *args, **kwargs))

    return method


def write_transaction[S: "StoreBase", **P, T](
    work: Callable[Concatenate[S, Transaction, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """Wrap a method in a write transaction."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._write(lambda tx: work(self, tx, *args, **kwargs))

    return method


def engine_transaction[S: "StoreBase", **P, T](
    work: Callable[Concatenate[S, Transaction, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """Wrap a method in a write transaction that does not wait behind user writes."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._write(lambda tx: work(self, tx, *args, **kwargs), "engine")

    return method


def read_method[**P, T](
    query: Callable[Concatenate[Connection, P], T],
) -> Callable[Concatenate[StoreBase, P], Coroutine[Any, Any, T]]:
    """Turn a function that takes a connection into a method that runs it in a read transaction."""

    @wraps(query)
    async def method(self: StoreBase, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._read(lambda conn: query(conn, *args, **kwargs))

    return method


def write_method[**P, T](
    work: Callable[Concatenate[Transaction, P], T],
) -> Callable[Concatenate[StoreBase, P], Coroutine[Any, Any, T]]:
    """Like ``read_method``, for a write transaction."""

    @wraps(work)
    async def method(self: StoreBase, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._write(lambda tx: work(tx, *args, **kwargs))

    return method
