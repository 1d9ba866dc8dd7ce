"""The results of jobs and monitors that have children."""

from collections.abc import Iterable, Sequence
from typing import Any

from sqlalchemy import Connection, bindparam, delete, func, literal_column, or_, select

from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.pairing import (
    LinkedParent,
    ParentResult,
    find_monitor_results,
    find_past_results,
    period_schedule,
)
from tocsin.domain.executions.model import State
from tocsin.domain.instant import DAY, MAX_INSTANT, Millis
from tocsin.domain.monitors.due_times import earliest_report_time
from tocsin.domain.monitors.model import REPORTS_KEPT, Monitor
from tocsin.domain.monitors.state import RESULTS, ReportStatus
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.json_fields import json_equals
from tocsin.store.sql.common.upsert import insert_new_rows, upsert_rows
from tocsin.store.sql.dependencies.tables import parent_results
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.monitors.rows import report_from_row
from tocsin.store.sql.monitors.tables import reports

KEEP: Millis = 2 * DAY
"""How long results are kept for runs that are created late. The newest two always stay."""

INITIAL_RESULTS = 10
"""How many of its last successes count for a job that becomes a parent."""

_result, _run = parent_results.c, executions.c
_ONE: Any = literal_column("1")
_OF_PARENT = _result.parent_id == bindparam("of")
_IN_RANGE = _result.period.between(bindparam("first"), bindparam("last"))
_STORED = select(_ONE).where(_OF_PARENT, _IN_RANGE, or_(_result.succeeded, bindparam("any")))
_STORED = _STORED.limit(_ONE)
_STORED_AT = select(_result.at).where(_OF_PARENT, _result.period == bindparam("period"))
_previous = select(func.max(_result.period)).where(_OF_PARENT, _result.period < bindparam("newest"))
_EXPIRE = delete(parent_results).where(
    _OF_PARENT,
    _result.period < _previous.correlate(None).scalar_subquery(),
    _result.period < bindparam("before"),
    _result.at < bindparam("before"),
)
_period = func.coalesce(_run.original_fire_time, _run.fire_time)
# `Execution.counts_for_children` in SQL.
_COUNTS_FOR_CHILDREN = or_(
    json_equals(_run.context, "for_children", value=True),
    _run.input.is_(None) & ~json_equals(_run.context, "partial", value=True),
)
_SUCCESSES = select(_period).where(
    _run.job_id == bindparam("of"),
    _run.state == State.SUCCEEDED.value,
    or_(_COUNTS_FOR_CHILDREN, bindparam("unscheduled")),
)
_IN_HISTORY = _SUCCESSES.where(
    _run.id >= bindparam("first_id"), _period.between(bindparam("first"), bindparam("last"))
).limit(_ONE)
_LAST_SUCCESSES = _SUCCESSES.order_by(_run.id.desc()).limit(INITIAL_RESULTS)
_REPORTS = (
    select(reports)
    .where(
        reports.c.monitor_id == bindparam("of"),
        reports.c.id >= bindparam("first_id"),
        reports.c.said.in_(sorted(one.value for one in (ReportStatus.STARTED, *RESULTS))),
    )
    .order_by(reports.c.id)
    .limit(REPORTS_KEPT)
)


def save_results(conn: Connection, results: Sequence[ParentResult], now: Millis) -> None:
    """Store parents' results, and delete their old ones."""
    for succeeded, write in ((False, insert_new_rows), (True, upsert_rows)):
        keys = {(one.parent_id, one.period) for one in results if one.succeeded is succeeded}
        rows = [
            {"parent_id": parent_id, "period": period, "succeeded": succeeded, "at": now}
            for parent_id, period in sorted(keys)
        ]
        write(conn, parent_results, rows)
    newest = dict(sorted((one.parent_id, one.period) for one in results))
    if newest:
        old = [{"of": key, "newest": at, "before": now - KEEP} for key, at in newest.items()]
        conn.execute(_EXPIRE, old)


def load_earlier_results(conn: Connection, parents: Iterable[LinkedParent]) -> list[ParentResult]:
    """Return the newest results that jobs and monitors had before they became parents."""
    found = []
    for parent in parents:
        if isinstance(parent.subject, Monitor) and parent.state is not None:
            found += find_monitor_results(parent.subject, parent.state)
        else:
            periods = conn.scalars(_LAST_SUCCESSES, _successes_of(parent))
            found += [ParentResult(parent_id=parent.id, period=period) for period in periods]
    return found


def _successes_of(parent: LinkedParent) -> dict[str, object]:
    unscheduled = parent.subject is not None and period_schedule(parent.subject) is None
    return {"of": parent.id, "unscheduled": unscheduled}


def has_result(conn: Connection, need: Need, parent: LinkedParent) -> bool:
    """Whether a parent has a result that meets a need.

    The parent's own records count too. They have what was stored while it became a parent, and
    the older periods that a backfill of the child asks for.
    """
    if isinstance(parent.subject, Monitor) and parent.state is not None:
        results = find_monitor_results(parent.subject, parent.state)
        if any(need.accepts(one.period) and (one.succeeded or need.standby) for one in results):
            return True
    for first, last in ((need.period, need.period), (need.since, MAX_INSTANT)):
        if first is None:
            continue
        wanted = {"of": need.id, "first": first, "last": last}
        if conn.scalar(_STORED, {**wanted, "any": need.standby}):
            return True
        in_history = {**wanted, **_successes_of(parent), "first_id": min_id_at_time(first)}
        if parent.state is None and conn.scalar(_IN_HISTORY, in_history) is not None:
            return True
    return False


def load_result_time(conn: Connection, need: Need) -> Millis | None:
    """Return when the newest result for a need's period was stored, unless it has expired."""
    at: Millis | None = conn.scalar(_STORED_AT, {"of": need.id, "period": need.period})
    return at


def has_report_in_history(conn: Connection, need: Need, parent: LinkedParent) -> bool:
    """Whether a monitor's stored reports meet a need. Backfills ask for periods beyond ``KEEP``."""
    monitor, period = parent.subject, need.period
    if not (isinstance(monitor, Monitor) and period and (schedule := period_schedule(monitor))):
        return False
    # From the period before, whose run may end in this one.
    first = earliest_report_time(monitor.spec, newest_at_or_before(schedule, period - 1) or period)
    rows = conn.execute(_REPORTS, {"of": need.id, "first_id": min_id_at_time(max(0, first))}).all()
    results = find_past_results(monitor, [report_from_row(row) for row in rows])
    return any(need.accepts(one.period) and (one.succeeded or need.standby) for one in results)
