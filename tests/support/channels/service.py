"""Services that channels call, as mocks on this machine: a function answers each request."""

import json
import ssl
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, urlsplit

from tests.support.delivery.http_server import serving_http
from tocsin.channels.port import Transport
from tocsin.client.tls import create_context
from tocsin.delivery.http import AllowAll, HttpClient, ResumingContext
from tocsin.delivery.signing import Signer

SIGNING_KEY = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"


class Asked(NamedTuple):
    """A request as it arrived."""

    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    """By names in lower case."""
    raw: bytes

    @property
    def body(self) -> Any:
        return json.loads(self.raw)


class Answer(NamedTuple):
    status: int
    body: Any = None
    """JSON, or text as it is."""
    headers: Mapping[str, str] = {}


Behave = Callable[[Asked], Answer]


@dataclass
class Service:
    """What was asked until now; ``first`` are answers that go before those of the function."""

    port: int
    asked: list[Asked] = field(default_factory=list)
    first: list[Answer] = field(default_factory=list)

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"


@contextmanager
def answering(
    behave: Behave, *, host: str = "127.0.0.1", port: int = 0, tls: ssl.SSLContext | None = None
) -> Iterator[Service]:
    """Respond, by default on a free port, until the end of the block."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            raw = self.rfile.read(int(self.headers.get("content-length", 0)))
            headers = {name.lower(): value for name, value in self.headers.items()}
            parts = urlsplit(self.path)
            asked = Asked(self.command, parts.path, dict(parse_qsl(parts.query)), headers, raw)
            service.asked.append(asked)
            answer = service.first.pop(0) if service.first else behave(asked)
            text = answer.body if isinstance(answer.body, str) else json.dumps(answer.body)
            body = b"" if answer.body is None else text.encode()
            self.send_response(answer.status)
            for name, value in answer.headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PATCH = do_PUT = do_POST  # noqa: N815  # as the standard library calls them

        def log_message(self, *_: object) -> None:
            pass

    with serving_http(Handler, host=host, port=port, tls=tls) as bound:
        service = Service(bound)
        yield service


async def addresses(host: str, port: int) -> list[str]:
    """Every host is this machine."""
    return ["127.0.0.1"]


@asynccontextmanager
async def reaching() -> AsyncIterator[Transport]:
    """Means with a real client, which may call anything here."""
    # Trusting nobody: to read what the system trusts takes longer than most tests.
    client = HttpClient(guard=AllowAll(), tls_context=create_context(kind=ResumingContext))
    signer = Signer([SIGNING_KEY])
    try:
        yield Transport(
            call=client.call,
            addresses=addresses,
            sign=lambda key, at, body: signer.sign(key, at // 1_000, body),
        )
    finally:
        await client.close()


@contextmanager
def hanging_once() -> Iterator[Service]:
    """Respond with 200, but to the first request only at the end of the block."""
    ended = threading.Event()

    def behave(_: Asked) -> Answer:
        if len(service.asked) == 1:
            ended.wait()
        return Answer(200)

    with answering(behave) as service:
        try:
            yield service
        finally:
            ended.set()
