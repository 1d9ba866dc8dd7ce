"""A database wrapper that commits each change together with the alerts that it causes."""

from collections.abc import Callable, Iterator, Sequence
from hashlib import blake2b
from itertools import count
from typing import TypeVar

import structlog
from sqlalchemy import Connection
from sqlalchemy.exc import SQLAlchemyError

from tocsin.domain.alerts.grouping import apply_signals
from tocsin.domain.alerts.policy import FOREVER
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import Millis
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.sql.alert_inputs import load_grouping_input
from tocsin.store.sql.base import Database, WriteKind
from tocsin.store.sql.dependency_work import DependencyWork
from tocsin.store.sql.descriptions import describe_signals
from tocsin.store.sql.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.incidents import request_review, save_incidents, save_memberships
from tocsin.store.sql.job_cache import JobCache
from tocsin.store.sql.metadata_keys import get_metadata, set_metadata, swap_metadata
from tocsin.store.sql.monitoring_tables import incidents
from tocsin.store.sql.output_messages import queue_output_messages
from tocsin.store.sql.signals import (
    FULL_SWEEP_AT,
    LAST_INCIDENT,
    AlertWork,
    lock_incidents,
    pop_deferred_signals,
    store_pause_requests,
    store_signals,
)
from tocsin.store.sql.statements import Statements

log = structlog.stdlib.get_logger("tocsin.alerts")

T = TypeVar("T")


class AlertingDatabase:
    """A ``Database`` that turns a transaction's health changes into incidents before commit.

    This runs last because the incident lock must be taken after all other locks. Transactions with
    no alert work take no extra lock and run no extra statement.
    """

    def __init__(
        self,
        database: Database,
        statements: Statements,
        cache: JobCache,
        finish_dependency_work: Callable[[Connection, DependencyWork], DependencyChanges],
    ) -> None:
        self._finish_dependency_work = finish_dependency_work
        self.on_dependency_changes: Callable[[DependencyChanges], None] = lambda _: None
        self._db = database
        self._statements = statements
        self._cache = cache
        self.on_work: Callable[[], None] = lambda: None

    async def open(self) -> None:
        """Open the wrapped database."""
        await self._db.open()

    async def close(self) -> None:
        """Close the wrapped database."""
        await self._db.close()

    def ensure_schema(self, conn: Connection) -> None:
        """Raise ``SchemaMismatch`` unless the database has the current schema."""
        self._db.ensure_schema(conn)

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction."""
        return await self._db.read(work)

    async def write(self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run a write transaction, and store its effects on children and the alerts it causes."""

        def with_alerts(conn: Connection) -> tuple[T, bool, DependencyChanges | None]:
            info = conn.info
            changes = None
            alerts = info[AlertWork] = AlertWork()
            try:
                result = work(conn)
                if (notes := info.get(DependencyWork)) is not None:
                    changes = self._finish_dependency_work(conn, notes)
                if new := alerts.signals:
                    ids = sorted({one.id for one in new})
                    if not process_signals(
                        conn, self._statements, self._cache, ids, alerts.now, new=new
                    ):
                        store_signals(conn, new)
                if alerts.ended:
                    queue_output_messages(conn, self._statements, self._cache, alerts.ended)
                for part in sorted_chunks(alerts.reviews):
                    lock_incidents(conn)
                    request_review(conn, incidents.c.id.in_(part))
                if alerts.sweep_at < FOREVER:
                    lock_incidents(conn)
                    if alerts.sweep_at < int(get_metadata(conn, FULL_SWEEP_AT) or FOREVER):
                        swap_metadata(conn, FULL_SWEEP_AT, str(alerts.sweep_at))
            finally:
                info.pop(AlertWork, None)
                info.pop(DependencyWork, None)
            return result, alerts.wake, changes

        result, wake, changes = await self._db.write(with_alerts, kind)
        if wake:
            self.on_work()
        if changes is not None:
            self.on_dependency_changes(changes)
        return result


def process_signals(
    conn: Connection,
    statements: Statements,
    cache: JobCache,
    ids: Sequence[str],
    now: Millis,
    *,
    new: Sequence[Signal] = (),
) -> bool:
    """Update incidents from the health changes of jobs or monitors, stored ones before ``new``.

    On an error, rolls back to a savepoint and returns ``False``, so the caller can still commit.
    """
    conn.exec_driver_sql("SAVEPOINT alarm")
    done = True
    try:
        last = lock_incidents(conn)
        signals = [*pop_deferred_signals(conn, ids), *new]
        if found := describe_signals(conn, statements, cache, signals):
            stored = load_grouping_input(conn, statements, cache, found)
            result = apply_signals(
                found, stored, now, ids=_generate_incident_ids(last, now, ids[0])
            )
            newest = max((one.number for one in result.incidents.values()), default=0)
            if newest > last:
                set_metadata(conn, LAST_INCIDENT, str(newest), if_value=str(last))
            save_memberships(conn, result.memberships.values())
            store_pause_requests(conn, result.pauses.values())
            save_incidents(conn, result.incidents.values(), stored.policies, now)
            for part in sorted_chunks(result.reviews):
                request_review(conn, incidents.c.id.in_(part))
    except Exception as error:
        try:
            conn.exec_driver_sql("ROLLBACK TO SAVEPOINT alarm")
        except SQLAlchemyError:
            raise error from None  # The error aborted the whole transaction.
        log.exception("alarm.put_off", subjects=len(ids), first=ids[0])
        done = False
    conn.exec_driver_sql("RELEASE SAVEPOINT alarm")
    return done


def _generate_incident_ids(last: int, now: Millis, subject_id: str) -> Iterator[tuple[str, int]]:
    """Yield incident ids and numbers; ids sort by time and differ between installations."""
    tail = blake2b(subject_id.encode(), digest_size=5).hexdigest()
    for number in count(last + 1):
        digits = f"{number & 0xFFFFFFFF:08x}{tail}"
        yield f"{min_id_at_time(now)[:14]}7{digits[:3]}-8{digits[3:6]}-{digits[6:]}", number
