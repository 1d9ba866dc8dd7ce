"""The key that stands for clients which know none, and who else is let in."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import NAMESPACE, SECRET, Client, served
from tests.api.harness import JOB, make_api
from tests.support.store.stores import InMemory
from tocsin.api.auth.loopback import LoopbackAuthenticator
from tocsin.api.auth.rate_limit_counters import RateCounters, parse_rate
from tocsin.api.context import CompatConfig
from tocsin.api.http.openapi import openapi_document
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.compat import NAMES

BASE = "/compat/job-scheduler/api"
NEW = {"schedule": "0 0 * * * *", "api": "https://example.com/", "type": "ATLEAST_ONCE"}


@asynccontextmanager
async def serving(**options: Any) -> AsyncIterator[tuple[Guarded, Client]]:
    gate = await served(InMemory(), **options)
    async with gate.api.client, gate.anonymous as anonymous:
        yield gate, Client(gate.api, anonymous, BASE)
        await gate.sign_in.flush_usage()


async def test_no_dialect_is_there_by_default() -> None:
    api = make_api(InMemory())
    async with api.client:
        answer = await api.ask("GET", "/compat/job-scheduler/api/jobs", status=404)
        assert answer.json()["code"] == "not_found"


async def test_only_those_are_there_that_are_switched_on() -> None:
    async with serving(compat={"dialects": ["scheduled-db"]}) as (gate, client):
        await gate.api.ask("GET", f"{BASE}/jobs", status=404)
        client.base = "/compat/scheduled-db"
        assert (await client.ask("GET", "/jobs?status=failed"))["total"] == 0


@pytest.mark.slow
async def test_they_are_described_in_documents_of_their_own(gate: Guarded) -> None:
    transport: Any = gate.api.client._transport
    assert not [path for path in openapi_document(transport.app)["paths"] if "compat" in path]


async def test_the_key_decides_the_namespace_and_is_told_in_the_audit_log(
    gate: Guarded, client: Client
) -> None:
    job_id = (await client.ask("POST", "/jobs", NEW, status=201))["jobId"]
    assert (await gate.api.get("/api/v1/jobs"))["items"] == []
    [job] = (await gate.api.get("/api/v1/jobs", namespace=NAMESPACE))["items"]
    assert job["id"] == job_id
    [entry] = (await gate.api.get("/api/v1/audit", namespace=NAMESPACE, action="job.create"))[
        "items"
    ]
    assert entry["actor"]["name"] == "old clients"
    assert entry["subject"]["id"] == job_id


async def test_the_key_decides_what_may_be_done() -> None:
    async with serving(grant=Grant(role=Role.VIEWER)) as (_, client):
        assert await client.ask("GET", "/jobs") == {"jobs": []}
        answer = await client.ask("POST", "/jobs", NEW, status=403)
        assert "define" in answer["error"]


async def test_a_key_that_is_limited_to_tags_sees_what_it_makes() -> None:
    grant = Grant(role=Role.EDITOR, tags=frozenset({"old", "older"}))
    async with serving(grant=grant) as (gate, client):
        await client.ask("POST", "/jobs", NEW, status=201)
        assert len((await client.ask("GET", "/jobs"))["jobs"]) == 1
        [job] = (await gate.api.get("/api/v1/jobs"))["items"]
        assert job["tags"] == ["job-scheduler", "old", "older"]


@pytest.mark.parametrize("tags", [None, frozenset({"old"})], ids=["unlimited", "limited"])
async def test_a_key_that_is_limited_to_tags_sees_no_nodes(tags: frozenset[str] | None) -> None:
    async with serving(grant=Grant(role=Role.VIEWER, tags=tags)) as (_, client):
        client.base = "/compat/scheduled-db"
        await client.ask("GET", "/debug/cluster", status=403 if tags else 200)
        node = {"node_id": "unknown", "address": "unknown"}
        await client.ask("POST", "/join", node, status=403 if tags else 400)
        assert bool((await client.ask("GET", "/health"))["node_id"]) == (tags is None)


async def test_jobs_of_others_are_not_there_for_a_dialect(gate: Guarded, client: Client) -> None:
    key = {"Authorization": f"Bearer {SECRET}"}
    made = await gate.api.ask("POST", "/api/v1/jobs", status=201, json=JOB, headers=key)
    assert await client.ask("GET", "/jobs") == {"jobs": []}
    await client.ask("GET", f"/jobs/{made.json()['id']}", status=404)


async def test_a_key_of_ones_own_comes_first(gate: Guarded, client: Client) -> None:
    viewer = await gate.make(role="viewer")
    for headers in ({"X-API-Key": viewer["key"]}, {"Authorization": f"Bearer {viewer['key']}"}):
        await client.ask("GET", "/jobs", headers=headers)
        await client.ask("POST", "/jobs", NEW, headers=headers, status=403)
    await client.ask("GET", "/jobs", headers={"X-API-Key": "wrong"}, status=401)


async def test_without_a_key_that_stands_for_them_each_request_needs_one() -> None:
    async with serving(compat={"key": None}) as (_, client):
        answer = await client.ask("GET", "/jobs", status=401)
        assert "authentication is required" in answer["error"]
        await client.ask("GET", "/jobs", headers={"X-API-Key": SECRET})
        assert (await client.ask("GET", "/health"))["status"] == "healthy"


async def test_where_authentication_is_off_nobody_needs_a_key() -> None:
    async def find(_: str) -> None:
        return None

    api = make_api(
        InMemory(),
        authenticator=LoopbackAuthenticator(),
        compat=CompatConfig(dialects=NAMES, find=find),
    )
    async with api.client:
        client = Client(api, api.client, f"http://127.0.0.1{BASE}")
        await client.ask("POST", "/jobs", NEW, status=201)
        client.base = f"http://elsewhere.example{BASE}"
        assert "loopback" in (await client.ask("GET", "/jobs", status=403))["error"]


async def test_it_stands_for_nobody_else(gate: Guarded) -> None:
    async with gate.anonymous as anonymous:
        for path in ("/api/v1/jobs", "/compat", "/compatible"):
            assert (await anonymous.get(path)).status_code in {401, 404}


async def test_a_revoked_key_lets_nobody_in_and_makes_nobody_suspect(
    gate: Guarded, client: Client
) -> None:
    [key] = [
        one for one in (await gate.api.get("/api/v1/keys"))["items"] if one["name"] == "old clients"
    ]
    await gate.api.ask("DELETE", f"/api/v1/keys/{key['id']}", status=204)
    for _ in range(20):
        await client.ask("GET", "/jobs", status=401)
    viewer = await gate.make(role="viewer")
    await client.ask("GET", "/jobs", headers={"X-API-Key": viewer["key"]})


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://evil.example"},
        {"Origin": "http://tocsin.test"},
        {"Origin": "null"},
        {"Sec-Fetch-Site": "cross-site"},
    ],
)
async def test_pages_change_nothing(client: Client, headers: dict[str, str]) -> None:
    answer = await client.ask("POST", "/jobs", NEW, headers=headers, status=403)
    assert "TOCSIN_CORS_ORIGINS" in answer["error"]
    assert await client.ask("GET", "/jobs", headers=headers) == {"jobs": []}


async def test_pages_of_known_sites_may() -> None:
    async with serving(cors_origins=("https://tools.example",)) as (_, client):
        headers = {"Origin": "https://tools.example", "Sec-Fetch-Site": "cross-site"}
        await client.ask("POST", "/jobs", NEW, headers=headers, status=201)


async def test_its_limit_holds_and_is_told_in_their_shape() -> None:
    gate = await served(InMemory(), rates=RateCounters(), rate=parse_rate("2/day"))
    async with gate.api.client, gate.anonymous as anonymous:
        client = Client(gate.api, anonymous, BASE)
        for _ in range(2):
            await client.ask("POST", "/jobs", NEW, status=201)
        answer = await client.ask("POST", "/jobs", NEW, status=429)
        assert "more than 2 writes" in answer["error"]


async def test_an_address_without_a_route_is_told_in_their_shape(client: Client) -> None:
    assert list(await client.ask("GET", "/nothing", status=404)) == ["error"]
    assert list(await client.ask("DELETE", "/jobs", status=405)) == ["error"]
    assert await client.ask("HEAD", "/jobs/no", status=404) is None
    client.base = "/compat/distributed-scheduler"
    assert (await client.ask("GET", "/nothing", status=404))["success"] is False


@pytest.mark.parametrize("name", ["job-scheduler", "distributed-scheduler"])
async def test_the_base_address_may_end_before_or_after_api(client: Client, name: str) -> None:
    for base in (f"/compat/{name}", f"/compat/{name}/api"):
        client.base = base
        assert (await client.ask("GET", "/health"))["status"] == "healthy"


async def test_what_goes_wrong_inside_is_told_in_their_shape(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(*_: object) -> None:
        raise RuntimeError("secret detail")

    monkeypatch.setattr("tocsin.api.compat.job_scheduler.job_json", broken)
    await client.ask("POST", "/jobs", NEW, status=201)
    answer = await client.ask("GET", "/jobs", status=500)
    assert answer == {"error": "see the server log for details"}
