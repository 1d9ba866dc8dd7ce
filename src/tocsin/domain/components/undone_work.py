"""The warnings about undone work that no job's incident reports."""

from collections.abc import Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import PARENT_INCOMPLETE, WORK_DROPPED, Problem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule.zones import format_local_time

_WHERE = "under Undone work on the overview, or with `tocsin undone`"


def dropped_work_problem(namespace: str, now: Millis) -> Problem:
    """Describe an outage that has put periods of a namespace on the list."""
    return WORK_DROPPED.problem(
        "work",
        namespace=namespace,
        cause="Some scheduled runs did not start, because Tocsin was down, overloaded or restored "
        "from a backup",
        remedy=f"Find them {_WHERE}. Repair those whose work is still needed, and mark the others.",
        since=now,
    )


def incomplete_parent_problem(child: Job, times: Sequence[Millis], now: Millis) -> Problem:
    """Describe a child that has started although its parents have entries for some times."""
    first = format_local_time(min(times), child.spec.schedule.timezone)
    more = f" and {len(times) - 1:,} more" if len(times) > 1 else ""
    problem = PARENT_INCOMPLETE.problem(
        child.name,
        namespace=child.namespace,
        cause=f"The job has started although a job that it runs after has not done {first}{more}",
        remedy=f"Its result may lack that work, which you find {_WHERE}. After a repair, decide "
        "whether this job has to run again.",
        since=now,
    )
    return replace(problem, tags=child.spec.tags)
