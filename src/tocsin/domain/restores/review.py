"""Which work a restore gives the status Check, because it may have been done after the backup."""

from collections.abc import Container, Iterator
from itertools import groupby
from typing import NamedTuple

from tocsin.domain.claims.misfire_and_overlap import MAX_FIRES_PER_PLAN, skipped_execution
from tocsin.domain.deferred.attempts import DeferredAttempt, Phase
from tocsin.domain.dependencies.graph import is_started_by_first_parent
from tocsin.domain.dependencies.waits import run_after
from tocsin.domain.executions.model import Execution, Reason, State, TriggerKind, close_execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import DeliveryMode, Job, JobStatus, Track
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import find_track, tracks_schedule
from tocsin.domain.restores.model import Restore

MAX_FOLLOWERS = 1_000


class Protection(NamedTuple):
    """Which of a job's runs a restore must not repeat."""

    scheduled: bool = False
    triggered: bool = False
    backfills: bool = False

    def covers(self, job: Job, trigger: TriggerKind) -> bool:
        """Whether the runs with this origin are among them."""
        if trigger is TriggerKind.BACKFILL:
            return self.backfills
        is_scheduled = trigger is TriggerKind.SCHEDULE and not job.spec.schedule.is_on_demand
        return self.scheduled if is_scheduled else self.triggered


def find_protection(reader: PeriodReader, restore: Restore, job: Job) -> Protection:
    """Protect never-repeat and tracked jobs.

    A job whose success would start a protected one is protected as well.
    """
    if job.status in {JobStatus.DELETED, JobStatus.CANCELLED}:
        return Protection()
    chain = [job, *list_followers(reader, job)]
    if any(member.spec.delivery is DeliveryMode.AT_MOST_ONCE for member in chain):
        return Protection(scheduled=True, triggered=True, backfills=True)
    is_tracked = any(find_track(reader, member) is Track.EVERY for member in chain)
    is_tracked = is_tracked or _is_lost_one_off(restore, job)
    scheduled = is_tracked if job.spec.schedule.is_once else tracks_schedule(reader, job)
    return Protection(scheduled=scheduled, triggered=is_tracked, backfills=True)


def _is_lost_one_off(restore: Restore, job: Job) -> bool:
    """Whether the original may have run a one-off job, such as a refund, whose run matters."""
    return (
        job.spec.schedule.is_once
        and job.spec.track is not Track.LATEST
        and job.created_at < restore.restored_at
        and job.spec.schedule.next_after(restore.restored_at) is None
    )


def list_followers(reader: PeriodReader, job: Job) -> list[Job]:
    """Return the jobs that a success of an unscheduled job starts, directly or through others."""
    chain = [job] if job.spec.schedule.is_on_demand else []
    for parent in chain:  # It grows, and ends because each job has only one first parent.
        chain += (
            child
            for child in reader.list_children(parent.id, MAX_FOLLOWERS)
            if is_started_by_first_parent(child) and reader.list_parents(child)[0].id == parent.id
        )
    return chain[1:]


def may_be_done(restore: Restore, run: Execution, attempt: DeferredAttempt | None) -> bool:
    """Whether an unfinished run must end, because it may have gone on after the backup.

    A run that was requested during the hold is new. One that a worker has begun gets until the
    release to report its result, or to show that it is still running.
    """
    if attempt is not None and attempt.phase in {Phase.RUNNING, Phase.CALLING}:
        is_alive = (attempt.heartbeat_at or 0) >= restore.restored_at
        return restore.released_at is not None and not is_alive
    return restore.is_first_review or run.fire_time < restore.restored_at


def list_lost_times(job: Job, first: Millis, until: Millis) -> tuple[list[Millis], Millis | None]:
    """Return a batch of the scheduled times from ``first`` that are due, and the time after it."""
    schedule, times = job.spec.schedule, list[Millis]()
    time: Millis | None = first
    while time and schedule.due(time, job.id) <= until and len(times) < MAX_FIRES_PER_PLAN:
        times.append(time)
        time = schedule.next_after(time)
    return times, time


def record_lost_times(
    job: Job, times: list[Millis], planned: Container[Millis], now: Millis
) -> Iterator[Execution]:
    """Build the skipped executions for those of the times that have none yet."""

    def find_reason(time: Millis) -> Reason | None:
        if time in planned:
            return None
        return Reason.REQUESTED if time == job.skipped_fire_at else Reason.RESTORED

    for reason, group in groupby(times, find_reason):
        if reason is not None:
            part = list(group)
            yield skipped_execution(job, part, job.spec.schedule.due(part[0], job.id), reason, now)


def record_follower(follower: Job, key: PeriodKey, origin: str, now: Millis) -> Execution:
    """Build the record that keeps a parent's mark or repair from starting a follower unchecked."""
    run = run_after(follower, key, origin, now)
    return close_execution(run, State.SKIPPED, Reason.RESTORED, now)


def needs_mark(job: Job, period: Period, *, is_listed: bool) -> bool:
    """Whether a period that no ended run accounts for may have been done after the backup.

    An entry on the list may have been repaired. A scheduled time of the hold has no run of this
    review if a pause or an edit came first.
    """
    if period.reason is Reason.RESTORED or period.is_marked:
        return False
    return period.is_undone or (not is_listed and period.was_never_due and _was_active(job, period))


def _was_active(job: Job, period: Period) -> bool:
    return job.created_at < period.key.time and not (
        job.is_paused and period.key.time > (job.paused_at or 0)
    )
