"""What finished runs do to the health and deadlines of their jobs."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from sqlalchemy import Connection, select

from tocsin.domain.alerts.detection.job_signals import (
    failure_signal,
    late_or_slow_signal,
    miss_signal,
    recovery_signal,
)
from tocsin.domain.alerts.policy.rules import NO_LIMITS, RunLimits
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.executions.finished_runs import Outcomes, Streaks
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.periods.state import has_unknown_outcome
from tocsin.store.sql.alerts.recoveries import (
    end_alerts_of_waits,
    find_still_overdue,
    load_earlier_failures,
    omit_custom_successes,
    settle_lost_periods,
    success_makes_up_for,
)
from tocsin.store.sql.alerts.signals import (
    NeededLookups,
    add_signals,
    find_alerting_subjects,
)
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.statements import JobHealth
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.deadlines import add_lost_periods
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.jobs.tables import health
from tocsin.store.sql.results.safety_net import (
    find_tolerant_jobs,
    insert_shares,
    update_safety_net,
)

_STREAKS = select(health.c.job_id, health.c.since, health.c.failures).where(in_ids(health.c.job_id))


def update_job_health(
    tx: Transaction, ended: Outcomes, lookups: NeededLookups, limits: RunLimits, now: Millis
) -> None:
    """Store the jobs' health and deadlines, and signal failures, misses and recoveries."""
    results = omit_custom_successes(tx, ended.results)
    tolerant = {}
    if results and (signals := _record_results(tx, results, lookups, limits, now)):
        tolerant = find_tolerant_jobs(tx, results)
        add_signals(tx, insert_shares(tx, signals, tolerant), now=now)
    # Purging a pool's queue also gives up the fire times that were skipped because the purged runs
    # were still waiting.
    if ended.purged:
        settle_lost_periods(tx.conn, ended.purged, check_again=True)
    if ended.waited:
        end_alerts_of_waits(tx, ended.waited)
    if ended.lost:
        add_lost_periods(tx.conn, ended.lost)
        missed = [ended.missed[job_id] for job_id in sorted(ended.missed)]
        signals = list(map(miss_signal, missed))
        add_signals(tx, insert_shares(tx, signals, find_tolerant_jobs(tx, missed)))
    if replaced := ended.replaced:
        jobs = load_jobs(tx.conn, tx.cache, replaced)
        uncertain = [key for key in sorted(jobs) if has_unknown_outcome(jobs[key], replaced[key])]
        add_signals(tx, [miss_signal(replaced[job_id]) for job_id in uncertain])
    update_safety_net(tx, ended, {key for key, rule in tolerant.items() if rule})


def _record_results(
    tx: Transaction,
    results: Sequence[Execution],
    lookups: NeededLookups,
    limits: RunLimits,
    now: Millis,
) -> list[Signal]:
    """Update the jobs' health; return signals for failures, late or slow runs, and recoveries."""
    conn = tx.conn
    failing = load_earlier_failures(tx, results) if lookups.failing else {}
    streaks = Streaks(results, failing, partial(success_makes_up_for, tx))
    last, failures = streaks.last, streaks.failures
    earlier = []
    if len(last) < len(results) and (limits is not NO_LIMITS or streaks.failing_since):
        earlier = _earlier_signals(conn, results, streaks, limits)
    for ended, counts in ((streaks.reset_by, {}), (last, failures)):
        if ended:
            tx.statements.set_health(conn, _health_rows(ended, counts, streaks.failing_since))
    behind: set[str] = set()
    if lookups.deadlines:
        settle_lost_periods(conn, streaks.reset_by, check_again=False)
        behind = settle_lost_periods(conn, last, check_again=limits.has_skip_limit)
    signals = [*earlier]
    signals += [
        failure_signal(last[job_id], count=count, since=since)
        for job_id, (since, count) in _load_failure_streaks(conn, sorted(failures)).items()
    ]
    delayed = {} if limits is NO_LIMITS else _late_or_slow_signals(last, failures, limits)
    if lookups.down or lookups.deadlines or failing or earlier:
        # Look for open incidents only after writing the jobs' health. Those writes may have waited
        # for the periodic sweep, whose new incident this transaction must then see and close.
        succeeded = last.keys() - failures.keys()
        down = find_alerting_subjects(conn, succeeded)
        down |= succeeded & {signal.id for signal in earlier}
        at = max([now, *(last[job_id].finished_at or 0 for job_id in down)])
        still_down = down & behind | find_still_overdue(
            tx, down - behind, at, any_job=limits.has_skip_limit
        )
        delayed = {key: subject for key, subject in delayed.items() if key not in still_down}
        recovered = sorted(down - still_down - delayed.keys())
        signals += [recovery_signal(last[job_id]) for job_id in recovered]
    return [*signals, *delayed.values()]


def _earlier_signals(
    conn: Connection, results: Sequence[Execution], streaks: Streaks, limits: RunLimits
) -> list[Signal]:
    """Return the signals of all results but each job's last, for jobs with a failed or late run.

    A slow run counts too. Call this before the jobs' health is updated, because it reads their
    stored counts of failures.
    """
    counted = [run for run in results if run.id not in streaks.ignored]
    troubled = {
        run.job_id
        for run in counted
        if run.state is State.FAILED or late_or_slow_signal(run, limits)
    }
    runs = [
        run for run in counted if run.job_id in troubled and run is not streaks.last[run.job_id]
    ]
    stored = _load_failure_streaks(conn, sorted({run.job_id for run in runs}))
    signals = []
    for run in runs:
        since, count = stored.pop(run.job_id, (0, 0))
        if run.state is State.FAILED:
            since = since if count else run.finished_at or 0
            stored[run.job_id] = since, count + 1
            signals.append(failure_signal(run, count=count + 1, since=since))
        else:
            signal = late_or_slow_signal(run, limits) or recovery_signal(run)
            signals.append(replace(signal, unless_overdue=True))
    return signals


def _late_or_slow_signals(
    last: Mapping[str, Execution], failures: Mapping[str, int], limits: RunLimits
) -> dict[str, Signal]:
    """Return signals, by job id, for jobs that succeeded but started late or ran too long."""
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
    return {
        row.job_id: (row.since, row.failures)
        for part in sorted_chunks(job_ids)
        for row in conn.execute(_STREAKS, {"ids": part})
    }
