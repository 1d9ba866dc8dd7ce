"""No route changes, starts or names a job beyond its key, and each change is audited there."""

import re

import pytest

from tests.api.access.callers import AUDIT
from tests.api.access.chains import API, DAYS, ETL, LOAD, LOG, OFTEN, PROGRAM, chains
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.operations import Operations
from tests.api.routes import ROUTES
from tests.api.runners.schedules import NIGHTLY
from tests.support.scale import sampled
from tocsin.domain.instant import format_instant
from tocsin.services.jobs.schemas import READ_ONLY

__all__ = ["chains"]

JOB = {"name": "load", **LOAD, **OFTEN}
MONITOR = {"name": "feed", **ETL, **OFTEN}
CLOSED = {"weekend": ["sat", "sun"], "closed": ["2027-03-01"]}
EDITS = [
    OFTEN,
    JOB,
    MONITOR,
    CLOSED,
    {"name": "renamed"},
    {"schedule": None},
    {"schedule": "* * * * *"},
    {"jobs": [JOB]},
    {"resources": {"calendars": [{"name": "days", **CLOSED}]}},
    {"resources": {"jobs": [JOB]}},
    {"resources": {"monitors": [MONITOR]}},
    {"status": "log", "monitor": ETL | OFTEN},
    PROGRAM | OFTEN,
    DAYS | {"downstream": True},
    {"since": "2020-01-01T00:00:00Z"},
    {"hostname": "h", "version": "1", "commands": ["backup"], "capacity": 0, "wait": 0}
    | {"schedules": {"backup": OFTEN}},
]
"""Each goes to every route whose schema has its fields, besides that route's own example."""

KEYS = {
    "tag": {"role": "admin", "tags": ["etl"]},
    "editor": {"role": "editor"},
    "admin action": {"role": "admin", "actions": ["admin"]},
    "namespace": {"role": "admin", "namespace": "shop"},
}

BESIDES_JOBS = ["monitors/hidden-feed", "calendars/days", "pools/db"]
"""What a key cannot change if it is limited to some jobs."""

ENDLESS = ("get", f"{API}/events")


async def list_requests(chains, *, reading, **about):
    """Yield the method, URL and body of requests to all routes, about the resources of chains."""
    api = chains.api
    operations = Operations(api, await api.get("/api/openapi.json"))
    paths, schemas = operations.document["paths"], operations.document["components"]["schemas"]
    routes = {(method, path) for path, item in paths.items() for method in item}
    # The document leaves out the routes of runners, and those that imitate other services.
    routes |= {(method.lower(), path.replace(":path", "")) for method, path, _ in ROUTES}
    names = {
        "jobs": ["load", "middle", "build"],
        "monitors": ["feed"],
        "checks": [(await api.store.find_monitor("default", "feed")).monitor.ping_id],
        "schedulers": ["program"],
        "calendars": ["days"],
        "pools": ["db"],
        "runners": ["db-1"],
        "executions": [chains.failed_run.id],
        "incidents": [incident["id"] for incident in (await api.get(f"{API}/incidents"))["items"]],
    } | about
    # What ends a resource goes last.
    for method, path in sorted(
        routes, key=lambda r: (r[0] == "delete", "/cancel" in r[1], r[1], r)
    ):
        if (method == "get") is not reading or (method, path) == ENDLESS or path.endswith("}/"):
            continue
        schema = operations.content(method, path).get("schema", {})
        fields = schemas.get(schema.get("$ref", "").rpartition("/")[2], schema).get("properties")
        is_free = not reading and (path not in paths or "schedulers" in path)
        edits = [edit for edit in EDITS if is_free or edit.keys() <= set(fields or ())]
        url = path.replace("{version}", "3")
        collection = re.search(r"(\w+)/\{", url)
        for name in names.get(collection[1], ["other"]) if collection else ["other"]:
            for body in [*edits, operations.example(method, path, name) or None]:
                yield method, re.sub(r"\{\w+\}", name, url), body


async def load_definitions(chains):
    jobs = (await chains.api.get(JOBS))["items"]
    stored = await chains.api.store.get_jobs([job["id"] for job in jobs])
    return {job.id: job for job in stored.values()}


async def load_definition(chains, path):
    found = await chains.api.get(f"{API}/{path}")
    return found["version"], found["updated_at"]


async def list_hidden_runs(chains):
    await chains.run_everything()
    runs = (await chains.api.get(EXECUTIONS, limit=500))["items"]
    return [run["id"] for run in runs if run["job_name"].startswith("hidden-")]


@pytest.mark.parametrize(
    "key", sampled([*KEYS, "ping", "runner"], "tag", "editor", "ping", "runner")
)
async def test_no_route_changes_or_starts_a_job_beyond_the_key(chains, key):
    if key in KEYS:
        client = await chains.server.of(**KEYS[key])
    else:
        client = chains.pinger if key == "ping" else chains.server.client(chains.runner.key)
    hidden = {
        job.id: job
        for job in (await load_definitions(chains)).values()
        if job.name.startswith("hidden-") or (job.spec.managed_by and key != "runner")
    }
    await chains.put("monitors/hidden-feed", {"schedule": LOAD["schedule"]})
    others = [] if key in {"editor", "admin action"} else BESIDES_JOBS
    before, accepted = [await load_definition(chains, path) for path in others], 0
    async for method, url, body in list_requests(chains, reading=False):
        chains.server.watch.now += 60  # Or a runner's key would count as guessing.
        response = await client.request(method, url, json=body)
        request = f"{method} {url} {body}: {response.status_code} {response.text[:300]}"
        assert response.status_code < 500 or "cluster" in url or "doctor" in url, request
        assert await chains.api.store.get_jobs(list(hidden)) == hidden, request
        assert [await load_definition(chains, path) for path in others] == before, request
        accepted += response.is_success
        if key not in {"editor", "admin action"}:  # These are not limited to some jobs.
            assert "hidden-" not in f"{response.headers} {response.text}", request
            assert not (response.is_success and await list_hidden_runs(chains)), request
    assert accepted


async def test_no_route_names_a_hidden_job(chains):
    await chains.put("jobs/hidden-report", {"after": ["load"], **LOG})
    body = DAYS | {"downstream": True}
    await chains.api.ask("POST", f"{JOBS}/load/backfills", status=202, json=body)
    await chains.api.ask("POST", f"{JOBS}/build/trigger", status=202)
    await chains.run_everything()
    chains.api.clock.now += 2 * 3_600_000
    await chains.api.run(ok=False)
    chains.api.clock.now += 3_600_000
    await chains.run_everything()
    await chains.api.store.reconcile_alerts(chains.api.clock.now, full=True)
    viewer, named = await chains.server.of(tags=["etl"]), set()
    async for method, url, _ in list_requests(chains, reading=True):
        assert "hidden-" not in (await viewer.request(method, url)).text, url
        if "hidden-" in (await chains.api.client.request(method, url)).text:
            named.add(url)
    assert {f"{JOBS}/load/backfills", f"{JOBS}/load/periods:grid", f"{API}/incidents"} <= named


async def test_no_route_names_a_hidden_parent(chains, monkeypatch):
    api, parents = chains.api, ["hidden-source", {"monitor": "hidden-feed"}, "extract"]
    await chains.put("jobs/extract", NIGHTLY | ETL | LOG)
    await chains.put("jobs/hidden-source", NIGHTLY | LOG)
    await chains.put("monitors/hidden-feed", NIGHTLY)
    await chains.put("jobs/mine", {"after": parents, "wait": "2h", **ETL, **LOG})
    await chains.put("jobs/other", {"after": parents[1::-1], "wait": "9h", **ETL, **LOG})
    backfill = {"from": format_instant(api.clock.now), "downstream": True}
    for step in range(6):
        api.clock.now += 5 * 3_600_000
        await api.store.record_availability(api.clock.now, gap=2**50)
        await api.run(ok=False)
        await chains.run_everything()
        if step == 5:
            await api.ask("POST", f"{JOBS}/extract/backfills", status=202, json=backfill)
            for _ in range(3):
                api.clock.now += 60_000
                await chains.run_everything()
        await api.store.reconcile_alerts(api.clock.now, full=True)
    runs = (await api.get(f"{JOBS}/mine/executions"))["items"]
    about = {"jobs": ["mine", "other"], "executions": [run["id"] for run in runs]}
    client, named = await chains.server.of(role="admin", tags=["etl"]), set()
    async for method, url, _ in list_requests(chains, reading=True, **about):
        assert "hidden-" not in (await client.request(method, url)).text, url
        if "hidden-source" in (await api.client.request(method, url)).text:
            named.add(url.removeprefix(API))
    for path in ("", "/status", "/dependencies", "/executions", "/periods", "/backfills"):
        assert f"/jobs/mine{path}" in named
    assert {"/jobs", "/export", "/incidents", f"/executions/{runs[-1]['id']}"} <= named

    # The children do not follow the new names yet.
    monkeypatch.setattr("tocsin.store.sql.dependencies.store.MAX_FOLLOW_COST", 0)
    for parent in ("jobs/hidden-source", "monitors/hidden-feed"):
        await api.ask("PATCH", f"{API}/{parent}", json={"name": "secret"})
    assert "hidden-source" in (await api.client.get(f"{API}/incidents")).text
    async for method, url, _ in list_requests(chains, reading=True, **about):
        assert not re.search("hidden-(source|feed)", (await client.request(method, url)).text), url
    assert "a parent, a parent and extract" in (await client.get(f"{API}/incidents")).text
    for kind, name in (("jobs", "hidden-source"), ("monitors", "hidden-feed")):
        await api.ask("PATCH", f"{API}/{kind}/secret", json={"name": name})
    monkeypatch.undo()

    file = {"resources": {"jobs": [{"name": "mine", **ETL, **LOG}]}}
    planned = await client.post(f"{API}/plan", json=file)
    assert ('"field":"after"' in planned.text, "hidden-" in planned.text) == (True, False)
    async for method, url, body in list_requests(chains, reading=False, **about):
        is_edit = method in {"put", "patch"}
        if "/mine" in url or "/other" in url or "/executions" in url or "/incidents" in url:
            response = await client.request(method, url, json={} if is_edit else body)
            assert "hidden-" not in f"{response.headers} {response.text}", (method, url)


async def test_a_job_that_is_read_and_written_back_keeps_its_hidden_parents(chains):
    api, path = chains.api, f"{JOBS}/mine"
    await chains.put("monitors/hidden-feed", NIGHTLY)
    parents = ["hidden-with-schedule", {"monitor": "hidden-feed", "on": "succeeded"}, "load"]
    description = "It waits for hidden-with-schedule."
    await chains.put("jobs/mine", {"after": parents, "description": description, **ETL, **LOG})
    editor = await chains.server.of(role="editor", tags=["etl"])
    read = (await editor.get(path)).json()
    hidden_id = (await api.get(f"{JOBS}/hidden-with-schedule"))["id"]
    assert (read["after"][0], read["after"][2]) == (hidden_id, "load")
    assert read["schedule"]["description"].startswith("After a hidden parent: ")

    fields = {name: value for name, value in read.items() if name not in READ_ONLY}
    assert (await editor.put(path, json=fields | {"wait": "1h"})).is_success
    assert (await editor.patch(path, json={"after": read["after"], "wait": "2h"})).is_success
    exported = (await editor.get(f"{API}/export")).json()["resources"]
    plan = (await editor.post(f"{API}/plan", json={"resources": exported})).json()
    assert not plan["changes"]
    assert not any("error" in step for step in plan["steps"])
    stored = await api.get(path)
    assert (stored["after"], stored["wait"], stored["description"]) == (parents, "2h", description)

    twice = {"after": [hidden_id, "hidden-with-schedule"]}
    assert await api.problems("PATCH", path, json=twice) == [("after.1", "duplicate")]
    copied = await editor.put(f"{JOBS}/copy", json={"after": [hidden_id], **ETL, **LOG})
    assert (copied.status_code, "hidden-" in copied.text) == (422, False)


async def test_every_route_audits_each_job_that_it_changes(chains):
    api, before, indirect = chains.api, await load_definitions(chains), set()
    async for method, url, body in list_requests(chains, reading=False):
        if "/keys/" in url or (body or {}).get("name") == "renamed":
            continue  # Later requests need the key and the names.
        api.clock.now += 1
        if not (await api.client.request(method, url, json=body)).is_success:
            continue
        after = await api.store.get_jobs(list(before))
        if changed := {key for key, job in after.items() if job.spec != before[key].spec}:
            entries = (await api.get(AUDIT, limit=50))["items"]
            new = [entry for entry in entries if entry["at"] == entries[0]["at"]]
            assert changed <= {entry["subject"]["id"] for entry in new}, (method, url, body)
            indirect |= {(entry["after"] or {}).get("via") for entry in new}
        before = after
    assert {"job load", "monitor feed", "calendar days"} <= indirect
