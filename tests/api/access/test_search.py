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


async def test_a_pool_must_match_every_word_and_a_typo_counts_only_without_a_match(api):
    for name, description in (
        ("billing", "main database"),
        ("billing-api", "main"),
        ("biling", ""),
    ):
        await api.client.put(
            f"/api/v1/pools/{name}", json={"concurrency": 1, "description": description}
        )
    for text, name in (
        ("billing database", "billing"),
        ("pool api", "billing-api"),
        ("biling", "biling"),
        ("bililng api", "billing-api"),
    ):
        assert await search(api.client, text) == [("pool", name)]


async def test_a_person_finds_incidents_in_each_of_their_namespaces(site):
    for namespace in ("billing", "hidden", "shop"):
        site.admin.headers["Tocsin-Namespace"] = namespace
        await site.admin.put("/api/v1/monitors/backup", json={})
        await site.admin.post("/api/v1/monitors/backup/reports", json={"status": "failed"})
    browser = await site.single_sign_on("kim", "shop", "billing")
    found = await browser.get("/api/v1/search?q=incident backup&namespace=shop")
    assert [hit["namespace"] for hit in found.json()["items"]] == ["shop", "billing"]
    assert await search(await site.server.of(namespace="shop", tags=["web"]), "backup") == []


async def test_a_closed_incident_is_found_only_by_its_number(api):
    await api.client.put("/api/v1/monitors/backup", json={})
    await api.client.post("/api/v1/monitors/backup/reports", json={"status": "failed"})
    await api.ask("POST", "/api/v1/incidents/1/close")
    assert await search(api.client, "incident backup") == []
    assert await search(api.client, "incident 1") == [("incident", "1")]
