"""Reports without proof, and the ways to accept them."""

import pytest

from tests.api.access.callers import guarded
from tests.api.job_runs import fail
from tests.api.monitors.single_monitor import SYNC, ping_url, send
from tests.support.build import HOUR, MINUTE
from tocsin import AsyncClient
from tocsin.domain.monitors.deadlines import check_deadlines

MONITORS, ACCEPT = "/api/v1/monitors", "/api/v1/incidents/1/accept"
HOURLY = {"schedule": {"every": "1h"}}


async def end_without_result(api, names, times=4):
    for _ in range(times):
        api.clock.now += HOUR
        for name in names:
            report = {"status": "ended", "run": str(api.clock.now)}
            await api.ask("POST", f"{MONITORS}/{name}/reports", status=202, json=report)
        await api.store.check_monitors(check_deadlines, now=api.clock.now)


async def test_the_history_has_hosts_and_skip_reasons_but_no_namings(api):
    await ping_url(api, max_reports=10)
    await send(api, "started", run="hung")
    report = {"status": "skipped", "run": "next", "skip_reason": "locked"}
    await api.client.post(f"{SYNC}/reports", json=report, headers={"Tocsin-Host": "db-2"})
    for _ in range(12):
        api.clock.now += MINUTE
        await send(api, "log", run="hung")
    skip, start = (await api.get(f"{SYNC}/reports"))["items"]
    assert (skip["skip_reason"], skip["host"], start["skip_reason"]) == ("locked", "db-2", None)
    (run,) = (await api.store.find_monitor("default", "sync")).state.runs
    assert run.named_at == api.clock.now
    await api.ask("POST", f"{SYNC}/reports", status=422, json=report | {"status": "succeeded"})


@pytest.mark.parametrize("switch", ["accept_unproven", "accept_status_1", "any_host"])
async def test_a_switch_survives_the_definitions_of_programs_which_still_apply(api, switch):
    async def define(every):
        schedule = {"schedule": {"every": every}}
        await send(api, "started", monitor=schedule)
        program = {"scheduler_id": "app", "service_name": "a", "job_name": "b", **schedule}
        await api.client.post("/api/v1/schedulers/register", json=program)
        inventory = {"kind": "test", "instance": "1", "entries": [{"key": "a", **schedule}]}
        await api.client.put("/api/v1/sources/shop", json=inventory)

    await define("1h")
    for name in ("sync", "app", "shop.a"):
        await api.ask("PATCH", f"{MONITORS}/{name}", json={switch: True})
    await define("2h")
    found = (await api.get(MONITORS))["items"]
    assert [(monitor[switch], monitor["schedule"]["every"]) for monitor in found] == [
        (True, "2h")
    ] * 3


async def test_each_key_accepts_the_monitors_of_a_warning_that_it_may_edit(store):
    async with guarded(store) as server:
        api, names = server.api, ["backup", "payroll", "prune"]
        for name in names[:2]:
            await api.ask("PUT", f"{MONITORS}/{name}", status=201, json=HOURLY | {"tags": [name]})
        files = {"owner": "repo", "resources": {"monitors": [{"name": "prune", **HOURLY}]}}
        await api.ask("POST", "/api/v1/apply", json=files)
        await end_without_result(api, names)
        assert (await api.get(f"{MONITORS}/backup"))["reason"] == "unproven"

        viewer = await server.of(name="viewer", role="operator")
        assert (await viewer.post(ACCEPT)).status_code == 403
        limited = await server.of(role="editor", tags=["backup"])
        assert (await limited.post(ACCEPT)).json() == {
            "setting": "accept_unproven",
            "accepted": 1,
            "more": False,
        }
        assert (await api.get("/api/v1/incidents/1"))["down_count"] == 2
        response = await api.ask("POST", ACCEPT, json={"note": "cron logs no results"})
        assert response.json()["accepted"] == 2
        assert response.headers["tocsin-warning"].endswith('files that define "prune"')

        await end_without_result(api, names)
        (incident,) = (await api.get("/api/v1/incidents"))["items"]
        assert incident["closing"] == "accepted"
        found = (await api.get(MONITORS))["items"]
        assert {(monitor["accept_unproven"], monitor["reason"]) for monitor in found} == {
            (True, None)
        }
        edits = (await api.get("/api/v1/audit", action="monitor.update"))["items"]
        assert [edit["after"].get("note") for edit in edits] == ["cron logs no results"] * 2 + [
            None
        ]
        assert (await api.ask("POST", ACCEPT)).json()["accepted"] == 0


async def test_the_library_accepts_a_warning(api):
    await ping_url(api, **HOURLY)
    await end_without_result(api, ["sync"])
    client = AsyncClient(str(api.client.base_url), http=api.client)
    assert await client.incidents.accept(1) == 1


async def test_a_failure_cannot_be_accepted(api):
    await fail(api, "payroll", "finance")
    assert (await api.ask("POST", ACCEPT)).json()["accepted"] == 0
    assert (await api.get("/api/v1/incidents/1"))["closed_at"] is None
