"""Deliveries as large as GitHub's are accepted, in memory that stays near their size."""

import asyncio
import json
import tracemalloc
from contextlib import AsyncExitStack
from urllib.parse import urlencode

import pytest

from tests.api.harness import serving
from tests.api.hooks.deliveries import PARAMS, PUSH, READ, call, new_url
from tests.api.single_job import JOB
from tests.support.processes.workers import AMPLE
from tests.support.store.stores import InMemory
from tocsin.domain.access.audit import Actor
from tocsin.services.common.scope import CallerScope
from tocsin.services.workers.pool import WorkerPool

MB = 1_000_000
FORM = {"content-type": "application/x-www-form-urlencoded"}


@pytest.fixture
async def api():
    async with serving(InMemory()) as api:
        yield api


async def stream(megabytes):
    yield json.dumps(PUSH).encode()[:-1] + b', "more": ['
    for _ in range(megabytes * 10):
        yield b"{}, " * 25_000
    yield b"{}]}"


async def measure_peak(awaitable):
    tracemalloc.start()
    try:
        return await awaitable, tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
@pytest.mark.parametrize(("params", "limit"), [({}, 3 * MB), (PARAMS, 70 * MB)])
async def test_25_megabytes_are_accepted(api, params, limit):
    await api.create(name="job", schedule=None, params=params)
    response, peak = await measure_peak(call(api, await new_url(api), content=stream(25)))
    run = await api.store.get_execution(response["execution_id"])
    assert (run.context and run.context.params) == (READ if params else None)
    assert peak < limit


@pytest.mark.slow
@pytest.mark.parametrize("as_form", [False, True])
async def test_a_large_body_is_read_like_a_small_one(api, as_form):
    params = PARAMS | {
        "absent": {"default": "none", "path": "commits.999.id"},
        "dotted": {"path": "a.b"},
    }
    await api.create(name="job", schedule=None, params=params)
    commits = PUSH["commits"] + [{"message": "ü+% " * 500}] * 500
    text = json.dumps(PUSH | {"commits": commits, "a.b": "ü"}, ensure_ascii=False)
    body = (
        {"content": urlencode({"payload": text}), "headers": FORM} if as_form else {"content": text}
    )
    response = await call(api, await new_url(api), **body)
    run = await api.store.get_execution(response["execution_id"])
    assert run.context.params == READ | {"absent": "none", "dotted": "ü"}


@pytest.mark.parametrize("body", [b'{"ref": "' + b"x" * 2 * MB, b"[" * 2 * MB], ids=["cut", "deep"])
async def test_a_large_body_must_be_valid(api, body):
    await api.create(name="job", schedule=None, params=PARAMS)
    await call(api, await new_url(api), 422, content=body)


async def test_stalled_senders_are_refused_with_an_alert_and_make_room(api, monkeypatch):
    async def stalled():
        yield b" " * 2 * MB
        await asyncio.Event().wait()

    await api.create(name="job", schedule=None, params=PARAMS)
    url = await new_url(api)
    with monkeypatch.context() as patch:
        patch.setattr("tocsin.api.hooks.bodies.LARGE_TIMEOUT", 0)
        await asyncio.gather(*(call(api, url, 408, content=stalled()) for _ in range(3)))
    assert [refusal.reason for refusal in await api.store.list_refusals()] == ["slow"]
    assert (await call(api, url, content=stream(2)))["result"] == "accepted"


@pytest.mark.parametrize(
    "body",
    [
        {"json": PUSH | {"more": "x" * 2 * MB}},
        {"json": PUSH | {"more": [[]] * 100_000}},
        {
            "content": urlencode({"payload": json.dumps(PUSH | {"a": "%" * 50_000})}),
            "headers": FORM,
        },
    ],
    ids=["bytes", "values", "escapes"],
)
async def test_the_node_does_not_parse_an_expensive_body(api, monkeypatch, body):
    await api.create(name="job", schedule=None, params=PARAMS)
    monkeypatch.delattr("tocsin.services.hooks.deliveries.parse_body")
    response = await call(api, await new_url(api), **body)
    assert (await api.store.get_execution(response["execution_id"])).context.params == READ


async def test_a_large_value_is_refused_by_name(api):
    await api.create(name="job", schedule=None, params=PARAMS)
    response = await call(api, await new_url(api), 422, json={"ref": [[]] * MB})
    assert [error["field"] for error in response["errors"]] == ["params.ref"]
    assert [refusal.reason for refusal in await api.store.list_refusals()] == ["invalid"]


async def test_a_delivery_is_not_lost_for_lack_of_a_worker(cold_start, monkeypatch):
    monkeypatch.setattr("tocsin.services.workers.process._find_python", lambda: "/missing/python")
    async with serving(InMemory(), workers=WorkerPool(AMPLE)) as api:
        await api.create(name="job", schedule=None, params=PARAMS)
        response = await call(api, await new_url(api), content=stream(2))
        assert (await api.store.get_execution(response["execution_id"])).context.params == READ


async def test_a_small_delivery_does_not_pass_a_large_one(api):
    async def large():
        yield json.dumps({"ref": "first", "more": [[]] * 100_000}).encode()
        arrived.set()

    await api.create(name="job", schedule=None, params=PARAMS, overlap="queue")
    url, arrived = await new_url(api), asyncio.Event()
    first = asyncio.create_task(call(api, url, content=large()))
    await arrived.wait()
    responses = [await call(api, url, json={"ref": "second"}), await first]
    runs = [await api.store.get_execution(one["execution_id"]) for one in responses]
    runs.sort(key=lambda run: run.fire_time)
    assert [run.context.params["ref"] for run in runs] == ["first", "second"]


@pytest.mark.parametrize("busy", [["default"], ["default", "other"]])
async def test_a_delivery_does_not_wait_for_long_requests(monkeypatch, busy):
    workers = WorkerPool(AMPLE)
    async with serving(InMemory(), workers=workers) as api, AsyncExitStack() as turns:
        await api.create(name="job", schedule=None, params=PARAMS)
        for name in busy:
            scope = CallerScope(namespace=name, actor=Actor(type="key", name="ci"))
            await turns.enter_async_context(workers.turn(scope))
        if len(busy) == 1:  # The other worker is free.
            monkeypatch.delattr("tocsin.services.hooks.deliveries.parse_body")
        async with asyncio.timeout(30):
            response = await call(api, await new_url(api), content=stream(2))
        assert (await api.store.get_execution(response["execution_id"])).context.params == READ


async def test_slow_senders_do_not_hold_up_another_namespace(api, monkeypatch):
    async def slow():
        started.release()
        yield b" " * 2 * MB
        await finish.wait()
        yield b"{}"

    monkeypatch.setattr("tocsin.api.hooks.bodies.LARGE_TIMEOUT", 3_600)
    urls, started, finish = [], asyncio.Semaphore(0), asyncio.Event()
    for name in ("slow", "other"):
        headers = {"Tocsin-Namespace": name}
        job = {"target": {"log": "x"}, "params": PARAMS}
        await api.ask("PUT", JOB, json=job, headers=headers, status=201)
        urls.append(
            (await api.ask("POST", f"{JOB}/hook", headers=headers, status=201)).json()["url"]
        )
    senders = asyncio.gather(*(call(api, urls[0], content=slow()) for _ in range(4)))
    try:
        async with asyncio.timeout(30):
            for _ in range(4):
                await started.acquire()
            assert (await call(api, urls[1], content=stream(2)))["result"] == "accepted"
    finally:
        finish.set()
        await senders


async def test_a_body_beyond_the_limit_is_refused_with_an_alert(api):
    await api.create(name="job", schedule=None)
    await call(api, await new_url(api), 413, content=stream(34))
    (refusal,) = await api.store.list_refusals()
    assert (refusal.reason, "33,554,432 bytes" in refusal.detail) == ("size", True)
