"""Warnings about the periods that a user's action repeats, cancels or leaves undone."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from tocsin.domain.deferred.attempts import describe_drained
from tocsin.domain.dependencies.graph import is_started_by_first_parent
from tocsin.domain.errors import Conflict
from tocsin.domain.executions.declared_outputs import format_outputs
from tocsin.domain.executions.model import Execution, Reason, TriggerKind
from tocsin.domain.executions.waiting_retries import keeps_delays, start_retry_early
from tocsin.domain.instant import MAX_INSTANT, SECOND, Millis
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import Job, JobStatus, Track
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.descriptions import format_period
from tocsin.domain.periods.effects import Effect, overtakes_schedule
from tocsin.domain.periods.identity import PeriodKey, period_key
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.refusals import (
    REPEATS_WORK,
    OnRepeat,
    as_tracked,
    refuses_repeats,
    refuses_trigger,
    warn_or_refuse,
)
from tocsin.domain.periods.same_work import ENDED, find_pending_time, find_repeated
from tocsin.domain.periods.state import Cause, Period, PeriodState
from tocsin.domain.periods.tracking import Entry, find_latest_period, find_track
from tocsin.domain.runners.command_runs import list_drained
from tocsin.domain.schedule.zones import describe_time, format_local_time
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.wording.phrases import count_noun, list_names


class DroppedRun(NamedTuple):
    """The period time of a waiting run that a change has ended."""

    time: Millis
    was_attempted: bool


def warn_of_repeats(
    reader: PeriodReader, entries: Sequence[Entry], *, on_repeat: OnRepeat, is_single: bool = False
) -> list[str]:
    """Warn of those periods of a request whose work may be done, or is about to be.

    Raises ``Conflict`` instead if the request or one of those periods' jobs refuses that.
    ``is_single`` is for a request that starts one run of a job that the user has named.
    """
    starting: dict[str, set[PeriodKey]] = defaultdict(set)
    repeats = []
    for job, period in entries:
        if other := find_repeated(reader, job, period, starting=starting[job.id]):
            is_twice = other.key in starting[job.id] and not other.may_be_done
            risk = "this starts too" if is_twice else _describe_risk(job, other, period.key)
            repeats.append((job, other, risk))
        starting[job.id].add(period.key)
    if not repeats:
        return []
    job, other, risk = max(repeats, key=lambda repeat: refuses_repeats(repeat[0]))
    name = f"the period {format_period(job, other)}"
    warning = f"this run repeats {name}" if is_single else f"this repeats {name} of {job.name}"
    warning += f", which {risk}"
    if more := len(repeats) - 1:
        warning += f", and {count_noun(more, 'more such period')}"
    return warn_or_refuse(warning, on_repeat, is_strict=refuses_repeats(job))


def _describe_risk(job: Job, period: Period, started: PeriodKey | None = None) -> str:
    if period.overtaken_at is not None:
        return "a later run with other parameters has replaced on all hosts"
    if hosts := period.repeated_runners:
        return f"has succeeded on {list_names(hosts[:5], len(hosts[5:]))}, and begins again there"
    if period.state is not PeriodState.IN_PROGRESS:
        return "is done" if period.state is PeriodState.DONE else "may be done"
    if (run := period.decided_by) is None or period.reason is Cause.EXPECTED:
        return "is still to run"
    if period.key != started and run.waits_for_pool:
        return f"has a run that will call when the pool {job.spec.pool} has room"
    if period.key != started and run.attempts and run.available_at and not run.deferred:
        return f"has a run that will call again by {_format(job, run.available_at)}"
    return "has an unfinished run"


def warn_of_trigger(
    reader: PeriodReader, job: Job, run: Execution, *, on_repeat: OnRepeat
) -> list[str]:
    """Warn if a trigger repeats work, or will not count for a latest period that is not done.

    ``run`` must not be stored yet. Raises like ``warn_of_repeats``.
    """
    if run.original_fire_time is not None:
        (period,) = reader.load_periods(job, [period_key(job.spec, run)]).values()
        return warn_of_repeats(reader, [Entry(job, period)], on_repeat=on_repeat, is_single=True)
    if job.spec.schedule.is_on_demand or job.spec.target.uses_since:
        return []
    found, extra = [], _warn_of_extra_run(reader, job, run)
    judged = as_tracked(job) if on_repeat is OnRepeat.REFUSE else job
    if not run.is_custom and (other := find_repeated(reader, judged, run.fire_time)):
        name, risk = format_period(job, other), _describe_risk(job, other)
        warning = f"this run repeats the period {name}, which {risk}"
        # If an earlier period is undone, the trigger is probably for that, and not for the next.
        if other.reason is Cause.EXPECTED and not (job.is_paused or extra):
            warning += f"; if this does its work, use `tocsin jobs mark {job.name} skipped next`"
        found = warn_or_refuse(warning, on_repeat, is_strict=refuses_trigger(job, run))
    return found + extra


def warn_of_waiting_retry(job: Job, run: Execution, now: Millis) -> str:
    """Say that a request has created no run, and when the retry of a waiting one comes."""
    if run.waits_for_pool:
        when = f"comes when the pool {job.spec.pool} has room"
    elif (retry_at := run.available_at or 0) > now + SECOND:
        when = f"comes at {_format(job, retry_at)}"
        if keeps_delays(job.spec) and start_retry_early(run, now):
            when += f"; to start it now, use `tocsin runs retry {run.id}`"
    else:
        when = "starts now"
    time = _format(job, run.logical_time)
    return f"no new run was created: the run for {time} was waiting for its retry, which {when}"


def _warn_of_extra_run(reader: PeriodReader, job: Job, run: Execution) -> list[str]:
    if job.spec.schedule.is_once and (time := find_pending_time(reader, job)):
        return _warn_of_early_trigger(job, run, time)
    if run.is_custom:
        return []
    latest = find_latest_period(reader, job)
    if latest is None or not (latest.is_undone or latest.awaits_parents):
        return []
    if find_track(reader, job) is Track.LATEST and not latest.awaits_parents:
        return []
    return [
        f"this run does not count for {_name(job, [latest.key.time])}; if it does that work, "
        "mark the period as done afterwards"
    ]


def _warn_of_early_trigger(job: Job, run: Execution, time: Millis) -> list[str]:
    skip = f"`tocsin jobs mark {job.name} skipped next`"
    if overtakes_schedule(job, run):
        return [
            f"the job must never repeat a call, so it will not run at {_format(job, time)} by "
            f"itself, and will then be listed as Check; if this run does the work, use {skip}; to "
            f"let it start, use `tocsin jobs unskip {job.name}`"
        ]
    return [f"the job runs again at {_format(job, time)}; to skip that run, use {skip}"]


def find_dropped(ended: Sequence[Execution], now: Millis) -> set[DroppedRun]:
    """Return the runs that a change has ``ended``, leaving out future ones.

    A backfill's run that a pause has ended is left out too, because the backfill repeats it.
    """
    due = (
        run
        for run in ended
        if run.fire_time <= now
        and (run.trigger, run.reason) != (TriggerKind.BACKFILL, Reason.PAUSED)
    )
    return {DroppedRun(run.logical_time, bool(run.attempts)) for run in due}


def warn_of_change(
    before: JobView, job: Job, effect: Effect, dropped: Collection[DroppedRun]
) -> list[str]:
    """Warn about the runs that a change of a job drops, skips, repeats or leaves undone.

    ``effect`` comes from ``find_effect``, and ``dropped`` from ``find_dropped``.
    """
    found: list[str] = []
    with suppress(ValueError):  # An unknown time zone must not fail a stored change.
        if job.status is not JobStatus.CANCELLED:
            found += _warn_of_dropped(job, dropped)
        is_revived = (before.job.status, job.status) == (JobStatus.CANCELLED, JobStatus.ACTIVE)
        if is_revived and (at := job.spec.schedule.at):
            found.append(
                f"the job was cancelled, and now runs at {_format(job, at)}; to cancel it again, "
                f"use `tocsin jobs cancel {job.name}`"
            )
        skipped, last = job.skipped_fire_at, before.last_execution
        is_new_skip = skipped not in (
            before.job.skipped_fire_at,
            effect.skipped,
            *effect.prevented,
            *effect.spared,
        )
        if skipped and is_new_skip and last is not None and last.live:
            found.append(
                f"this skips {_name(job, [skipped])}, but not the unfinished run for "
                f"{_format(job, last.logical_time)}, which you can cancel"
            )
        found += _describe_effect(before.job, job, effect)
    return found


def refuse_repeating_change(job: Job, effect: Effect) -> None:
    """Raise ``Conflict`` if the change that leads to ``job`` may have work done twice."""
    if effect.repeat:
        was, again = (_format(job, time) for time in effect.repeat)
        warning = f"the job was due {effect.span} at {was}, and would be due again at {again}"
    elif effect.called:
        warning = f"{_describe_call(job, effect.called)}, and would make another"
    else:
        return
    raise Conflict(warning, code=REPEATS_WORK)


def warn_of_staying_cancelled(job: Job, now: Millis) -> list[str]:
    """Warn that a cancelled job that was put again without a change will not run at its time."""
    with suppress(ValueError):  # An unknown time zone must not fail the request.
        if job.status is JobStatus.CANCELLED and (time := job.spec.schedule.next_after(now)):
            return [
                f"the job stays cancelled, and will not run at {_format(job, time)}; to bring it "
                f"back, set its schedule again with `tocsin jobs update {job.name}`"
            ]
    return []


def warn_of_longer_pause(reader: PeriodReader, job: Job, former_end: Millis) -> list[str]:
    """Warn if a pause that was to last until ``former_end`` now lists further times."""
    pauses = reader.list_pauses(job.id, MAX_INSTANT, MAX_INSTANT)
    if any(pause.owed and not pause.is_held for pause in pauses):
        with suppress(ValueError):  # An unknown time zone must not fail a stored change.
            first = job.spec.schedule.next_after(max(former_end - 1, reader.now))
            if first and first < (job.paused_until or MAX_INSTANT):
                return [
                    f"the times that this adds to the pause of {job.name}, from "
                    f"{_format(job, first)}, will be listed as undone work; if they are not "
                    "wanted, pause it with --times skipped"
                ]
    return []


def warn_of_unheld_work(job: Job) -> str:
    """Warn a caller who has reason to expect that a paused job's work runs afterwards."""
    return (
        f"the work in the pause of {job.name} will not run by itself; to hold it from now on, "
        f"use `tocsin jobs pause {job.name} --times run` with an --until within a day"
    )


def warn_of_namesake(reader: PeriodReader, job: Job, wanted: Sequence[Period]) -> list[str]:
    """Warn if a backfill reaches back before the job's creation and a deleted job had its name."""
    early = [period.key.time for period in wanted if period.reason is Cause.BEFORE_CREATION]
    if not early or not reader.has_deleted_namesake(job):
        return []
    return [f"a deleted job was also named {job.name}, and may have done {_name(job, early)}"]


def warn_of_missing_outputs(subject: Job | Monitor, mark: Mark) -> list[str]:
    """Warn if a period is marked as done without a value that its run would have given."""
    declared = subject.spec.outputs if isinstance(subject, Job) else ()
    missing = [name for name in declared if name not in mark.outputs]
    if mark.kind is not MarkKind.DONE or not missing:
        return []
    return [
        f"this gives no value for the output {', '.join(missing)} of {subject.name}, so a job that "
        "inherits it fails unless it has a default; to give one, use "
        f"`tocsin jobs mark {subject.name} done DATE {format_outputs(declared)}`"
    ]


def warn_of_drained_hosts(reader: PeriodReader, jobs: Iterable[Job]) -> list[str]:
    """Warn of the matching hosts that runs on all runners leave out."""
    return [
        f"{job.name} {describe_drained(names)}"
        for job in jobs
        if isinstance(target := job.spec.target, CommandTarget)
        and target.all_runners
        and (names := list_drained(reader.list_runners(job.namespace), target))
    ]


def warn_of_unstarted_children(job: Job, run: Execution, children: Sequence[Job]) -> list[str]:
    """Warn that a trigger does not start some of the jobs that run after the triggered one."""
    if not (names := sorted(child.name for child in children)):
        return []
    warning = f"this run does not start {list_names(names[:5], len(names[5:]))}"
    if job.spec.schedule.is_on_demand and not any(map(is_started_by_first_parent, children)):
        return [warning]
    date = "" if run.original_fire_time is None else f" --for {_as_argument(job, run.logical_time)}"
    command = f"tocsin jobs trigger {job.name}{date} --downstream"
    return [f"{warning}; to run the whole chain, use `{command}`"]


def warn_of_uncertain(count: int) -> list[str]:
    """Warn that a retry or a backfill leaves out uncertain periods."""
    if not count:
        return []
    periods, them = ("period", "it") if count == 1 else ("periods", "them")
    return [
        f"this leaves out {count:,} uncertain {periods}, which may have succeeded; to run {them} "
        "again, use the option repeat_uncertain (--repeat-uncertain)"
    ]


def warn_of_done(count: int) -> list[str]:
    """Warn that the retry of an incident leaves out work that a later run has done."""
    if not count:
        return []
    periods = count_noun(count, "period")
    return [f"this leaves out {periods} whose work a later run has done; see 'tocsin undone'"]


def _warn_of_dropped(job: Job, dropped: Collection[DroppedRun]) -> Iterator[str]:
    if times := [run.time for run in dropped if not run.was_attempted]:
        yield f"this drops {_name(job, times)}, which had not run yet"
    if times := [run.time for run in dropped if run.was_attempted]:
        yield (
            f"this drops the remaining retries of {_name(job, times)}, which had already been "
            "attempted"
        )


def _describe_effect(old: Job, job: Job, effect: Effect) -> Iterator[str]:
    if effect.repeat:
        # Each time is shown in its schedule's zone, where it has the date that the job sends.
        was, again = _format(old, effect.repeat[0]), _format(job, effect.repeat[1])
        argument = _as_argument(job, effect.repeat[1])
        outcome, choice = f"and runs again at {again}", ""
        if effect.prevented:
            prevented = " or ".join(_format(job, time) for time in effect.prevented)
            outcome = f"so it will not run at {prevented} by itself"
            choice = f"; to let it start, use `tocsin jobs unskip {job.name}`"
        yield (
            f"the job was due {effect.span} at {was}, {outcome}; to skip that run after this "
            f"change, use `tocsin jobs mark {job.name} skipped {argument} --downstream`{choice}"
        )
    if effect.unused:
        yield (
            f"the job has had its run {effect.span}, so it does not use the result of "
            f"{job.spec.after[0].name} for {_format(job, effect.unused)}; to use that too, run "
            f"`tocsin jobs trigger {job.name} --for {_as_argument(job, effect.unused)} "
            "--downstream` after that time"
        )
    if effect.late:
        late = _format(job, effect.late[0])
        yield f"the job has not run {effect.span}, so it now runs for {late}"
    if effect.second:
        period, time = effect.second
        was, again = _format(old, period.key.time), _format(job, time)
        risk = "; that does the undone work, so skip it if you repair or mark the earlier run"
        yield (
            f"the job was due {effect.span} at {was}, and runs again at {again}"
            + (risk if period.is_undone else "")
        )
    if effect.forgotten:
        yield (
            f"this forgets the skip of {_format(old, effect.forgotten)}; to skip a run of the new "
            f"schedule, use `tocsin jobs skip {job.name}`"
        )
    if effect.called:
        outcome = "this does not undo it" if job.status in ENDED else "will make another"
        yield f"{_describe_call(job, effect.called)}, and {outcome}"
    for lost in effect.lost:
        loss = f"the job loses a run {effect.span}, because {_format(job, lost)} has passed"
        if job.spec.target.uses_since:  # Its next window includes that time.
            yield loss
        else:
            command = f"tocsin jobs repair {job.name} --period {_as_argument(job, lost)}"
            yield f"{loss}; to run it after this change, use `{command}`"
    if count := effect.entries:
        work = count_noun(count, "undone period")
        if job.status is JobStatus.DELETED:
            yield f"this forgets {work}"
        else:
            yield f"the job has {work} to repair or mark; see 'tocsin undone {job.name}'"


def _describe_call(job: Job, time: Millis) -> str:
    return f"the job may have made its call at {_format(job, time)}"


def _name(job: Job, times: Collection[Millis]) -> str:
    earlier = len(set(times)) - 1
    return f"the period {_format(job, max(times))}" + (f" and {earlier:,} more" if earlier else "")


def _format(job: Job, time: Millis) -> str:
    return describe_time(time, job.spec.schedule.timezone)


def _as_argument(job: Job, time: Millis) -> str:
    return format_local_time(time, job.spec.schedule.timezone)
