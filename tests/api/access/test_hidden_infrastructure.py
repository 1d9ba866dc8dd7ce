"""A key that is limited to tags sees no nodes, and only the runners that its jobs select."""

from tests.api.access.callers import guarded
from tests.support.store.stores import InMemory

RUNNERS = "/api/v1/runners"


async def test_only_an_unlimited_key_sees_the_cluster():
    async with guarded(InMemory()) as server:
        limited, viewer = await server.of(tags=["support"]), await server.of(name="viewer")
        assert (await limited.get("/api/v1/cluster")).status_code == 403
        assert (await viewer.get("/api/v1/cluster")).status_code == 200


async def test_a_limited_key_sees_the_runners_that_its_jobs_select(store):
    async with guarded(store) as server:
        api, limited = server.api, await server.of(tags=["support"])

        async def list_runners(client):
            listed = [runner["name"] for runner in (await client.get(RUNNERS)).json()["items"]]
            hits = (await client.get("/api/v1/search?q=host")).json()["items"]
            assert sorted(hit["name"] for hit in hits if hit["kind"] == "runner") == listed
            return listed

        for name, labels in {"host-db": ["eu"], "host-web": ["eu", "web"]}.items():
            await api.ask("POST", RUNNERS, status=201, json={"name": name, "labels": labels})
        await api.create(name="call", tags=["support"])
        await api.create(name="dump", target={"command": "dump", "runner": ["host-db"]})
        assert await list_runners(limited) == []

        target = {"command": "refund", "runner": ["eu", "web"]}
        await api.create(name="refund", tags=["support"], target=target)
        await api.ask("POST", f"{RUNNERS}/host-web/drain")
        assert await list_runners(limited) == ["host-web"]
        assert (await limited.get(f"{RUNNERS}/host-web")).status_code == 200
        assert (await limited.get(f"{RUNNERS}/host-db")).status_code == 404
        assert await list_runners(await server.of(name="viewer")) == ["host-db", "host-web"]
