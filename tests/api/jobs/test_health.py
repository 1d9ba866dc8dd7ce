"""A job is up only with proof, and lists filter, sort and count jobs by that health."""

from collections import Counter

import pytest

from tests.api.harness import JOB, JOBS
from tests.growth.store.history import QUIET
from tests.growth.store.pages import read_pages
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE
from tocsin.api.http.paging import encode_cursor
from tocsin.domain.instant import format_instant
from tocsin.domain.jobs.health import JobHealth

pytestmark = pytest.mark.parametrize("store", ["sqlite", "postgres"], indirect=True)

YEARLY = {"cron": "0 0 1 7 *"}


async def add(api, name, *results, **fields):
    """Create a job and trigger one run for each result."""
    job = await api.create(name=name, retry={"max_attempts": 1}, **{"schedule": YEARLY} | fields)
    for ok in results:
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        await api.run(ok=ok)
        api.clock.now += 1
    return job


async def read_health(api, name):
    """Return a job's health, after checking that the filter and the counts agree with it."""
    health = (await api.get(f"{JOBS}/{name}", include="health"))["health"]
    listed = await api.get(JOBS, health=health["state"])
    assert name in [job["name"] for job in listed["items"]]
    jobs = (await api.get(JOBS, include="health"))["items"]
    assert +Counter(await api.get(f"{JOBS}:count")) == Counter(j["health"]["state"] for j in jobs)
    return health


async def state(api, name):
    return (await read_health(api, name))["state"]


async def close_incidents(api):
    incidents = (await api.get("/api/v1/incidents", open="true"))["items"]
    assert incidents
    for incident in incidents:
        await api.ask("POST", f"/api/v1/incidents/{incident['id']}/close")


async def test_a_failure_shows_with_its_cause_until_a_success_although_the_incident_is_closed(api):
    job = await add(api, "bill", True, False)
    assert "health" not in job | await api.get(f"{JOBS}/bill")
    failed = (await api.get(f"{JOBS}/bill"))["last_execution"]
    in_incident = await read_health(api, "bill")
    await close_incidents(api)
    for health in (in_incident, await read_health(api, "bill")):
        assert (health["state"], health["reason"]) == ("down", "failed")
        assert (health["error"], health["execution_id"]) == (failed["error"], failed["id"])
    await api.ask("POST", f"{JOBS}/bill/trigger", status=202)
    await api.run()
    assert await state(api, "bill") == "up"


async def test_a_job_that_no_node_starts_is_late_and_then_not_up_until_a_run_succeeds(api):
    job = await add(api, "sync", True, schedule={"every": "1d"}, misfire={"policy": "skip"})
    assert await state(api, "sync") == "up"
    api.clock.now += DAY + HOUR
    late = await read_health(api, "sync")
    assert (late["state"], late["since"]) == ("late", job["next_fire_at"])
    assert await api.run() == []
    missed = await read_health(api, "sync")
    assert (missed["state"], missed["reason"]) == ("down", "missed")
    api.clock.now += MINUTE
    await close_incidents(api)
    dismissed = await read_health(api, "sync")
    assert (dismissed["state"], dismissed["reason"]) == ("unknown", "missed")
    await api.ask(
        "POST",
        f"{JOBS}/sync/marks",
        json={"periods": [job["next_fire_at"]], "status": "done"},
    )
    assert await state(api, "sync") == "up"


async def test_a_job_that_works_again_is_late_while_an_earlier_day_is_not_done(api):
    job = await add(api, "bill", schedule={"every": "1d"}, track="every")
    for ok in (False, True):
        api.clock.now += DAY
        await api.run(ok=ok)
    health = await read_health(api, "bill")
    assert (health["state"], health["reason"]) == ("late", "undone")
    assert health["since"] == job["next_fire_at"]


async def test_a_stopped_run_is_no_proof_but_a_chosen_skip_changes_nothing(api):
    await add(api, "stopped", True, schedule={"every": "1d"})
    await add(api, "skipped", True, schedule={"every": "1d"})
    await api.ask("POST", f"{JOBS}/skipped/skip")
    await api.ask("PUT", "/api/v1/pools/held", status=201, json={"concurrency": 1})
    await api.ask("POST", "/api/v1/pools/held/pause")
    await api.ask("PATCH", f"{JOBS}/stopped", json={"pool": "held"})
    api.clock.now += DAY
    await api.run()
    await api.ask("POST", f"{JOBS}/stopped/stop")
    assert (await read_health(api, "stopped"))["error"] == "the run was cancelled"
    assert [await state(api, name) for name in ("stopped", "skipped")] == ["unknown", "up"]


async def test_a_run_that_expired_in_its_pool_is_no_proof(api):
    await add(api, "sync", True, schedule={"every": "1d"})
    pool = {"concurrency": 0, "expire_after": "1m"}
    await api.ask("PUT", "/api/v1/pools/full", status=201, json=pool)
    await api.ask("PATCH", f"{JOBS}/sync", json={"pool": "full"})
    for wait in (DAY, MINUTE):
        api.clock.now += wait
        assert await api.run() == []
    assert (await api.get(f"{JOBS}/sync"))["last_execution"]["reason"] == "expired"
    api.clock.now += MINUTE
    await close_incidents(api)
    assert await state(api, "sync") == "unknown"


@pytest.mark.parametrize(("ok", "after_run"), [(True, "ended"), (False, "down")])
async def test_a_one_off_job_is_new_until_its_run_ends_and_a_failure_expires(api, ok, after_run):
    await add(api, "once", schedule={"at": format_instant(api.clock.now + MINUTE)})
    assert await state(api, "once") == "new"
    api.clock.now += MINUTE
    (claim,) = await api.claim()
    assert await state(api, "once") == "new"
    await api.record((build.succeed if ok else build.fail)(claim, api.clock.now))
    if not ok:
        await close_incidents(api)
    assert await state(api, "once") == after_run
    api.clock.now += DAY + 1
    assert await state(api, "once") == "ended"


@pytest.mark.slow
async def test_pages_have_unhealthy_jobs_first_and_a_key_counts_only_its_tags(api):
    for name, results in {
        "a-up": [True],
        "b-new": [],
        "z-down": [False],
        "y-down": [False],
    }.items():
        await add(api, name, *results, tags=["billing"] if name < "z" else [])
    for name, action in {"c-paused": "pause", "d-ended": "cancel"}.items():
        await add(api, name, False)
        await api.ask("POST", f"{JOBS}/{name}/{action}")
    await add(api, "e-late", schedule={"every": "1m"})
    await api.ask("POST", JOBS, status=201, json=JOB | {"tags": ["billing"]}, headers=QUIET)
    api.clock.now += 3 * MINUTE

    async def names(**query):
        return [job["name"] for page in await read_pages(api, JOBS, **query) for job in page]

    order = ["y-down", "z-down", "e-late", "b-new", "c-paused", "a-up", "d-ended"]
    for limit in (1, 2, 100):
        assert await names(sort="health", limit=limit) == order
        assert await names(sort="-health", limit=limit) == order[::-1]
    assert await names(limit=100) == sorted(order)
    assert await names(sort="health", health=["up", "late"], limit=1) == ["e-late", "a-up"]
    assert await names(sort="health", tag="billing", limit=1) == ["y-down", "b-new", "a-up"]
    assert [await state(api, name) for name in order] == [name[2:] for name in order]
    counts = await api.store.count_jobs_by_health(
        "default", now=api.clock.now, any_tags=("billing",)
    )
    assert +Counter(counts) == {JobHealth.DOWN: 1, JobHealth.NEW: 1, JobHealth.UP: 1}


async def test_rows_have_the_last_success_even_if_it_is_not_among_the_recent_results(api):
    job = await add(api, "bill", True, False, False)
    (recent,) = (await api.get(f"{JOBS}:recent", job=job["id"], count=2))["items"]
    last = (await api.get(f"{JOBS}/bill/status"))["last_succeeded"]
    assert recent["last_success_at"] == last["finished_at"]

    url = "/api/v1/monitors"
    monitor = (await api.ask("POST", url, status=201, json={"name": "backup"})).json()
    foreign = await api.ask("POST", url, status=201, json={"name": "backup"}, headers=QUIET)
    succeeded_at = format_instant(api.clock.now)
    for status in ("succeeded", "failed", "started", "heartbeat", "ended", "log"):
        await api.ask("POST", f"{url}/backup/reports", status=202, json={"status": status})
        api.clock.now += MINUTE
    ids = [foreign.json()["id"], monitor["id"]]
    (recent,) = (await api.get(f"{url}:recent", monitor=ids, count=2))["items"]
    assert [result["status"] for result in recent["results"]] == ["ended", "failed"]
    assert recent["last_success_at"] == succeeded_at


async def test_a_cursor_without_a_health_is_refused(api):
    job = await api.create()
    for key in ("", "9a", "a", 0):
        params = {"sort": "health", "cursor": encode_cursor((key, job["id"]), "health")}
        assert [field for field, _ in await api.problems("GET", JOBS, params=params)] == ["cursor"]
