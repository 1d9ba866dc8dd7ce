"""No route changes, starts or names a job beyond its key, and each change is audited there."""

import re

import pytest

from tests.api.access.callers import AUDIT
from tests.api.access.chains import (
    API,
    COMMAND,
    COMPAT_JOBS,
    DAYS,
    ETL,
    LOAD,
    LOG,
    OFTEN,
    PROGRAM,
    chains,
)
from tests.api.harness import EXECUTIONS, JOBS
from tests.api.operations import Operations
from tests.api.routes import COMPAT, routes
from tests.api.runners.schedules import CRONTAB_HOST, NIGHTLY
from tests.support.build import NOW
from tests.support.scale import sampled
from tocsin.domain.compat import NAMES
from tocsin.domain.instant import MINUTE, format_instant
from tocsin.domain.resources.kinds import CONFIGURATION_KINDS, SECRET, DocumentKind, plural
from tocsin.services.jobs.schemas import READ_ONLY

__all__ = ["chains"]

JOB = {"name": "load", **LOAD, **OFTEN}
MONITOR = {"name": "feed", **ETL, **OFTEN}
CLOSED = {"weekend": ["sat", "sun"], "closed": ["2027-03-01"]}
PERIOD = format_instant(NOW + MINUTE)
"""That of ``extract`` for which a hidden job waits."""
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
    PROGRAM | {"status": "running"},
    CRONTAB_HOST | {"text": "@daily backup\n"},
    {"from": PERIOD},
    {"fire_time": PERIOD},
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

ALL_KINDS = {SECRET, *DocumentKind}
MAY_CHANGE = {
    "editor": {SECRET, *CONFIGURATION_KINDS, DocumentKind.OWNER, DocumentKind.SOURCE},
    "admin action": {DocumentKind.LIMIT, DocumentKind.ENROLMENT_TOKEN},
    "ping": {DocumentKind.SOURCE},
}
"""The kinds of definitions besides jobs and monitors that are within a key's reach."""

WITHOUT_KEY = r"/hooks/|/ping/|/api/v1/runs/|/api/v1/demo/|/api/v1/session\b"
"""These ignore a key or only sign in with it. A token acts for whoever was allowed to create it.

``/ping/`` is a middleware, and so is not among the routes in any case.
"""

NEVER_ACCEPTED = {
    r"post /api/v1/demo:fail": "without --demo",
    r".*/backfills:resume": "no running backfill",  # It refuses every key that has tags.
    r"delete .*/(jobs|monitors|runners|checks|schedules|tasks)/\{\w+\}": "is a parent of hidden-",
    r"\w+ .*/cluster/members.*": "is not replicated",
    r"post .*/scheduled-db/join": "node_id: is required",
    r"post .*/runner/enrol": "enrolment token is unknown",
    r"post .*/runner/runs/.*": "",  # They report on a run, and no runner is offered one here.
}
"""The writing routes that refuse every request here, and a part of their last refusal."""

ROUTES = list(routes(COMPAT))
ENDLESS = ("get", f"{API}/events")


async def extend(chains):
    """Add a definition of each kind, a job of each dialect, and a run that waits for its parent."""
    api = chains.api
    operations = await Operations(api, await api.get("/api/openapi.json")).open()
    names = {}
    for kind in (SECRET, *DocumentKind, "key"):
        item = f"{API}/{plural(kind).replace('_', '-')}/{{name}}"
        names[plural(kind).rpartition("_")[2]] = [await operations.create(item, item, "stored")]
    quick = await operations.send("post", f"{JOBS}/middle/silence", {"duration": "1h"})
    await operations.send("post", f"{API}/monitors/feed/reports", {"status": "started"})
    await chains.put("monitors/hidden-feed", {"schedule": LOAD["schedule"]})
    await chains.put("jobs/extract", {"schedule": {"cron": "1 0 * * *"}, **ETL, **LOG})
    await chains.put("jobs/hidden-waiting", {"after": ["extract"], "wait": "1h", **LOG})
    api.clock.now = NOW + MINUTE
    (failed,) = await api.run(ok=False)
    for dialect in NAMES:
        fields = {"tags": ["etl", dialect], "metadata": {"id": dialect}}
        await chains.put(f"jobs/{dialect}", fields | NIGHTLY | LOG)
        await chains.put(f"jobs/hidden-after-{dialect}", {"after": [dialect], **COMMAND})
    api.clock.now += 1_000  # Or a retry would be no newer than the failure.
    await chains.put("monitors/spare", ETL | NIGHTLY)
    await chains.put("jobs/spare", ETL | LOG)
    later = await operations.send("post", f"{JOBS}/spare/trigger")
    await operations.send("post", f"{API}/people", {"email": "a@example.com", "role": "viewer"})
    return names | {
        "people": ["a@example.com"],
        "calendars": ["days", "stored"],
        "pools": ["db", "stored"],
        "silences": ["stored", quick["items"][0]["name"]],
        "jobs": ["load", "middle", "build", "extract"],
        "executions": [chains.failed_run.id, failed.id, later["id"]],
    }


async def list_requests(chains, *, reading, **about):
    """Yield the method, URL and body of requests to all routes, about the resources of chains."""
    async for (method, _), url, body in list_route_requests(chains, reading=reading, **about):
        yield method, url, body


async def list_route_requests(chains, *, reading, **about):
    """Like ``list_requests``, with the method and path of the route first."""
    api = chains.api
    operations = Operations(api, await api.get("/api/openapi.json"))
    paths, schemas = operations.document["paths"], operations.document["components"]["schemas"]
    known = {(method, path) for path, item in paths.items() for method in item}
    # The document leaves out the routes of runners, and those that imitate other services.
    known |= {(method.lower(), path.replace(":path", "")) for method, path, _ in ROUTES}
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
        known,
        key=lambda r: (r[0] == "delete", "/cancel" in r[1] and "monitors" not in r[1], r[1], r),
    ):
        if (method == "get") is not reading or (method, path) == ENDLESS or path.endswith("/"):
            continue
        if not reading and re.match(WITHOUT_KEY, path):
            continue
        schema = operations.content(method, path).get("schema", {})
        fields = schemas.get(schema.get("$ref", "").rpartition("/")[2], schema).get("properties")
        is_free = not reading and (path not in paths or "schedulers" in path)
        edits = [edit for edit in EDITS if is_free or edit.keys() <= set(fields or ())]
        url = path.replace("{version}", "3")
        collection = re.search(r"(\w+)/\{", url)
        subjects = names.get(collection[1], ["other"]) if collection else ["other"]
        if path.startswith("/compat/") and not reading:
            edits, subjects = COMPAT_JOBS, [path.split("/")[2]]
        if "monitors/{ref}/marks" in path and about:  # The edits have taken feed's fixed times.
            subjects = [*subjects, "spare"]
        for name in subjects:
            for body in [*edits, operations.example(method, path, name) or None]:
                yield (method, path), re.sub(r"\{\w+\}", name, url), body


async def load_definitions(chains):
    jobs = (await chains.api.get(JOBS))["items"]
    stored = await chains.api.store.get_jobs([job["id"] for job in jobs])
    return {job.id: job for job in stored.values()}


async def load_others(chains, kinds):
    """Return the stored definitions of some kinds, by kind and name."""
    store, found = chains.api.store, {}
    for kind in kinds:
        if kind == SECRET:
            secrets = await store.list_secrets()
            stored = [secret for secret in secrets if secret.namespace == "default"]
        else:
            stored = await store.list_documents("*" if kind == "limit" else "default", kind)
        found |= {(kind, definition.name): definition for definition in stored}
    return found


async def list_hidden_runs(chains):
    chains.api.clock.now += 1  # What a transaction leaves over is due a moment later.
    await chains.run_everything()
    runs = (await chains.api.get(EXECUTIONS, limit=500))["items"]
    return [(run["state"], run["reason"]) for run in runs if run["job_name"].startswith("hidden-")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "key", sampled([*KEYS, "ping", "runner"], "tag", "editor", "ping", "runner")
)
async def test_no_route_changes_or_starts_a_job_beyond_the_key(chains, key):
    if key in KEYS:
        client = await chains.server.of(**KEYS[key])
    else:
        client = chains.pinger if key == "ping" else chains.server.client(chains.runner.key)
    about, store = await extend(chains), chains.api.store
    hidden = {
        job.id: job
        for job in (await load_definitions(chains)).values()
        if job.name.startswith("hidden-") or (job.spec.managed_by and key != "runner")
    }
    is_limited = key not in {"editor", "admin action"}  # To some jobs and monitors.
    if not is_limited:  # It is no command job, so that it can start here.
        hidden = {job.id: job for job in hidden.values() if job.name != "hidden-waiting"}
    kinds = ALL_KINDS - MAY_CHANGE.get(key, set())
    before, accepted = await load_others(chains, kinds), 0
    assert {kind for kind, _ in before} == kinds
    monitor = (await store.find_monitor("default", "hidden-feed")).monitor
    async for method, url, body in list_requests(chains, reading=False, **about):
        chains.server.watch.now += 60  # Or a runner's key would count as guessing.
        response = await client.request(method, url, json=body)
        request = f"{method} {url} {body}: {response.status_code} {response.text[:300]}"
        assert response.status_code < 500 or "cluster" in url or "doctor" in url, request
        if await chains.has_changed():
            assert await store.get_jobs(list(hidden)) == hidden, request
            if is_limited:
                found = await store.find_monitor("default", "hidden-feed")
                assert found.monitor == monitor, request
            after = await load_others(chains, kinds)
            if key == "tag" and url.endswith(("/silence", "/end")):  # Of what it sees.
                before |= {name: after[name] for name in after if name[1].startswith("quick-")}
            if key == "admin action" and "/signing:" in url:
                before[SECRET, ".signing"] = after[SECRET, ".signing"]
            assert after == before, request
        accepted += response.is_success
        if is_limited:
            assert "hidden-" not in f"{response.headers} {response.text}", request
            if response.is_success:
                assert await list_hidden_runs(chains) == [("pending", "upstream")], request
    assert accepted


@pytest.mark.slow
async def test_an_admin_gets_a_request_accepted_by_every_writing_route(chains):
    """Otherwise the test above would pass for a route that it never gets to act."""
    about, accepted, refusals = await extend(chains), set(), {}
    runner = chains.server.client(chains.runner.key)
    async for route, url, body in list_route_requests(chains, reading=False, **about):
        if route in accepted or (body or {}).get("name") == "renamed":
            continue
        chains.server.watch.now += 60
        client = runner if "/runner/" in url else chains.api.client
        response = await client.request(route[0], url, json=body)
        if response.is_success:
            accepted.add(route)
        refusals[route] = response.text
    refused = {" ".join(route): text for route, text in refusals.items() if route not in accepted}
    for pattern, reason in NEVER_ACCEPTED.items():
        exempt = [route for route in refused if re.fullmatch(pattern, route)]
        assert exempt, f"{pattern} needs no exemption"
        refused = {r: text for r, text in refused.items() if r not in exempt or reason not in text}
    assert refused == {}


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


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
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
