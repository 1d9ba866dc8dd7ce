"""Selection of the failed executions that a bulk retry runs again."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from tocsin.domain.execution import State


class RetryCandidate(NamedTuple):
    """An execution that a bulk retry examines: a failed one, or an earlier retry of one."""

    id: str
    job_id: str
    state: State
    retry_of: str | None
    matches: bool
    """Whether it is one of the failures to retry, and not only a retry of some run."""


_HANDLED = frozenset({State.SUCCEEDED, State.PENDING, State.CLAIMED})


def select_retries(
    candidates: Sequence[RetryCandidate], *, latest_only: bool
) -> Sequence[RetryCandidate]:
    """Return the executions to retry: one per failed run without a successful or active retry.

    A run is an execution with all its manual retries. The oldest runs come first.
    """
    parents = {one.id: one.retry_of for one in candidates if one.retry_of is not None}
    runs: dict[str, list[RetryCandidate]] = defaultdict(list)
    for one in candidates:
        first = one.id
        while first in parents:
            first = parents[first]
        runs[first].append(one)
    # Ids begin with the fire time.
    failed = [runs[first] for first in sorted(runs) if any(one.matches for one in runs[first])]
    if latest_only:
        latest = {run[0].job_id: run for run in failed}
        failed = [run for run in failed if run is latest[run[0].job_id]]
    retried = set(parents.values())
    return [
        max(one for one in run if one.id not in retried)
        for run in failed
        if not any(one.state in _HANDLED for one in run)
    ]
