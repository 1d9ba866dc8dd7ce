"""The two ways in which a calendar would lose a job's work without anybody's choice.

A closed day drops a rare run, such as payday's. Or it moves a run onto another, so that the target
never gets its ``{{ period_date }}``. A new or changed job is refused for both, and a stored one
goes on.
"""

from collections.abc import Iterable
from dataclasses import replace

from tocsin.domain.calendars.model import format_day
from tocsin.domain.calendars.warnings import join_names
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job, JobSpec
from tocsin.domain.schedule.nominal_times import find_merged_day, is_weekly_or_rarer
from tocsin.domain.schedule.open_days import OpenDays


def require_no_lost_work(spec: JobSpec, now: Millis, previous: JobSpec | None = None) -> None:
    """Raise ``InvalidInput`` if a job would lose work to its calendar, unless it did before."""
    schedule, days = spec.schedule, spec.schedule.days
    if days is None or days.calendar is None:
        return
    is_kept = previous is not None and previous.schedule.has_times_of(schedule)
    if not is_kept and lacks_when_closed(spec):
        message = (
            "is required if a job with a calendar runs weekly or less often; give previous or next "
            "to move the run of a closed day, or skip to leave it out"
        )
        raise InvalidInput.of("schedule.when_closed", message, "required")
    if not _sends_period_date(spec) or (previous and is_kept and _sends_period_date(previous)):
        return
    if (day := find_merged_day(schedule, now // DAY)) is not None:
        message = (
            f"the run for {format_day(day)} would merge with another, so the target would never "
            "get that {{ period_date }}; run on every day without a calendar, use when_closed: "
            "skip, or send {{ since }} instead"
        )
        field = "after" if spec.inherits_schedule else "schedule.when_closed"
        raise InvalidInput.of(field, message, "conflict")


def lacks_when_closed(spec: JobSpec) -> bool:
    """Whether a job leaves out a ``when_closed`` that a new one would have to state."""
    days = spec.schedule.days
    if days is None or days.calendar is None or spec.inherits_schedule:
        return False
    is_chosen = days.states_when_closed or days.business_day is not None
    return not is_chosen and is_weekly_or_rarer(spec.schedule)


def warn_of_merged_runs(jobs: Iterable[Job], open_days: OpenDays, now: Millis) -> list[str]:
    """Name the jobs that never send some ``{{ period_date }}`` if their calendar has these days."""
    merged = []
    for job in sorted(jobs, key=lambda job: job.name):
        schedule = job.spec.schedule
        if schedule.days is not None and _sends_period_date(job.spec):
            edited = replace(schedule, days=replace(schedule.days, open_days=open_days))
            if (day := find_merged_day(edited, now // DAY)) is not None:
                merged.append(f"{job.name} ({format_day(day)})")
    if not merged:
        return []
    return [
        "the run of a closed day merges with another, so its {{ period_date }} is never sent by "
        + join_names(merged)
    ]


def _sends_period_date(spec: JobSpec) -> bool:
    target = spec.target
    return target.may_mention("period_date") and any(
        name.startswith("period_date") for _, name in target.placeholders()
    )
