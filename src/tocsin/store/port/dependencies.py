"""The store's interface for jobs that wait for other jobs or monitors.

The other methods of the store keep dependencies up to date in their own transactions:

- Saving a job links its ``after`` by id. It raises ``InvalidInput`` for an unknown parent or a
  cycle, and deleting a parent raises ``Conflict``.
- Renaming or rescheduling a parent updates the definitions of its children.
- A parent's result releases the runs that waited only for it.
- The success of a parent without a schedule creates its followers' runs.
- A new waiting run is paired with its parents' periods.

What such a transaction cannot do at once becomes an operation, or is due for
``check_dependencies``.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from tocsin.domain.dependencies.graph import Follower
from tocsin.domain.dependencies.parent_order import Parents
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobChange
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor


@dataclass(kw_only=True, slots=True)
class DependencyChanges:
    """What a transaction did to the children of the jobs and monitors that it wrote."""

    executions: list[Execution] = field(default_factory=list)
    """The runs that were released or ended, or whose wait has changed."""
    jobs: list[JobChange] = field(default_factory=list)
    more: bool = False
    """Whether it left an operation, or work for ``check_dependencies``."""
    has_woken_backfills: bool = False


class FollowerCursor(NamedTuple):
    """A position among the children of a job or monitor."""

    parent_id: str
    after: str | None = None


class WaitingChild(NamedTuple):
    """A job with runs that wait for one parent."""

    job_id: str
    first: Millis
    last: Millis
    """The earliest and the latest of these runs' own periods."""
    has_children: bool


class ChildReader(Protocol):
    """The search for the jobs that wait for a job or monitor."""

    async def list_children(self, parent_id: str, *, limit: int) -> Sequence[Job]:
        """List the jobs whose ``after`` names a job or monitor, oldest first."""

    async def list_handled_jobs(
        self, handler: Job, *, after: str = "", limit: int
    ) -> Sequence[Job]:
        """List the jobs whose ``on_failure`` names a job, by id, from behind the id ``after``."""

    async def count_generations_below(self, job_id: str, *, limit: int) -> int:
        """Return the length of the longest chain of a job's descendants, up to ``limit``."""

    async def list_followers(
        self, origin: Job | Monitor, cursor: FollowerCursor, *, unscheduled: bool = False
    ) -> tuple[Sequence[Follower], FollowerCursor | None]:
        """List as many children as fit into one read, and the next cursor.

        Below the ``origin`` of a change, these are only the jobs that inherit their schedule.
        Unreadable jobs are left out. With ``unscheduled``, only jobs without a schedule are read,
        and only through their first parent. The first page finishes a committed batch, so that
        its jobs are included.
        """

    async def list_waiting_children(
        self, parent_id: str, first: Millis, last: Millis
    ) -> Sequence[WaitingChild]:
        """List the jobs with a run that waits for a parent's period from ``first`` to ``last``.

        A run that accepts the results of several periods counts for any range.
        """


class DependencyStore(ChildReader, Protocol):
    """Store methods for dependencies."""

    def add_dependency_listener(self, listener: Callable[[DependencyChanges], None]) -> None:
        """Add a function to call after each commit that has affected children."""

    async def list_jobs_with_several_parents(self, limit: int) -> Sequence[tuple[Job, Parents]]:
        """List such jobs of all namespaces, oldest first, each with its parents."""

    async def list_jobs_with_outputs(self, limit: int) -> Sequence[Job]:
        """List the active and paused jobs of all namespaces that declare outputs, oldest first."""

    async def check_dependencies(self, *, now: Millis) -> bool:
        """Handle a batch of due waits, and of children that an edit has yet to reach.

        Namespaces take turns. Returns whether more may be due.
        """
