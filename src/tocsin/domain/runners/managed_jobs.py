"""Transitions of the jobs that a runner maintains from its file."""

from dataclasses import replace

from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import HOUR, Millis
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.lifecycle import JobChange, JobDefinition, JobView, NewJob
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.schedule.previous_time import newest_at_or_before

BRIEF_RETIREMENT: Millis = HOUR
"""Up to this long, a retirement is treated like an outage. After a longer one, nobody expects the
job to run at once."""


def mark_managed(new: NewJob, runner: str, *, paused: bool) -> NewJob:
    """Return a new job as one that a runner's file defines."""
    job = replace(new.job, spec=replace(new.job.spec, managed_by=runner, paused_in_file=paused))
    if not paused:
        return NewJob(job=job, timer=new.timer)
    job = replace(job, status=JobStatus.PAUSED, paused_version=1, paused_at=job.created_at)
    return NewJob(job=job, timer=None)


def plan_edit(
    view: JobView,
    definition: JobDefinition,
    *,
    now: Millis,
    last_planned: Millis | None,
    wake: bool,
) -> JobChange | None:
    """Extend ``lifecycle.plan_edit`` by the file's pause. ``wake`` also ends a retirement."""
    old, retired = view.job.spec, view.job.status is JobStatus.RETIRED
    if retired and wake:
        edit = _plan_return(view, definition, now=now, last_planned=last_planned)
    else:
        if retired:
            if definition.name not in {None, view.job.name}:  # It is found by its runner's name.
                lifecycle.reject_retired(view.job)
            spec = replace(definition.spec, managed_by=old.managed_by, retired_at=old.retired_at)
            definition = replace(definition, spec=spec)
        edit = lifecycle.plan_edit(view, definition, now=now, last_planned=last_planned, wake=wake)
    return edit and _follow_file_pause(view, edit, now=now, last_planned=last_planned)


def _plan_return(
    view: JobView, definition: JobDefinition, *, now: Millis, last_planned: Millis | None
) -> JobChange | None:
    """Plan the edit that ends a retirement.

    The fire times of a brief one follow the misfire policy. Those of a long one, or of a schedule
    that has changed, are recorded as skipped.
    """
    old = view.job
    since = min(old.spec.retired_at or now, now)
    paused = old.is_paused and (old.paused_until is None or old.paused_until > now)
    after = max(since, last_planned or 0, (old.paused_until or 0) - 1)
    restored = replace(
        view,
        job=replace(old, status=JobStatus.PAUSED if paused else JobStatus.ACTIVE),
        next_fire_at=None if paused else old.spec.schedule.next_after(after),
    )
    skipped: tuple[Execution, ...] = ()
    # A retired job follows its parent's edits, so it already has the changed schedule.
    followed = old.spec.inherits_schedule and old.updated_at > since
    if now - since > BRIEF_RETIREMENT or followed or definition.spec.schedule != old.spec.schedule:
        skipped = _skip_gap(restored, now)
    if skipped:
        last_planned = now
        restored = replace(restored, next_fire_at=old.spec.schedule.next_after(now))
    edit = lifecycle.plan_edit(restored, definition, now=now, last_planned=last_planned, wake=True)
    return edit and replace(edit, closing=skipped)


def _skip_gap(view: JobView, now: Millis) -> tuple[Execution, ...]:
    """Record all overdue fire times, however many, as one skipped execution."""
    schedule, skipped = view.job.spec.schedule, lifecycle.skip_overdue(view, Reason.RETIRED, now)
    if not skipped or skipped[0].skipped_count is None:
        return skipped
    count, last = schedule.count(skipped[0].fire_time, now + 1), newest_at_or_before(schedule, now)
    return (replace(skipped[0], skipped_count=count, skipped_until=last),)


def _follow_file_pause(
    view: JobView, edit: JobChange, *, now: Millis, last_planned: Millis | None
) -> JobChange:
    """Extend an edit that changes ``paused`` in a runner's file, so that it pauses or resumes."""
    wanted = edit.job.spec.paused_in_file
    if wanted == view.job.spec.paused_in_file:
        return edit
    edited = lifecycle.view_after_change(view, edit, ())
    edited = replace(edited, job=replace(edit.job, version=view.job.version))
    if edit.job.status is not JobStatus.PAUSED:
        change = lifecycle.plan_new_pause(edited, now=now) if wanted else None
    elif wanted:
        change = lifecycle.plan_pause(edited, now=now)
    else:
        change = lifecycle.plan_resume(edited, now=now, last_planned=last_planned)
    return edit if change is None else replace(change, closing=edit.closing + change.closing)
