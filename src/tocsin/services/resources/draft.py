"""A draft of a namespace: writes that stay in memory, on top of the stored state.

A plan or dry run is the real write, made by the real services on a draft. So it has the same
validation, and sees what it has written before.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from msgspec import structs

from tocsin.domain.dependencies.graph import Follower
from tocsin.domain.dependencies.links import (
    JobLink,
    handler_link,
    list_links,
    parent_link,
)
from tocsin.domain.errors import REFUSALS, CapacityExceeded, InvalidInput
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.codec import spec_text
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.effects import may_have_effect, predict_all_ended
from tocsin.domain.resources.kinds import JOB, MONITOR
from tocsin.domain.resources.references import job_references
from tocsin.services.resources.draft_configuration import DraftConfiguration
from tocsin.services.resources.store import ResourceStore
from tocsin.store.port import (
    CreateOutcome,
    JobBatch,
    JobView,
    StorageLimits,
)
from tocsin.store.port.dependencies import FollowerCursor
from tocsin.store.port.documents import ResourceUser
from tocsin.store.port.jobs import ChangeOutcome, JobState, JobWrite, name_taken_problem
from tocsin.store.port.monitors import (
    MonitorEditor,
    MonitorWithState,
    monitor_taken_error,
    require_monitor_capacity,
)
from tocsin.store.port.write_cost import JOBS_PER_READ


class DraftStore(DraftConfiguration):
    """A ``ResourceStore`` that keeps its writes in memory, with the constraints of the database.

    A job is written at most once, so only the reads that its children make return the written one.
    """

    def __init__(self, store: ResourceStore, namespace: str, now: Callable[[], Millis]) -> None:
        super().__init__(store, namespace)
        self._now = now
        self._jobs: dict[str, Job] = {}
        """Each changed job by its former name."""
        self._written_jobs: dict[str, Job] = {}
        """The new and changed jobs by name."""
        self._linking: dict[JobLink, list[Job]] = {}
        """The written jobs that have each link."""
        self._read_jobs: dict[str, Job] = {}
        """The jobs that were read in order to change them, by id."""
        self._usage: list[int] = []
        """The number and size of all jobs, and the number in the namespace, once needed."""
        self._monitors: dict[str, MonitorWithState | None] = {}
        """The monitors that were read or written, by id; ``None`` if deleted."""
        self._monitor_ids: dict[str, str] = {}
        self._ping_ids: dict[str, str | None] = {}
        """The id of the monitor that now holds a ping id which the draft assigned or released."""
        self._monitor_count: int | None = None

    # --- jobs

    async def get_job(self, namespace: str, ref: str, *, now: Millis) -> JobView | None:
        """Find a stored job by id or name."""
        view = await self._store.get_job(namespace, ref, now=now)
        if view is not None:
            self._read_jobs[view.job.id] = view.job
        return view

    async def get_job_views(self, ids: Sequence[str], *, now: Millis) -> dict[str, JobView]:
        """Find stored jobs by id."""
        return await self._store.get_job_views(ids, now=now)

    async def get_job_states(
        self, namespace: str, ids: Sequence[str], *, now: Millis, planned_until: Millis
    ) -> dict[str, JobState]:
        """Find stored jobs by id. The jobs that the draft has written may name them too."""
        found = await self._store.get_job_states(
            namespace, ids, now=now, planned_until=planned_until
        )
        for job_id, state in found.items():
            self._read_jobs[job_id] = job = state.view.job
            if (
                parent_link(JOB, job.name) in self._linking
                or handler_link(job.name) in self._linking
            ):
                found[job_id] = structs.replace(state, is_named=True)
        return found

    async def find_jobs(self, namespace: str, names: Sequence[str]) -> dict[str, Job]:
        """Find jobs by name, as the draft has written them."""
        unwritten = [name for name in names if name not in self._written_jobs]
        found = await self._store.find_jobs(namespace, unwritten) if unwritten else {}
        found.update(
            (name, self._written_jobs[name]) for name in names if name in self._written_jobs
        )
        return {name: job for name, job in found.items() if job.status is not JobStatus.DELETED}

    async def resolve_jobs(self, namespace: str, refs: Sequence[str]) -> dict[str, Job]:
        """Find jobs by name, as the draft has written them, or by id."""
        unwritten = [ref for ref in refs if ref not in self._written_jobs]
        found = await self._store.resolve_jobs(namespace, unwritten) if unwritten else {}
        written = (self._written_jobs[ref] for ref in refs if ref in self._written_jobs)
        return found | {job.name: job for job in written if job.status is not JobStatus.DELETED}

    async def list_children(self, parent_id: str, *, limit: int) -> Sequence[Job]:
        """List the jobs that name a job or monitor which the draft has read."""
        stored = await self._store.list_children(parent_id, limit=limit)
        if any(job.name in self._written_jobs for job in stored):
            stored = await self._store.list_children(parent_id, limit=limit + len(self._jobs))
        watched = self._monitors.get(parent_id)
        key = (MONITOR, watched.monitor.name) if watched else (JOB, self._read_jobs[parent_id].name)
        unchanged = (job for job in stored if job.name not in self._written_jobs)
        return [*unchanged, *self._linking.get(parent_link(*key), ())][:limit]

    async def list_handled_jobs(
        self, handler: Job, *, after: str = "", limit: int
    ) -> Sequence[Job]:
        """List the jobs that name a failure handler, as the draft has written them."""
        written = self._written_jobs
        found = list(self._linking.get(handler_link(handler.name), ()))
        cursor, count = after, len(found) + limit
        while len(found) < count and (
            page := await self._store.list_handled_jobs(handler, after=cursor, limit=JOBS_PER_READ)
        ):
            found += (job for job in page if job.name not in written)
            cursor = page[-1].id
        return sorted((job for job in found if job.id > after), key=lambda job: job.id)[:limit]

    async def list_followers(
        self, origin: Job | Monitor, cursor: FollowerCursor, *, unscheduled: bool = False
    ) -> tuple[Sequence[Follower], FollowerCursor | None]:
        """List the stored followers of a parent, as far as the draft has kept their links."""
        if isinstance(origin, Job) and origin.spec.inherits_schedule:
            old = self._read_jobs[origin.id]
            same_link = old.spec.inherits_schedule and old.spec.after[0] == origin.spec.after[0]
            if same_link and old.name == origin.name:
                # They were listed for the edit that it follows, so a chain is read once.
                return (), None
        followers = []
        links, rest = await self._store.list_followers(origin, cursor, unscheduled=unscheduled)
        for stored, position, has_children in links:
            job, link = self._jobs.get(stored.name, stored), stored.spec.after[position]
            if job.status is not JobStatus.DELETED and link in job.spec.after:
                followers.append(Follower(job, job.spec.after.index(link), has_children))
        return followers, rest

    def _write_job(self, job: Job) -> None:
        self._written_jobs[job.name] = job
        for link in () if job.status is JobStatus.DELETED else list_links(job.spec):
            self._linking.setdefault(link, []).append(job)

    async def create_job_batches(
        self, sets: Sequence[JobBatch], *, limits: StorageLimits
    ) -> Sequence[CreateOutcome]:
        """Count new jobs against the limits, unless a name is taken."""
        names = [job.job.name for batch in sets for job in batch.jobs]
        taken = await self._store.find_jobs(self._namespace, names)
        outcomes: list[CreateOutcome] = []
        for batch in sets:
            if problems := [
                name_taken_problem(new.job, f"jobs.{index}.name")
                for index, new in enumerate(batch.jobs)
                if new.job.name in taken
            ]:
                outcomes.append(InvalidInput(problems))
            else:
                size = sum(len(new.text.encode()) for new in batch.jobs)
                outcomes.append(await self._grow(limits, len(batch.jobs), size))
                for new_job in () if outcomes[-1] else batch.jobs:
                    self._write_job(new_job.job)
        return outcomes

    async def change_job(
        self, job: Job, *, limits: StorageLimits, **_: object
    ) -> Sequence[Execution] | None:
        """Replace or delete a job; return the runs that this would end."""
        await self._replace_job(job, limits)
        return (await self._predict_ended([job])).get(job.id, ())

    async def change_jobs(
        self, writes: Sequence[JobWrite], *, limits: StorageLimits
    ) -> Sequence[ChangeOutcome]:
        """Apply ``change_job`` to several jobs."""
        outcomes: dict[str, ChangeOutcome] = {}
        for write in writes:
            try:
                await self._replace_job(write.job, limits)
            except REFUSALS as error:
                outcomes[write.job.id] = error
        outcomes |= await self._predict_ended(
            [write.job for write in writes if write.job.id not in outcomes]
        )
        return [outcomes.get(write.job.id, ()) for write in writes]

    async def _replace_job(self, job: Job, limits: StorageLimits) -> None:
        before = self._read_jobs[job.id]
        if job.name != before.name and await self._store.find_jobs(job.namespace, [job.name]):
            raise InvalidInput([name_taken_problem(job, "name")])
        if job.status is not JobStatus.DELETED and (
            error := await self._grow(limits, 0, _size(job) - _size(before))
        ):
            raise error
        self._jobs[before.name] = job
        # The former name of a renamed job is free.
        self._write_job(structs.replace(before, status=JobStatus.DELETED))
        self._write_job(job)

    async def _predict_ended(self, jobs: Sequence[Job]) -> Mapping[str, Sequence[Execution]]:
        edits = [(self._read_jobs[job.id], job) for job in jobs]
        if not (edits := [edit for edit in edits if may_have_effect(*edit)]):
            return {}
        return await self.read_periods(partial(predict_all_ended, edits=edits), now=self._now())

    async def set_job_aside(self, job_id: str, *, now: Millis) -> None:
        """Do nothing, because a draft has no incidents."""

    async def continue_change(self, job_id: str, *, now: Millis) -> Sequence[Execution] | None:  # noqa: ARG002
        """Do nothing, because a draft has no executions."""
        return None

    async def _grow(self, limits: StorageLimits, jobs: int, size: int) -> CapacityExceeded | None:
        if not self._usage:
            stored = await self._store.storage_usage()
            own = stored.by_namespace.get(self._namespace, 0)
            self._usage = self._usage or [stored.jobs, stored.bytes, own]
        stored_jobs, stored_bytes, own = self._usage
        error = limits.find_namespace_excess(self._namespace, own, jobs=jobs)
        error = error or limits.find_excess(stored_jobs, stored_bytes, jobs=jobs, growth=size)
        if error is None:
            self._usage = [stored_jobs + jobs, stored_bytes + size, own + jobs]
        return error

    async def find_users(
        self, namespace: str, kind: str, name: str | None = None, *, limit: int | None = None
    ) -> Sequence[ResourceUser]:
        """List the stored users of a resource, without the jobs that no longer use it."""

        def remains(user: ResourceUser) -> bool:
            if user.kind != JOB or (job := self._jobs.get(user.name)) is None:
                return True
            used = {found.name for found in job_references(job.spec) if found.kind == kind}
            return job.status is not JobStatus.DELETED and user.reference.name in used

        most = None if limit is None else limit + len(self._jobs)
        stored = await self._store.find_users(namespace, kind, name, limit=most)
        return list(filter(remains, stored))[:limit]

    # --- monitors

    def remember_monitor(self, stored: MonitorWithState, ref: str | None = None) -> None:
        """Keep a monitor that was read by its name, or by ``ref``."""
        self._monitor_ids[ref or stored.monitor.name] = stored.monitor.id
        self._monitors.setdefault(stored.monitor.id, stored)

    async def find_monitor(self, namespace: str, ref: str) -> MonitorWithState | None:
        """Find a monitor by id or name."""
        if ref not in self._monitor_ids and ref not in self._monitors:
            if (stored := await self._store.find_monitor(namespace, ref)) is None:
                return None
            self.remember_monitor(stored, ref)
        found = self._monitors[self._monitor_ids.get(ref, ref)]
        # The former name of a renamed monitor is free.
        return found if found and ref in {found.monitor.id, found.monitor.name} else None

    async def add_monitor(self, current: MonitorWithState, *, limit: int, **_: object) -> None:
        """Save a new monitor."""
        if self._monitor_count is None:
            self._monitor_count = (await self._store.count_monitors(None, self._now())).total
        require_monitor_capacity(self._monitor_count, limit)
        await self._write_monitor(current, None)
        self._monitor_count += 1

    async def change_monitor(
        self, monitor_id: str, change: MonitorEditor
    ) -> MonitorWithState | None:
        """Apply a change to a monitor."""
        before = await self.find_monitor(self._namespace, monitor_id)
        if before is None or (edit := change(before)) is None:
            return before
        after = replace(before, monitor=edit.monitor, state=edit.step.state)
        await self._write_monitor(after, before.monitor)
        return after

    async def change_monitors(
        self, monitor_ids: Sequence[str], change: MonitorEditor
    ) -> Sequence[MonitorWithState]:
        """Apply a change to several monitors."""
        changed = [await self.change_monitor(monitor_id, change) for monitor_id in monitor_ids]
        return [current for current in changed if current is not None]

    async def delete_monitor(self, monitor_id: str, **_: object) -> bool:
        """Delete a monitor."""
        self._monitors[monitor_id] = None
        return True

    async def _write_monitor(self, current: MonitorWithState, before: Monitor | None) -> None:
        monitor = current.monitor
        namesake = await self.find_monitor(monitor.namespace, monitor.name)
        if namesake is not None and namesake.monitor.id != monitor.id:
            raise monitor_taken_error(monitor, "name")
        if before is None or before.ping_id != monitor.ping_id:
            if monitor.ping_id in self._ping_ids:
                holder: object = self._ping_ids[monitor.ping_id]
            else:
                (holder,) = await self._store.find_by_ping_ids([monitor.ping_id])
            if holder is not None:
                raise monitor_taken_error(monitor, "ping_id")
            self._ping_ids[monitor.ping_id] = monitor.id
            if before is not None:
                self._ping_ids[before.ping_id] = None
        self._monitors[monitor.id] = current
        self._monitor_ids[monitor.name] = monitor.id


def _size(job: Job) -> int:
    return len(spec_text(job.spec).encode())
