"""Keeps the daily counts of reliability reports up to date."""

import asyncio
from collections.abc import Callable
from functools import partial

from tocsin.domain.instant import DAY, SECOND, Millis
from tocsin.domain.reliability.period import Day, oldest_day_kept
from tocsin.engine.maintenance.retention import PAUSE, repeat_until_done
from tocsin.store.port.reliability import ROLL_UP_AFTER, ReliabilityStore

BACKFILL_BATCH = 20_000

BACKFILL_DELAY: Millis = 5 * SECOND
"""How long to wait before counting the executions that predate the journal of results.

New results are counted from that journal. A run that ended just before the journal began needs this
time to be stored.
"""


class RollupUpdater:
    """Adds execution results and monitor uptime to the daily counts of reliability reports.

    It runs before history is deleted, so that nothing is left uncounted.
    """

    def __init__(
        self,
        *,
        store: ReliabilityStore,
        keep: Millis,
        monitor_keep: Millis,
        trusts: Callable[[Millis], bool],
    ) -> None:
        """``keep`` and ``monitor_keep`` are the retentions of executions and of monitor history."""
        self._store = store
        self._keep = keep
        self._monitor_keep = monitor_keep
        self._trusts = trusts
        self._expired_before: Day | None = None
        self._summed_before: Day | None = None

    async def step(self, now: Millis) -> None:
        """Update the daily counts, add any history that predates them, and delete old ones."""
        store = self._store
        # Count results before retention deletes them. A deleted one-off job is purged with its
        # execution, and its tags would then be unknown.
        results = partial(store.roll_up_results, before=now - min(self._keep, ROLL_UP_AFTER))
        await repeat_until_done(partial(store.roll_up_uptime, now=now, keep=self._monitor_keep))
        if (since := await store.begin_rollups(now=now)) is not None:
            await asyncio.sleep(min(since + BACKFILL_DELAY - now, 2 * BACKFILL_DELAY) / SECOND)
            while await store.backfill_rollups(limit=BACKFILL_BATCH):
                await repeat_until_done(results)
                await asyncio.sleep(PAUSE)
        await repeat_until_done(results)
        # Sum up a week only a day after it has ended, because its last results are added to the
        # daily counts later.
        if (yesterday := now // DAY - 1) != self._summed_before:
            await repeat_until_done(partial(store.roll_up_weeks, before=yesterday))
            self._summed_before = yesterday
        if self._trusts(now) and (oldest := oldest_day_kept(now)) != self._expired_before:
            await store.expire_rollups(before=oldest)
            self._expired_before = oldest
