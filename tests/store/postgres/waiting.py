"""Seeing from outside that something waits."""

import asyncio
import threading

import psycopg

from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tocsin.domain.claims.misfire_and_overlap import (
    ClaimWindow,
    FirePlan,
    LiveCounts,
    Timer,
    plan_fires,
)
from tocsin.domain.jobs.model import Job

_WAITING = """
    SELECT count(*) FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock'"""
QUEUED = """SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock'"""


async def until_waiting(url: str, sessions: int = 1) -> None:
    """Return once so many sessions wait for a lock."""
    async with asyncio.timeout(WAIT_TIMEOUT), await psycopg.AsyncConnection.connect(url) as conn:
        await conn.set_autocommit(True)
        while True:
            found = await (await conn.execute(_WAITING)).fetchone()
            if found is not None and found[0] >= sessions:
                return
            await asyncio.sleep(0.01)


class Held:
    """A planner that stops in the middle of a claim until it is let go."""

    def __init__(self) -> None:
        self.there, self.go_on = threading.Event(), threading.Event()

    def __call__(self, job: Job, timer: Timer, live: LiveCounts, window: ClaimWindow) -> FirePlan:
        self.there.set()
        wait_until(self.go_on.is_set, "the transaction may continue")
        return plan_fires(job, timer, live, window)

    async def reached(self) -> None:
        assert await asyncio.to_thread(self.there.wait, WAIT_TIMEOUT)
