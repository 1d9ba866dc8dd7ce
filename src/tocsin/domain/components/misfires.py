"""The problem of a job whose runs keep being dropped as misfires while Tocsin is up.

A misfire raises no alert of its own if the job's next run starts at the same moment. Behind a slow
receiver that happens again and again, so that half of a job's runs can be lost between successes.
A poll loses them to its default overlap policy instead, while its previous run waits for its turn.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.alerts.subjects import own_timezone
from tocsin.domain.components.problem import RUNS_DROPPED, Problem
from tocsin.domain.executions.model import Execution, TriggerKind
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule.jitter_and_bounds import MIN_GRACE

WARN_AFTER: Millis = 5 * MINUTE
MIN_DROPS = 3
"""A warning needs drops in this many different minutes, so that two hiccups cause none."""

MAX_GAP: Millis = 3 * MINUTE
"""Two drops belong together unless the job kept up for this long between them."""

END_AFTER: Millis = 5 * MINUTE
"""A job has caught up once it has lost no run for this long. Runs are dropped in bursts."""

LOOK_BACK: Millis = 15 * MINUTE
"""How old a dropped run's scheduled time can be, and still matter.

A run that waits for more than 5 minutes is reported as missed, so three drops fit into this time.
"""


class Drop(NamedTuple):
    """The runs of one job that were dropped within one minute."""

    fire_time: Millis
    """The earliest of their scheduled times."""
    at: Millis
    """When the last of them was dropped."""
    is_overlap: bool = False
    """Whether the overlap policy has skipped them all, so that none is a misfire."""


def starts_late(runs: Iterable[Execution]) -> bool:
    """Whether a job's runs wait for a free call, and so cause the overlaps that it skips."""
    return any(
        run.trigger is TriggerKind.SCHEDULE and first.started_at - run.due > MIN_GRACE
        for run in runs
        if (first := run.first_started_attempt)
    )


def find_current_drops(drops: Sequence[Drop], now: Millis) -> list[Drop]:
    """Return a job's drops since it last caught up, oldest first."""
    current: list[Drop] = []
    earliest = now - END_AFTER
    for drop in sorted(drops, reverse=True):
        if drop.at < earliest:
            break
        current.append(drop)
        earliest = drop.fire_time - MAX_GAP
    return current[::-1]


def is_lasting(current: Sequence[Drop]) -> bool:
    """Whether a job's current drops deserve a warning."""
    return len(current) >= MIN_DROPS and current[-1].at - current[0].fire_time >= WARN_AFTER


def dropped_runs_problem(job: Job, since: Millis) -> Problem:
    """Describe a job that has been losing runs since an instant."""
    host = job.spec.target.host
    if host is None:
        why, cure = "they cannot start in time", "Find what delays them, or"
    else:
        why = f"calls to {host} cannot start in time, usually because it responds slowly"
        cure = (
            f"Make {host} respond sooner. If it can take more calls at once, raise "
            "TOCSIN_MAX_IN_FLIGHT_PER_LANE and TOCSIN_MAX_IN_FLIGHT_PER_JOB. Otherwise"
        )
    problem = RUNS_DROPPED.problem(
        job.name,
        namespace=job.namespace,
        host=host,
        since=since,
        cause=f"Runs keep being skipped: {why}",
        remedy=f"{cure} run the job less often. To skip a run on purpose while the previous one "
        "is unfinished, set the job's overlap to skip.",
    )
    return replace(problem, tags=job.spec.tags, timezone=own_timezone(job.spec.schedule))
