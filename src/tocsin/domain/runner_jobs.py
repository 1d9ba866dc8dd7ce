"""Transitions of the jobs that a runner maintains from its file."""

from dataclasses import replace

from tocsin.domain import lifecycle
from tocsin.domain.instant import Millis
from tocsin.domain.job import JobStatus
from tocsin.domain.lifecycle import JobChange, JobView, NewJob


def mark_managed(new: NewJob, runner: str, *, paused: bool) -> NewJob:
    """Return a new job as one that a runner's file defines."""
    job = replace(new.job, spec=replace(new.job.spec, managed_by=runner, paused_in_file=paused))
    if not paused:
        return NewJob(job=job, timer=new.timer)
    job = replace(job, status=JobStatus.PAUSED, paused_version=1, paused_at=job.created_at)
    return NewJob(job=job, timer=None)


def follow_file_pause(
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
