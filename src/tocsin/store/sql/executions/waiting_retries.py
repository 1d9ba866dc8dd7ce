"""Finding the run of a job that waits for its retry, and starting that retry early."""

from collections.abc import Sequence

from sqlalchemy import Connection, and_, select, update

from tocsin.domain.executions.model import Execution, State
from tocsin.domain.executions.run_context import context_to_text
from tocsin.domain.executions.waiting_retries import (
    keeps_delays,
    start_retry_early,
    takes_plain_trigger,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.unfinished import load_oldest_attempted
from tocsin.store.sql.nodes.tables import nodes

_AHEAD_OF_QUEUE = 5
"""Among how many of a job's oldest unfinished runs the one is sought that its queue waits for."""

_SIDE_BY_SIDE = 100
"""The same for a job whose runs may overlap."""


def find_run_for_trigger(conn: Connection, job: Job, now: Millis) -> Execution | None:
    """Return the newest run that waits for a retry, and that a plain trigger stands for."""
    overlaps = job.spec.execution_overlap is Overlap.ALLOW
    runs = load_oldest_attempted(conn, job.id, _SIDE_BY_SIDE if overlaps else _AHEAD_OF_QUEUE)
    lost = _find_lost_owners(conn, runs, now)
    retried = (run for run in reversed(runs) if takes_plain_trigger(run, job.spec, lost, now))
    return next(retried, None)


def _find_lost_owners(conn: Connection, runs: Sequence[Execution], now: Millis) -> set[str]:
    if not (owners := {run.owner for run in runs if run.owner}):
        return owners
    leased = select(nodes.c.incarnation).where(nodes.c.lease_until > now)
    return owners.difference(conn.scalars(leased))


def start_retry_ahead_of_trigger(conn: Connection, job: Job, now: Millis) -> list[Execution]:
    """Start the retry that a new trigger waits behind, if any, and return its run in a list."""
    runs = [] if keeps_delays(job.spec) else load_oldest_attempted(conn, job.id, _AHEAD_OF_QUEUE)
    return next(([early] for run in runs if (early := start_retry(conn, run, now))), [])


def start_retry(conn: Connection, run: Execution, now: Millis) -> Execution | None:
    """Start a run's retry now, and return the run; ``None`` if it cannot start any sooner."""
    if (early := start_retry_early(run, now)) is None:
        return None
    # The row is not locked, so that a request never waits for the storing of a result.
    is_unchanged = and_(
        executions.c.id == run.id,
        executions.c.state == State.PENDING.value,
        executions.c.available_at == run.available_at,
    )
    changed = {"available_at": now, "context": context_to_text(early.context)}
    stored = conn.execute(update(executions).where(is_unchanged).values(changed))
    return early if stored.rowcount else None
