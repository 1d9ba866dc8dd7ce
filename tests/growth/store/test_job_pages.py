"""Job lists have every match once and in order, wherever a scan changes to sorting candidates."""

import random

import pytest

from tests.api.harness import JOB, JOBS
from tests.api.runners.commands import CommandLab
from tests.api.runners.schedules import NIGHTLY, allowed, send
from tests.growth.store.history import QUIET
from tests.growth.store.pages import ids, read_pages
from tests.support.build import DAY, MINUTE
from tests.support.scale import scaled
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port import JobSort
from tocsin.store.sql.jobs import scans

STATUSES = [one.value for one in JobStatus]


async def add_job(api, rng, name):
    """Create a job, perhaps run and stop it, and return what a list should know about it."""
    kind = rng.choice(["at", "at", "at", "cron", "on_demand"])
    at = api.clock.now + rng.choice([MINUTE, MINUTE, DAY])
    schedule = {"at": {"at": format_instant(at)}, "cron": {"cron": "0 0 1 7 *"}}.get(kind)
    tags = [tag for tag, share in (("a", 0.1), ("b", 0.4), ("c", 0.7)) if rng.random() < share]
    job = await api.create(
        name=name,
        schedule=schedule,
        tags=tags,
        description=f"{rng.random():.9f}",
        retry={"max_attempts": 1},
    )
    url, ok = f"{JOBS}/{job['id']}", rng.random() < 0.8
    if rng.random() < 0.3:
        await api.ask("POST", f"{url}/trigger", status=202)
    api.clock.now += MINUTE * (kind == "at")
    result = ("succeeded" if ok else "failed") if await api.run(ok=ok) else None
    if name == "reused" or rng.random() < 0.2:
        await api.ask("DELETE", url, status=204)
    elif (await api.get(url))["status"] == "active" and rng.random() < 0.4:
        await api.ask("POST", f"{url}/{rng.choice(['pause', 'cancel'])}")
    rank = {"failed": 0, "succeeded": 1}.get(result)
    (shown,) = (await api.get(JOBS, text=job["description"], status=STATUSES))["items"]
    return shown | {"kind": kind, "result": result, "last_result": rank}


async def add_retired_jobs(api):
    runner = await allowed(CommandLab(api))
    await send(runner, first=NIGHTLY, second=NIGHTLY | {"tags": ["c"]})
    await send(runner)
    shown = [await api.get(f"{JOBS}/db-1.{name}") for name in ("first", "second")]
    return [job | {"kind": "cron", "result": None, "last_result": None} for job in shown]


def matches(job, status=(), tag=(), kind=None, last_result=None, health=()):
    return (
        (job["status"] in status if status else job["status"] not in {"deleted", "retired"})
        and set(tag) <= set(job["tags"])
        and kind in {None, job["kind"]}
        and last_result in {None, job["result"]}
        and job["state"] in (health or list(JobHealth))
    )


@pytest.mark.exhaustive(except_for=["sqlite"])
@pytest.mark.parametrize("store_kind", ["sqlite", "postgres"])
async def test_pages_equal_the_filtered_and_sorted_jobs(api, monkeypatch):
    monkeypatch.setattr(scans, "MIN_STEP", 1)
    rng = random.Random(1)
    names = ["reused" if n % 9 == 0 else f"job-{n}" for n in rng.sample(range(80), 80)]
    jobs = [await add_job(api, rng, name) for name in names]
    jobs += await add_retired_jobs(api)
    listed = await api.get(JOBS, status=STATUSES, include="health")
    states = {job["id"]: job["health"]["state"] for job in listed["items"]}
    for job in jobs:
        job["state"] = states[job["id"]]
        job["health"] = f"{list(JobHealth).index(job['state'])}{job['name']}"
    await api.ask("POST", JOBS, status=201, json=JOB | {"tags": list("abc")}, headers=QUIET)
    assert {job["status"] for job in jobs} == set(JobStatus)
    for _ in range(scaled(120)):
        choices = {
            "status": rng.sample(STATUSES, rng.randint(1, 3)),
            "tag": rng.sample("abc", rng.randint(1, 2)),
            "kind": rng.choice(["at", "cron", "on_demand"]),
            "health": rng.sample([state.value for state in JobHealth], rng.randint(1, 3)),
            "last_result": rng.choice(["failed", "succeeded"]),
        }
        filters = dict(rng.sample(list(choices.items()), rng.randint(1, 2)))
        key, sign = rng.choice(list(JobSort)).value, rng.choice(["", "-"])
        found = [job for job in jobs if matches(job, **filters)]
        found.sort(key=lambda job: (str(job[key]), job["id"]), reverse=bool(sign))
        found.sort(key=lambda job: job[key] is None)
        limit = rng.randint(1, 6)
        pages = await read_pages(api, JOBS, limit=limit, sort=sign + key, **filters)
        assert ids(*pages) == ids(found), (filters, sign + key)
        assert all(len(page) == limit for page in pages[:-1])
