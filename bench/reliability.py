"""Reliability reports: the time for a month of 10,000 jobs, and the CPU that counting adds."""

import asyncio
import gc
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from sqlalchemy import Connection
from tests.support import build
from tests.support.process import Tocsin, now_ms

from bench import burst
from bench.context import Bench
from bench.nodes import PostgresNode, tree_cpu_seconds
from bench.report import Figure, Figures
from tocsin.domain.executions.model import Execution, State
from tocsin.domain.instant import DAY, MINUTE
from tocsin.domain.jobs.model import Job
from tocsin.domain.reliability.counts import Counts
from tocsin.domain.reliability.period import Period
from tocsin.domain.stats.counters import count_outcomes
from tocsin.node import databases
from tocsin.services.common.ids import Uuid7
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.reliability.days import merge_daily_counts
from tocsin.store.sql.reliability.journal import append_results
from tocsin.store.sql.reliability.tables import reliability_days

JOBS = 10_000
FIRES = 50_000
"""As many as the journal collects before it is rolled up."""
BATCH = 500
"""Results per transaction, as in a burst."""

LOADS = {
    "one-off jobs": (FIRES, True),
    "daily jobs, one fire each": (FIRES, False),
    "1,000 recurring jobs": (1_000, False),
}
"""By name: the number of jobs that share the fires, and whether they are one-off jobs."""


def run(bench: Bench, *, postgres: bool = False) -> list[Figure]:
    """Measure the report through the API, then the counting apart from the rest of a fire."""
    figures = Figures("reliability" + ", PostgreSQL" * postgres)
    _measure_reports(bench, figures, postgres=postgres)
    for number in range(bench.runs):
        bench.say(f"reliability {number + 1}/{bench.runs}: counting")
        # Between two whole bursts, noise is larger than the difference to be measured.
        with bench.receiver() as receiver, bench.cluster(postgres=postgres) as cluster:
            fired = burst.measure(cluster, receiver, bench.burst_size)
        per_fire = (fired.node_cpu + fired.database_cpu) * 1e6

        def cpu() -> float:
            return time.process_time() + (tree_cpu_seconds(bench.server.pid) if postgres else 0)

        for name, (jobs, one_off) in LOADS.items():
            share = 10 if bench.quick else 1
            with bench.directory() as directory:
                url = _new_database(bench, directory, postgres=postgres)
                cost = asyncio.run(_count(url, jobs // share, FIRES // share, cpu, one_off=one_off))
            figures.add(
                f"CPU per fire to count {name}",
                "µs",
                cost * 1e6,
                baseline_name="whole fire in a burst",
                baseline=per_fire,
            )
    return figures.all()


on_postgres = partial(run, postgres=True)


def _new_database(bench: Bench, directory: Path, *, postgres: bool) -> str:
    url = bench.database() if postgres else Tocsin(directory).database_url()
    databases.migrate(url)
    return url


@asynccontextmanager
async def _store_with(url: str, jobs: Sequence[Job]) -> AsyncIterator[Any]:
    store = databases.make_store(url, prepare=True, lease_ttl=5_000)
    await store.open()
    try:
        for start in range(0, len(jobs), 5_000):
            new = [build.new_job(job, after=now_ms() + DAY) for job in jobs[start : start + 5_000]]
            await store.create_jobs(new, limits=build.NO_LIMITS)
        await store.begin_rollups(now=now_ms())
        yield store
    finally:
        await store.close()


def _make_jobs(count: int, *, one_off: bool = False) -> list[Job]:
    schedule = build.at(now_ms() + 2 * DAY) if one_off else build.every(DAY)
    new_id = Uuid7(now_ms)
    return [
        build.job(f"job-{number:05}", schedule, id=new_id(), tags=(f"team-{number % 40}",))
        for number in range(count)
    ]


def _measure_reports(bench: Bench, figures: Figures, *, postgres: bool) -> None:
    jobs = _make_jobs(JOBS // 10 if bench.quick else JOBS)
    month = Period.month_of(now_ms() // DAY).previous
    bench.say(f"reliability: filling two months of {len(jobs):,} jobs")
    with bench.directory() as directory:
        url = _new_database(bench, directory, postgres=postgres)
        asyncio.run(_fill(url, jobs, Period(month.previous.start, month.end)))
        node = (PostgresNode if postgres else Tocsin)(directory, env=bench.env)
        if isinstance(node, PostgresNode):
            node.url = url
        node.start()
        try:
            for _ in range(bench.runs):
                for name, path in (
                    ("by job", "reliability?month=last"),
                    ("by tag", "reliability?month=last&by=tag"),
                    ("as CSV", "reliability.csv?month=last"),
                ):
                    began = time.perf_counter()
                    node.client.get(f"/api/v1/{path}").raise_for_status()
                    took = (time.perf_counter() - began) * 1e3
                    figures.add(f"a month of {len(jobs):,} jobs {name}", "ms", took)
            total = node.get("/reliability", month="last")["current"]
            assert total["succeeded"] > 23 * len(jobs) * len(month.days)
        finally:
            node.close()


async def _fill(url: str, jobs: Sequence[Job], period: Period) -> None:
    """Write the counts of hourly jobs, of which one in twenty has a failure on any day.

    Each day one job in a hundred does not run, so that no two days have the same jobs.
    """
    random = Random(1)

    def write_day(day: int, conn: Connection) -> None:
        failed = [int(random.random() < 0.05) for _ in jobs]
        counts = {
            job.id: Counts(24 - failures, 24, random.randrange(500, 50_000), failures)
            for job, failures in zip(jobs, failed, strict=True)
            if random.random() >= 0.01
        }
        upsert_rows(conn, reliability_days, merge_daily_counts(conn, {("default", day): counts}))

    async with _store_with(url, jobs) as store:
        for day in period.days:
            await store._db.write(partial(write_day, day))
        while await store.roll_up_weeks(before=period.end):  # As a node does each day.
            pass


async def _count(
    url: str, count: int, fires: int, cpu: Callable[[], float], *, one_off: bool
) -> float:
    """Return the CPU seconds per fire to write the journal, and to roll it up."""
    jobs, now = _make_jobs(count, one_off=one_off), now_ms()
    results = [_succeeded(jobs[number % count], now + number // count) for number in range(fires)]
    by_id = {job.id: job for job in jobs}
    batches = [results[start : start + BATCH] for start in range(0, fires, BATCH)]
    async with _store_with(url, jobs):
        pass  # Closing finishes the checkpoint of these writes, which would be measured otherwise.
    async with _store_with(url, ()) as store:

        def record(batch: Sequence[Execution], conn: Connection, *, journal: bool) -> None:
            # What happens without reports too: a claim caches the jobs, and results are counted.
            store._cache.put(by_id[one.job_id] for one in batch)
            store._statements.add_to_counters(conn, {"ping": count_outcomes(batch).succeeded})
            if journal:
                append_results(conn, store._statements, batch, store._cache.peek)

        # As a node does: otherwise one full collection of the inputs outweighs the work.
        gc.collect()
        gc.freeze()
        began = cpu()
        for batch in batches:
            await store._db.write(partial(record, batch, journal=False))
        without = cpu()
        for batch in batches:
            await store._db.write(partial(record, batch, journal=True))
        while await store.roll_up_results(before=now + MINUTE):
            pass
        used = cpu() - without - (without - began)
        gc.unfreeze()
        return used / fires


def _succeeded(job: Job, at: int) -> Execution:
    attempts = (build.attempt(started_at=at + 2),)
    return build.execution(job, at, state=State.SUCCEEDED, attempts=attempts, finished_at=at + 15)
