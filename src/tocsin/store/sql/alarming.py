"""A change, its incident and its messages in one transaction, whichever method makes the change."""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from hashlib import blake2b
from itertools import count
from typing import TypeVar

import structlog
from sqlalchemy import Connection
from sqlalchemy.exc import SQLAlchemyError

from tocsin.domain.alerts.case import Case, Tell
from tocsin.domain.alerts.policy import Policy
from tocsin.domain.alerts.proceed import proceed
from tocsin.domain.alerts.respond import respond
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import Millis
from tocsin.store.sql.cases import store_cases, store_standings
from tocsin.store.sql.facts import hold_fact, set_fact
from tocsin.store.sql.ids import first_id
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.notices import store_tells
from tocsin.store.sql.part import Database
from tocsin.store.sql.signals import (
    LAST_INCIDENT,
    Raised,
    store_pauses,
    store_signals,
    take_signals,
)
from tocsin.store.sql.situation import situation_of, views_of
from tocsin.store.sql.statements import Statements

log = structlog.stdlib.get_logger("tocsin.alerts")

T = TypeVar("T")


class Alarming:
    """A ``Database`` whose transactions end with what follows from their signals.

    At the end, because incidents have one lock, which has to be the last that is taken. A
    transaction without signals neither takes it nor runs another statement.
    """

    def __init__(self, database: Database, statements: Statements, cache: JobCache) -> None:
        self._db = database
        self._statements = statements
        self._cache = cache
        self.on_work: Callable[[], None] = lambda: None

    async def open(self) -> None:
        """As in ``Database``."""
        await self._db.open()

    async def close(self) -> None:
        """As in ``Database``."""
        await self._db.close()

    def prepare(self, conn: Connection) -> None:
        """As in ``Database``."""
        self._db.prepare(conn)

    async def read(self, work: Callable[[Connection], T]) -> T:
        """As in ``Database``."""
        return await self._db.read(work)

    async def renew(self, work: Callable[[Connection], T]) -> T:
        """As in ``Database``."""
        return await self._db.renew(work)

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run work that may write, and what follows from it."""
        return await self._run(self._db.write, work)

    async def write_first(self, work: Callable[[Connection], T]) -> T:
        """The same for the engine."""
        return await self._run(self._db.write_first, work)

    async def write_at_once(self, work: Callable[[Connection], T]) -> T:
        """The same for work for which calls wait."""
        return await self._run(self._db.write_at_once, work)

    async def _run(
        self,
        write: Callable[[Callable[[Connection], tuple[T, bool]]], Awaitable[tuple[T, bool]]],
        work: Callable[[Connection], T],
    ) -> T:
        def whole(conn: Connection) -> tuple[T, bool]:
            info = conn.info
            raised = info[Raised] = Raised()
            try:
                result = work(conn)
                if new := raised.signals:
                    ids = sorted({one.id for one in new})
                    if not decide(conn, self._statements, self._cache, ids, raised.now, new=new):
                        store_signals(conn, new)
            finally:
                info.pop(Raised, None)
            return result, raised.leaves_work

        result, leaves_work = await write(whole)
        if leaves_work:
            self.on_work()
        return result


def decide(
    conn: Connection,
    statements: Statements,
    cache: JobCache,
    ids: Sequence[str],
    now: Millis,
    *,
    new: Sequence[Signal] = (),
) -> bool:
    """Store what follows from the stored signals of some subjects, then from new ones.

    Where that fails it changes nothing and says so: the transaction goes on.
    """
    conn.exec_driver_sql("SAVEPOINT alarm")
    done = True
    try:
        last = int(hold_fact(conn, LAST_INCIDENT, "0"))
        if found := [*take_signals(conn, ids), *new]:
            situation = situation_of(conn, statements, cache, found)
            response = respond(found, situation, now, names=_names(last, now, ids[0]))
            newest = max((one.number for one in response.cases), default=0)
            if newest > last:
                set_fact(conn, LAST_INCIDENT, str(newest), if_value=str(last))
            store_standings(conn, response.standings)
            store_pauses(conn, response.pauses)
            advance(conn, response.cases, situation.policies, now, response.tells)
    except Exception as error:
        try:
            conn.exec_driver_sql("ROLLBACK TO SAVEPOINT alarm")
        except SQLAlchemyError:
            raise error from None  # It has ended the whole transaction.
        log.exception("alarm.put_off", subjects=len(ids), first=ids[0])
        done = False
    conn.exec_driver_sql("RELEASE SAVEPOINT alarm")
    return done


def advance(
    conn: Connection,
    cases: Sequence[Case],
    policies: Mapping[str, Policy],
    now: Millis,
    tells: Sequence[Tell] = (),
) -> None:
    """Store incidents as they are by now, and what they have to tell after ``tells``."""
    after, told = [], list(tells)
    for case in cases:
        policy = policies.get(case.namespace, Policy())
        # Only silences ask who is down.
        subjects = views_of(conn, [case])[0].subjects if policy.silences else ()
        progress = proceed(case, [one for one in subjects if one.recovered_at is None], policy, now)
        after.append(progress.case)
        told += progress.tells
    store_cases(conn, after)
    store_tells(conn, told, now)


def _names(last: int, now: Millis, subject_id: str) -> Iterator[tuple[str, int]]:
    """Ids and numbers for incidents; ids sort by time, and differ between installations."""
    tail = blake2b(subject_id.encode(), digest_size=5).hexdigest()
    for number in count(last + 1):
        digits = f"{number & 0xFFFFFFFF:08x}{tail}"
        yield f"{first_id(now)[:14]}7{digits[:3]}-8{digits[3:6]}-{digits[6:]}", number
