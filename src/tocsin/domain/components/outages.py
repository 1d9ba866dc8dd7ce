"""The notice that follows an outage of Tocsin in which runs were skipped."""

from collections.abc import Mapping

from tocsin.domain.components.problem import OUTAGE_SKIPPED_RUNS, Problem
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.state import Outage
from tocsin.domain.schedule.zones import to_local_datetime

NOTICE_LASTS: Millis = 15 * MINUTE
"""Further outages within this time, as in a crash loop, add no incident."""

SHORT_OUTAGE: Millis = 10 * MINUTE
"""After a shorter outage, such as a reboot, runs that a later run has made up for are no news."""

MAX_READ = 2_000
"""The most records of skipped runs that are counted, since each round of checks reads them."""

MAX_NAMED = 3

_AFTER_OUTAGE = (
    "Tocsin is running again. If a job's skipped work is still needed, run it now with "
    "`tocsin jobs trigger JOB`. Set TOCSIN_WATCHDOG_URL to hear of an outage while it lasts."
)
_AFTER_RESTORE = (
    "These runs may have taken place after the backup. Check that before you retry one."
)


def outage_problem(
    outage: Outage,
    namespace: str,
    skipped: Mapping[str, int],
    timezone: str,
    *,
    is_partial: bool,
    is_restore: bool,
) -> Problem:
    """Describe an outage, given the number of skipped runs of a namespace's jobs by name."""
    times = (to_local_datetime(time, timezone) for time in (outage.start, outage.end))
    start, end = (f"{time:%a} {time.day} {time:%b %H:%M}" for time in times)
    runs, names = sum(skipped.values()), sorted(skipped, key=lambda name: (-skipped[name], name))
    jobs = ", ".join(names[:MAX_NAMED])
    if len(names) > MAX_NAMED:
        jobs = f"{len(names):,} jobs, such as {jobs}"
    state, remedy = "was down", _AFTER_OUTAGE
    if is_restore:
        state, remedy = "was restored from a backup, has no record", _AFTER_RESTORE
    return OUTAGE_SKIPPED_RUNS.problem(
        "tocsin",
        namespace=namespace,
        since=outage.start,
        cause=f"Tocsin {state} from {start} to {end} ({timezone}), and skipped "
        f"{'at least ' if is_partial else ''}{runs:,} {'run' if runs == 1 else 'runs'} of {jobs}",
        remedy=remedy,
    )
