"""Loading of what a target kind needs to describe an attempt, for alerts and for the API."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select

from tocsin.domain.alerts.detection.job_signals import describe_signal
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.deferred.attempts import Phase, attempt_so_far
from tocsin.domain.executions.model import Attempt, Execution, State
from tocsin.domain.executions.terminal_output import plain_text
from tocsin.domain.executions.value_masks import describe_attempt
from tocsin.domain.jobs.model import Job
from tocsin.domain.targets.description import AttemptDescription
from tocsin.domain.targets.registry import UnknownTarget
from tocsin.store.sql.common.ids import id_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.deferred.rows import load_last_attempts
from tocsin.store.sql.executions.output import read_output_end
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.jobs.streaming import load_jobs

EXCERPT_CHUNKS = 3
"""The chunks of output that an excerpt is taken from, unless progress bars fill them."""

_BY_IDS = select(executions).where(executions.c.id.in_(bindparam("ids", expanding=True)))
_UNKNOWN = UnknownTarget({})
"""Describes the attempts of a job that was purged or is unreadable."""


def load_jobs_by_id(
    conn: Connection, statements: Statements, cache: JobCache, ids: Iterable[str]
) -> dict[str, Job]:
    """Load the current definitions of jobs, omitting those that are gone or unreadable."""
    rows = (row for part in id_chunks(ids) for row in statements.load_jobs(conn, part))
    return cache.decode_rows(rows)


class AttemptDescriber:
    """Describes the attempts of some executions, with one query for their jobs."""

    def __init__(self, conn: Connection, cache: JobCache, runs: Sequence[Execution]) -> None:
        self._conn = conn
        ids = (run.job_id for run in runs if run.attempts or run.deferred)
        self._jobs = load_jobs(conn, cache, ids)
        self._open = load_last_attempts(conn, (run.id for run in runs if run.deferred))

    def find_attempt(self, execution: Execution, number: int | None = None) -> Attempt | None:
        """Return an attempt by its number; by default the open one, or else the last."""
        if number is None and (current := self._open.get(execution.id)):
            return attempt_so_far(current)
        return next(
            (attempt for attempt in execution.attempts[::-1] if number in {None, attempt.number}),
            None,
        )

    def describe(
        self, execution: Execution, attempt: Attempt, *, with_output: bool
    ) -> AttemptDescription:
        """Have the job's kind of target describe an attempt."""
        job = self._jobs.get(execution.job_id)
        target, output = _UNKNOWN if job is None else job.spec.target, ""
        if with_output and target.deferral is not None:
            output = read_output_end(self._conn, execution.id, attempt.number, EXCERPT_CHUNKS)
            mostly_redrawn = 2 * len(plain_text(output)) < len(output)
            if mostly_redrawn or target.interleaves_output:
                output = read_output_end(self._conn, execution.id, attempt.number, None)
        described = describe_attempt(target, execution, attempt, output)
        current = self._open.get(execution.id)
        if current and current.number == attempt.number and current.phase is Phase.WAITING:
            return replace(described, waiting_for=current.deferral.waits_for)
        return described

    def describe_latest(
        self, execution: Execution, *, with_output: bool
    ) -> AttemptDescription | None:
        """Describe an execution's open or last attempt, which may be older than its job's edit."""
        if (attempt := self.find_attempt(execution)) is None:
            return None
        described = self.describe(execution, attempt, with_output=with_output)
        job = self._jobs.get(execution.job_id)
        if job is not None and execution.state is State.PENDING:
            early = sum(attempt.is_early for attempt in execution.attempts)
            described = replace(described, max_attempts=job.spec.retry.max_attempts + early)
        # An attempt does not record the host that it called.
        if job is None or (job.spec.target.host and _may_be_edited(job, execution.job_version)):
            return replace(described, host=None)
        return described


def _may_be_edited(job: Job, since: int) -> bool:
    """Whether a job has changed since a version, other than by its current pause."""
    return job.version != since and not job.version == job.paused_version == since + 1


def describe_signals(conn: Connection, cache: JobCache, signals: Sequence[Signal]) -> list[Signal]:
    """Return the signals, each with the description of the attempt that it is about."""
    ids = id_chunks(signal.execution_id for signal in signals if signal.execution_id)
    rows = [row for part in ids for row in conn.execute(_BY_IDS, {"ids": part})]
    runs = {run.id: run for run in map(try_decode_execution, rows) if run is not None}
    describer = AttemptDescriber(conn, cache, list(runs.values()))

    def describe(signal: Signal) -> Signal:
        run = runs.get(signal.execution_id or "")
        if run is None or (signal.attempt is None and not run.deferred):
            return signal
        if (attempt := describer.find_attempt(run, signal.attempt)) is None:
            return signal
        return describe_signal(
            signal, run, attempt, describer.describe(run, attempt, with_output=True)
        )

    return [describe(signal) for signal in signals]
