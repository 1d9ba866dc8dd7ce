"""The notice that follows an outage of Tocsin in which runs were skipped or delayed."""

from collections.abc import Mapping
from typing import NamedTuple

from tocsin.domain.components.problem import OUTAGE_SKIPPED_RUNS, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.state import Outage
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.wording.phrases import count_noun
from tocsin.domain.wording.runs import round_duration

NOTICE_LASTS: Millis = 15 * MINUTE
"""Further outages within this time, as in a crash loop, add no incident."""

SHORT_OUTAGE: Millis = 10 * MINUTE
"""After a shorter outage, such as a reboot, late runs and those that a later run has made up
for are no news."""

COUNTED_FOR: Millis = 3 * MINUTE
"""How long after an outage its runs are counted anew, while the nodes catch up."""

MAX_NAMED = 3

_AFTER_OUTAGE = (
    "Tocsin is running again. {}Set TOCSIN_WATCHDOG_URL to hear of an outage while it lasts."
)
_AFTER_SKIPS = "`tocsin undone` lists the work that is still needed. "
_AFTER_RESTORE = (
    "These runs may have taken place after the backup. Check that before you retry one."
)


class AffectedRuns(NamedTuple):
    """The runs of a namespace that an outage has skipped, or those that it has delayed."""

    by_job: Mapping[str, int]
    is_partial: bool
    """Whether there may be more."""


def outage_problem(
    outage: Outage,
    namespace: str,
    timezone: str,
    *,
    skipped: AffectedRuns,
    late: AffectedRuns,
    first_due: Millis,
    is_restore: bool,
) -> Problem:
    """Describe an outage. ``first_due`` is when the oldest of the ``late`` runs was due."""
    times = (to_local_datetime(time, timezone) for time in (outage.start, outage.end))
    start, end = (f"{time:%a} {time.day} {time:%b %H:%M}" for time in times)
    state, remedy = "was down", _AFTER_OUTAGE.format(_AFTER_SKIPS if skipped.by_job else "")
    if is_restore:
        state, remedy = "was restored from a backup, has no record", _AFTER_RESTORE
    cause = f"Tocsin {state} from {start} to {end} ({timezone})"
    if skipped.by_job:
        cause += f", and skipped {_describe_runs(skipped)}"
    if late.by_job:
        longest = round_duration(outage.end - first_due)
        cause += f". It was up to {longest} late in starting {_describe_runs(late)}"
    return OUTAGE_SKIPPED_RUNS.problem(
        "tocsin", namespace=namespace, since=outage.start, cause=cause, remedy=remedy
    )


def _describe_runs(runs: AffectedRuns) -> str:
    names = sorted(runs.by_job, key=lambda name: (-runs.by_job[name], name))
    jobs = ", ".join(names[:MAX_NAMED])
    if len(names) > MAX_NAMED:
        jobs = f"{len(names):,} jobs, such as {jobs}"
    count = count_noun(sum(runs.by_job.values()), "run")
    return f"{'at least ' if runs.is_partial else ''}{count} of {jobs}"
