"""The list of what needs attention."""

from dataclasses import replace

from tests.api.access.callers import guarded
from tests.api.alerts.incidents import fail
from tests.api.job_runs import fail as fail_together
from tests.support.store.stores import InMemory
from tocsin.client import AsyncClient
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.attention.codec import item_json
from tocsin.domain.attention.items import channel_item
from tocsin.services.common.scope import CallerScope

ATTENTION = "/api/v1/attention"


def summarize(listed):
    return [(item["kind"], *item["names"], item["problem"]) for item in listed["items"]]


async def test_the_most_urgent_comes_first_and_the_total_counts_the_rest(store):
    async with guarded(store) as server:
        api = server.api
        rule = {"when": {"names": ["minor"]}, "severity": "warning"}
        await api.ask("PUT", "/api/v1/rules/minor", json=rule, status=201)
        await fail(api, "seen")
        await fail(api, "bill", schedule={"on_demand": True}, track="every")
        await fail(api, "minor")
        await api.ask("POST", "/api/v1/incidents/1/acknowledge")

        assert summarize(await api.get(ATTENTION)) == [
            ("incident", "bill", "failed"),
            ("incident", "minor", "failed"),
            ("undone", "bill", "undone"),
            ("incident", "seen", "failed"),
        ]
        first = await api.get(ATTENTION, limit=1)
        assert (summarize(first), first["total"]) == ([("incident", "bill", "failed")], 4)


async def test_a_key_sees_only_its_own_tags_and_namespace():
    async with guarded(InMemory()) as server:
        await fail_together(server.api, "payroll", "finance")
        await fail_together(server.api, "cleanup", "ops")
        await fail(
            server.api, "bill", tags=["finance"], schedule={"on_demand": True}, track="every"
        )

        own = (await (await server.of(tags=["ops"])).get(ATTENTION)).json()
        assert (summarize(own), own["total"]) == ([("incident", "cleanup", "failed")], 1)
        assert own["items"][0]["more"] == 0
        for name, limits in {
            "stranger": {"tags": ["cleanup"]},
            "team": {"namespace": "b"},
        }.items():
            client = await server.of(name=name, **limits)
            assert (await client.get(ATTENTION)).json() == {"items": [], "total": 0}


async def test_the_error_of_a_waiting_job_names_no_hidden_parent():
    async with guarded(InMemory()) as server:
        await server.api.create(name="secret", tags=["finance"])
        waiting = replace(channel_item("child", "waiting for secret", 0), waits_for_parent=True)
        scope = CallerScope(grant=Grant(role=Role.VIEWER, tags=frozenset({"ops"})))
        parents = server.api.context.services.hidden_parents.with_scope(scope)
        assert (await parents.conceal(item_json(waiting)))["error"] == "waiting for a hidden parent"


async def test_the_library_returns_the_list():
    async with guarded(InMemory()) as server:
        await fail(server.api, "bill")
        client = AsyncClient("http://localhost", http=await server.of())
        (item,) = await client.attention()
        assert (item.kind, item.incident, item.names) == ("incident", 1, ("bill",))


async def test_an_incident_that_was_closed_by_hand_hides_no_later_failure(api):
    async def post(path, expected=200, **body):
        api.clock.now += 1_000
        await api.ask("POST", f"/api/v1/{path}", status=expected, json=body)

    await post("monitors/backup/reports", 202, status="failed", monitor={})
    await post("incidents/1/close")
    assert summarize(await api.get(ATTENTION)) == []
    await post("monitors/backup/reports", 202, status="succeeded")
    await post("monitors/backup/pause")
    await post("monitors/backup/reports", 202, status="failed")
    await post("monitors/backup/resume")
    assert summarize(await api.get(ATTENTION)) == [("down", "backup", "failed")]
