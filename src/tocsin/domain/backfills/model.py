"""A backfill, and how the results of runs change it."""

from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from typing import TypeAlias

from msgspec.structs import replace

from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.targets.description import one_line_cause
from tocsin.domain.value import Value

MAX_PERIODS = 20_000
"""The maximum number of scheduled times in a backfill's range."""

MAX_FAILURES_IN_A_ROW = 10
MAX_FAILURES = 100
"""A backfill stops at either number of failed runs."""

Series: TypeAlias = tuple[Millis, Millis, int]
"""Evenly spaced fire times: the first, the step and the count."""


class BackfillState(StrEnum):
    """The state of a backfill. All except running are final."""

    RUNNING = "running"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    CANCELLED = "cancelled"


class Wait(StrEnum):
    """Why a backfill does not start its next run."""

    PAUSED = "paused"
    OTHER_RUN = "other_run"
    SCHEDULED_RUN = "scheduled_run"
    POOL = "pool"
    PARENT = "parent"

    @property
    def description(self) -> str:
        """The words that follow "waiting for"."""
        return {
            Wait.PAUSED: "the job to be resumed",
            Wait.OTHER_RUN: "another run of the job to end",
            Wait.SCHEDULED_RUN: "a long enough gap between scheduled runs",
            Wait.POOL: "a slot in the pool that no scheduled run needs",
            Wait.PARENT: "the backfill of a parent",
        }[self]


class Failure(Value, frozen=True, kw_only=True):
    """A period whose backfill run did not succeed."""

    fire_time: Millis
    execution_id: str
    error: str


class Backfill(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A request to run past periods of a job, with its progress."""

    id: str
    job_id: str
    namespace: str
    job_version: int
    """The job's version at the request. A later pause holds the backfill."""
    first: Millis
    last: Millis
    """The first and last scheduled time in the range."""
    timezone: str
    all: bool = False
    """Whether periods that had succeeded run too."""
    params: dict[str, str] | None = None
    upstream: tuple[str, ...] = ()
    """The ids of the parents' backfills that this one follows."""
    downstream: tuple[str, ...] = ()
    """The names of the jobs whose backfills follow this one, directly or not."""
    for_children: bool = False
    """Whether children accept its runs: it was requested with them, or with default parameters."""
    created_at: Millis
    created_by: str
    state: BackfillState = BackfillState.RUNNING
    periods: tuple[Series, ...] = ()
    """The periods that remain, including the running one. Edits of the job do not change them."""
    succeeded: int = 0
    failed: int = 0
    left_out: int = 0
    """The periods of the range that another run covers."""
    blocked: tuple[Series, ...] = ()
    """The periods that did not run, because that of a parent's backfill had no success."""
    failed_in_a_row: int = 0
    failures: tuple[Failure, ...] = ()
    """The failed periods that have not succeeded since, oldest first."""
    execution_id: str | None = None
    """The unfinished run."""
    last_chance: Millis | None = None
    """The period that fails, instead of getting a new run, if overlap ``replace`` cancels it."""
    waiting_for: Wait | None = None
    progress_at: Millis
    """When a run last started or ended, or the job was last seen paused."""
    patience: Millis
    """For how long after ``progress_at`` the backfill does not count as stalled."""
    check_at: Millis | None
    """When to try to start the next run; ``None`` once the backfill has ended."""
    finished_at: Millis | None = None
    dismissed: bool = False
    """Whether a user has given up the failed periods."""

    @property
    def running(self) -> bool:
        """Whether the backfill has not ended."""
        return self.state is BackfillState.RUNNING

    @property
    def open(self) -> bool:
        """Whether the backfill is running, or has failures that someone must hear of."""
        return self.running or (bool(self.failures) and not self.dismissed)

    @property
    def remaining(self) -> int:
        """The number of periods without a result."""
        return count_periods(self.periods)

    @property
    def next_period(self) -> Millis | None:
        """The oldest period without a result."""
        return self.periods[0][0] if self.periods else None


def pack_periods(fire_times: Iterable[Millis]) -> tuple[Series, ...]:
    """Compress ascending fire times, because each run rewrites them."""
    packed: list[Series] = []
    for fire_time in fire_times:
        first, step, count = packed[-1] if packed else (0, 0, 0)
        if count == 1:
            packed[-1] = (first, fire_time - first, 2)
        elif count and fire_time == first + step * count:
            packed[-1] = (first, step, count + 1)
        else:
            packed.append((fire_time, 1, 1))
    return tuple(packed)


def count_periods(periods: Iterable[Series]) -> int:
    """Count compressed fire times."""
    return sum(count for _, _, count in periods)


def unpack_periods(periods: Iterable[Series]) -> Iterator[Millis]:
    """Yield the fire times that ``pack_periods`` has compressed."""
    for first, step, count in periods:
        yield from range(first, first + step * count, step)


def has_same_params(one: Mapping[str, str] | None, other: Mapping[str, str] | None) -> bool:
    """Whether two runs agree on the parameters that both have."""
    return all((other or {}).get(name, value) == value for name, value in (one or {}).items())


def apply_result(backfill: Backfill, run: Execution) -> Backfill:
    """Account for a finished execution of the job, whoever started it."""
    now = run.finished_at or run.due
    if run.id != backfill.execution_id:
        if backfill.running and backfill.for_children and not run.counts_for_children:
            return backfill  # The children still need a run of this period.
        params = None if run.context is None else run.context.params
        succeeded = run.state is State.SUCCEEDED and run.input is None
        covers = succeeded and has_same_params(params, backfill.params)
        return cover_periods(backfill, {run.logical_time}, now) if covers else backfill
    backfill = replace(backfill, execution_id=None, progress_at=now, check_at=now)
    may_have_worked = bool(run.attempts) and run.attempts[-1].error_kind is ErrorKind.LOST
    if run.reason in {Reason.PAUSED, Reason.DELETED} and not may_have_worked:
        return backfill  # After a pause, the period gets a new run.
    first, step, count = backfill.periods[0]
    if run.reason is Reason.REPLACED and backfill.last_chance != first:
        return replace(backfill, last_chance=first)
    rest = ((first + step, step, count - 1),) if count > 1 else ()
    backfill = replace(backfill, periods=(*rest, *backfill.periods[1:]))
    if run.state is State.SUCCEEDED:
        backfill = replace(backfill, succeeded=backfill.succeeded + 1, failed_in_a_row=0)
    else:
        failure = Failure(fire_time=first, execution_id=run.id, error=_describe_failure(run))
        backfill = replace(
            backfill,
            failed=backfill.failed + 1,
            failed_in_a_row=backfill.failed_in_a_row + 1,
            failures=(*backfill.failures, failure),
        )
    return end_if_done(backfill, now)


def cover_periods(backfill: Backfill, covered: set[Millis], now: Millis) -> Backfill:
    """Drop periods that other runs have done: they need no run, and are no failures any more."""
    failures = tuple(one for one in backfill.failures if one.fire_time not in covered)
    backfill = replace(backfill, failures=failures)
    if not backfill.running:
        return backfill
    if backfill.execution_id is not None:
        covered = covered - {backfill.next_period}
    if not covered.isdisjoint(unpack_periods(backfill.periods)):
        kept = [one for one in unpack_periods(backfill.periods) if one not in covered]
        left_out = backfill.left_out + backfill.remaining - len(kept)
        backfill = replace(backfill, periods=pack_periods(kept), left_out=left_out)
    return end_if_done(backfill, now)


def end_if_done(backfill: Backfill, now: Millis) -> Backfill:
    """End a backfill that has no periods left, or too many failures."""
    hopeless = backfill.failed_in_a_row >= MAX_FAILURES_IN_A_ROW or backfill.failed >= MAX_FAILURES
    if backfill.periods and not hopeless:
        return backfill
    incomplete = backfill.failed or backfill.blocked
    return _end(backfill, BackfillState.FAILED if incomplete else BackfillState.SUCCEEDED, now)


def cancel(backfill: Backfill, now: Millis) -> Backfill:
    """End a backfill if it is running, and give up its failed periods."""
    if backfill.running:
        backfill = _end(backfill, BackfillState.CANCELLED, now)
    return replace(backfill, dismissed=True)


def _end(backfill: Backfill, state: BackfillState, now: Millis) -> Backfill:
    return replace(
        backfill, state=state, finished_at=now, check_at=None, execution_id=None, waiting_for=None
    )


def _describe_failure(run: Execution) -> str:
    error = one_line_cause(run.attempts[-1].error) if run.attempts else None
    if run.state is State.FAILED and error:
        return error[:200]
    return run.state.value if run.reason is None else f"{run.state.value} ({run.reason.value})"
