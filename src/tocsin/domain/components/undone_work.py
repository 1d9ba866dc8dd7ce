"""The warnings about undone work that no job's incident reports."""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.components.problem import PARENT_INCOMPLETE, WORK_DROPPED, Problem
from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.descriptions import describe_period
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import MAX_ENTRIES
from tocsin.domain.schedule.zones import describe_time, format_local_time
from tocsin.domain.wording.phrases import format_namespace_option

SAME_CAUSE_WITHIN: Millis = DAY
"""An entry continues those that were listed for the same reason within this time."""


def select_news(added: Sequence[Period], earlier: Sequence[Period]) -> list[Period]:
    """Of the periods that were just put on a job's list, return those that deserve a warning.

    ``earlier`` has the entries that they may continue: those of ``SAME_CAUSE_WITHIN``, and the
    scheduled time before them. So a pause warns once, however many times it costs. A backfill has
    an incident of its own for its runs, and the failed job's alert mentions a held handler.
    """
    known = {Reason.UNKNOWN_OUTCOME, *(period.reason for period in earlier)}
    return [
        period
        for period in added
        if period.reason not in known
        and not (period.runs and period.runs[0].trigger is TriggerKind.BACKFILL)
    ]


def dropped_work_problem(job: Job, periods: Sequence[Period], now: Millis) -> Problem:
    """Describe periods that got on the list of undone work while their job had no incident."""
    first = _format_time(job, periods[0].key.time, describe_time)
    more = f" and {len(periods) - 1:,} more" if len(periods) > 1 else ""
    problem = WORK_DROPPED.problem(
        job.name,
        namespace=job.namespace,
        cause=f"The work of {first}{more} may not be done. {_explain(periods[0])}",
        remedy=f"If it is still needed, run `{_format_repair(job, periods)}`. Otherwise record "
        "that with `tocsin jobs mark`. `tocsin undone` and the overview list all undone work.",
        since=now,
    )
    return replace(problem, tags=job.spec.tags, timezone=own_timezone(job.spec.schedule))


def full_list_problem(job: Job, now: Millis) -> Problem:
    """Describe a job whose pause has stopped more work than it can hold."""
    problem = WORK_DROPPED.problem(
        job.name,
        namespace=job.namespace,
        cause=f"Its pause has stopped more than {MAX_ENTRIES:,} runs, and the oldest of them will "
        "not run afterwards",
        remedy="Resume the job as soon as you can. Then run the earlier work with "
        f"`tocsin jobs repair {job.name} --from TIME{format_namespace_option(job.namespace)}`.",
        since=now,
    )
    return replace(problem, tags=job.spec.tags, timezone=own_timezone(job.spec.schedule))


def _format_repair(job: Job, periods: Sequence[Period]) -> str:
    """Return the command that repairs these periods."""
    if all(period.key.is_regular and period.is_repaired_by_range for period in periods):
        times = [period.key.time for period in periods]
        bounds = [_format_time(job, time) for time in (min(times), max(times))]
        if (job.spec.schedule.shortest_gap() or DAY) >= DAY:
            bounds = [bound.partition("T")[0] for bound in bounds]
        selection = f"{job.name} --period {'..'.join(bounds)}"
    elif len(periods) == 1:
        key = periods[0].key
        selection = (
            f"{job.name} --period {_format_time(job, key.time) if key.is_regular else key.id}"
        )
    else:
        selection = f"{job.name} --repeat-uncertain"
    return f"tocsin jobs repair {selection}{format_namespace_option(job.namespace)}"


def _format_time(
    job: Job, time: Millis, formatter: Callable[[Millis, str], str] = format_local_time
) -> str:
    try:
        return formatter(time, job.spec.schedule.timezone)
    except ValueError:  # An unknown time zone must not fail the transaction.
        return formatter(time, "UTC")


def _explain(period: Period) -> str:
    # The usual description names the parents, which a key that is limited to tags may not see.
    if period.reason is Reason.UPSTREAM:
        return "Its run gave up waiting for its parents."
    if period.owed_since is not None and not period.may_be_done:
        return "The job was paused when it was due, and Tocsin will not make up for it by itself."
    return describe_period(period)


def incomplete_parent_problem(child: Job, times: Sequence[Millis], now: Millis) -> Problem:
    """Describe a child that has started although its parents have entries for some times."""
    first = _format_time(child, min(times), describe_time)
    more = f" and {len(times) - 1:,} more" if len(times) > 1 else ""
    problem = PARENT_INCOMPLETE.problem(
        child.name,
        namespace=child.namespace,
        cause=f"A job that this one runs after has not done the work of {first}{more}",
        remedy=f"`tocsin jobs show {child.name}` names those jobs, and `tocsin undone` their "
        "missing work. Run that work with `tocsin jobs repair`. Then run this job again if its "
        "result is incomplete.",
        since=now,
    )
    return replace(problem, tags=child.spec.tags, timezone=own_timezone(child.spec.schedule))
