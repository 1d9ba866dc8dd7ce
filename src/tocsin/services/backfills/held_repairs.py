"""Starting the repairs that follow pauses with ``times: run``."""

from collections.abc import Callable, Collection
from typing import Protocol

from tocsin.domain.access.audit import SYSTEM
from tocsin.domain.backfills.held_repairs import HeldRepair, plan_held_repair
from tocsin.domain.errors import Conflict, StoreCorrupt
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.periods.reader import PeriodReader
from tocsin.services.backfills.service import BackfillService
from tocsin.services.common.scope import CallerScope
from tocsin.services.executions.manual_runs import accepts_params
from tocsin.store.port import BackfillStore, PeriodStore
from tocsin.store.port.maintenance import PendingWork

RECHECK: Millis = 5 * SECOND
"""How often held work is looked at while it waits, as for a running backfill."""


class _Store(BackfillStore, PeriodStore, Protocol): ...


class HeldWorkRepairer:
    """Repairs what ended pauses have held. Several nodes may do this at once.

    A pause keeps its record until its repair is stored, so that a crash loses nothing. Planning
    again is harmless, because only periods that the pause has stopped are taken.
    """

    def __init__(
        self, *, store: _Store, backfills: BackfillService, now: Callable[[], Millis]
    ) -> None:
        self._store = store
        self._backfills = backfills
        self._now = now
        self._waited_at: Millis = 0

    def has_work(self, pending: PendingWork, now: Millis) -> bool:
        """Return whether a pause with held work has ended, unless that was just found to wait."""
        return pending.held_work and not 0 <= now - self._waited_at < RECHECK

    async def step(self, now: Millis) -> None:
        """Start the repairs that can start. A job that cannot be read raises after the others."""
        ids = await self._store.list_jobs_with_held_work()
        busy = {one.job_id for one in await self._store.list_open_backfills() if one.running}
        released, failure = set[str](), None
        for job_id in ids:
            try:
                released.update(() if job_id in released else await self._repair(job_id, busy))
            except (StoreCorrupt, ValueError) as error:
                failure = error
        self._waited_at = 0 if released.issuperset(ids) else now
        if failure is not None:
            raise failure

    async def _repair(self, job_id: str, busy: Collection[str]) -> list[str]:
        """Repair a job together with those linked to it; return the ids of all that are settled."""

        def plan(reader: PeriodReader) -> HeldRepair | None:
            job = reader.load_job(job_id)
            return (
                HeldRepair() if job is None else plan_held_repair(reader, job, accepts_params, busy)
            )

        now = self._now()
        if (found := await self._store.read_periods(plan, now=now)) is None:
            return []
        if steps := found.plan.steps:
            job = steps[0].job
            backfills = self._backfills.with_scope(
                CallerScope(namespace=job.namespace, actor=SYSTEM)
            )
            try:
                await backfills.start_repair(job, found.plan, now)
            except Conflict:  # A job of the chain has a running backfill.
                return []
        ids = sorted({job_id, *(job.id for job in found.jobs)})
        await self._store.release_held_work(ids, now=self._now())
        return ids
