"""A store that answers the reads for the changes of many jobs from a few queries.

The checks of a change are written for one job. They run unchanged on this store, so that a batch
has the same rules as a single request.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import Any, override

from tocsin.domain.dependencies.graph import Follower
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import MAX_INSTANT, MINUTE, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.domain.runners.model import Runner
from tocsin.services.resources.store import ResourceStore, StoreCall, StoreProxy
from tocsin.store.port.dependencies import FollowerCursor
from tocsin.store.port.documents import Document
from tocsin.store.port.jobs import JobState
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.write_cost import BYTES_PER_READ, JOBS_PER_READ, divide_by_cost

MAX_PLAN_AHEAD: Millis = MINUTE
"""How far ahead of their time fires are planned at most. A later one was planned by a clock that
was ahead, and must not keep an edited job waiting."""


class PreloadedStore(StoreProxy):
    """A ``ResourceStore`` for one part of a batch, whose jobs do not name each other.

    What it has read stays as it was, so it must not outlive the part. A write still fails if its
    job has changed or fired since.
    """

    def __init__(self, store: ResourceStore, namespace: str, now: Callable[[], Millis]) -> None:
        self._store = store
        self._namespace = namespace
        self.now = now
        self._states: dict[str, JobState] = {}
        self._named: Mapping[str, Job] = {}
        self._results: dict[object, Any] = {}

    async def load_states(self, ids: Sequence[str]) -> Mapping[str, JobState]:
        """Load the jobs that are about to be changed, and return those that exist by id."""
        now = self.now()
        if ids:
            self._states = await self._store.get_job_states(
                self._namespace, ids, now=now, planned_until=now + MAX_PLAN_AHEAD
            )
        return self._states

    async def load_named(self, names: Collection[str]) -> None:
        """Load the jobs that definitions name, as many as fit into one read."""
        if names := sorted(names)[:JOBS_PER_READ]:
            sizes = Counter(await self._store.measure_jobs(self._namespace, names))
            part = next(divide_by_cost(names, sizes.__getitem__, BYTES_PER_READ))
            self._named = await self._store.resolve_jobs(self._namespace, part)

    @override
    async def read[T](self, call: StoreCall[T]) -> T:
        return await call(self._store)

    @override
    async def write[T](self, call: StoreCall[T]) -> T:
        return await call(self._store)

    async def resolve_jobs(self, namespace: str, refs: Sequence[str]) -> dict[str, Job]:
        """Read nothing for the parents and handlers that were loaded."""
        if all(ref in self._named for ref in refs):
            return {ref: self._named[ref] for ref in refs}
        return await self._store.resolve_jobs(namespace, refs)

    async def last_planned_fire(self, job_id: str, *, until: Millis = MAX_INSTANT) -> Millis | None:
        """Return the time that was loaded together with the job's timer."""
        if state := self._states.get(job_id):
            return state.last_planned
        return await self._store.last_planned_fire(job_id, until=until)

    async def list_children(self, parent_id: str, *, limit: int) -> Sequence[Job]:
        """Read nothing for a job that no other names."""
        if self._is_unnamed(parent_id):
            return ()
        return await self._store.list_children(parent_id, limit=limit)

    async def list_handled_jobs(
        self, handler: Job, *, after: str = "", limit: int
    ) -> Sequence[Job]:
        """Read nothing for a job that no other names."""
        if self._is_unnamed(handler.id):
            return ()
        return await self._store.list_handled_jobs(handler, after=after, limit=limit)

    async def list_followers(
        self, origin: Job | Monitor, cursor: FollowerCursor, *, unscheduled: bool = False
    ) -> tuple[Sequence[Follower], FollowerCursor | None]:
        """Read nothing for a job that no other names."""
        if self._is_unnamed(origin.id):
            return (), None
        return await self._store.list_followers(origin, cursor, unscheduled=unscheduled)

    async def continue_change(self, job_id: str, *, now: Millis) -> Sequence[Execution] | None:
        """Read nothing for a job that had no runs. The engine revises any that it has by now."""
        if (state := self._states.get(job_id)) and not state.has_work:
            return None
        return await self._store.continue_change(job_id, now=now)

    async def find_monitor(self, namespace: str, ref: str) -> MonitorWithState | None:
        """Read each monitor once."""
        return await self._read_once(self._store.find_monitor, namespace, ref)

    async def list_documents(
        self, namespace: str | None, *kinds: DocumentKind
    ) -> Sequence[Document]:
        """Read the pools or channels once."""
        return await self._read_once(self._store.list_documents, namespace, *kinds)

    async def index_documents(
        self, namespace: str | None, kind: DocumentKind, field: str | None = None
    ) -> Mapping[tuple[str, str], str | None]:
        """Read the calendars once."""
        return await self._read_once(self._store.index_documents, namespace, kind, field)

    async def list_runners(
        self, namespace: str | None, *, name: str | None = None
    ) -> Sequence[Runner]:
        """Read each runner once."""
        return await self._read_once(self._store.list_runners, namespace, name=name)

    def _is_unnamed(self, job_id: str) -> bool:
        return job_id in self._states and not self._states[job_id].is_named

    async def _read_once[**P, T](
        self, read: Callable[P, Awaitable[T]], *arguments: P.args, **options: P.kwargs
    ) -> T:
        key = read, arguments, *options.items()
        if key not in self._results:
            self._results[key] = await read(*arguments, **options)
        result: T = self._results[key]
        return result
