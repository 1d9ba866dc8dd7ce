"""Resuming the jobs whose pause has ended."""

from contextlib import suppress

from tocsin.domain.access.audit import SYSTEM
from tocsin.domain.errors import Conflict, NotFound, StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.service import JobService
from tocsin.store.port import JobStore
from tocsin.store.port.maintenance import PendingWork

BATCH = 500
"""Jobs that are read at a time."""


class JobResumer:
    """Resumes each job at the end of its pause. Several nodes may do this at once."""

    def __init__(self, *, store: JobStore, jobs: JobService) -> None:
        self._store = store
        self._jobs = jobs

    def has_work(self, pending: PendingWork, now: Millis) -> bool:
        """Return whether a pause has ended."""
        return pending.resume_at is not None and pending.resume_at <= now

    async def step(self, now: Millis) -> None:
        """Resume a batch of jobs. One that cannot be read or planned raises after the others."""
        failure: Exception | None = None
        for namespace, job_id in await self._store.list_ended_pauses(now=now, limit=BATCH):
            jobs = self._jobs.with_scope(CallerScope(namespace=namespace, actor=SYSTEM))
            try:
                with suppress(NotFound, Conflict):  # A user has changed it meanwhile.
                    await jobs.resume(job_id, if_pause_ended=True)
            except (StoreCorrupt, ValueError) as error:
                failure = error
        if failure is not None:
            raise failure
