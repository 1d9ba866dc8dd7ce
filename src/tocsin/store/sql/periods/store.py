"""The SQL implementation of ``PeriodStore``."""

from collections.abc import Callable, Sequence
from typing import override

from sqlalchemy import Connection, delete, select

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.components.problem import Problem
from tocsin.domain.instant import Millis
from tocsin.domain.period_report.model import ReportQuery, Rows
from tocsin.domain.periods.held_work import select_held
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.tracking import Entry
from tocsin.store.port.periods import PeriodStore, UndonePage, UndoneQuery
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.changes.marks import mark_periods
from tocsin.store.sql.common.base import (
    StoreBase,
    read_method,
    read_transaction,
    write_method,
    write_transaction,
)
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.nodes.formats import load_upgrade_time
from tocsin.store.sql.period_report.rows import read_report_rows
from tocsin.store.sql.periods import entries
from tocsin.store.sql.periods.marks import list_jobs_with_held_work
from tocsin.store.sql.periods.reader import SqlPeriodReader
from tocsin.store.sql.periods.tables import undone_warnings
from tocsin.store.sql.results.held_work import release_held_work
from tocsin.store.sql.results.undone_work import WARNING, review_list

_WARNINGS = select(undone_warnings.c.problem)


class SqlPeriods(StoreBase, PeriodStore):
    """The SQL implementation of ``PeriodStore``."""

    @override
    async def read_periods[T](self, read: Callable[[PeriodReader], T], *, now: Millis) -> T:
        return await self._db.read(lambda conn: read(SqlPeriodReader(conn, self._cache, now)))

    @override
    @read_transaction
    def read_report_rows(self, conn: Connection, query: ReportQuery, *, now: Millis) -> Rows:
        return read_report_rows(conn, self._statements, self._cache, query, now)

    mark_periods = write_method(mark_periods)
    list_jobs_with_held_work = read_method(list_jobs_with_held_work)
    release_held_work = write_method(release_held_work)
    review_undone = write_method(review_list)
    list_undone_jobs = read_method(entries.list_jobs)
    count_undone = read_method(entries.count_entries)
    count_undone_by_namespace = read_method(entries.count_by_namespace)

    @override
    @read_transaction
    def list_undone(self, conn: Connection, query: UndoneQuery, *, now: Millis) -> UndonePage:
        rows, reader = entries.list_page(conn, query), SqlPeriodReader(conn, self._cache, now)
        page = [(job_id, PeriodKey(time, *rest)) for time, job_id, *rest in rows[: query.limit]]
        jobs = load_jobs(conn, self._cache, {job_id for job_id, _ in page})
        periods = {
            job.id: reader.load_periods(job, [key for job_id, key in page if job_id == job.id])
            for job in jobs.values()
        }
        return UndonePage(
            [Entry(jobs[job_id], periods[job_id][key]) for job_id, key in page if job_id in jobs],
            tuple(rows[-2]) if len(rows) > query.limit else None,
            entries.count_entries(conn, query),
            {job_id: entries.load_ranges(conn, job_id) for job_id in jobs if query.ranges},
            {key: select_held(reader, job, periods[key].values()) for key, job in jobs.items()},
            load_upgrade_time(conn, 7),
        )

    @override
    @write_transaction
    def dismiss_expired(
        self, tx: Transaction, query: UndoneQuery, *, audit: Sequence[AuditEntry] = ()
    ) -> int:
        lock_incidents(tx.conn)
        if count := entries.dismiss_expired(tx.conn, query):
            write_audit(tx, audit, [query.namespace])
        return count

    @override
    @read_transaction
    def list_undone_warnings(self, conn: Connection) -> Sequence[Problem]:
        return WARNING.load_readable(conn.scalars(_WARNINGS))

    @override
    @write_transaction
    def delete_undone_warnings(self, tx: Transaction, reported: Sequence[Problem]) -> None:
        lock_incidents(tx.conn)
        for texts in sorted_chunks(map(WARNING.dump, reported)):
            tx.conn.execute(delete(undone_warnings).where(undone_warnings.c.problem.in_(texts)))
