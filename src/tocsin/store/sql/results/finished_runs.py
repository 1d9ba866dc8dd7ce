"""Everything that follows from a finished run, in order, and in the transaction that ends it.

``record_outcomes`` is called wherever runs end. ``finish_transaction`` runs before the commit,
because its locks are the last in ``LOCK_ORDER``. A step that has nothing to do takes no lock.
"""

from collections.abc import Callable, Sequence
from collections.abc import Set as AbstractSet
from functools import partial

from tocsin.domain.alerts.policy.rules import NO_LIMITS, RunLimits
from tocsin.domain.executions.finished_runs import Outcomes
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import Millis
from tocsin.domain.periods.doubts import can_have_worked
from tocsin.domain.reliability.counts import JobLookup
from tocsin.store.port.dependencies import DependencyChanges
from tocsin.store.sql.alerts.output_messages import queue_output_messages
from tocsin.store.sql.alerts.recoveries import counts_for_job
from tocsin.store.sql.alerts.signals import (
    NeededLookups,
    find_needed_lookups,
)
from tocsin.store.sql.alerts.transactions import schedule_reviews, update_incidents
from tocsin.store.sql.backfills.rows import record_backfill_results
from tocsin.store.sql.common.rows import decode_execution_counts, dump_json
from tocsin.store.sql.common.transaction import DependencyWork, Transaction
from tocsin.store.sql.dependencies.work import note_changed_runs
from tocsin.store.sql.executions.success_gaps import shorten_gaps
from tocsin.store.sql.numbers.rows import record_job_numbers
from tocsin.store.sql.periods.since_windows import advance_windows
from tocsin.store.sql.reliability.journal import append_results
from tocsin.store.sql.results.extra_runs import flag_latest_periods_for_check
from tocsin.store.sql.results.failure_handlers import trigger_handlers
from tocsin.store.sql.results.job_health import update_job_health
from tocsin.store.sql.results.latest_times import update_latest_entries
from tocsin.store.sql.results.undone_work import (
    update_list,
    warn_of_incomplete_parents,
    warn_of_new_entries,
)
from tocsin.store.sql.stats.counters import EXCUSED, namespaced_name

_SUCCEEDED = State.SUCCEEDED  # An alias for speed: see domain/value.py.

NO_NODE = ""
"""The node under which the statistics count runs ended by a user, an edit or a node's death."""


def record_outcomes(
    tx: Transaction,
    runs: Sequence[Execution],
    *,
    node: str = NO_NODE,
    running: AbstractSet[str] = frozenset(),
    limits: RunLimits = NO_LIMITS,
    now: Millis = 0,
    cached: JobLookup | None = None,
) -> None:
    """Store what follows at once from newly finished runs, and note the rest in ``tx``.

    A misfire of a job whose id is in ``running`` is counted, but raises no missed-run alert. Runs
    that were skipped for other reasons are not exempt. ``limits`` holds the lateness and duration
    thresholds. Pass ``now`` if the runs may have ended a while ago.
    ``cached`` looks up jobs in memory, which avoids a database query for them.
    """
    conn = tx.conn
    if extra := [
        run
        for run in runs
        if run.context and run.context.extra and not run.live and can_have_worked(run)
    ]:
        runs = [*runs, *flag_latest_periods_for_check(tx, extra)]
    ended = Outcomes(runs, running, partial(counts_for_job, tx))
    if ended.reruns:
        record_backfill_results(tx, ended.reruns)
    _add_minute_counts(tx, ended, node)
    advance_windows(tx, runs)
    shorten_gaps(conn, runs, now)
    append_results(conn, tx.statements, runs, cached)
    lookups = find_needed_lookups(conn) if ended.results else NeededLookups()
    tx.periods.has_latest_entries |= lookups.latest_entries
    if lookups.parents or len(ended.results) < len(runs):
        note_changed_runs(tx, [run for run in runs if run.finished_at is not None], now)
    update_job_health(tx, ended, lookups, limits, now)
    record_job_numbers(tx, runs)
    tx.alerts.ended += runs
    unsuccessful = [run for run in runs if run.state is not _SUCCEEDED]
    if unsuccessful and (skipped := trigger_handlers(tx, unsuccessful, now)):
        record_outcomes(tx, skipped)


def finish_transaction(
    tx: Transaction, update_children: Callable[[Transaction, DependencyWork], DependencyChanges]
) -> DependencyChanges | None:
    """Update the children, undone work and incidents that a transaction's changes affect.

    Children come first, because their waiting runs may end too, and so add to the later steps.
    """
    changes = None if tx.dependencies is None else update_children(tx, tx.dependencies)
    tx.write_counters()
    update_list(tx)
    update_latest_entries(tx)
    if tx.periods.released:
        warn_of_incomplete_parents(tx)
    update_incidents(tx)
    warn_of_new_entries(tx)
    if tx.alerts.ended:
        queue_output_messages(tx, tx.alerts.ended)
    schedule_reviews(tx)
    return changes


def _add_minute_counts(tx: Transaction, ended: Outcomes, node: str) -> None:
    for (minute, namespace, excused), counts in sorted(ended.counts.items()):
        counter = namespaced_name(EXCUSED + node if excused else node, namespace)
        if (stored := tx.statements.read_minute_counts(tx.conn, minute, counter)) is not None:
            counts.merge(decode_execution_counts(stored))
        tx.statements.write_minute_counts(tx.conn, minute, counter, dump_json(counts.to_json()))
