"""What a search finds for each caller."""

from tests.api.harness import JOBS, KEYS


async def search(client, text):
    response = await client.get("/api/v1/search", params={"q": text})
    return [(hit["kind"], hit["name"]) for hit in response.raise_for_status().json()["items"]]


async def test_an_id_finds_only_a_visible_job_or_execution(site):
    job = await site.api.create(name="load", tags=["etl"])
    run = (await site.admin.post(f"{JOBS}/load/trigger")).json()
    for limits, count in (
        ({"tags": ["etl"]}, 1),
        ({"tags": ["web"]}, 0),
        ({"namespace": "shop"}, 0),
    ):
        client = await site.server.of(**limits)
        assert await search(client, f"{job['id']} failed") == [("job", "load")] * count
        assert await search(client, run["id"]) == [("execution", run["id"])] * count
    await site.admin.delete(f"{JOBS}/load")
    assert await search(site.admin, job["id"]) == []


async def test_an_admin_finds_only_the_unrevoked_keys_of_their_namespace(site):
    for name, namespace in (("own", "shop"), ("global", "*"), ("revoked", "shop")):
        key = await site.server.make(name=f"deploy-{name}", namespace=namespace)
    await site.admin.delete(f"{KEYS}/{key['id']}")
    admin = await site.server.of(role="admin", namespace="shop")
    assert await search(admin, "deploy") == [("key", "deploy-own")]
