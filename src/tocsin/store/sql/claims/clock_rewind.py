"""Correction of future-dated timers and executions after the clock was set back."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import structlog
from sqlalchemy import (
    Connection,
    FromClause,
    delete,
    literal,
    select,
    text,
    update,
)

from tocsin.domain.claims.clock_rewind import RewindPlan
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.store.port import Cursor, RewindPlanner
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import timer_row, try_decode_execution
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.common.tables import requests
from tocsin.store.sql.deferred.rows import rewind_attempts
from tocsin.store.sql.executions.tables import UNSUCCESSFUL, WAITING, executions, job_windows
from tocsin.store.sql.jobs.tables import jobs, timers
from tocsin.store.sql.maintenance.retention import rewind_positions
from tocsin.store.sql.nodes.tables import nodes
from tocsin.store.sql.pools.tables import pool_buckets, pool_entries, pool_states
from tocsin.store.sql.reliability.rewind import delete_future_rollups
from tocsin.store.sql.stats import counters
from tocsin.store.sql.stats.tables import tallies

log = structlog.stdlib.get_logger("tocsin.store")

RANGES_SINCE: Millis = 30 * DAY
"""How far back to search for the start of skipped ranges."""


class FutureRows(NamedTuple):
    """A batch of ids of future-dated executions or jobs."""

    executions: Sequence[str]
    jobs: Sequence[str]
    next: Cursor | None


def find_future_rows(
    conn: Connection, *, now: Millis, after: Cursor | None, limit: int
) -> FutureRows:
    """Find the next batch of rows dated after ``now``."""
    step, last = (0, "") if after is None else (int(after[0] or 0), str(after[1]))
    searches = _future_row_queries(now)
    source, index, conditions = searches[step]
    page = select(source.c.id).where(*conditions).order_by(source.c.id).limit(limit)
    if last:
        page = page.where(source.c.id > last)
    if index is not None:
        page = page.with_hint(source, f"INDEXED BY {index}", "sqlite")
    ids = list(conn.scalars(page))
    next_cursor: Cursor | None = (step, ids[-1]) if len(ids) == limit else (step + 1, "")
    if next_cursor == (len(searches), ""):
        next_cursor = None
    return FutureRows([], ids, next_cursor) if source is jobs else FutureRows(ids, [], next_cursor)


def _future_row_queries(
    now: Millis,
) -> tuple[tuple[FromClause, str | None, list[Any]], ...]:
    """Return a (table, index, conditions) query for each kind of row dated after ``now``."""
    row = executions.c
    current_ranges = (
        executions,
        "executions_notable",
        [
            text(UNSUCCESSFUL),
            row.state == State.SKIPPED.value,
            row.id >= min_id_at_time(now - RANGES_SINCE),
            row.id < min_id_at_time(now + 1),
            row.skipped_until > now,
        ],
    )
    return (
        # Skipped ranges that reach into the future are shortened before any timer moves back.
        # Otherwise a fire time could both run and lie in a skipped range.
        current_ranges,
        (executions, None, [row.id >= min_id_at_time(now + 1)]),
        # Search again, because time has passed during the steps above, and further ranges may now
        # begin in the past.
        current_ranges,
        (
            executions,
            "executions_waiting",
            [text(WAITING), row.available_at > now, row.id < min_id_at_time(now + 1)],
        ),
        (
            jobs,
            "jobs_updated",
            [jobs.c.updated_at > now, jobs.c.status == JobStatus.ACTIVE.value],
        ),
    )


def reset_future_timestamps(conn: Connection, statements: Statements, now: Millis) -> None:
    """After the clock was set back, reset future timestamps to ``now`` and delete future counts."""
    lease_now = statements.time(conn) or now
    conn.execute(
        update(nodes)
        .where(nodes.c.heartbeat_at > lease_now)
        .values(
            heartbeat_at=lease_now,
            lease_until=literal(lease_now) + nodes.c.lease_until - nodes.c.heartbeat_at,
        )
    )
    conn.execute(update(requests).where(requests.c.created_at > now).values(created_at=now))
    conn.execute(update(pool_buckets).where(pool_buckets.c.at > now).values(at=now))
    conn.execute(update(pool_entries).where(pool_entries.c.since > now).values(since=now, due=now))
    conn.execute(update(pool_states).where(pool_states.c.held_until > now).values(held_until=None))
    # If a job's next `{{ since }}` window began in the future, the job would skip work. Without its
    # row, that window begins at the last success before the clock was ahead.
    conn.execute(delete(job_windows).where(job_windows.c.covered_until > now))
    rewind_attempts(conn, now)
    conn.execute(delete(tallies).where(tallies.c.minute > now))
    delete_future_rollups(conn, now)
    rewind_positions(conn, now)


class RewindTransaction:
    """Replans a batch of jobs after the clock was set back.

    Uses the standard lock order: timers, jobs, executions, counters.
    """

    def __init__(
        self,
        conn: Connection,
        statements: Statements,
        cache: JobCache,
        *,
        decide: RewindPlanner,
        change: Callable[[Job, int, Timer | None], None],
    ) -> None:
        """Take the callback ``change(job, expected_version, timer)``, which saves a job."""
        self._conn = conn
        self._statements = statements
        self._cache = cache
        self._decide = decide
        self._change = change

    def run(self, future: FutureRows) -> list[str]:
        """Replan the jobs of future-dated rows, and return the ids of jobs whose timer changed."""
        conn = self._conn
        execution_ids, job_ids = future.executions, future.jobs
        if execution_ids:
            of = select(executions.c.job_id).where(executions.c.id.in_(execution_ids)).distinct()
            job_ids = sorted(conn.scalars(of))
        if not job_ids:
            return []
        locked = select(timers).where(timers.c.job_id.in_(job_ids)).with_for_update()
        timer_rows = conn.execute(locked.order_by(timers.c.job_id))
        found_timers = {row.job_id: Timer(**row._asdict()) for row in timer_rows}
        conn.execute(
            select(jobs.c.id).where(jobs.c.id.in_(job_ids)).order_by(jobs.c.id).with_for_update()
        ).all()
        by_job: dict[str, list[Execution]] = {job_id: [] for job_id in job_ids}
        rows = conn.execute(
            select(executions)
            .where(executions.c.id.in_(execution_ids))
            .order_by(executions.c.id)
            .with_for_update()
        )
        for execution in filter(None, map(try_decode_execution, rows)):
            by_job[execution.job_id].append(execution)

        moved: list[str] = []
        reactivated: list[Job] = []
        for job in self._cache.decode_rows(self._statements.load_jobs(conn, job_ids)).values():
            timer = found_timers.get(job.id)
            try:
                rewound = self._decide(job, timer, by_job[job.id])
            except ValueError as error:  # for example, an unknown time zone
                log.error("job.not_planned", job_id=job.id, job=job.name, error=str(error))  # noqa: TRY400
                continue
            self._apply_rewind_plan(job, timer, rewound)
            if rewound.timer is not None:
                moved.append(job.id)
                if timer is None:
                    reactivated.append(job)
        self._reactivate_jobs(reactivated)
        return moved

    def _apply_rewind_plan(self, job: Job, timer: Timer | None, rewound: RewindPlan) -> None:
        conn = self._conn
        if rewound.dropped:
            conn.execute(delete(executions).where(executions.c.id.in_(rewound.dropped)))
        for execution in rewound.changed:
            conn.execute(
                update(executions)
                .where(executions.c.id == execution.id)
                .values(
                    available_at=execution.available_at,
                    skipped_until=execution.skipped_until,
                    skipped_count=execution.skipped_count,
                )
            )
        if rewound.job is not None:
            self._change(rewound.job, job.version, rewound.timer or timer)
        elif rewound.timer is not None and timer is not None:
            self._statements.move_timers(conn, [(rewound.timer, timer.fire_at)])
        elif rewound.timer is not None:
            self._statements.insert_timers(conn, [timer_row(rewound.timer)])

    def _reactivate_jobs(self, reactivated: Sequence[Job]) -> None:
        if not reactivated:
            return
        ids = [job.id for job in reactivated]
        completed = jobs.c.status == JobStatus.COMPLETED.value
        self._conn.execute(
            update(jobs).where(jobs.c.id.in_(ids), completed).values(status=JobStatus.ACTIVE.value)
        )
        changes = counters.compute_deltas(
            [(JobStatus.COMPLETED, 0, job.namespace) for job in reactivated],
            [(JobStatus.ACTIVE, 0, job.namespace) for job in reactivated],
        )
        self._statements.add_to_counters(self._conn, changes)
