"""Make the stored jobs of a program match its declarations, also during a rolling deploy."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

import structlog

from tocsin.client import AsyncClient, Job, NotFound, Refused, TocsinError
from tocsin.domain.access.audit import SYSTEM
from tocsin.domain.errors import TocsinError as ServiceError
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.node.embedded.declared import Program
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.dependencies import parents_first
from tocsin.services.jobs.service import JobService
from tocsin.store.port import Node, NodeReader

log = structlog.stdlib.get_logger("tocsin.functions")

POLL = 2.0
"""Seconds between checks for workers of another release."""

SETTLE_POLLS = 5
"""Consecutive checks without such a worker that end a deploy. A restart takes fewer."""


class JobSync:
    """Stores the declared jobs, and retires those that no running worker declares."""

    def __init__(
        self,
        program: Program,
        client: AsyncClient,
        store: NodeReader,
        now: Callable[[], Millis],
        *,
        jobs: JobService,
        excluded_jobs: set[str],
    ) -> None:
        self._program, self._client, self._store, self._now = program, client, store, now
        self._jobs = jobs.with_scope(CallerScope(actor=SYSTEM))
        self._owner_path = f"/owners/program.{program.name}"
        self._ids: dict[str, str] = {}
        self._released: set[str] = set()
        self._deploying = False
        self._excluded_jobs = excluded_jobs

    async def apply(self) -> None:
        """Make the stored jobs match the declared jobs; raises ``TocsinError`` on failure."""
        owned = await self._fetch_owned_jobs()
        others = await self._nodes_of_other_releases()
        self._deploying |= bool(others)
        for name in _sort_parents_first(self._program.jobs):
            definition = self._program.jobs[name]
            job = await self._client.jobs.find(name)
            if job is not None:
                if job.id != owned.get(name) and job.status != JobStatus.RETIRED:
                    self._require_same_target(job, definition["target"])
                self._ids[name] = job.id
            await self._put_job(name, definition)
        self._excluded_jobs.intersection_update(owned.values())
        for name in sorted(owned.keys() - self._program.jobs.keys()):
            # Its target may need no capability, if it is a route's URL.
            self._excluded_jobs.add(owned[name])
            capability = self._program.job_capability(name)
            if not any(capability in node.capabilities for node in others):
                await self._retire(name, owned[name])
                self._excluded_jobs.discard(owned[name])

    async def _retire(self, name: str, job_id: str) -> None:
        """Retire a job and give it up, so that it stays whatever somebody replaces it with."""
        if await self._client.jobs.find(job_id) is not None:
            await self._jobs.retire(job_id)
            log.warning("function.job_retired", job=name, reason="not declared any more")
        self._released.add(job_id)

    async def record_ownership(self) -> None:
        """Store the list of jobs that belong to this program.

        Call this only after the node has registered. Before that, a worker of another release would
        find no node that declares these jobs, and retire them.
        """
        before = await self._fetch_owned_jobs()
        owned = {name: id_ for name, id_ in before.items() if id_ not in self._released} | self._ids
        if owned != before:
            await self._client.request("PUT", self._owner_path, {"owns": {"jobs": owned}})

    async def sync_after_deploys(self) -> None:
        """Sync the jobs after each rolling deploy, once workers of other versions have left."""
        quiet_polls = 0
        while True:
            await asyncio.sleep(POLL)
            try:
                quiet_polls += 1
                if await self._nodes_of_other_releases():
                    self._deploying, quiet_polls = True, 0
                elif self._deploying and quiet_polls >= SETTLE_POLLS:
                    await self.apply()
                    await self.record_ownership()
                    self._deploying = False
            except (TocsinError, ServiceError) as error:
                quiet_polls = 0
                if self._deploying:
                    log.warning("function.sync_failed", error=str(error))

    async def _fetch_owned_jobs(self) -> dict[str, str]:
        try:
            owner = await self._client.request("GET", self._owner_path)
        except NotFound:
            return {}
        return dict(owner["owns"].get("jobs", {}))

    async def _nodes_of_other_releases(self) -> list[Node]:
        return [
            node
            for node in await self._store.nodes()
            if node.lease_until >= self._now() and self._program.is_other_release(node.capabilities)
        ]

    def _require_same_target(self, job: Job, target: Mapping[str, Any]) -> None:
        """Refuse to take over an existing job that calls a different function or URL."""
        if any(job.target.get(field) != target.get(field) for field in ("function", "url")):
            raise TocsinError(
                f"the job {job.name} exists and does not belong to the program "
                f'{self._program.name}; delete it, or choose a name: @scheduled("another", …)'
            )

    async def _put_job(self, name: str, definition: Mapping[str, Any]) -> None:
        try:
            self._ids[name] = (await self._client.request("PUT", f"/jobs/{name}", definition))["id"]
        except Refused as error:
            problems = {(problem.field, problem.code) for problem in error.errors}
            if problems and problems <= _EXPIRED:
                log.warning("function.schedule_expired", job=name, error=str(error))
                if name in self._ids:  # Its previous schedule must not keep firing.
                    await self._client.jobs.cancel(name)
            elif {code for _, code in problems} == {"upgrade_in_progress"}:
                log.warning("function.sync_postponed", job=name, error=str(error))
            else:
                error.add_note(f"in @scheduled of the job {name}")
                raise


def _sort_parents_first(jobs: Mapping[str, Mapping[str, Any]]) -> list[str]:
    """Return the names of jobs, each after its parents. Those of a cycle fail when saved."""
    names = list(jobs)
    groups, cycles = parents_first([{**job, "name": name} for name, job in jobs.items()])
    return [names[index] for group in (*groups, cycles) for index in group]


_EXPIRED = {
    ("schedule", "never_fires"),
    ("schedule.at", "in_the_past"),
    ("schedule.every", "never_fires"),
    ("schedule.oncalendar", "never_fires"),
}
"""Problems that a once valid schedule has after its last fire time."""
