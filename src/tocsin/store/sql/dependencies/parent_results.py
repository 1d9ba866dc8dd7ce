"""The newest results of jobs and monitors that have children. They outlive retention."""

from collections.abc import Iterable, Sequence
from typing import Any

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, delete, func, literal_column, or_, select

from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.pairing import (
    LinkedParent,
    ParentResult,
    find_monitor_results,
    find_past_results,
    period_schedule,
)
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.monitors.due_times import earliest_report_time
from tocsin.domain.monitors.model import REPORTS_KEPT, Monitor
from tocsin.domain.monitors.state import RESULTS, ReportStatus
from tocsin.domain.periods.reader import MonitorRecord
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import min_id_at_time, sorted_chunks
from tocsin.store.sql.common.upsert import insert_new_rows, upsert_rows
from tocsin.store.sql.dependencies.tables import parent_results
from tocsin.store.sql.executions.period_runs import load_newest_successes
from tocsin.store.sql.monitors.rows import report_from_row
from tocsin.store.sql.monitors.tables import reports

KEEP: Millis = 2 * DAY
"""How long results are kept for runs that are created late. The newest two always stay."""

_result = parent_results.c
_ONE: Any = literal_column("1")
_OF_PARENT = _result.parent_id == bindparam("of")
_IN_RANGE = _result.period.between(bindparam("first"), bindparam("last"))
_STORED = select(_ONE).where(_OF_PARENT, _IN_RANGE, or_(_result.succeeded, bindparam("any")))
_STORED = _STORED.limit(_ONE)
_SUCCEEDED_AFTER = (
    select(_ONE)
    .where(_OF_PARENT, _result.succeeded, _result.at > bindparam("after"))
    .order_by(_result.period.desc())
    .limit(_ONE)
)
_RESULTS = select(_result.period, _result.succeeded).where(_OF_PARENT, _IN_RANGE)
_FORGET = delete(parent_results).where(_OF_PARENT, _result.period == bindparam("time"))
_newer = parent_results.alias("newer").c
_SECOND_NEWEST = (
    select(_newer.period)
    .where(_newer.parent_id == _result.parent_id)
    .order_by(_newer.period.desc())
    .limit(_ONE)
    .offset(_ONE)
)
_EXPIRE = delete(parent_results).where(
    in_ids(_result.parent_id),
    _result.period < bindparam("before"),
    _result.at < bindparam("before"),
    _result.period < _SECOND_NEWEST.scalar_subquery(),
)
_REPORTS = (
    select(reports)
    .where(
        reports.c.monitor_id == bindparam("of"),
        reports.c.id >= bindparam("first_id"),
        reports.c.said.in_(sorted(status.value for status in (ReportStatus.STARTED, *RESULTS))),
    )
    .order_by(reports.c.id)
    .limit(REPORTS_KEPT)
)


_KEPT_REPORTS = select(func.min(reports.c.at), func.count()).where(
    reports.c.monitor_id == bindparam("of")
)


def save_results(
    conn: Connection, results: Sequence[ParentResult], reopened: Sequence[ParentResult], now: Millis
) -> None:
    """Store parents' results, and delete their expired ones.

    ``reopened`` are periods whose repeat has failed, so their earlier results are deleted too.
    """
    if reopened:
        conn.execute(_FORGET, [{"of": lost.parent_id, "time": lost.period} for lost in reopened])
    for succeeded, write in ((False, insert_new_rows), (True, upsert_rows)):
        ends = {
            (result.parent_id, result.period): result.at or now
            for result in results
            if result.succeeded is succeeded
        }
        rows = [
            {"parent_id": parent_id, "period": period, "succeeded": succeeded, "at": at}
            for (parent_id, period), at in sorted(ends.items())
        ]
        write(conn, parent_results, rows)
    for part in sorted_chunks(result.parent_id for result in results):
        conn.execute(_EXPIRE, {"ids": part, "before": now - KEEP})


def load_earlier_results(conn: Connection, parents: Iterable[LinkedParent]) -> list[ParentResult]:
    """Return the newest results that jobs and monitors had before they became parents."""
    found: list[ParentResult] = []
    for parent in parents:
        if isinstance(parent.subject, Monitor) and parent.state is not None:
            results = find_monitor_results(parent.subject, parent.state)
            found += (replace(result, at=result.period) for result in results)
            continue
        accepts_all = parent.subject is not None and period_schedule(parent.subject) is None
        found += (
            ParentResult(parent_id=parent.id, period=run.logical_time, at=run.finished_at)
            for run in reversed(load_newest_successes(conn, parent.id))
            if (accepts_all and not run.is_narrowed) or run.counts_for_children
        )
    return found


def has_stored_result(conn: Connection, parent: LinkedParent, need: Need) -> bool:
    """Whether a stored result, or the state of a monitor, meets a need."""
    if isinstance(parent.subject, Monitor) and parent.state is not None:
        results = find_monitor_results(parent.subject, parent.state)
        if any(need.accepts(own.period) and (own.succeeded or need.standby) for own in results):
            return True
    wanted = {"of": parent.id, "any": need.standby, "after": need.after}
    return any(
        first is not None and conn.scalar(_STORED, {**wanted, "first": first, "last": last})
        for first, last in ((need.period, need.period), (need.since, MAX_INSTANT))
    ) or bool(need.after and conn.scalar(_SUCCEEDED_AFTER, wanted))


class MonitorResults:
    """Reads the results of a monitor with fixed times, and replays its reports at most once."""

    def __init__(self, conn: Connection, parent: LinkedParent) -> None:
        self._conn = conn
        self._parent = parent
        self._replayed: list[ParentResult] = []
        self._replayed_from = MAX_INSTANT
        self._complete_since = 0

    def load(self, first: Millis, last: Millis, now: Millis) -> MonitorRecord:
        """Return which periods in ``[first, last]`` had a run, and whether it succeeded.

        The record may include periods outside that range.
        """
        monitor, state = self._parent.subject, self._parent.state
        if not (isinstance(monitor, Monitor) and state and (schedule := period_schedule(monitor))):
            return MonitorRecord({}, 0)
        rows = self._conn.execute(_RESULTS, {"of": monitor.id, "first": first, "last": last})
        found = {row.period: bool(row.succeeded) for row in rows}
        results = find_monitor_results(monitor, state)
        # Replaying reports is slow, so do it only for older periods. For the newest one, the
        # monitor's state and its stored results are complete.
        if (first < last or not found.get(first)) and (schedule.next_after(first) or now) < now:
            results += self._replay(monitor, schedule, first)
        for result in results:
            found[result.period] = result.succeeded or found.get(result.period, False)
        return MonitorRecord(found, self._complete_since)

    def _replay(self, monitor: Monitor, schedule: Schedule, period: Millis) -> list[ParentResult]:
        if period < self._replayed_from:
            # Replay from the period before, because its run may end during this one.
            previous = newest_at_or_before(schedule, period - 1) or period
            first_id = min_id_at_time(earliest_report_time(monitor.spec, previous))
            rows = self._conn.execute(_REPORTS, {"of": monitor.id, "first_id": first_id}).all()
            self._replayed = list(find_past_results(monitor, list(map(report_from_row, rows))))
            self._replayed_from = period
            oldest, count = self._conn.execute(_KEPT_REPORTS, {"of": monitor.id}).one()
            self._complete_since = (
                oldest if count >= (monitor.spec.max_reports or REPORTS_KEPT) else 0
            )
        return self._replayed
