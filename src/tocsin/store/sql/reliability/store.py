"""The SQL implementation of ``ReliabilityStore``."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple, override

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, func, select

from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.domain.reliability.counts import ResultGroup, group_results
from tocsin.domain.reliability.period import Day, Period
from tocsin.domain.reliability.report import ReliabilityQuery, ReliabilityReport, ReportBuilder
from tocsin.domain.reliability.table import CountTable
from tocsin.store.port.documents import Document
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.port.reliability import ROLL_UP_RESULTS, ReliabilityStore
from tocsin.store.sql.alerts.scheduled_messages import last_queued_period, queue_digest_message
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.metadata_keys import get_metadata
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.monitors.tables import monitors
from tocsin.store.sql.reliability.days import (
    DayRow,
    merge_daily_counts,
    read_daily_counts,
    sum_weeks,
)
from tocsin.store.sql.reliability.incidents import load_incident_records
from tocsin.store.sql.reliability.journal import (
    delete_journal_rows,
    is_journal_due,
    read_journal,
    sum_result_groups,
)
from tocsin.store.sql.reliability.labels import load_labels
from tocsin.store.sql.reliability.progress import RollupProgress, load_progress, save_progress
from tocsin.store.sql.reliability.tables import (
    reliability_days,
    reliability_incidents,
    reliability_labels,
)
from tocsin.store.sql.reliability.uptime import count_monitor_uptime

UPTIME_INTERVAL: Millis = 30 * MINUTE
UPTIME_LAG: Millis = 10 * MINUTE
"""Uptime is counted this late, because a change of health is dated before it is stored.

Together with the interval, it stays below the shortest retention of a monitor, one hour.
"""

_HISTORY = (
    select(executions)
    .where(executions.c.id > bindparam("after"), executions.c.id < bindparam("before"))
    .order_by(executions.c.id)
    .limit(bindparam("limit"))
)


class _Rollup(NamedTuple):
    """An update of the daily counts, valid only while the stored progress is ``before``."""

    before: RollupProgress
    after: RollupProgress
    days: Sequence[DayRow] = ()
    journal: Sequence[str] = ()
    """The journal rows to delete."""


class SqlReliability(StoreBase, ReliabilityStore):
    """The SQL implementation of ``ReliabilityStore``."""

    @override
    @read_transaction
    def reliability_report(
        self, conn: Connection, query: ReliabilityQuery, *, now: Millis
    ) -> ReliabilityReport:
        namespace, subject, statements = query.namespace, query.subject, self._statements
        both = Period(query.period.previous.start, query.period.end)
        builder = ReportBuilder(query, partial(load_labels, conn, statements))
        progress = load_progress(conn)
        for of, tables, weeks in read_daily_counts(conn, query):
            builder.add_days(of, tables, weeks)
        _, journal = read_journal(conn, progress.journal_since or 0)
        journal = [
            entry
            for entry in journal
            if namespace in {None, entry.namespace} and entry.day in both.days
        ]
        conditions = [] if namespace is None else [monitors.c.namespace == namespace]
        conditions += [] if subject is None else [monitors.c.id == subject]
        start = max(progress.uptime_until or now, both.start * DAY)
        uptime = count_monitor_uptime(
            conn, *conditions, start=start, end=min(now, both.end * DAY), now=now
        )
        for recent in (sum_result_groups(conn, statements, journal), uptime):
            for (of, day), counts in recent.items():
                builder.add_days(of, {day: CountTable.from_counts(counts)})
        builder.add_incidents(load_incident_records(conn, statements, both, namespace, subject))
        begun = progress.journal_since is not None
        return builder.build(complete=begun and progress.backfill_after is None)

    @override
    async def begin_rollups(self, *, now: Millis) -> Millis | None:
        def plan(conn: Connection) -> _Rollup | None:
            before = load_progress(conn)
            if before.journal_since is not None:
                return None
            if conn.scalar(select(executions.c.id).limit(1)) is None:
                return _Rollup(before, replace(before, journal_since=0))
            since = now - now % SECOND + SECOND
            after = replace(before, journal_since=since, backfill_after=min_id_at_time(0))
            return _Rollup(before, after)

        progress = await self._db.read(load_progress)
        if progress.journal_since is None:
            await self._roll_up(plan)
            progress = await self._db.read(load_progress)
        return None if progress.backfill_after is None else progress.journal_since

    @override
    async def backfill_rollups(self, *, limit: int) -> bool:
        def plan(conn: Connection) -> _Rollup | None:
            before = load_progress(conn)
            since, after = before.journal_since or 0, before.backfill_after
            if after is None:
                return None
            groups: list[ResultGroup] = []
            # A run that is claimed ahead can be skipped before its fire time.
            page = {"before": min_id_at_time(since + DAY), "limit": min(limit, 1_000)}
            for _ in range(0, limit, 1_000):
                rows = conn.execute(_HISTORY, {**page, "after": after}).all()
                ended = (row for row in rows if (row.finished_at or since) < since)
                groups += group_results(filter(None, map(try_decode_execution, ended)))
                after = rows[-1].id if rows else None
                if after is None:
                    break
            days = merge_daily_counts(conn, sum_result_groups(conn, self._statements, groups))
            return _Rollup(before, replace(before, backfill_after=after), days)

        return await self._roll_up(plan)

    @override
    async def roll_up_results(self, *, before: Millis) -> bool:
        def plan(conn: Connection) -> _Rollup | None:
            if not is_journal_due(conn, before):
                return None
            progress = load_progress(conn)
            ids, groups = read_journal(conn, progress.journal_since or 0, limit=4 * ROLL_UP_RESULTS)
            if progress.journal_since is None:
                groups = []  # The backfill will count these.
            days = merge_daily_counts(conn, sum_result_groups(conn, self._statements, groups))
            return _Rollup(progress, progress, days, ids)

        return await self._roll_up(plan)

    @override
    async def roll_up_uptime(self, *, now: Millis, keep: Millis) -> bool:
        def plan(conn: Connection) -> _Rollup | None:
            before = load_progress(conn)
            # An outage that has just ended may not be recorded yet.
            until = min(now, int(get_metadata(conn, LAST_AVAILABLE_AT) or now)) - UPTIME_LAG
            if before.uptime_until and until - before.uptime_until < UPTIME_INTERVAL:
                return None
            oldest = conn.scalar(select(func.min(monitors.c.created_at)))
            if oldest is None:
                first = _Rollup(before, replace(before, uptime_until=until))
                return None if before.uptime_until else first
            start = max(before.uptime_until or now - keep, oldest)
            end = max(start, min(until, (start // DAY + 1) * DAY))
            counts = count_monitor_uptime(conn, start=start, end=end, now=now)
            return _Rollup(
                before, replace(before, uptime_until=end), merge_daily_counts(conn, counts)
            )

        return await self._roll_up(plan)

    @override
    async def roll_up_weeks(self, *, before: Day) -> bool:
        def plan(conn: Connection) -> _Rollup | None:
            progress, rows = load_progress(conn), sum_weeks(conn, before)
            return _Rollup(progress, progress, rows) if rows else None

        return await self._roll_up(plan)

    @override
    @write_transaction
    def expire_rollups(self, tx: Transaction, *, before: Day) -> None:
        instant = before * DAY
        for table, condition in (
            (reliability_days, reliability_days.c.day < before),
            (reliability_incidents, reliability_incidents.c.id < min_id_at_time(instant)),
            (reliability_labels, reliability_labels.c.deleted_at < instant),
        ):
            tx.conn.execute(delete(table).where(condition))

    @override
    @read_transaction
    def last_digest_period(self, conn: Connection, digest: Document) -> Day:
        return last_queued_period(conn, digest)

    @override
    @write_transaction
    def queue_digest(
        self,
        tx: Transaction,
        digest: Document,
        summary: ReportSummary,
        *,
        period_end: Day,
        now: Millis,
    ) -> bool:
        return queue_digest_message(tx, digest, summary, period_end, now)

    async def _roll_up(self, plan: Callable[[Connection], _Rollup | None]) -> bool:
        """Compute an update of the daily counts, then store it; return whether there was one.

        It is computed in a read transaction and stored by compare-and-set, so that it never holds
        the writer for long.
        """
        rollup = await self._db.read(plan)
        if rollup is None:
            return False

        def write(conn: Connection) -> None:
            if save_progress(conn, rollup.before, rollup.after):
                upsert_rows(conn, reliability_days, rollup.days)
                delete_journal_rows(conn, rollup.journal)

        await self._db.write(write)
        return True
