"""A backfill, and how the results of runs change it."""

from collections.abc import Collection
from enum import StrEnum

from msgspec.structs import replace

from tocsin.domain.alerts.incident import Awaited
from tocsin.domain.executions.model import ErrorKind, Execution, Reason, State
from tocsin.domain.executions.run_context import NO_CONTEXT, Starter
from tocsin.domain.instant import Millis
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reruns import Consent
from tocsin.domain.periods.series import Series, append_time, count_times, includes_time
from tocsin.domain.targets.description import one_line_cause
from tocsin.domain.value import Value

MAX_PERIODS = 20_000
"""The maximum number of scheduled times in a backfill's range."""

MAX_FAILURES_IN_A_ROW = 10
MAX_FAILURES = 100
"""A backfill stops at either number of failed runs."""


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
    RESTORE = "restore"

    @property
    def description(self) -> str:
        """The words that follow "waiting for"."""
        return {
            Wait.PAUSED: "the job to be resumed",
            Wait.OTHER_RUN: "another run of the job to end",
            Wait.SCHEDULED_RUN: "a gap between scheduled runs, which would replace it",
            Wait.POOL: "a slot in the pool that no scheduled run needs",
            Wait.PARENT: "a parent",
            Wait.RESTORE: "a person to resume it after a restore",
        }[self]


class Failure(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A period whose backfill run did not succeed."""

    fire_time: Millis
    execution_id: str
    error: str
    trigger_id: str = ""
    variant: str = ""
    reported: bool = False
    """Whether the job's own incident reports it, or a person has stopped a triggered chain."""
    awaited: tuple[Awaited, ...] = ()
    """The parents that ``error`` names."""

    @property
    def key(self) -> PeriodKey:
        """The period's key."""
        return PeriodKey(self.fire_time, self.trigger_id, self.variant)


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
    """Whether periods that were done or waived run too."""
    repeat_uncertain: bool = False
    """Whether uncertain periods run too, which ``all`` implies."""
    repair: bool = False
    """Whether it is part of a repair."""
    is_trigger: bool = False
    """Whether it stands for the trigger of a chain, whose caller is told what stays blocked."""
    selected: bool = False
    """Whether a person chose its periods, which then run even if they need a check."""
    params: dict[str, str] | None = None
    variant: str = ""
    """That of its periods, if the parameters differ from the job's defaults."""
    upstream: tuple[str, ...] = ()
    """The ids of the parents' backfills that this one follows."""
    downstream: tuple[str, ...] = ()
    """The names of the jobs whose backfills follow this one, directly or not."""
    downstream_ids: tuple[str, ...] = ()
    """The ids of those backfills."""
    for_children: bool = False
    """Whether children accept its runs: it was requested with them, or with default parameters."""
    created_at: Millis
    created_by: str
    started_by: Starter | None = None
    """Whom its runs name."""
    state: BackfillState = BackfillState.RUNNING
    periods: tuple[Series, ...] = ()
    """The periods that remain, including the running one. Edits of the job do not change them."""
    others: tuple[PeriodKey, ...] = ()
    """Likewise, in order, a repair's triggered and custom periods."""
    succeeded: int = 0
    failed: int = 0
    left_out: int = 0
    """The periods of the range that get no run."""
    uncertain: int = 0
    """Those of them that may have succeeded."""
    blocked: tuple[Series, ...] = ()
    """The periods that did not run, because a parent had not done them."""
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
    interval: Millis = 0
    """The least time between the starts of two runs, up to a minute."""
    not_before: Millis | None = None
    """The earliest start of the next run, at most a minute ahead."""
    finished_at: Millis | None = None
    dismissed: bool = False
    """Whether a user has given up the failed periods."""
    restored: bool = False
    """Whether it waits for a person, because it may have gone on after a restored backup."""

    @property
    def noun(self) -> str:
        """What the person who has started it calls it."""
        return "repair" if self.repair else "triggered chain" if self.is_trigger else "backfill"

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
        return count_times(self.periods) + len(self.others)

    @property
    def total(self) -> int:
        """The number of periods that it has run, given up, or has yet to decide about."""
        return self.succeeded + self.failed + count_times(self.blocked) + self.remaining

    @property
    def next_key(self) -> PeriodKey | None:
        """The oldest period without a result."""
        regular = [PeriodKey(first, variant=self.variant) for first, _, _ in self.periods[:1]]
        return min([*regular, *self.others[:1]], default=None)

    @property
    def next_period(self) -> Millis | None:
        """The time of that period."""
        return None if (key := self.next_key) is None else key.time

    @property
    def consent(self) -> Consent:
        """What its request runs besides periods that are not done."""
        return Consent(
            self.created_at,
            settled=self.all,
            uncertain=self.all or self.repeat_uncertain or self.selected,
            unknown=self.all or self.selected,
            in_doubt=self.selected or not self.repair,
            later_doubts=not self.repair,
        )

    @property
    def awaits_parents(self) -> bool:
        """Whether its periods start only when the job's parents have done them."""
        return self.repair or bool(self.upstream)

    def will_run(self, key: PeriodKey) -> bool:
        """Whether a period is among those of a repair that have no result."""
        return includes_time(self.periods, key.time) if key.is_regular else key in self.others


def fails_job(run: Execution) -> bool:
    """Whether a backfill's run is reported in its job's incident, and not in the backfill's.

    That is so for the failures of a repair and of a chain's trigger, which people do not know as
    backfills.
    """
    context = run.context or NO_CONTEXT
    return run.state is State.FAILED and (context.repair or context.chain_trigger)


def apply_result(backfill: Backfill, run: Execution) -> Backfill:
    """Account for the end of a backfill's run."""
    now, key = run.finished_at or run.due, backfill.next_key
    backfill = replace(backfill, execution_id=None, progress_at=now, check_at=now)
    may_have_worked = bool(run.attempts) and run.attempts[-1].error_kind is ErrorKind.LOST
    was_stopped = run.reason in {Reason.PAUSED, Reason.DELETED, Reason.SUPERSEDED}
    if key is None or (was_stopped and not may_have_worked):
        return backfill  # The period is checked again.
    if run.reason is Reason.REPLACED and backfill.last_chance != key.time:
        return replace(backfill, last_chance=key.time)
    if run.state is State.SUCCEEDED:
        backfill = replace(backfill, succeeded=backfill.succeeded + 1, failed_in_a_row=0)
    else:
        is_known = fails_job(run) or (backfill.is_trigger and run.reason is Reason.REQUESTED)
        backfill = replace(
            add_failure(backfill, run.id, _describe_failure(run), reported=is_known),
            failed=backfill.failed + 1,
            failed_in_a_row=backfill.failed_in_a_row + 1,
        )
    return _take_next(backfill, now)


def add_failure(
    backfill: Backfill,
    execution_id: str,
    error: str,
    *,
    reported: bool = False,
    awaited: tuple[Awaited, ...] = (),
) -> Backfill:
    """Report the next period as failed, until it has been done."""
    if (key := backfill.next_key) is None or len(backfill.failures) >= MAX_FAILURES:
        return backfill
    failure = Failure(
        fire_time=key.time,
        trigger_id=key.trigger_id,
        variant=key.variant,
        execution_id=execution_id,
        error=error[:200],
        reported=reported,
        awaited=awaited,
    )
    return replace(backfill, failures=(*backfill.failures, failure))


def clear_failures(backfill: Backfill, done: Collection[PeriodKey]) -> Backfill:
    """Forget the failures of periods that have been done since."""
    failures = tuple(failure for failure in backfill.failures if failure.key not in done)
    return replace(backfill, failures=failures)


def leave_out_next(backfill: Backfill, now: Millis) -> Backfill:
    """Pass over the next period, which needs no run."""
    return _take_next(replace(backfill, left_out=backfill.left_out + 1), now)


def count_next_as_done(backfill: Backfill, now: Millis) -> Backfill:
    """Pass over the next period, which another run has done since the request."""
    return _take_next(replace(backfill, succeeded=backfill.succeeded + 1), now)


def block_next(backfill: Backfill, now: Millis) -> Backfill:
    """Give up the next period, which a parent has not done."""
    blocked = append_time(backfill.blocked, backfill.next_period or 0)
    return _take_next(replace(backfill, blocked=blocked), now)


def _take_next(backfill: Backfill, now: Millis) -> Backfill:
    if backfill.others and backfill.next_key == backfill.others[0]:
        backfill = replace(backfill, others=backfill.others[1:])
    else:
        first, step, count = backfill.periods[0]
        rest = ((first + step, step, count - 1),) if count > 1 else ()
        backfill = replace(backfill, periods=(*rest, *backfill.periods[1:]))
    return end_if_done(replace(backfill, progress_at=now, check_at=now, waiting_for=None), now)


def end_if_done(backfill: Backfill, now: Millis) -> Backfill:
    """End a backfill that has no periods left, or too many failures."""
    hopeless = backfill.failed_in_a_row >= MAX_FAILURES_IN_A_ROW or backfill.failed >= MAX_FAILURES
    if backfill.remaining and not hopeless:
        return backfill
    incomplete = backfill.failed or backfill.blocked or backfill.uncertain
    return _end(backfill, BackfillState.FAILED if incomplete else BackfillState.SUCCEEDED, now)


def hold_after_restore(backfill: Backfill) -> Backfill:
    """Keep a running backfill from starting a run until a person resumes it."""
    return replace(backfill, restored=True, waiting_for=Wait.RESTORE)


def resume(backfill: Backfill, now: Millis) -> Backfill:
    """Let a backfill go on that ``hold_after_restore`` has stopped."""
    return replace(backfill, restored=False, waiting_for=None, progress_at=now, check_at=now)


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
        return error
    return run.state.value if run.reason is None else f"{run.state.value} ({run.reason.value})"
