"""Bookkeeping for finished executions: per-minute counts, job health and alerts."""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet

from sqlalchemy import Connection, select

from tocsin.domain.alerts.job_deadlines import needs_deadline
from tocsin.domain.alerts.job_signals import (
    failure_signal,
    is_miss,
    late_or_slow_signal,
    miss_signal,
    recovery_signal,
)
from tocsin.domain.alerts.policy import RunLimits
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.counters import ExecutionCounters, floor_to_minute
from tocsin.domain.execution import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.missed_runs import is_excused
from tocsin.domain.reliability.counts import JobLookup
from tocsin.store.sql.counters import EXCUSED, namespaced_name
from tocsin.store.sql.ids import sorted_chunks
from tocsin.store.sql.job_deadlines import add_skipped_run_deadlines, clear_deadlines
from tocsin.store.sql.reliability.journal import append_results
from tocsin.store.sql.rows import decode_execution_counts, dump_json
from tocsin.store.sql.signals import add_signals, clear_deadlines_on_success
from tocsin.store.sql.statements import JobHealth, Statements
from tocsin.store.sql.tables import health

NO_LIMITS = RunLimits()
"""The common case: no alert rule limits delay or duration."""

NO_NODE = ""
"""The node key for counting executions ended by a user, an edit or a rescue."""


# Enum members bound to module names for speed: see domain/value.py.
_SUCCEEDED = State.SUCCEEDED
_FAILED = State.FAILED
_SKIPPED = State.SKIPPED


def record_outcomes(
    conn: Connection,
    statements: Statements,
    executions: Sequence[Execution],
    *,
    node: str = NO_NODE,
    running: AbstractSet[str] = frozenset(),
    limits: RunLimits = NO_LIMITS,
    now: Millis = 0,
    cached: JobLookup | None = None,
) -> None:
    """Count newly finished executions, update job health, and queue the resulting alerts.

    Skipped executions of the jobs in ``running`` raise no missed-run alert. ``limits`` holds the
    lateness and duration thresholds. Pass ``now`` if the executions may have ended a while ago.
    ``cached`` looks up jobs in memory, which avoids a database query for them.
    """
    by_minute: dict[tuple[Millis, str, bool], ExecutionCounters] = {}
    last: dict[str, Execution] = {}
    failures: dict[str, int] = {}
    failing_since: dict[str, Millis] = {}
    reset_by: dict[str, Execution] = {}
    transient: list[Signal] = []
    missed: dict[str, Execution] = {}
    unsuccessful: list[Execution] = []
    for execution in executions:
        if execution.finished_at is None:
            continue
        excused = execution.state is not _SUCCEEDED and is_excused(execution)
        key = (floor_to_minute(execution.finished_at), execution.namespace, excused)
        counts = by_minute.get(key)
        if counts is None:
            counts = by_minute[key] = ExecutionCounters()
        counts.add(execution)
        state = execution.state
        job_id = execution.job_id
        if state is _SUCCEEDED:
            if failures and (count := failures.pop(job_id, 0)):
                failed = last[job_id]
                since = execution.due if failed.finished_at is None else failed.finished_at
                transient.append(failure_signal(failed, count=count, since=since))
            last[job_id] = execution
        elif state is _FAILED:
            before = last.get(job_id)
            if before is not None and before.state is _SUCCEEDED:
                reset_by[job_id] = before
            last[job_id] = execution
            if job_id not in failures:
                failing_since[job_id] = execution.finished_at
            failures[job_id] = failures.get(job_id, 0) + 1
        elif state is _SKIPPED and job_id not in running and is_miss(execution):
            missed[job_id] = execution
        elif needs_deadline(execution):
            unsuccessful.append(execution)
    # Lock in a fixed order to avoid deadlocks.
    for minute, namespace, excused in sorted(by_minute):
        counter = namespaced_name(EXCUSED * excused + node, namespace)
        stored = statements.read_minute_counts(conn, minute, counter)
        counts = by_minute[minute, namespace, excused]
        if stored is not None:
            counts.merge(decode_execution_counts(stored))
        statements.write_minute_counts(conn, minute, counter, dump_json(counts.to_json()))
    append_results(conn, statements, executions, cached)
    if last:
        delayed = {} if limits is NO_LIMITS else _late_or_slow_signals(last, failures, limits)
        signals = _update_health(
            conn,
            statements,
            last,
            failures,
            failing_since,
            reset_by=reset_by,
            transient=transient,
            delayed=delayed,
        )
        add_signals(conn, signals, now=now)
    if unsuccessful:
        add_skipped_run_deadlines(conn, unsuccessful)
    if missed:
        add_signals(conn, [miss_signal(missed[job_id]) for job_id in sorted(missed)])


def _update_health(
    conn: Connection,
    statements: Statements,
    last: dict[str, Execution],
    failures: dict[str, int],
    failing_since: Mapping[str, Millis],
    *,
    reset_by: dict[str, Execution],
    transient: Sequence[Signal],
    delayed: Mapping[str, Signal],
) -> list[Signal]:
    """Update job health, and return alert events for failures, delays and recoveries."""
    if reset_by:
        # A success between two failures resets the count.
        statements.set_health(conn, _health_rows(reset_by, {}, {}))
        clear_deadlines(conn, reset_by)
    statements.set_health(conn, _health_rows(last, failures, failing_since))
    signals = [*transient]
    if failures:
        clear_deadlines(conn, failures, failed=True)
        signals += [
            failure_signal(last[job_id], count=count, since=since)
            for job_id, (since, count) in _load_failure_streaks(conn, sorted(failures)).items()
        ]
    signals += delayed.values()
    were_down = clear_deadlines_on_success(
        conn, [job_id for job_id in last if job_id not in failures]
    )
    signals += [recovery_signal(last[job_id]) for job_id in sorted(were_down - delayed.keys())]
    return signals


def _late_or_slow_signals(
    last: Mapping[str, Execution], failures: Mapping[str, int], limits: RunLimits
) -> dict[str, Signal]:
    """Return alert events for jobs that succeeded but started late or ran too long."""
    found = {}
    for job_id, ended in last.items():
        if job_id not in failures and (signal := late_or_slow_signal(ended, limits)) is not None:
            found[job_id] = signal
    return found


def _health_rows(
    last: Mapping[str, Execution], failures: Mapping[str, int], failing_since: Mapping[str, Millis]
) -> list[JobHealth]:
    found = []
    for job_id in sorted(last):
        ended = last[job_id]
        count = failures.get(job_id, 0)
        since = failing_since[job_id] if count else ended.finished_at or 0
        found.append((job_id, ended.state._value_, since, count))
    return found


def _load_failure_streaks(
    conn: Connection, job_ids: Sequence[str]
) -> dict[str, tuple[Millis, int]]:
    """Return when each job's consecutive failures began, and how many there are."""
    query = select(health.c.job_id, health.c.since, health.c.failures)
    return {
        row.job_id: (row.since, row.failures)
        for part in sorted_chunks(job_ids)
        for row in conn.execute(query.where(health.c.job_id.in_(part)))
    }
