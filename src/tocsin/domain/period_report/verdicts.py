"""What a report says about one period: its status, whether it was late, and why."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.state import Outage, find_outage_at
from tocsin.domain.period_report.model import LATE_AFTER, Note, Verdict, Why
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.state import Cause, Period, Status
from tocsin.domain.stats.counters import lateness
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.description import one_line_cause

_BY_PAUSE = frozenset({Reason.PAUSED, Cause.PAUSED_BY_RULE, Cause.NO_RUN})


class Circumstances(NamedTuple):
    """What explains a job's periods besides their own runs."""

    job: Job
    now: Millis
    outages: Sequence[Outage]
    pauses: Sequence[Pause]
    late_starts: Mapping[str, tuple[Millis, Millis]]
    """When each late success was due and when it started, by its id."""

    def find_pause(self, time: Millis) -> Pause | None:
        """Return the pause that a scheduled time fell into."""
        return next((pause for pause in self.pauses if pause.includes(time)), None)


def may_be_held_up(run: Execution) -> bool:
    """Whether a run was skipped as too late or started late, so that an outage may explain it."""
    return run.reason is Reason.MISFIRE or (lateness(run) or 0) > LATE_AFTER


def judge_period(period: Period, time: Millis, around: Circumstances) -> Verdict:
    """Return the verdict on a job's period, or on one like it at another ``time``."""
    status, reason, run = period.status, period.reason, period.decided_by
    if status is Status.DONE:
        return _judge_done(period, around)
    if status is Status.IN_PROGRESS:
        return _judge_unfinished(period, time, around)
    if reason in _BY_PAUSE:
        # A pause also ends the run that is waiting when it begins.
        pause = around.find_pause(time) or around.find_pause(((run and run.finished_at) or 0) + 1)
        if pause or reason is Reason.PAUSED:
            return Verdict(status, Why(Reason.PAUSED, pause))
    is_lost = period.was_dropped_by_outage or reason is Reason.RESTORED
    if is_lost and (outage := find_outage_at(around.outages, time)):
        return Verdict(status, Why(Note.OUTAGE, outage))
    error = one_line_cause(run.attempts[-1].error) if run and run.attempts else None
    return Verdict(status, Why(reason), detail=error or "")


def _judge_done(period: Period, around: Circumstances) -> Verdict:
    """Call a period late if it started over a minute after it was due, or needed a repair."""
    time, runs = period.key.time, period.runs
    success = next((run for run in reversed(runs) if run.state is State.SUCCEEDED), None)
    if success is None or success is not runs[-1] or _makes_up_for_time(success, period, around):
        kind = Note.REPAIRED if success else period.reason
        first = runs[-1] if runs and runs[-1] is not success else None
        stop = None
        if first is None or not first.attempts:
            stop = around.find_pause(time) or find_outage_at(around.outages, time)
        return Verdict(Status.DONE, Why(kind, stop))
    if (late := around.late_starts.get(success.id)) is None:
        return Verdict(Status.DONE)
    due, started_at = late
    outage = find_outage_at(around.outages, due)
    why = Why(Note.OUTAGE, outage) if outage and started_at >= outage.end else Why(Note.LATE)
    return Verdict(Status.DONE, why, started_at=started_at)


def _makes_up_for_time(run: Execution, period: Period, around: Circumstances) -> bool:
    """Whether a period's only run was asked for after a scheduled time that had none."""
    is_scheduled = period.key.is_regular and not around.job.spec.schedule.is_on_demand
    return is_scheduled and run.fire_time - period.key.time > LATE_AFTER


def _judge_unfinished(period: Period, time: Millis, around: Circumstances) -> Verdict:
    run = period.decided_by
    is_first = run is not None and run.original_fire_time is None
    due = run.due if run and is_first else time + around.job.spec.schedule.jitter
    if around.now - due <= LATE_AFTER and period.reason is not Cause.BLOCKED:
        return Verdict(Status.IN_PROGRESS)
    if period.reason is Cause.EXPECTED:
        return Verdict(Status.IN_PROGRESS, Why(Note.OVERDUE))
    outage = find_outage_at(around.outages, due)
    first = run and run.first_started_attempt
    is_delayed = outage and is_first and (not first or first.started_at >= outage.end)
    if is_delayed and period.reason is Cause.RUNNING:
        return Verdict(Status.IN_PROGRESS, Why(Note.OUTAGE, outage))
    is_pending = period.reason is Cause.RUNNING and run is not None and run.state is State.PENDING
    detail = ("waits for a retry" if first else "waits to start") if is_pending else ""
    if run and run.deferred and isinstance(around.job.spec.target, CommandTarget):
        detail = "running, or waits for a runner"
    return Verdict(Status.IN_PROGRESS, Why(period.reason), detail=detail)
