"""Reading the jobs that a change reaches, a few at a time, however many and large they are."""

from collections.abc import AsyncIterator, Sequence

from tocsin.domain.dependencies.graph import Follower
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.pacing import cooperatively
from tocsin.store.port import ChildReader, JobStore
from tocsin.store.port.dependencies import FollowerCursor
from tocsin.store.port.write_cost import JOBS_PER_READ


class FollowerWalk[T]:
    """Yields a parent's children, and the followers of those that the caller descends into.

    Each comes with what its parent passes on. The walk is depth first, so little is pending.
    """

    def __init__(
        self, store: ChildReader, origin: Job | Monitor, passed: T, *, unscheduled: bool = False
    ) -> None:
        self._store = store
        self._origin = origin
        self._unscheduled = unscheduled
        self._pending = [(FollowerCursor(origin.id), passed)]

    def descend(self, follower: Follower, passed: T) -> None:
        """Include the jobs that inherit the schedule of a follower which inherits it too."""
        if follower.inherits and follower.has_children:
            self._pending.append((FollowerCursor(follower.job.id), passed))

    async def __aiter__(self) -> AsyncIterator[tuple[Follower, T]]:
        while self._pending:
            cursor, passed = self._pending.pop()
            followers, rest = await self._store.list_followers(
                self._origin, cursor, unscheduled=self._unscheduled
            )
            if rest is not None:
                self._pending.append((rest, passed))
            async for follower in cooperatively(followers):
                yield follower, passed


async def stream_jobs(store: JobStore, namespace: str, names: Sequence[str]) -> AsyncIterator[Job]:
    """Yield the jobs that have some names."""
    for start in range(0, len(names), JOBS_PER_READ):
        found = await store.resolve_jobs(namespace, names[start : start + JOBS_PER_READ])
        async for job in cooperatively(found.values()):
            yield job
