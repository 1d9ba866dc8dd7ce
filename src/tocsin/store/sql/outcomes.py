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
from tocsin.domain.alerts.policy import NO_LIMITS, RunLimits
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.counters import ExecutionCounters, floor_to_minute
from tocsin.domain.execution import Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.missed_runs import is_excused
from tocsin.domain.reliability.counts import JobLookup
from tocsin.store.sql.backfill_rows import concerns_job, record_backfill_results
from tocsin.store.sql.counters import EXCUSED, namespaced_name
from tocsin.store.sql.dependency_work import note_job_results
from tocsin.store.sql.ids import sorted_chunks
from tocsin.store.sql.job_deadlines import add_lost_periods
from tocsin.store.sql.recoveries import (
    end_alerts_of_waits,
    find_still_overdue,
    load_failed_periods,
    settle_lost_periods,
)
from tocsin.store.sql.reliability.journal import append_results
from tocsin.store.sql.rows import decode_execution_counts, dump_json
from tocsin.store.sql.signals import (
    AlertWork,
    add_signals,
    find_alerting_subjects,
    find_any_trouble,
)
from tocsin.store.sql.statements import JobHealth, Statements
from tocsin.store.sql.success_gaps import shorten_gaps
from tocsin.store.sql.tables import health
from tocsin.store.sql.windows import advance_windows

NO_NODE = ""
"""The node key for counting executions ended by a user, an edit or a rescue."""


# Enum members bound to module names for speed: see domain/value.py.
_SUCCEEDED = State.SUCCEEDED
_FAILED = State.FAILED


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
    results: list[Execution] = []
    missed: dict[str, Execution] = {}
    purged: dict[str, Execution] = {}
    unsuccessful: list[Execution] = []
    reruns: list[Execution] = []
    waited: list[Execution] = []
    for execution in executions:
        if execution.finished_at is None:
            continue
        excused = execution.state is not _SUCCEEDED and is_excused(execution)
        key = (floor_to_minute(execution.finished_at), execution.namespace, excused)
        counts = by_minute.get(key)
        if counts is None:
            counts = by_minute[key] = ExecutionCounters()
        counts.add(execution)
        if execution.original_fire_time is not None:
            reruns.append(execution)
            if not concerns_job(conn, execution):
                note_job_results(conn, [execution], now)  # A child may wait for that period.
                continue
        state = execution.state
        if state is _SUCCEEDED or state is _FAILED:
            results.append(execution)
        elif execution.reason is Reason.PURGED:
            purged[execution.job_id] = execution
        elif execution.reason is Reason.MISFIRE and execution.job_id in running:
            continue
        elif is_miss(execution):
            missed[execution.job_id] = execution
            unsuccessful.append(execution)
        elif needs_deadline(execution):
            unsuccessful.append(execution)
        elif execution.parent_wait is not None:
            waited.append(execution)
    # Lock in a fixed order to avoid deadlocks.
    if reruns:
        record_backfill_results(conn, reruns)
    for minute, namespace, excused in sorted(by_minute):
        counter = namespaced_name(EXCUSED * excused + node, namespace)
        stored = statements.read_minute_counts(conn, minute, counter)
        counts = by_minute[minute, namespace, excused]
        if stored is not None:
            counts.merge(decode_execution_counts(stored))
        statements.write_minute_counts(conn, minute, counter, dump_json(counts.to_json()))
    advance_windows(conn, executions)
    shorten_gaps(conn, executions, now)
    append_results(conn, statements, executions, cached)
    conn.info[AlertWork].ended += executions
    if results:
        add_signals(conn, _record_results(conn, statements, results, limits, now), now=now)
    # A purge also gives up the fire times that were skipped behind the purged runs.
    settle_lost_periods(conn, purged, check_again=True)
    if waited:
        end_alerts_of_waits(conn, statements, waited)
    add_lost_periods(conn, unsuccessful)
    add_signals(conn, [miss_signal(missed[job_id]) for job_id in sorted(missed)])


class _Streaks:
    """What a batch of results does to each job's consecutive failures.

    A success counts only if it is for the job's latest failed period or a later one.
    """

    def __init__(self, results: Sequence[Execution], failed_periods: dict[str, Millis]) -> None:
        self.last: dict[str, Execution] = {}
        self.failures: dict[str, int] = {}
        self.failing_since: dict[str, Millis] = {}
        self.reset_by: dict[str, Execution] = {}
        """Successes between two failures."""
        self.transient: list[Signal] = []
        """Failures that a success in the same batch has ended."""
        last, failures = self.last, self.failures
        for result in results:
            job_id = result.job_id
            if result.state is _FAILED:
                self._add_failure(result)
                failed_periods[job_id] = max(result.logical_time, failed_periods.get(job_id, 0))
                continue
            if job_id in failed_periods:
                if result.logical_time < failed_periods[job_id]:
                    continue
                del failed_periods[job_id]
                if count := failures.pop(job_id, 0):
                    since = self.failing_since[job_id]
                    self.transient.append(failure_signal(last[job_id], count=count, since=since))
            last[job_id] = result

    def _add_failure(self, result: Execution) -> None:
        job_id = result.job_id
        if job_id not in self.failures:
            self.failing_since[job_id] = result.finished_at or 0
            if job_id in self.last:
                self.reset_by[job_id] = self.last[job_id]
        self.last[job_id] = result
        self.failures[job_id] = self.failures.get(job_id, 0) + 1


def _record_results(
    conn: Connection,
    statements: Statements,
    results: Sequence[Execution],
    limits: RunLimits,
    now: Millis,
) -> list[Signal]:
    """Update job health, and return alert events for failures, delays and recoveries."""
    trouble = find_any_trouble(conn)
    if trouble.parents:
        note_job_results(conn, results, now)
    failed_periods = load_failed_periods(conn, results) if trouble.failing else {}
    streaks = _Streaks(results, dict(failed_periods))
    last, failures = streaks.last, streaks.failures
    for ended, counts in ((streaks.reset_by, {}), (last, failures)):
        if ended:
            statements.set_health(conn, _health_rows(ended, counts, streaks.failing_since))
    behind: set[str] = set()
    if trouble.deadlines:
        settle_lost_periods(conn, streaks.reset_by, check_again=False)
        behind = settle_lost_periods(conn, last, check_again=limits.has_skip_limit)
    signals = [*streaks.transient]
    signals += [
        failure_signal(last[job_id], count=count, since=since)
        for job_id, (since, count) in _load_failure_streaks(conn, sorted(failures)).items()
    ]
    delayed = {} if limits is NO_LIMITS else _late_or_slow_signals(last, failures, limits)
    if trouble.down or trouble.deadlines or failed_periods or streaks.transient:
        # After the writes above, which may have waited for a sweep that opened an incident.
        succeeded = last.keys() - failures.keys()
        down = find_alerting_subjects(conn, succeeded)
        down |= succeeded & {one.id for one in streaks.transient}
        at = max([now, *(last[job_id].finished_at or 0 for job_id in down)])
        still_down = down & behind | find_still_overdue(
            conn, statements, down - behind, at, any_job=limits.has_skip_limit
        )
        delayed = {key: one for key, one in delayed.items() if key not in still_down}
        recovered = sorted(down - still_down - delayed.keys())
        signals += [recovery_signal(last[job_id]) for job_id in recovered]
    return [*signals, *delayed.values()]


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
