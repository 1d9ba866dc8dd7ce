"""Deletion of one-off jobs that finished long ago."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from tocsin.domain.errors import Conflict, NotFound
from tocsin.domain.instant import Millis
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.service import JobService
from tocsin.store.port import JobStore

BATCH = 500
"""Jobs that are examined at a time."""

BATCHES_PER_STEP = 40

PAUSE = 0.005
"""Seconds after each deletion, in which claims and results go first."""


class JobExpiry:
    """Deletes finished one-off jobs as a user would. Several nodes may do this at once."""

    def __init__(
        self, *, store: JobStore, jobs: JobService, keep: Millis, trusts: Callable[[Millis], bool]
    ) -> None:
        self._store = store
        self._jobs = jobs
        self._keep = keep
        self._trusts = trusts
        """Whether a clock reading is plausible."""
        self._after: str | None = None
        """The last job examined in this pass."""

    async def step(self, now: Millis) -> None:
        """Examine the next jobs, and delete those that have expired."""
        if not self._trusts(now):
            return
        for _ in range(BATCHES_PER_STEP):
            expired, self._after = await self._store.find_finished_jobs(
                before=now - self._keep, after=self._after, limit=BATCH
            )
            for job in expired:
                scope = CallerScope(namespace=job.namespace, note="expired")
                unchanged = VersionCondition(versions=frozenset({job.version}))
                with suppress(NotFound, Conflict):
                    await self._jobs.with_scope(scope).delete_if_idle(
                        job.id, since=now - self._keep, match=unchanged
                    )
                await asyncio.sleep(PAUSE)
            if self._after is None:
                return
