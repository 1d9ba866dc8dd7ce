"""Bodies and records that are too large for the node to parse itself."""

import asyncio
import gc

import orjson
import pytest

from tests.api.harness import JOBS
from tests.api.resources.plans import API, job, send
from tests.api.runners.commands import lab
from tocsin.api.http.body import MAX_VALUES
from tocsin.api.http.workers import MAX_BATCH_ITEM
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.store.port.documents import EncodedJson

__all__ = ["lab"]

LARGE = {"target": {"url": "https://example.com/", "body": "x" * 250_000}}


@pytest.mark.slow
@pytest.mark.parametrize(("method", "status"), [("POST", 201), ("PUT", 200)])
async def test_a_large_batch_is_parsed_by_a_worker(api, monkeypatch, method, status):
    monkeypatch.setattr("tocsin.api.http.workers.parse_json", None)
    jobs = [job(f"a{number}", **LARGE) for number in range(5)]
    huge = job("huge", description="x" * MAX_BATCH_ITEM)
    refused = await api.problems(method, f"{JOBS}:batch", json={"jobs": [*jobs, huge]})
    assert refused == [("jobs.5", "too_long")]
    await api.ask(method, f"{JOBS}:batch", content=b"[" + b" " * 2_000_000, status=400)
    await api.ask(method, f"{JOBS}:batch", json={"jobs": jobs}, status=status)
    assert len((await api.get(JOBS))["items"]) == 5


@pytest.mark.slow
async def test_the_node_does_not_decode_the_record_of_a_large_file_set(api, monkeypatch):
    monkeypatch.setattr(EncodedJson, "_value", None)
    owns = {"owns": {"jobs": {f"job-{number}": "0" * 100 for number in range(10_000)}}}
    url = f"{API}/owners/shop"
    await api.ask("PUT", f"{url}?dry_run=true", json=owns, status=201)
    await api.ask("PUT", url, json=owns, status=201)
    await api.ask("PUT", url, json=owns, headers={"If-Match": '"7"'}, status=412)
    assert (await api.get(url))["owns"] == owns["owns"]
    await send(api.client, "apply", owner="other", jobs=[job("a")])
    listed = (await api.get(f"{API}/owners"))["items"]
    assert [(owner["name"], len(owner["owns"]["jobs"])) for owner in listed] == [
        ("other", 1),
        ("shop", 10_000),
    ]
    await api.ask("DELETE", url, status=204)
    await api.ask("GET", url, status=404)


@pytest.mark.slow
async def test_a_body_with_many_values_is_parsed_by_a_worker(api, monkeypatch):
    monkeypatch.setattr("tocsin.api.http.body.reject_duplicate_keys", None)
    many = [[]] * MAX_VALUES
    dense = job("a", target={"url": "https://example.com/", "body": many})
    await api.ask("POST", JOBS, json=dense, status=201)
    await api.ask("PUT", f"{JOBS}:batch", json={"jobs": [dense]})
    assert (await api.get(f"{JOBS}/a"))["target"]["body"] == many
    await api.ask("POST", JOBS, content=orjson.dumps(many)[:-1], status=400)
    deep = b"[" * 1_000 + orjson.dumps(many) + b"]" * 1_000
    assert await api.problems("POST", JOBS, content=deep) == [("", "too_deep")]


@pytest.mark.slow
@pytest.mark.parametrize("route", ["plan", "apply", "jobs:compare", "jobs:batch"])
async def test_the_node_loads_large_stored_jobs_a_few_at_a_time(api, monkeypatch, route):
    names = [f"a{number}" for number in range(9)]
    await api.ask("PUT", f"{JOBS}:batch", json={"jobs": [job(name, **LARGE) for name in names]})
    loaded, find_jobs = [], api.store.find_jobs

    async def observed(*arguments):
        found = await find_jobs(*arguments)
        loaded.append(len(found))
        return found

    monkeypatch.setattr(api.store, "find_jobs", observed)
    body = {"jobs": list(map(job, names))}
    method = "PUT" if route == "jobs:batch" else "POST"
    await api.ask(method, f"{API}/{route}", json=body if ":" in route else {"resources": body})
    assert sum(loaded) >= len(names)
    assert max(loaded) == 4


async def test_documents_that_do_not_fit_into_memory_are_not_loaded(api, monkeypatch):
    async def measure(*_):
        return 2**50

    monkeypatch.setattr(api.store, "measure_documents", measure)
    monkeypatch.setattr(api.store, "list_documents", None)
    for path in ("export", "owners"):
        response = await api.ask("GET", f"{API}/{path}", status=507)
        assert "TOCSIN_MEMORY_LIMIT" in response.json()["detail"]


async def test_jobs_with_parents_are_saved_in_smaller_transactions(api, monkeypatch):
    await api.create(name="parent")
    sizes, create_jobs = [], api.store.create_jobs

    async def observed(jobs, **options):
        sizes.append(len(jobs))
        return await create_jobs(jobs, **options)

    monkeypatch.setattr(api.store, "create_jobs", observed)
    children = [job(f"a{number}", after=["parent"]) for number in range(140)]
    await api.ask("PUT", f"{JOBS}:batch", json={"jobs": children})
    assert sizes == [133, 7]


async def test_the_fingerprint_of_a_batch_is_that_of_earlier_releases():
    jobs = [{"b": 1, "a": {"d": [], "c": "é"}}, {}]
    expected = IdempotencyKey.for_request("a", "b", "key", {"jobs": jobs})
    assert await IdempotencyKey.for_batch("a", "b", "key", jobs) == expected


async def test_a_large_job_is_not_cached(api):
    soon = {"schedule": {"every": "1s"}}
    small, large = await api.create(**soon), await api.create(**soon, **LARGE)
    api.clock.now += 1_000
    await api.get(f"{API}/timeline")
    assert len(await api.run()) == 2
    assert api.store._cache.peek(small["id"])
    assert not api.store._cache.peek(large["id"])


async def test_the_timeline_keeps_no_expired_list_of_jobs(api):
    for text in "abc":
        await api.get(f"{API}/timeline/lanes", text=text)
        api.clock.now += 2_000
    assert len(api.context.services.timeline._cached_jobs) == 1


@pytest.mark.parametrize(("method", "path"), [("POST", ""), ("POST", ":batch"), ("PUT", ":batch")])
async def test_a_refused_body_is_freed_without_a_garbage_collection(api, method, path):
    await api.create(name="a")
    invalid = job("a", unknown=["a marker"])
    body = orjson.dumps({"jobs": [invalid, invalid | {"name": "b"}]} if path else invalid)
    gc.collect()
    gc.disable()
    try:
        await api.client.request(method, JOBS + path, content=body)
        await asyncio.sleep(0)
        kept = [
            found for found in gc.get_objects() if type(found) is list and found == ["a marker"]
        ]
    finally:
        gc.enable()
    assert len(kept) == 1  # This test's own.


async def test_a_body_with_many_errors_gets_the_first_hundred(api):
    unknown = {f"field{number}": 1 for number in range(5_000)}
    for url in (JOBS, f"{API}/pools"):
        refused = await api.problems("POST", url, json={"name": "a", "tags": 1, **unknown})
        assert len(refused) == 100
        assert ("field50", "unknown_field") in refused


async def test_a_runners_body_with_many_values_is_parsed_by_a_worker(lab, monkeypatch):
    runner = await lab.runner("db-1")
    monkeypatch.setattr("tocsin.api.http.body.parse_json", None)
    report = await runner.post("check", json={"schedules": {"a": {"schedule": [[]] * MAX_VALUES}}})
    assert "not in force" in report["schedule_errors"][0]["message"]
