"""Warnings about the periods that a user's action repeats, cancels or leaves undone."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

from tocsin.domain.errors import Conflict
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import Job, JobStatus, Track
from tocsin.domain.periods.descriptions import format_period
from tocsin.domain.periods.effects import Effect
from tocsin.domain.periods.identity import period_key
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, PeriodState
from tocsin.domain.periods.tracking import Entry, find_latest_period, find_track
from tocsin.domain.schedule.zones import format_local_time

REPEATS_WORK = "repeats_work"
"""The code of the error for a request with ``refuse_repeat`` that may do work twice."""


def warn_of_repeats(
    entries: Sequence[Entry], *, refuse: bool, is_single: bool = False
) -> list[str]:
    """Warn of those periods of a request that are done, may be done, or have an unfinished run.

    With ``refuse``, raises ``Conflict`` instead, so that a client can ask its user first.
    ``is_single`` is for a request that starts one run of a job that the user has named.
    """
    repeats = [(entry, risk) for entry in entries if (risk := _describe_risk(entry.period))]
    if not repeats:
        return []
    (job, period), risk = repeats[0]
    name = f"the period {format_period(job, period)}"
    warning = f"this run repeats {name}" if is_single else f"this repeats {name} of {job.name}"
    warning += f", which {risk}"
    if more := len(repeats) - 1:
        warning += f", and {more:,} more such {'period' if more == 1 else 'periods'}"
    if refuse:
        raise Conflict(warning, code=REPEATS_WORK)
    return [warning]


def _describe_risk(period: Period) -> str | None:
    if period.state is PeriodState.DONE:
        return "is done"
    if period.may_be_done:
        return "may be done"
    return "has an unfinished run" if period.reason is Cause.RUNNING else None


def warn_of_trigger(
    reader: PeriodReader, job: Job, run: Execution, *, refuse_repeat: bool
) -> list[str]:
    """Warn if a trigger repeats a period, or will not count for a latest period that is not done.

    ``run`` must not be stored yet. Raises like ``warn_of_repeats``.
    """
    if run.original_fire_time is not None:
        (period,) = reader.load_periods(job, [period_key(job.spec, run)]).values()
        return warn_of_repeats([Entry(job, period)], refuse=refuse_repeat, is_single=True)
    if run.is_custom:
        return []
    if job.spec.schedule.is_on_demand or job.spec.target.uses_since:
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


def find_dropped(ended: Sequence[Execution], now: Millis) -> set[Millis]:
    """Return the period times of the runs that a change has ``ended``, leaving out future runs."""
    return {run.logical_time for run in ended if run.fire_time <= now}


def warn_of_change(
    before: JobView, job: Job, effect: Effect, dropped: Collection[Millis]
) -> list[str]:
    """Warn about the runs that a change of a job drops, skips, repeats or leaves undone.

    ``effect`` comes from ``find_effect``, and ``dropped`` from ``find_dropped``.
    """
    found = []
    with suppress(ValueError):  # An unknown time zone must not fail a stored change.
        if dropped and job.status is not JobStatus.CANCELLED:
            found.append(f"this drops {_name(job, dropped)}, which had not run yet")
        skipped, last = job.skipped_fire_at, before.last_execution
        is_new_skip = skipped != before.job.skipped_fire_at and skipped not in effect.held
        if skipped and is_new_skip and last is not None and last.live:
            found.append(
                f"this skips {_name(job, [skipped])}, but not the unfinished run for "
                f"{_format(job, last.logical_time)}, which you can cancel"
            )
        found += _describe_effect(before.job, job, effect)
    return found


def warn_of_namesake(reader: PeriodReader, job: Job, wanted: Sequence[Period]) -> list[str]:
    """Warn if a backfill reaches back before the job's creation and a deleted job had its name."""
    early = [period.key.time for period in wanted if period.reason is Cause.BEFORE_CREATION]
    if not early or not reader.has_deleted_namesake(job):
        return []
    return [f"a deleted job was also named {job.name}, and may have done {_name(job, early)}"]


def warn_of_uncertain(count: int) -> list[str]:
    """Warn that a retry or a backfill leaves out uncertain periods."""
    if not count:
        return []
    periods, them = ("period", "it") if count == 1 else ("periods", "them")
    return [
        f"this leaves out {count:,} uncertain {periods}, which may have succeeded; to run {them} "
        "again, use the option repeat_uncertain (--repeat-uncertain)"
    ]


def _describe_effect(old: Job, job: Job, effect: Effect) -> Iterator[str]:
    if effect.repeat:
        # Each time is shown in its schedule's zone, where it has the date that the job sends.
        was, again = _format(old, effect.repeat[0]), _format(job, effect.repeat[1])
        outcome, choice = f"and runs again at {again}", ""
        if effect.held:
            held = " or ".join(_format(job, time) for time in effect.held)
            outcome = f"and must never repeat a call, so it will not run at {held} by itself"
            choice = f"; to let it start, use `tocsin jobs unskip {job.name}`"
        yield (
            f"the job was due {effect.span} at {was}, {outcome}; to skip that run after this "
            f"change, use `tocsin jobs mark {job.name} skipped {again} --downstream`{choice}"
        )
    for lost in (_format(job, time) for time in effect.lost):
        yield f"the job loses a run {effect.span}, because {lost} has passed" + (
            f"; to run it after this change, use `tocsin jobs repair {job.name} --period {lost}`"
            * (not job.spec.target.uses_since)  # Its next window includes that time.
        )
    if count := effect.entries:
        work = f"{count:,} undone {'period' if count == 1 else 'periods'}"
        if job.status is JobStatus.DELETED:
            yield f"this forgets {work}"
        else:
            yield f"the job has {work} to repair or mark; see 'tocsin undone {job.name}'"


def _name(job: Job, times: Collection[Millis]) -> str:
    earlier = len(set(times)) - 1
    return f"the period {_format(job, max(times))}" + (f" and {earlier:,} more" if earlier else "")


def _format(job: Job, time: Millis) -> str:
    return format_local_time(time, job.spec.schedule.timezone)
