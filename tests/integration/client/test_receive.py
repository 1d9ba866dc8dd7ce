"""Receivers in FastAPI, Flask and Django, which a real server calls."""

import asyncio
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import flask
import httpx
import pytest
import uvicorn
from django.http import HttpResponse
from fastapi import FastAPI, Request, Response
from werkzeug.serving import make_server

from tocsin import BadSignature, Client, Received, Repeated, verify
from tocsin.delivery.signing import Signer

KEY = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
OTHER = "whsec_" + "A" * 32
Work = Callable[[Received], None]
urlpatterns: list[Any] = []


class Table:
    """A store with asyncio."""

    def __init__(self) -> None:
        self._ids: set[str] = set()

    async def add(self, execution_id: str) -> bool:
        new = execution_id not in self._ids
        self._ids.add(execution_id)
        return new

    async def discard(self, execution_id: str) -> None:
        self._ids.remove(execution_id)


@contextmanager
def in_fastapi(work: Work) -> Iterator[int]:
    app, seen = FastAPI(), Table()
    app.add_exception_handler(BadSignature, lambda *_: Response(status_code=401))
    app.add_exception_handler(Repeated, lambda *_: Response(status_code=200))
    app.add_exception_handler(OSError, lambda *_: Response(status_code=500))

    @app.post("/close", status_code=204)
    async def close(request: Request) -> None:
        async with verify(request, seen=seen) as call:
            work(call)

    server = uvicorn.Server(uvicorn.Config(app, log_config=None, ws="none"))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            server.should_exit = True
            thread.join()


@contextmanager
def served(app: Any) -> Iterator[int]:
    server = make_server("127.0.0.1", 0, app, threaded=True)
    thread = threading.Thread(target=server.serve_forever, args=(0.02,))
    thread.start()
    try:
        yield server.port
    finally:
        server.shutdown()
        thread.join()


def in_flask(work: Work) -> Any:
    app, seen = flask.Flask("shop"), set()
    app.register_error_handler(BadSignature, lambda _: ("", 401))
    app.register_error_handler(Repeated, lambda _: ("", 200))

    @app.post("/close")
    def close() -> Any:
        with verify(flask.request, seen=seen) as call:
            work(call)
        return "", 204

    return served(app)


def django_serving(view):
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.urls import path

    if not settings.configured:
        settings.configure(
            ROOT_URLCONF=__name__,
            ALLOWED_HOSTS=["*"],
            LOGGING_CONFIG=None,
            TIME_ZONE="",
            MIDDLEWARE=["tocsin.client.django.ReceiverMiddleware"],
        )
    urlpatterns[:] = [path("close", view)]
    return served(get_wsgi_application())


def in_django(work):
    seen = set()

    def close(request):
        with verify(request, seen=seen) as call:
            work(call)
        return HttpResponse(status=204)

    return django_serving(close)


def in_async_django(work, store=set):
    seen = store()

    async def close(request):
        assert (await verify(request)).id
        async with verify(request, seen=seen) as call:
            work(call)
        return HttpResponse(status=204)

    return django_serving(close)


def in_async_django_with_table(work):
    return in_async_django(work, Table)


def signed(key: str = KEY, call: str = "e1", body: bytes = b"", age: int = 0) -> dict[str, str]:
    seconds = int(time.time()) - age
    return {
        "Webhook-Id": call,
        "Webhook-Timestamp": str(seconds),
        "Webhook-Signature": Signer([key]).sign(call, seconds, body),
    }


def test_in_each_framework_a_failure_is_tried_again_and_a_repeat_is_dropped(
    admin: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = admin.request("POST", "/signing:reveal")["secret"]
    monkeypatch.setenv("TOCSIN_SIGNING_KEY", f"{OTHER}, {key}\n")
    calls: list[Received] = []

    def work(call: Received) -> None:
        calls.append(call)
        if call.attempt == 1:
            raise OSError("no disk")

    for framework in (in_fastapi, in_flask, in_django, in_async_django, in_async_django_with_table):
        calls.clear()
        with framework(work) as port, httpx.Client(trust_env=False) as http:
            url, name = f"http://127.0.0.1:{port}/close", framework.__name__
            admin.jobs.put(name, every="1d", url=url, body={"in": "Köln"}, retry={"initial": 0})
            ended = admin.executions.wait(admin.jobs.trigger(name).id, timeout=60)
            assert [one.http_status for one in ended.attempts] == [500, 204], name
            assert http.post(url, headers=signed(key, ended.id)).status_code == 200
            assert http.post(url, headers=signed(KEY)).status_code == 401
        _, call = calls
        assert (call.id, call.job, call.fire_time) == (ended.id, name, ended.fire_time)
        assert call.period == ended.fire_time
        assert call.json() == {"in": "Köln"}


def request(headers: dict[str, str]) -> flask.Request:
    return flask.Request.from_values(headers=headers)


def test_what_is_not_signed_rightly_is_refused_and_not_remembered() -> None:
    seen: set[str] = set()
    for headers in (
        *({}, signed(OTHER), signed(body=b"other"), signed(age=3_600), signed(age=-3_600)),
        signed() | {"Webhook-Signature": "v1,ä"},
        signed() | {"Webhook-Timestamp": "9" * 5_000},
    ):
        with pytest.raises(BadSignature):
            verify(request(headers), KEY, seen=seen)
    odd = {"Tocsin-Attempt": "x", "Tocsin-Fire-Time": "x"}
    assert verify(request(signed() | odd), KEY, seen=seen).id == "e1"


@pytest.mark.parametrize("keys", [(), ("",), (None,), ("whsec_",), ("tcs_an_api_key",)])
def test_without_a_signing_key_nothing_is_verified(keys: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match="needs a signing key"):
        verify(request(signed()), *keys)


async def test_mistakes_that_would_let_everything_pass_are_told() -> None:
    class Mute:
        def add(self, execution_id: str) -> None: ...

    with pytest.raises(TypeError, match="whether the id is new"):
        verify(request(signed()), KEY, seen=Mute())
    with pytest.warns(RuntimeWarning, match="never awaited"):
        verify(Request({"type": "http"}), KEY)
    with pytest.raises(TypeError, match="async def"):
        await asyncio.to_thread(verify, Request({"type": "http"}), KEY)


def test_the_report_url_is_withheld_if_retries_would_count_as_duplicates():
    call = {"id": "1", "job": "export", "fire_time": None, "attempt": 1, "body": b""}
    url = "https://tocsin.example.com/api/v1/runs/1"
    assert Received(**call, _report_url=url).report_url == url
    with pytest.raises(ValueError, match="without `seen`"):
        _ = Received(**call, _report_url=url, _seen=set()).report_url
    with pytest.raises(ValueError, match=r"set target\.deferred"):
        _ = Received(**call).report_url
