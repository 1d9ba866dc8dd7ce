"""Finished one-off jobs and deleted jobs do not slow down requests."""

from itertools import product

import pytest
from sqlalchemy import update

from tests.api.harness import JOBS
from tests.growth.store.costs import YOUNG, list_requests, measure_requests, require_same_cost
from tests.growth.store.meter import Meter
from tests.growth.store.rows import first_row, insert
from tests.support.build import DAY, NOW
from tests.support.processes.workers import workers_in_this_process
from tocsin.domain.executions.model import execution_id
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.model import JobStatus
from tocsin.services.stats import timeline
from tocsin.store.port import JobQuery, JobSort
from tocsin.store.sql.executions import listing
from tocsin.store.sql.jobs import filters as job_filters
from tocsin.store.sql.jobs.tables import health, job_tags, jobs
from tocsin.store.sql.stats import counters

RARE_MATCHES = [
    {"status": "active", "text": "nothing"},
    {"status": "active", "tag": "busy"},
    {"tag": ("idle", "busy")},
    {"last_result": "failed"},
]


async def add_old_jobs(api, row, status, numbers, tag="busy"):
    stored = "active" if status is JobStatus.COMPLETED else status.value
    times = [NOW - 100 * DAY - number for number in numbers]
    rows = [
        row
        | {"id": execution_id(row["id"], at), "name": f"{'az'[at % 2]}-{at}", "status": stored}
        | {"created_at": at, "updated_at": at}
        for at in times
    ]
    await insert(api, jobs, rows)
    await insert(api, job_tags, [{"tag": tag, "job_id": one["id"]} for one in rows])
    succeeded = {"last_state": "succeeded", "since": NOW}
    await insert(api, health, [succeeded | {"job_id": one["id"]} for one in rows])
    added = counters.compute_deltas([], [(status, 1, "default")] * len(rows))
    await api.store._db.write(lambda conn: api.store._statements.add_to_counters(conn, added))


def needs_every_job(status, path, params):
    """Whether a request is a search, count or export that includes the jobs with a status."""
    route = path.removeprefix("/api/v1/")
    searches_all = "text" in params and "status" not in params
    if status is JobStatus.DELETED:
        return route == "timeline/lanes" and searches_all
    is_search = route in {"jobs", "timeline/lanes"} and searches_all
    return is_search or route in {"search", "tags", "export"}


@pytest.mark.exhaustive
@pytest.mark.parametrize("status", [JobStatus.COMPLETED, JobStatus.DELETED])
async def test_no_request_costs_more_with_more_old_jobs(installation, monkeypatch, status):
    monkeypatch.setattr(timeline, "MAX_JOBS", 20)
    monkeypatch.setattr(timeline, "_CACHE_TTL", 0)
    monkeypatch.setattr(listing, "MAX_MERGED_JOBS", 20)
    api, costs = installation.api, []
    once = await api.create(schedule={"at": format_instant(NOW + DAY)}, tags=["busy"])
    for name, action in (("idle-1", "pause"), ("idle-2", "cancel")):
        await api.ask("POST", f"{JOBS}/{name}/{action}")
    row = await first_row(api, jobs, id=once["id"])
    # With only a few executions, plans depend on when autovacuum analyzes them.
    await installation.age_to(YOUNG)
    requests = await list_requests(installation, pairs=False)
    requests += [
        (JOBS, {"limit": 100, "status": shown.value, "sort": sign + sort.value})
        for shown, sort, sign in product(JobStatus, JobSort, ("", "-"))
    ]
    requests += [
        (JOBS, {"limit": 100, "sort": sort.value} | filters)
        for sort, filters in product(JobSort, RARE_MATCHES)
    ]
    requests = [one for one in requests if not needs_every_job(status, *one)]
    meter = Meter(api.store)
    for numbers in (range(600), range(600, 3_000)):
        await add_old_jobs(api, row, status, numbers)
        with workers_in_this_process(api.context.services.workers):
            costs.append(await measure_requests(installation, meter, requests))
    # Plans may differ by a lookup for each job in a step of 202. Reading all jobs adds 2,400.
    require_same_cost(*costs, slack=250)


async def test_a_rare_pair_of_common_tags_is_found_in_their_index(api, monkeypatch):
    both = await api.create(name="m", tags=["busy", "other"])
    row = await first_row(api, jobs, id=both["id"])
    await add_old_jobs(api, row, JobStatus.COMPLETED, range(1_000))
    await add_old_jobs(api, row, JobStatus.COMPLETED, range(1_000, 10_000), tag="other")
    meter, query = Meter(api.store), {"tag": ["busy", "other"], "limit": 3}
    page, cost = await meter.cost_of(api.get(JOBS, **query))
    assert [one["name"] for one in page["items"]] == ["m"]
    monkeypatch.setattr(job_filters, "ENTRIES_PER_JOB", 1)
    _, by_one_tag = await meter.cost_of(api.get(JOBS, **query))
    assert cost.rows < 0.7 * by_one_tag.rows


@pytest.mark.parametrize("store_kind", ["postgres"])
async def test_lists_of_a_namespace_without_statistics_are_not_quadratic(api):
    row = await first_row(api, jobs, id=(await api.create())["id"])
    await add_old_jobs(api, row, JobStatus.COMPLETED, range(10_000))
    newest = update(jobs).where(jobs.c.created_at > NOW - 100 * DAY - 1_000)
    await api.store._db.write(lambda conn: conn.execute(newest.values(namespace="quiet")))
    meter = Meter(api.store)
    for sort in JobSort:
        query = JobQuery(namespace="quiet", text="nothing", sort=sort)
        _, cost = await meter.cost_of(api.store.list_jobs(query))
        assert cost.rows < 100_000, sort
