"""What a backfill does about its next period: run it, wait, leave it out, or give it up."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.backfills.model import (
    Backfill,
    Wait,
    add_failure,
    block_next,
    count_next_as_done,
    leave_out_next,
)
from tocsin.domain.dependencies.model import ParentWait, as_awaited
from tocsin.domain.dependencies.waits import describe_blockade
from tocsin.domain.executions.model import (
    Execution,
    Reason,
    State,
    TriggerKind,
    close_execution,
)
from tocsin.domain.executions.run_context import NO_CONTEXT, update_context, with_nominal_time
from tocsin.domain.executions.since_windows import period_start
from tocsin.domain.instant import MAX_INSTANT, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.periods.parents import (
    CheckedNeed,
    NeedStatus,
    check_needs_of_date,
    check_needs_of_period,
    is_stuck,
)
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.repeats import repeat_context
from tocsin.domain.periods.reruns import (
    ExclusionReason,
    build_rerun,
    find_exclusion_reason,
    join_period,
)
from tocsin.domain.periods.starts import find_schedule_at, was_scheduled
from tocsin.domain.periods.state import Cause, Period, PeriodState


class Turn(NamedTuple):
    """The decision about one period. Unless it waits or runs, the backfill has moved on."""

    backfill: Backfill
    run: Execution | None = None
    """The run to start, or the finished record of a period that its parents keep from running."""
    wait: Wait | None = None


def take_turn(
    reader: PeriodReader, backfill: Backfill, job: Job, parents: Sequence[Backfill]
) -> Turn:
    """Decide about the next period by its present state. ``parents`` are the followed backfills."""
    now, key = reader.now, backfill.next_key
    assert key is not None  # noqa: S101  # it is running
    period = reader.load_periods(job, [key])[key]
    checked = [_heed_rerun(one, parents) for one in _check_needs(reader, backfill, job, period)]
    if _is_ahead(key.time, checked, parents):
        return _wait(backfill, Wait.PARENT, now)
    unmet = [check for check in checked if check.status is not NeedStatus.MET]
    is_unneeded = any(check.status is NeedStatus.NOT_NEEDED for check in unmet)
    stuck = [] if is_unneeded else [check for check in unmet if is_stuck(reader, check)]
    exclusion = find_exclusion_reason(period, backfill.consent)
    if exclusion is ExclusionReason.IN_PROGRESS:
        if stuck and period.awaits_parents:  # Its own run goes on waiting, and alerts.
            return Turn(block_next(backfill, now))
        return _wait(backfill, Wait.OTHER_RUN, now)
    if exclusion is ExclusionReason.UNCERTAIN:
        return Turn(leave_out_next(replace(backfill, uncertain=backfill.uncertain + 1), now))
    if _needs_no_run(backfill, period, exclusion, checked):
        # A repair's success may release the waiting run of a child, which then does the work.
        is_repaired = backfill.repair and period.state is PeriodState.DONE and not period.is_marked
        return Turn((count_next_as_done if is_repaired else leave_out_next)(backfill, now))
    if unmet and not (stuck or is_unneeded):
        return _wait(backfill, Wait.PARENT, now)
    if period.reason is Cause.NOT_STARTED or (not period.runs and key in backfill.others[:1]):
        return Turn((block_next if stuck else leave_out_next)(backfill, now))  # Nothing to repeat.
    run = _build_run(reader, backfill, job, period, checked)
    run = join_period(run, period, job, reader.list_past_schedules(job))
    if is_unneeded:
        record = close_execution(run, State.SKIPPED, Reason.NOT_NEEDED, now)
        return Turn(leave_out_next(backfill, now), record)
    return _give_up(backfill, run, stuck, parents, now) if stuck else Turn(backfill, run)


def _check_needs(
    reader: PeriodReader, backfill: Backfill, job: Job, period: Period
) -> list[CheckedNeed]:
    """A job's own backfill ignores parents, but a standby does not repeat its monitor's work."""
    if backfill.awaits_parents:
        check = check_needs_of_period if backfill.repair else check_needs_of_date
        return check(reader, job, period)
    is_standby = any(parent.standby for parent in job.spec.after)
    if not is_standby or backfill.all or backfill.variant or period.key.time < job.created_at:
        return []
    checked = check_needs_of_period(reader, job, period)
    return [
        check for check in checked if check.need.standby and check.status is NeedStatus.NOT_NEEDED
    ]


def _heed_rerun(check: CheckedNeed, parents: Sequence[Backfill]) -> CheckedNeed:
    """Block a need whose rerun was stopped, which leaves the period done by its earlier success."""
    has_failed = any(
        failure.fire_time == check.need.period and parent.job_id == check.need.id and parent.all
        for parent in parents
        for failure in parent.failures
    )
    return check._replace(status=NeedStatus.BLOCKED) if has_failed else check


def _wait(backfill: Backfill, wait: Wait, now: Millis) -> Turn:
    """Wait for other work. That is no stall, because such work alerts if it is overdue."""
    return Turn(replace(backfill, progress_at=now), wait=wait)


def _is_ahead(time: Millis, checked: Sequence[CheckedNeed], parents: Sequence[Backfill]) -> bool:
    """Whether a followed backfill has yet to run what a period needs."""
    last = max([time, *map(_last_useful_time, checked)])
    return any(parent.running and (parent.next_period or 0) <= last for parent in parents)


def _last_useful_time(check: CheckedNeed) -> Millis:
    """Return the last of a parent's periods whose run can meet a need; a later window can."""
    parent = check.parent.subject
    has_windows = isinstance(parent, Job) and parent.spec.target.uses_since
    takes_later = check.need.since is not None and check.status is not NeedStatus.MET
    if takes_later or (check.status is NeedStatus.BLOCKED and has_windows):
        return MAX_INSTANT
    return check.need.period or 0


def _needs_no_run(
    backfill: Backfill,
    period: Period,
    exclusion: ExclusionReason | None,
    checked: Sequence[CheckedNeed],
) -> bool:
    if period.state is not PeriodState.DONE or (success := period.decided_by) is None:
        # An edit of the schedule does not change the periods of a backfill that is under way.
        return exclusion is not None and period.reason is not Cause.SCHEDULE_CHANGED
    if backfill.variant and backfill.for_children and not success.counts_for_children:
        return False
    if not backfill.all:
        return True
    # A repeat is needless only if the success began after the request and the parents' repeats.
    results = (check.period.decided_by for check in checked if check.period)
    ends = [(run.finished_at or MAX_INSTANT) for run in results if run]
    return success.due > backfill.created_at and all(success.due >= end for end in ends)


def _give_up(
    backfill: Backfill,
    run: Execution,
    stuck: Sequence[CheckedNeed],
    parents: Sequence[Backfill],
    now: Millis,
) -> Turn:
    is_reported = backfill.is_trigger or any(parent.failed or parent.blocked for parent in parents)
    if not is_reported:
        needs = [check.need for check in stuck]
        error = describe_blockade(needs)
        backfill = add_failure(backfill, run.id, error, awaited=as_awaited(needs))
    return Turn(
        block_next(backfill, now), close_execution(run, State.SKIPPED, Reason.UPSTREAM, now)
    )


def find_repair_params(job: Job, period: Period) -> dict[str, str]:
    """Return the parameters that a repair sends for a period."""
    before = period.runs[0].context if period.runs else None
    return with_defaults(job.spec.params, (before or NO_CONTEXT).params)


def _build_run(
    reader: PeriodReader,
    backfill: Backfill,
    job: Job,
    period: Period,
    checked: Sequence[CheckedNeed],
) -> Execution:
    now, key = reader.now, period.key
    before = reader.load_execution(period.runs[0].id) if backfill.repair and period.runs else None
    if before is None:
        context = update_context(
            with_nominal_time(None, job.spec.schedule, key.time),
            params=backfill.params,
            partial=bool(backfill.variant),
            variant=backfill.variant,
            for_children=backfill.for_children,
            origin=period.origin,
        )
    else:
        context = repeat_context(job, before, period)
        if not before.is_custom:  # Its window would include those of the periods before it.
            context = update_context(context, since=None)
    if checked:
        wait = ParentWait(since=now, until=now, needs=tuple(check.need for check in checked))
        context = update_context(context, wait=wait)
    if job.spec.target.uses_since and not backfill.repair:
        past = reader.list_past_schedules(job)
        was_due = period.runs or (key.time >= job.created_at and was_scheduled(job, past, key.time))
        if period.state is PeriodState.DONE or backfill.variant or not was_due:
            schedule = find_schedule_at(job, past, backfill.created_at)
            context = update_context(context, period_start=period_start(schedule, key.time))
    salt = f"{backfill.id}:{key.time}:{job.version}{key.trigger_id}{key.variant}"
    continues = backfill.selected or (backfill.is_trigger and not backfill.upstream)
    repeats_successes = backfill.all and not continues
    done_runners = () if repeats_successes else period.done_runners
    context = update_context(
        context,
        repair=backfill.repair,
        chain_trigger=backfill.is_trigger,
        done_runners=done_runners,
        started_by=backfill.started_by,
    )
    return build_rerun(
        job, period, before, trigger=TriggerKind.BACKFILL, context=context, salt=salt, now=now
    )
