"""The base of the store's parts: a database, and the transaction decorators.

Each part has the methods of one protocol of ``store.port``. A method is written as work on a
connection; ``reading``, ``writing`` and ``urgent`` make it one transaction of its own.
"""

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar

from sqlalchemy import Connection

from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.statements import Statements

T = TypeVar("T")
P = ParamSpec("P")
S = TypeVar("S", bound="Part")


class Database(Protocol):
    """Transactions on a database; each function is run in one of its own, whole or not at all."""

    async def open(self) -> None:
        """Get ready to connect."""

    async def close(self) -> None:
        """Let go of everything, after what is under way; safe to call twice."""

    def prepare(self, conn: Connection) -> None:
        """Check the schema at the opening; raises ``SchemaMismatch``."""

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run work that may write.

        It may be run again from its start where the database ended it for the sake of another.
        """

    async def write_first(self, work: Callable[[Connection], T]) -> T:
        """The same for the engine, whose work must not wait behind what users write."""

    async def write_at_once(self, work: Callable[[Connection], T]) -> T:
        """The same for short work for which calls wait: it goes before all that waits."""

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run work that only reads, and sees one state of the database."""

    async def renew(self, work: Callable[[Connection], T]) -> T:
        """Run work that keeps a lease, and must not wait behind other work."""


class Part:
    """A part of the store."""

    def __init__(self, database: Database, statements: Statements, cache: JobCache) -> None:
        self._db = database
        self._statements = statements
        self._cache = cache


def reading(
    work: Callable[Concatenate[S, Connection, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """A method that only reads."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._db.read(lambda conn: work(self, conn, *args, **kwargs))

    return method


def writing(
    work: Callable[Concatenate[S, Connection, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """A method that may write."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._db.write(lambda conn: work(self, conn, *args, **kwargs))

    return method


def urgent(
    work: Callable[Concatenate[S, Connection, P], T],
) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """A method of the engine that may write: it does not wait behind what users write."""

    @wraps(work)
    async def method(self: S, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._db.write_first(lambda conn: work(self, conn, *args, **kwargs))

    return method
