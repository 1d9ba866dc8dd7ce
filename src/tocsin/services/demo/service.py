"""Adding the demonstration, making its chain fail, and removing it."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.errors import Conflict, InvalidInput, NotFound
from tocsin.domain.instant import SECOND, Millis, format_instant
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.common.scope import CallerScope, ScopedService
from tocsin.services.demo import definitions
from tocsin.services.demo.definitions import CALENDAR, CHAIN, ECHO
from tocsin.services.demo.members import Members, find_members, record_members
from tocsin.services.resource_services import ResourceServices
from tocsin.store.port import JobStore

_LEADS = (4 * SECOND, 20 * SECOND)
"""How far ahead the failing run is scheduled: at first, and if the edit took longer than that."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Removal:
    """The outcome of removing the demonstration. Resources are named as in ``job payday``."""

    removed: list[str] = field(default_factory=list)
    kept: dict[str, str] = field(default_factory=dict)
    """What the user's own resources need, with the reason."""


class DemoService(ScopedService):
    """Maintains the demonstration, which exists only in the default namespace."""

    def __init__(
        self, *, store: JobStore, resources: ResourceServices, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._resources = resources
        self._now = now

    async def members(self) -> Members:
        """Return what exists of the demonstration."""
        return await find_members(self._resources, self._scope)

    async def install(self, base_url: str) -> None:
        """Add the demonstration once, and have its jobs call the node at ``base_url``.

        A database with jobs gets nothing, except the new parts of an earlier demonstration.
        """
        members = await self.members()
        for job in members.jobs.values():
            await self._move(job, base_url)
        if members.record is not None:
            return
        if not members.jobs:
            if (await self._store.storage_usage()).jobs:
                return
            await self._add_jobs(base_url)
        resources = self._resources
        if not await resources.jobs.find_by_refs(CHAIN):
            chain = definitions.demo_chain(base_url, self._now())
            await resources.jobs.create_batch({"jobs": chain})
        for monitor in definitions.demo_monitors():
            if await resources.monitors.find(monitor["name"]) is None:
                await resources.monitors.create(monitor)
        await record_members(resources, self._scope)

    async def _add_jobs(self, base_url: str) -> None:
        now = self._now()
        with suppress(InvalidInput):  # The name is taken.
            await self._resources.calendars.put(
                CALENDAR, definitions.demo_calendar(now), only_new=True
            )
        jobs = definitions.demo_jobs(base_url, now)
        if (await self.members()).calendar is None:
            jobs = [job for job in jobs if "calendar" not in job.get("schedule", ())]
        await self._resources.jobs.create_batch({"jobs": jobs})

    async def _move(self, job: Job, base_url: str) -> None:
        if isinstance(target := job.spec.target, HttpTarget):
            url = base_url.rstrip("/") + target.url[target.url.index(ECHO) :]
            if url != target.url:
                await self._resources.jobs.patch(job.id, {"target": {"url": url}})

    async def fail_chain(self) -> tuple[Job, Millis]:
        """Have the daily chain run in a moment, and its first job fail; return that job and when.

        The run is a scheduled one, since only those make the other jobs wait. The job's URL names
        its time, so its repair and all later runs succeed, whatever happens to the server.
        """
        job = (await self.members()).jobs.get(CHAIN[0])
        if job is None or not isinstance(target := job.spec.target, HttpTarget):
            raise NotFound(
                f"the demonstration's job {CHAIN[0]} does not exist here; "
                "start 'tocsin serve --demo' on a new database"
            )
        if job.status is not JobStatus.ACTIVE:
            raise Conflict(f"{job.name} is {job.status}, so it cannot fail; it must be active")
        jobs = self._resources.jobs.with_scope(self._scope)
        for lead in _LEADS:
            at = (self._now() + lead) // SECOND * SECOND
            schedule = definitions.with_extra_time(job.spec.schedule, at)
            job = (await jobs.patch(job.id, {"schedule": schedule})).job
            # The children take the time over one by one. Unless all have it, the run must succeed.
            if self._now() < at:
                url = f"{target.url.partition('?')[0]}?fail_at={format_instant(at)}"
                await jobs.patch(job.id, {"target": {"url": url}})
                if self._now() < at:
                    return job, at
        raise Conflict(f"{job.name} could not be scheduled in time; try again")

    async def remove(self) -> Removal:
        """Delete the demonstration for good, except what other resources need; idempotent."""
        if self._scope.namespace != DEFAULT_NAMESPACE:
            return Removal()
        resources, scope, removal = self._resources, self._scope, Removal()
        await record_members(resources, scope)
        members = await self.members()
        left: dict[str, Callable[[], Awaitable[object]]] = {}
        for job in members.jobs.values():
            left[f"job {job.name}"] = partial(resources.jobs.with_scope(scope).delete, job.id)
        for monitor in (current.monitor for current in members.monitors):
            delete_monitor = resources.monitors.with_scope(scope).delete
            left[f"monitor {monitor.name}"] = partial(delete_monitor, monitor.id)
        if calendar := members.calendar:
            delete_calendar = resources.calendars.with_scope(scope).delete
            left[f"calendar {calendar.name}"] = partial(delete_calendar, calendar.name)
        # A parent can be deleted only after its children, so each round frees more.
        while len(left) > len(removal.kept):
            count = len(left)
            for label, delete in list(left.items()):
                try:
                    await delete()
                except Conflict as error:
                    removal.kept[label] = str(error)
                else:
                    del left[label]
                    removal.removed.append(label)
            if len(left) < count:
                removal.kept.clear()
        return removal

    async def omit_jobs(self, namespace: str, counts: Mapping[str, int]) -> Mapping[str, int]:
        """Return counts by job name, without the jobs that are or were the demonstration's."""
        members = await find_members(self._resources, CallerScope(namespace=namespace))
        created = set((members.record or {}).get("jobs", {}).values())
        deleted = created - set(await self._resources.jobs.find_by_refs(list(created)))
        names = deleted | {job.name for job in members.jobs.values()}
        return {name: count for name, count in counts.items() if name not in names}
