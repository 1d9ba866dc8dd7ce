# ruff: noqa: B023, C408, E501, PLW1508, PT018  # frozen: never adapt it to a later version
"""A program written against the Python library of Tocsin 0.1.0; later releases must keep it running.

    python library_program.py

It needs the package `tocsin` only. Where Flask, Django or `tocsin-client` are installed, it uses them too.
Everything happens on loopback and in a temporary folder. LIBRARY_PROGRAM_PORT=N takes the ports from N on instead of free ones.
It asserts on values and kinds of errors, never on the wording of messages, and accepts additions.
"""

import asyncio
import base64
import contextlib
import dataclasses
import hmac
import importlib.util
import inspect
import itertools
import logging
import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from zoneinfo import ZoneInfo

import httpx
import uvicorn
from fastapi import FastAPI, Request, Response

import tocsin
from tocsin import (
    AsyncClient,
    Attempt,
    BadSignature,
    Client,
    Conflict,
    Event,
    Execution,
    FieldError,
    Forbidden,
    Invalid,
    Job,
    Monitor,
    Node,
    NotFound,
    Received,
    Refused,
    Repeated,
    Seen,
    TocsinError,
    TryLater,
    Unauthorized,
    Unreachable,
    monitored,
    scheduled,
    verify,
)  # fmt: skip

KEY = "library-program-admin-key-0123456789abcdef"
OTHER_SIGNING_KEY = "whsec_" + base64.b64encode(b"o" * 32).decode()
WAIT_TIMEOUT = 60
LATER = (datetime.now(UTC) + timedelta(days=30)).replace(microsecond=0)
FIRST_PORT = int(os.environ.get("LIBRARY_PROGRAM_PORT", 0))
PORTS = itertools.count(FIRST_PORT, 1 if FIRST_PORT else 0)


# Helpers


def bound():
    made = socket.socket()
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    made.bind(("127.0.0.1", next(PORTS)))
    return made, f"http://127.0.0.1:{made.getsockname()[1]}"


@contextlib.contextmanager
def raises(kind):
    caught = SimpleNamespace(error=None)
    try:
        yield caught
    except kind as error:
        caught.error = error
    else:
        raise AssertionError(f"{kind} was not raised")


def has(found, wanted):
    """`found` holds `wanted`; objects may have more."""
    if isinstance(wanted, dict):
        for name, part in wanted.items():
            has(found[name], part)
    else:
        assert found == wanted, (found, wanted)


def installed(name):
    return importlib.util.find_spec(name) is not None


async def until(condition):
    async with asyncio.timeout(WAIT_TIMEOUT):
        while not condition():
            await asyncio.sleep(0.02)


async def names(items):
    return [one.name async for one in items]


async def run(client, name, **more):
    return await client.executions.wait(
        (await client.jobs.trigger(ref=name, **more)).id, timeout=WAIT_TIMEOUT
    )


class InThread:
    """A `Client` that is used like an `AsyncClient`, so that one text tries both."""

    def __init__(self, inner):
        self._inner = inner

    def __getattr__(self, name):
        found = getattr(self._inner, name)
        if name in ("jobs", "executions", "monitors"):
            return InThread(found)

        async def items(*args, **kwargs):
            made = found(*args, **kwargs)
            while (one := await asyncio.to_thread(next, made, None)) is not None:
                yield one

        return (
            items
            if name in ("list", "events")
            else lambda *args, **kwargs: asyncio.to_thread(found, *args, **kwargs)
        )


class Records(logging.Handler):
    def __init__(self):
        super().__init__()
        self.all = []

    def emit(self, record):
        self.all.append(record)


# The application

app = FastAPI()
app.add_exception_handler(BadSignature, lambda *_: Response(status_code=401))
app.add_exception_handler(Repeated, lambda *_: Response(status_code=200))
arrived, ran, seen, records = {}, {}, set(), Records()


@app.api_route("/hook", methods=["POST", "PUT"])
async def hook(request: Request, status: int = 200):
    call = await verify(request)
    arrived[call.id] = SimpleNamespace(call=call, method=request.method, headers=request.headers)
    return Response("thanks", status)


def declare():
    @scheduled(cron="0 3 * * *", timezone="Europe/Berlin", timeout="10m")
    def clean_up():
        ran["clean-up"] = threading.current_thread()

    @scheduled("by-name", every=timedelta(seconds=1), body={"n": 1}, tags=["own"])
    async def ticks(call):
        ran["by-name"] = call

    @scheduled(name="breaks", at=LATER, retry={"max_attempts": 2, "initial": "10ms"})
    def breaks():
        raise LookupError("no such shop")

    @scheduled(
        every="1h", timeout="500ms", retry={"max_attempts": 30, "initial": "10ms", "factor": 1}
    )
    def outlasts():
        ran["outlasts"] = ran.get("outlasts", 0) + 1
        time.sleep(1.2)

    @scheduled(every="1h")
    async def under_way():
        ran["under-way"] = "began"
        await asyncio.sleep(1)
        ran["under-way"] = "ended"

    @app.post("/close")
    @scheduled(every="1h")
    async def close(request: Request):
        async with verify(request, seen=seen) as call:
            ran["close"] = (call.id, request.url.hostname, request.url.port)

    @app.post("/count")
    @scheduled(every="1h", url="/count?shop=north")
    async def count(shop: str):
        ran["count"] = shop

    assert clean_up.__name__ == "clean_up"
    return {"clean-up", "by-name", "breaks", "outlasts", "under-way", "close", "count"}


# What is tried


async def jobs(client, url):
    await client.request("PUT", "/secrets/TOKEN", {"value": "a-made-up-token"})
    job = await client.jobs.create(
        name="nightly", cron="0 2 * * *", timezone=ZoneInfo("Europe/Berlin"), starts_at=LATER, ends_at=LATER + timedelta(days=9),
        jitter="5s", url=url, method="PUT", headers={"X-Shop": "north"}, body={"a": 1}, redirects=2, timeout=timedelta(seconds=20),
        auth={"type": "bearer", "token": "{{ secret.TOKEN }}"}, retry={"max_attempts": 2, "initial": timedelta(seconds=2)},
        misfire={"policy": "skip"}, overlap="queue", delivery="at_most_once", success=["2xx"], tags=["books"],
        description="Closes the books", metadata={"team": "shop"},
    )  # fmt: skip
    assert isinstance(job, Job) and dataclasses.is_dataclass(job)
    assert (job.name, job.status, job.version, list(job.tags), job.last_execution) == (
        "nightly",
        "active",
        1,
        ["books"],
        None,
    )
    assert job.next_fire_at >= LATER and job.next_fire_at.astimezone(
        ZoneInfo("Europe/Berlin")
    ).hour in (2, 3)
    assert datetime.fromisoformat(job.schedule["ends_at"]) == LATER + timedelta(days=9)
    has(job.schedule, {"cron": "0 2 * * *", "timezone": "Europe/Berlin", "jitter": "5s"})
    has(job.target, {"url": url, "method": "PUT", "timeout": "20s", "redirects": 2})
    has(
        job.data,
        {
            "retry": {"max_attempts": 2, "initial": "2s"},
            "misfire": {"policy": "skip"},
            "overlap": "queue",
        },
    )
    has(
        job.data,
        {
            "delivery": "at_most_once",
            "success": ["2xx"],
            "description": "Closes the books",
            "metadata": {"team": "shop"},
        },
    )
    with raises(dataclasses.FrozenInstanceError):
        job.name = "other"

    done = await run(client, "nightly")
    assert (
        isinstance(done, Execution)
        and done.ended
        and done.finished_at >= done.fire_time
        and done.duration_ms >= 0
    )
    assert (done.state, done.job_id, done.job_name, done.http_status) == (
        "succeeded",
        job.id,
        "nightly",
        200,
    )
    assert (done.error, done.reason, done.data["id"]) == (None, None, done.id)
    (attempt,) = (await client.executions.get(execution_id=done.id)).attempts
    assert isinstance(attempt, Attempt) and attempt.started_at.tzinfo and attempt.duration_ms >= 0
    assert (
        attempt.number,
        attempt.http_status,
        attempt.error_kind,
        attempt.error,
        attempt.response,
    ) == (1, 200, None, None, "thanks")
    got = arrived[done.id]
    assert (got.method, got.headers["x-shop"], got.headers["authorization"]) == (
        "PUT",
        "north",
        "Bearer a-made-up-token",
    )
    assert isinstance(got.call, Received)
    assert (got.call.job, got.call.fire_time, got.call.attempt, got.call.json()) == (
        "nightly",
        done.fire_time,
        1,
        {"a": 1},
    )
    assert (await client.jobs.get(ref=job.id)).last_execution.id == done.id
    assert arrived[(await run(client, "nightly", body={"b": 2})).id].call.json() == {"b": 2}

    changed = await client.jobs.update(ref="nightly", cron="0 4 * * *")
    assert changed.version > job.version and changed.target["url"] == url
    has(changed.schedule, {"cron": "0 4 * * *", "timezone": "Europe/Berlin"})
    assert (await client.jobs.pause(ref="nightly")).status == "paused"
    assert await names(
        client.jobs.list(status="paused", tag="books", text="night", kind="cron")
    ) == ["nightly"]
    assert (await client.jobs.resume(ref="nightly")).status == "active"

    put = await client.jobs.put(
        name="other", every=86_400, anchor=LATER + timedelta(hours=12), url=url, body_text="words"
    )
    assert put.next_fire_at == LATER + timedelta(hours=12) or (
        LATER - put.next_fire_at
    ) % timedelta(days=1) == timedelta(hours=12)
    assert arrived[(await run(client, "other")).id].call.body == b"words"
    again = await client.jobs.put("other", at=LATER, target={"url": url}, body=b"\xff\x00")
    assert (again.id, again.next_fire_at) == (put.id, LATER)
    assert arrived[(await run(client, "other")).id].call.body == b"\xff\x00"
    await client.jobs.put("other", at=LATER.isoformat(), log="a line")
    assert (await run(client, "other")).state == "succeeded"
    assert await names(client.jobs.list(sort="-name", last_result="succeeded")) == [
        "other",
        "nightly",
    ]
    assert await names(client.jobs.list(sort="name", limit=1)) == ["nightly"]

    await client.jobs.put("other", at=LATER, url=url + "?status=503", retry={"max_attempts": 1})
    failed = await run(client, "other")
    assert (failed.state, failed.http_status, failed.attempts[0].error_kind) == (
        "failed",
        503,
        "http_status",
    ) and failed.error
    found = client.executions.list(
        job="other",
        state="failed",
        error_kind="http_status",
        since=done.fire_time,
        until=LATER,
        limit=20,
    )
    assert [one.id async for one in found] == [failed.id]
    assert [
        one.id
        async for one in client.executions.list("nightly", tag="books", sort="fire_time", limit=1)
    ] == [done.id]
    await client.jobs.update("other", retry={"max_attempts": 2, "initial": "4m"})
    retried = await client.executions.retry(execution_id=failed.id)
    assert retried.id != failed.id and retried.data["retry_of"] == failed.id
    with raises(TimeoutError):
        await client.executions.wait(execution_id=retried.id, timeout=0.2)
    assert (await client.executions.cancel(execution_id=retried.id)).state == "cancelled"

    with raises(Conflict) as caught:
        await client.jobs.create("nightly", every="1h", url=url)
    assert (caught.error.status, caught.error.code) == (409, "name_taken") and caught.error.detail
    with raises(Invalid) as caught:
        await client.jobs.create("wrong", cron="61 * * * *", url=url)
    error = caught.error.errors[0]
    assert (
        isinstance(error, FieldError)
        and error.field == "schedule.cron"
        and error.message
        and error.code
    )
    with raises(ValueError):
        await client.jobs.create("wrong", at=LATER.replace(tzinfo=None), url=url)
    with raises(TypeError):
        await client.jobs.create("wrong", cron="* * * * *", every="1h", url=url)

    async with contextlib.aclosing(client.events("execution")) as events:
        waiting = asyncio.ensure_future(anext(events))
        while not (await asyncio.wait([waiting], timeout=0.2))[0]:
            await run(client, "nightly")
    event = waiting.result()
    assert isinstance(event, Event) and event.type.startswith("execution.") and event.data["id"]
    assert (await client.jobs.cancel(ref="other")).status == "cancelled"
    async with contextlib.aclosing(
        client.events("job.cancelled", "job.deleted", since=event.id)
    ) as events:
        assert (await anext(events)).type == "job.cancelled"

    assert isinstance((await client.request("GET", "/incidents"))["items"], list)
    assert len((await client.request(method="GET", path="/jobs", body=None, limit=1))["items"]) == 1
    assert (await client.jobs.find(ref="nightly")).id == job.id
    for name in ("nightly", "other"):
        assert await client.jobs.delete(ref=name) is None and await client.jobs.find(name) is None
    with raises(NotFound):
        await client.jobs.get("nightly")


async def monitors(client):
    await client.monitors.put(name="host", every=timedelta(hours=1))
    ping_id = str(uuid.uuid4())
    fields = dict(
        title="Backup", description="Of the shop", grace="10m", longest_run="2h", early="1m", clock_change_grace="30m",
        outage_after="1m", outage_wait="6m", reopen_within="5m", reopen_quiet="20m", stale_after="15m", max_reports=50,
        retention="2d", failures=1, misses=2, resume_on_report=True, post_only=True, slug="shop-backup", owner="ops@example.com",
        mention="U0123ABC", links=[{"title": "Runbook", "url": "https://example.com/runbook"}], channels=[], parent="host",
        tags=["night"], metadata={"team": "shop"},
    )  # fmt: skip
    made = await client.monitors.create(
        name="backup", cron="0 2 * * *", timezone="Europe/Berlin", ping_id=ping_id, **fields
    )
    assert isinstance(made, Monitor) and (made.name, made.health, made.error, list(made.tags)) == (
        "backup",
        "new",
        None,
        ["night"],
    )
    assert made.due_at > made.since and ping_id in made.ping_url
    has(made.data, fields)
    with raises(Conflict):
        await client.monitors.create("backup")
    changed = await client.monitors.update(
        ref="backup", cron="0 3 * * *", grace=timedelta(minutes=20)
    )
    has(
        changed.data,
        {
            "schedule": {"cron": "0 3 * * *", "timezone": "Europe/Berlin"},
            "grace": "20m",
            "title": "Backup",
        },
    )
    for status in ("started", "heartbeat", "log"):
        await client.monitors.report(name="backup", status=status, run="r1", message="working")
    down = await client.monitors.report(
        "backup",
        "failed",
        run="r1",
        at=datetime.now(UTC),
        took=timedelta(seconds=2),
        exit_status=3,
        error="disk full",
    )
    assert down.health == "down" and down.reason and "disk full" in down.error
    assert await names(client.monitors.list(health="down", tag="night")) == ["backup"]
    await asyncio.sleep(0.01)
    assert (await client.monitors.report("backup", "succeeded")).health == "up"
    await client.monitors.report("backup", "started", run="r2")
    assert (await client.monitors.cancel(ref="backup", run="r2")).id == made.id
    assert (await client.monitors.pause(ref="backup", until=LATER)).health == "paused"
    assert (await client.monitors.resume(ref="backup")).health != "paused"
    assert (await client.monitors.report("fresh", "succeeded", monitor={"grace": "3m"})).data[
        "grace"
    ] == "3m"
    assert (await client.monitors.get(ref=made.id)).name == "backup"
    for name in ("backup", "host", "fresh"):
        await client.monitors.delete(ref=name)
    with raises(NotFound):
        await client.monitors.get("backup")


def connections(server, nobody):
    assert all(
        issubclass(kind, Refused)
        for kind in (NotFound, Conflict, Invalid, Unauthorized, Forbidden, TryLater)
    )
    assert all(
        issubclass(kind, TocsinError) for kind in (Refused, Unreachable, BadSignature, Repeated)
    )
    with Client(server=server, key=KEY, namespace="many", timeout=WAIT_TIMEOUT) as client:
        batch = [
            {"name": f"j{n}", "schedule": {"at": LATER}, "target": {"log": "x"}} for n in range(520)
        ]
        client.request("POST", "/jobs:batch", {"jobs": batch})
        assert len({job.id for job in client.jobs.list()}) == 520  # more than a page
        viewer = client.request("POST", "/keys", {"name": "viewer", "role": "viewer"})["key"]
    with Client() as client:
        assert client.jobs.find("j0") is None
    os.environ["TOCSIN_NAMESPACE"] = "many"
    client = Client()
    del os.environ["TOCSIN_NAMESPACE"]
    assert client.jobs.find("j0")
    client.close()
    with Client(key=viewer) as client, raises(Forbidden):
        client.jobs.create("no", every="1h", log="x")
    with Client(key="not-a-key") as client, raises(Unauthorized):
        client.jobs.get("j0")
    with Client(nobody, timeout=1) as client, raises(Unreachable):
        client.jobs.get("j0")

    for status in (429, 503):
        keys = []

        def busy(request):
            keys.append(request.headers["idempotency-key"])
            return httpx.Response(status, headers={"Retry-After": "0"}, json={})

        with httpx.Client(transport=httpx.MockTransport(busy)) as http:
            with Client(server, http=http) as client, raises(TryLater):
                client.jobs.trigger("j0")
            assert len(keys) == 4 and len(set(keys)) == 1 and not http.is_closed

    if installed("tocsin_client"):
        import tocsin_client

        with tocsin_client.Client() as client, raises(tocsin_client.NotFound):
            client.jobs.get("none")


def reporting():
    with Client() as client:
        ping = client.request(
            "POST", "/keys", {"name": "ping", "role": "operator", "actions": ["ping"]}
        )["key"]

        @monitored("nightly-import", cron="0 2 * * *", timezone="Europe/Berlin", grace="10m")
        def add(a, b=1):
            return a + b

        @monitored("nightly-import")
        async def fails():
            raise LookupError("no such shop")

        assert (
            add(1, b=2) == 3
            and add.__name__ == "add"
            and client.monitors.get("nightly-import").health == "up"
        )
        assert inspect.iscoroutinefunction(fails)
        with raises(LookupError):
            asyncio.run(fails())
        found = client.monitors.get("nightly-import")
        assert found.health == "down" and "no such shop" in found.error
        has(found.data, {"schedule": {"cron": "0 2 * * *"}, "grace": "10m"})
        with Client(key=ping) as own:
            assert monitored(name="by-ping", client=own, every="1h")(lambda: 7)() == 7
        assert client.monitors.get("by-ping").health == "up"
    with Client(key="not-a-key") as refused:
        assert monitored("unheard", client=refused)(lambda: 7)() == 7
    assert any((one.name, one.levelno) == ("tocsin.client", logging.WARNING) for one in records.all)


async def receiving():
    key = "whsec_" + base64.b64encode(b"k" * 32).decode()

    def signed(call_id, age=0):
        at = str(int(time.time()) - age)
        digest = hmac.digest(b"k" * 32, f"{call_id}.{at}.[1]".encode(), "sha256")
        return {
            "webhook-id": call_id,
            "webhook-timestamp": at,
            "webhook-signature": "v1," + base64.b64encode(digest).decode(),
        }

    def of_starlette(headers):
        async def receive():
            return {"type": "http.request", "body": b"[1]"}

        return Request(
            {
                "type": "http",
                "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
            },
            receive,
        )

    class Own(Seen):
        def __init__(self):
            self.ids = set()

        def add(self, execution_id):
            return execution_id not in self.ids and not self.ids.add(execution_id)

        def discard(self, execution_id):
            self.ids.discard(execution_id)

    class OwnAsync(Own):
        async def add(self, execution_id):
            return super().add(execution_id)

        async def discard(self, execution_id):
            super().discard(execution_id)

    requests = [
        lambda headers, body=b"[1]": SimpleNamespace(headers=headers, body=body),  # as Django's
        lambda headers, body=b"[1]": SimpleNamespace(
            headers=headers, get_data=lambda: body
        ),  # as Flask's
    ]
    if installed("django"):
        from django.conf import settings
        from django.test import RequestFactory

        settings.configure()
        requests[0] = lambda headers, body=b"[1]": RequestFactory().post(
            "/", body, "application/json", headers=headers
        )
    if installed("flask"):
        import flask

        requests[1] = lambda headers, body=b"[1]": flask.Request.from_values(
            method="POST", data=body, headers=headers
        )

    for request in requests:
        call = verify(request(signed("a")), OTHER_SIGNING_KEY, key)
        assert (call.id, call.body, call.json()) == ("a", b"[1]", [1])
        for wrong in (request({}), request(signed("a"), b"[2]"), request(signed("a", age=400))):
            with raises(BadSignature):
                verify(wrong, key)
        with raises(BadSignature):
            verify(request(signed("a")), OTHER_SIGNING_KEY)
        for store in (set(), Own()):
            with raises(LookupError), verify(request(signed("a")), key, seen=store):
                raise LookupError
            with verify(request(signed("a")), key, seen=store) as call:
                assert call.id == "a"
            with raises(Repeated):
                verify(request(signed("a")), key, seen=store)

    os.environ["TOCSIN_SIGNING_KEY"] = f"{OTHER_SIGNING_KEY},{key}"
    for store in (set(), Own(), OwnAsync()):
        with raises(LookupError):
            async with verify(of_starlette(signed("a")), seen=store):
                raise LookupError
        assert (await verify(of_starlette(signed("a")), seen=store)).json() == [1]
        with raises(Repeated):
            await verify(of_starlette(signed("a")), seen=store)
    del os.environ["TOCSIN_SIGNING_KEY"]


async def embedded(settings, address):
    declared = declare()
    for wrong in ({"processes": 2}, {"log_level": "debug"}, {"no_such_setting": 1}):
        with raises(TypeError):
            Node(**wrong)
    with raises(TypeError):
        scheduled("without-a-schedule")
    handler = signal.getsignal(signal.SIGTERM)
    async with tocsin.Node(app=app, program="shop", **settings) as node:
        client = node.client
        assert signal.getsignal(signal.SIGTERM) == handler
        assert set(await names(client.jobs.list())) == declared
        has(
            (await client.jobs.get("clean-up")).data,
            {"schedule": {"timezone": "Europe/Berlin"}, "target": {"timeout": "10m"}},
        )
        await until(lambda: "by-name" in ran)
        assert (ran["by-name"].job, ran["by-name"].json()) == ("by-name", {"n": 1})
        await client.jobs.pause("by-name")
        assert (await run(client, "clean-up")).state == "succeeded" and ran[
            "clean-up"
        ] is not threading.current_thread()
        broken = await run(client, "breaks")
        assert (
            broken.state == "failed"
            and len(broken.attempts) == 2
            and "no such shop" in str(broken.data)
        )
        assert (await run(client, "outlasts")).state == "succeeded" and ran["outlasts"] == 1
        assert ((await run(client, "close")).id, "127.0.0.1") == ran["close"][:2]
        assert (await run(client, "count")).state == "succeeded" and ran["count"] == "north"
        before = await client.jobs.get("count")
        await client.jobs.trigger("under-way")
        await until(lambda: "under-way" in ran)
    assert ran["under-way"] == "ended"
    assert any(one.exc_info and one.exc_info[0] is LookupError for one in records.all)

    async with Node(app=app, address=address, program="shop", **settings) as node:
        assert (await node.client.jobs.get("by-name")).status == "paused"
        after = await node.client.jobs.get("count")
        assert (after.id, after.next_fire_at, after.target["url"]) == (
            before.id,
            before.next_fire_at,
            address + "/count?shop=north",
        )
        assert ((await run(node.client, "close")).id, "127.0.0.1", httpx.URL(address).port) == ran[
            "close"
        ]
        await node.client.jobs.put("by-hand", at=LATER, log="x")

    await asyncio.to_thread(
        subprocess.run,
        [sys.executable, "-c", NEXT_RELEASE, repr(settings)],
        check=True,
        timeout=2 * WAIT_TIMEOUT,
    )


NEXT_RELEASE = """
import ast, asyncio, sys, tocsin

@tocsin.scheduled(every="1h")
def renamed(): ...

async def main():
    async with tocsin.Node(program="shop", **ast.literal_eval(sys.argv[1])) as node:
        assert {job.name async for job in node.client.jobs.list()} == {"renamed", "by-hand"}

asyncio.run(main())
"""


async def main(home):
    (listener, address), (unused, nobody) = bound(), bound()
    server = uvicorn.Server(uvicorn.Config(app, log_level="critical", lifespan="off"))
    serving = asyncio.create_task(server.serve([listener]))
    await until(lambda: server.started)
    settings = {
        "bootstrap_key": KEY,
        "rate_limit": "off",
        "egress_deny": "*",
        "lease_ttl": "1m",
        "secret_key": "ab" * 32,
    }
    if FIRST_PORT:
        settings["port"] = next(PORTS)
    try:
        await receiving()
        async with Node(
            database=f"sqlite:///{home}/a.db", egress_allow="127.0.0.1", **{"port": 0, **settings}
        ) as node:
            assert isinstance(node.client, AsyncClient)
            os.environ.update(TOCSIN_SERVER=node.url, TOCSIN_KEY=KEY)
            with Client() as plain:
                await jobs(InThread(plain), address + "/hook")
                await monitors(InThread(plain))
            async with AsyncClient() as client:
                await jobs(client, address + "/hook")
                await monitors(client)
            await asyncio.to_thread(connections, node.url, nobody)
            await asyncio.to_thread(reporting)
            async with httpx.AsyncClient(timeout=WAIT_TIMEOUT) as http:
                client = AsyncClient(
                    server=node.url, key=KEY, namespace="many", timeout=WAIT_TIMEOUT, http=http
                )
                assert len(await names(client.jobs.list())) == 520
                await client.aclose()
                assert (await http.post(address + "/hook")).status_code == 401
        await embedded({"database": f"sqlite:///{home}/b.db", **settings}, address)
    finally:
        server.should_exit = True
        await serving
        unused.close()


if __name__ == "__main__":
    for variable in [
        name for name in os.environ if name.startswith("TOCSIN_") or name.lower().endswith("_proxy")
    ]:
        del os.environ[variable]
    logging.getLogger("tocsin").addHandler(records)
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_CONFIG_HOME"] = folder
        asyncio.run(asyncio.wait_for(main(folder), 5 * WAIT_TIMEOUT))
    print("the library program passes")
