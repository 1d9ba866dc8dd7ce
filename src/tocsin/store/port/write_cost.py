"""How much is written or read at once. Pings and results wait for the database's writer."""

from collections.abc import Callable, Iterator, Sequence

from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.lifecycle import NewJob
from tocsin.domain.jobs.model import Job
from tocsin.store.port.jobs import JobState

MAX_WRITE_COST = 2_000
"""The ``write_cost`` of one transaction: about 50 ms."""

MIN_BULK_COST = MAX_WRITE_COST // 4
"""From this cost on, a transaction takes turns with the other large ones."""

JOBS_PER_READ = 200
BYTES_PER_READ = 1_048_576
"""The stored jobs that the node decodes at once. They can then take 20 times that memory."""


def write_cost(new: NewJob) -> int:
    """Return the number of small jobs that SQLite stores in the same time as this one."""
    spec = new.job.spec
    cost = 1 + len(new.text) // 1_500 + len(spec.tags) // 2
    return cost + 8 + 6 * len(spec.after) if spec.after else cost


def change_cost(state: JobState, new: Job) -> int:
    """Like ``write_cost``, for the change of a job."""
    old = state.view.job
    cost = 8 + len(spec_text(new.spec)) // 500 + len(new.spec.tags) // 2 + 12 * len(new.spec.after)
    if new.spec.schedule != old.spec.schedule:
        cost += 40  # Its periods are compared.
    # Each run that ends, and each child that follows, costs as much as a change of its own.
    return cost + 100 * state.has_work + 100 * state.is_named


def divide_by_cost[T](
    items: Sequence[T], cost: Callable[[T], int], limit: int
) -> Iterator[Sequence[T]]:
    """Cut items into parts that cost at most ``limit``, or have a single item."""
    start = total = 0
    for index, own in enumerate(map(cost, items)):
        if total + own > limit and index > start:
            yield items[start:index]
            start, total = index, 0
        total += own
    if items:
        yield items[start:]
