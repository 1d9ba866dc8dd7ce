"""The time of the store's queries on PostgreSQL with ten million executions in thirty days."""

import asyncio
import statistics
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from tests.support.build import DAY, HOUR, SECOND, at, attempt, claim_request, job, triggered
from tests.support.drive import add, join, trigger
from tests.support.process import now_ms

from bench.context import Bench
from bench.report import Figure, Figures
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.model import ResponseExcerpt, State
from tocsin.domain.jobs.codec import attempts_to_json
from tocsin.store.port import ExecutionQuery
from tocsin.store.postgres import PostgresStore
from tocsin.store.sql.common.ids import min_id_at_time
from tocsin.store.sql.common.rows import dump_json

Query = Callable[[], Awaitable[object]]

ROWS = 10_000_000
DAYS = 30
JOBS = 5_000

ATTEMPTS = dump_json(
    attempts_to_json(
        (attempt(http_status=200, response=ResponseExcerpt(excerpt="x" * 100, truncated=False)),)
    )
)

FILL = """
    INSERT INTO executions
    SELECT (substr(t, 1, 8) || '-' || substr(t, 9, 4) || '-8000-8000-' ||
              lpad(to_hex(n), 12, '0'))::uuid,
           ('00000000-0000-7000-8000-' || lpad(to_hex(1 + n % {jobs}), 12, '0'))::uuid,
           CASE WHEN n % 50 = 0 THEN 'failed' ELSE 'succeeded' END, at + 40, false, 'inc-old', at,
           0, false, NULL, at, at, 'schedule', 'default', 'job', 1, NULL, NULL, NULL, 1,
           CASE WHEN n % 50 = 0 THEN 'http_status' END, NULL,
           replace('{attempts}', '1767225600000', at::text)
    FROM (SELECT n, {day} + n * {step} AS at, lpad(to_hex({day} + n * {step}), 12, '0') AS t
          FROM generate_series(0, {rows} - 1) AS n) AS rows"""


def run(bench: Bench) -> list[Figure]:
    """Measure each query before and after ``ANALYZE``, and then a batch of retention."""
    figures = Figures("history, PostgreSQL")
    url = bench.database()
    try:
        asyncio.run(_measure(bench, figures, url))
    finally:
        bench.server.drop(url)
    return figures.all()


async def _measure(bench: Bench, figures: Figures, url: str) -> None:
    database, today = url.rpartition("/")[2], now_ms() // DAY * DAY
    per_day = (ROWS // 100 if bench.quick else ROWS) // DAYS
    jobs = [
        job(f"job-{n}", at(today + 20 * DAY), id=f"00000000-0000-7000-8000-{n:012x}")
        for n in range(1, JOBS + 1)
    ]
    store = PostgresStore(url)
    await store.open()
    try:
        for first in range(0, JOBS, 1_000):
            await add(store, *jobs[first : first + 1_000])
        await join(store)
        bench.say(f"history: writing {per_day * DAYS:,} executions")
        for day in range(today - DAYS * DAY, today, DAY):
            fill = FILL.format(
                attempts=ATTEMPTS,
                day=day,
                rows=per_day,
                step=DAY // per_day,
                jobs=JOBS,
            )
            bench.server.execute(fill, database)
        await trigger(store, triggered(jobs[0], today, salt="late"))
        queries = _queries(store, today, jobs[1].id)
        for stage in ("before", "after"):
            for name, query in queries.items():
                for _ in range(bench.runs):
                    median = statistics.median([await _milliseconds(query) for _ in range(15)])
                    figures.add(f"{name}, {stage} ANALYZE", "ms", median)
            bench.server.execute("ANALYZE", database)
        expire = partial(store.delete_history, before=today, limit=500)
        figures.add("delete 500 executions", "ms", await _milliseconds(expire))
    finally:
        await store.close()


async def _milliseconds(query: Query) -> float:
    began = time.perf_counter()
    await query()
    return (time.perf_counter() - began) * 1_000


def _queries(store: PostgresStore, today: int, job_id: str) -> dict[str, Query]:
    def listing(**filters: Any) -> Query:
        return partial(store.list_executions, ExecutionQuery(**filters))

    now, deep = now_ms(), (min_id_at_time(today - 15 * DAY),)
    request, early = claim_request(now, limit=1_000), claim_request(now - 60 * DAY, limit=1_000)
    return {
        "list: all": listing(),
        "list: all, deep cursor": listing(cursor=deep),
        "list: oldest first": listing(ascending=True),
        "list: of a job": listing(job_id=job_id),
        "list: of a job, deep cursor": listing(job_id=job_id, cursor=deep),
        "list: failed": listing(states=(State.FAILED,)),
        "list: failed, deep cursor": listing(states=(State.FAILED,), cursor=deep),
        "list: failed of a job": listing(states=(State.FAILED,), job_id=job_id),
        "list: claimed": listing(states=(State.CLAIMED,)),
        "list: an hour": listing(since=today - 9 * DAY, until=today - 9 * DAY + HOUR),
        "claim: nothing due": lambda: store.claim(early, plan_fires),
        "claim: nothing due, other present": lambda: store.claim(request, plan_fires),
        "stats": lambda: store.stats(since=now - 60 * SECOND, now=now),
        "owned_job_versions": lambda: store.owned_job_versions("inc-a"),
        "job view": lambda: store.get_job("default", job_id, now=now),
        "last planned": lambda: store.last_planned_fire(job_id),
    }
