"""A node inside another program, which calls functions and routes of that program."""

import asyncio
import subprocess
import sys
from contextlib import aclosing
from pathlib import Path
from typing import Any

import httpx
import pytest
from fastapi import APIRouter, Depends, FastAPI, Request

import tocsin
from tocsin import Execution, Node, scheduled
from tocsin.node.embedded.declared import declared


async def run(node: Node, name: str) -> Execution:
    return await node.client.executions.wait((await node.client.jobs.trigger(name)).id, timeout=60)


async def test_functions_and_routes_are_called(database: str) -> None:
    app, router, inner = FastAPI(), APIRouter(prefix="/tasks"), FastAPI()
    calls: list[Any] = []

    @scheduled(every="1d", body={"days": 3})
    def clean_up(call: tocsin.Received) -> None:
        calls.append(call.json())

    @scheduled("fails", every="1d", retry={"max_attempts": 1})
    def leaves() -> None:
        sys.exit("no disk")

    @router.put("/close")
    @scheduled(every="1d")
    async def close(request: Request, shop: str = Depends(lambda: "north")) -> list[str]:
        return [shop, (await tocsin.verify(request)).job]

    @scheduled(every="1d")
    @scheduled("count-more", every="1d", url="/inner/count?step=5")
    @inner.get("/count")
    def count(step: int = 1) -> int:
        return step

    @scheduled(every="1d", failure_keywords=['"paid": 0'])
    def pay() -> dict[str, int]:
        return {"paid": 0}

    @scheduled(every="1d", expect=["rejected<=0"], usual=["paid"])
    def pay_out() -> dict[str, int]:
        return {"paid": 310, "rejected": 2}

    @scheduled(every="1d", expect=["rows>=1", "duration<=1h"])
    @inner.get("/load")
    def load() -> dict[str, int]:
        return {"rows": 0}

    @scheduled(every="1d", success_keywords=["done"])
    @inner.get("/idle")
    def idle() -> str:
        return "idle"

    app.include_router(router, prefix="/v1")
    app.mount("/inner", inner)
    async with Node(app=app, database=database) as node, asyncio.timeout(120):
        assert (await run(node, "clean-up")).state == "succeeded"
        assert (await run(node, "fails")).attempts[0].response == "SystemExit: no disk"
        assert (await run(node, "close")).attempts[0].response == '["north","close"]'
        assert (await run(node, "count")).attempts[0].response == "1"
        assert (await run(node, "count-more")).attempts[0].response == "5"
        (paid,) = (await run(node, "pay")).attempts
        assert (paid.error_kind, paid.response) == ("keyword", '{"paid": 0}')
        assert (await run(node, "pay-out")).error == "rejected is 2, expected at most 0"
        assert (await run(node, "load")).error == "rows is 0, expected at least 1"
        assert (await run(node, "idle")).error == "the response contains no success keyword"

        assert calls == [{"days": 3}]

        async with aclosing(node.client.events("job", since="unknown")) as events:
            assert (await anext(events)).type == "reset"
            await node.client.jobs.put("more", every="1d", log="hello")
            assert (await anext(events)).type == "job.created"

        private = node.client._transport.server
        async with httpx.AsyncClient(trust_env=False) as http:
            for path in ("/functions/clean-up", "/routes/inner/count", "/api/v1/jobs"):
                assert (await http.get(private + path)).status_code == 401
            assert (await http.get(f"{node.url}/api/v1/jobs")).status_code == 401
        with pytest.raises(tocsin.Invalid, match="egress-allow"):
            await node.client.jobs.put("other", every="1d", url=node.url)


PROGRAM = """
import asyncio, gc, logging, signal, socket, sys, threading
from contextlib import asynccontextmanager
from unittest import mock
import structlog, tocsin, uvicorn
from fastapi import FastAPI, Request

logging.basicConfig(level=logging.INFO, format="%(name)s: %(message)s")
listener = socket.create_server(("127.0.0.1", 0))

def state():
    loggers = [logging.getLogger(name) for name in ("", "uvicorn", "uvicorn.access")]
    return (
        [signal.getsignal(one) for one in signal.valid_signals()],
        [(one.level, one.propagate, [*one.handlers]) for one in loggers],
        gc.get_threshold(), gc.get_freeze_count(), sys.getswitchinterval(),
    )

@asynccontextmanager
async def lifespan(app):
    before, tasks = state(), asyncio.all_tasks()
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    async with tocsin.Node(app=app, address=address, database=sys.argv[1]) as node:
        assert state() == before
        job = {"name": "one", "schedule": {"every": "1d"}, "target": {"log": "hello"}}
        with mock.patch("gc.disable", side_effect=AssertionError):
            await node.client.request("POST", "/jobs:batch", {"jobs": [job]})
        await node.client.jobs.trigger("close")
        yield {"shop": "north"}
    assert state() == before and not structlog.is_configured()
    assert asyncio.all_tasks() == tasks, asyncio.all_tasks() - tasks
    print("ended cleanly")

app = FastAPI(lifespan=lifespan)

@app.post("/close")
@tocsin.scheduled(every="1d")
async def close(request: Request):
    print((await tocsin.verify(request)).job, request.state.shop)
    server.should_exit = True

server = uvicorn.Server(uvicorn.Config(app, ws="none"))
server.run([listener])
"""


@pytest.mark.slow
def test_a_node_in_a_lifespan_calls_the_application_without_taking_it_over(database: str) -> None:
    warnings = ["-Werror", "-Wignore:The opentelemetry._logs module"]  # FastAPI imports it.
    command = [sys.executable, *warnings, "-c", PROGRAM, database]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    lines = ended.stdout.splitlines()
    assert lines[::2] == ["close north", "ended cleanly"], ended.stdout + ended.stderr
    assert '"POST /close HTTP/1.1" 200' in lines[1]
    assert "tocsin: execution.succeeded job='close'" in ended.stderr
    assert "Traceback" not in ended.stderr
    assert ended.returncode == 0


async def test_a_node_that_cannot_start_says_why(database: str, tmp_path: Path) -> None:
    (tmp_path / "other.db").write_bytes(b"this is no database" * 100)
    with pytest.raises(tocsin.TocsinError, match="not a"):
        await Node(database=f"sqlite:///{tmp_path}/other.db").__aenter__()
    with pytest.raises(TypeError, match="did you mean database"):
        Node(databse=database)
    scheduled("typo", cron="0 25 * * *")(lambda: None)
    with pytest.raises(tocsin.Invalid, match=r"(?s)schedule\.cron.*of the job typo"):
        await Node(database=database).__aenter__()
    scheduled("path", every="1d", url="/close")(lambda: None)
    with pytest.raises(tocsin.TocsinError, match="TOCSIN_SECRET_KEY"):
        await Node(app=FastAPI(), database=f"postgresql:///tocsin?host={tmp_path}").__aenter__()
    declared.clear()
    scheduled("route", every="1d")(lambda request: None)
    with pytest.raises(TypeError, match=r"needs the argument request.*Node\(app=app\)"):
        await Node(database=database).__aenter__()


def test_an_invalid_declaration_raises_at_once(database: str) -> None:
    with pytest.raises(ValueError, match="not a valid job name"):
        scheduled("Not a name", every="1d")(run)
    with pytest.raises(TypeError, match="missing schedule"):
        scheduled(run)
    scheduled(every="1d")(run)
    with pytest.raises(ValueError, match="run is declared twice"):
        scheduled("run", every="1d")(lambda: None)


@pytest.mark.slow
async def test_a_function_gets_its_parameters(database: str) -> None:
    calls: list[Any] = []

    @scheduled(on_demand=True, params={"customer": {}, "days": {"default": 7}})
    def export(customer: str, call: tocsin.Received) -> None:
        assert call.period == call.fire_time
        calls.append((customer, call.params))

    async with Node(database=database) as node:
        started = await node.client.jobs.trigger("export", params={"customer": 42})
        await node.client.executions.wait(started.id, timeout=60)
    assert calls == [("42", {"customer": "42", "days": "7"})]
