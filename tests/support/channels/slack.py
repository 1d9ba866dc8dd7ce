"""A Slack of one's own on 127.0.0.1, as the documents of its Web API and webhooks describe it.

Its clock stands still until a test moves it (``now``), so that its rate limit costs no time: one
post a second in each channel, then HTTP 429 with ``Retry-After``. It refuses what Slack refuses.
"""

import json
import ssl
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.support.channels.slack_blocks import look, mentioned, read_markup, refusals
from tests.support.delivery.http_server import serving_http
from tocsin.channels.port import Transport
from tocsin.delivery.http import EgressGuard, HttpClient
from tocsin.domain.calls.egress import EgressRules

TOKEN = "xoxb-1-test"
HOOK = "/services/T0000001/B0000001/secret"
BOT_SCOPES = frozenset({"chat:write", "channels:history", "channels:read"})


@dataclass
class Post:
    """A message."""

    ts: str
    text: str
    blocks: list[dict[str, Any]]
    thread_ts: str | None = None
    in_channel: bool = True
    """False: a reply that only the thread shows."""
    edits: int = 0
    notified: set[str] = field(default_factory=set)
    """Whom it notified when it was posted; an edit notifies nobody."""

    @property
    def seen(self) -> str:
        """What a person reads."""
        return look(self.blocks) if self.blocks else read_markup(self.text)

    def shown(self) -> dict[str, Any]:
        """As the API returns it."""
        shown = {"type": "message", "ts": self.ts, "text": self.text, "blocks": self.blocks}
        return shown | ({"thread_ts": self.thread_ts} if self.thread_ts else {})


@dataclass
class Room:
    """A channel."""

    id: str
    name: str
    joined: bool = True
    archived: bool = False
    posts: list[Post] = field(default_factory=list)
    busy_until: float = 0.0

    @property
    def read(self) -> list[Post]:
        """What the channel shows, without what is only in threads."""
        return [post for post in self.posts if post.in_channel]

    def thread(self, parent: Post) -> list[Post]:
        """The replies to a message."""
        return [post for post in self.posts if post.thread_ts == parent.ts]


class No(Exception):
    """An answer with ``ok: false``, or one of a webhook with another status than 200."""

    def __init__(self, error: str, status: int = 200, **more: Any) -> None:
        super().__init__(error)
        self.error, self.status, self.more = error, status, more


class FakeSlack:
    """A workspace with the channels #ops (C0000001) and #quiet (C0000002)."""

    def __init__(self) -> None:
        self.port = 0
        self.now = 1_800_000_000.0
        """Seconds since the epoch."""
        self.scopes = set(BOT_SCOPES)
        self.rooms = [Room("C0000001", "ops"), Room("C0000002", "quiet")]
        self.calls: list[str] = []
        """The methods that were called, in their order."""
        self.errors: dict[str, list[str]] = {}
        """Errors with which the next calls of a method end, whatever they ask for."""
        self.swallow = 0
        """The answers of so many posts get lost, after they were posted."""
        self.refused: list[str] = []
        """What was wrong with blocks; a channel that then sends less must not hide it."""
        self.tables = True
        self._lock = threading.Lock()

    @property
    def url(self) -> str:
        """What takes the place of ``https://slack.com/api``."""
        return f"http://127.0.0.1:{self.port}/api"

    @property
    def hook(self) -> str:
        """An incoming webhook for #ops."""
        return f"http://127.0.0.1:{self.port}{HOOK}"

    @property
    def ops(self) -> Room:
        return self.rooms[0]

    def answer(self, target: str, token: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        """Status, headers and body; raises ``ConnectionError`` where the answer gets lost."""
        with self._lock:
            parts = urlsplit(target)
            if parts.path.startswith("/services/"):
                return self._hooked(parts.path, body)
            method = parts.path.removeprefix("/api/")
            self.calls.append(method)
            try:
                asked = _read(body) if body else dict(parse_qsl(parts.query))
                answer: dict[str, Any] = {"ok": True, **self._do(method, token, asked)}
                status = 200
            except No as no:
                answer, status = {"ok": False, "error": no.error, **no.more}, no.status
            if self.swallow and method == "chat.postMessage" and answer["ok"]:
                self.swallow -= 1
                raise ConnectionError
            wait = {"Retry-After": "1"} if status == 429 else {}
            return status, {"Content-Type": "application/json", **wait}, json.dumps(answer).encode()

    def _do(self, method: str, token: str, asked: dict[str, Any]) -> dict[str, Any]:
        if self.errors.get(method):
            raise No(self.errors[method].pop(0))
        if not token:
            raise No("not_authed")
        if token != TOKEN:
            raise No("invalid_auth")
        match method:
            case "chat.postMessage":
                self._need("chat:write")
                return self._post(self._room(asked, by_name=True), asked)
            case "chat.update":
                self._need("chat:write")
                return self._update(self._room(asked), asked)
            case "conversations.history":
                self._need("channels:history")
                return self._page(self._room(asked).read, asked)
            case "conversations.replies":
                self._need("channels:history")
                parent = self._find(self._room(asked), asked["ts"], "thread_not_found")
                posts = self._room(asked).thread(parent)
                answer = self._page(posts, asked)
                return {**answer, "messages": [parent.shown(), *answer["messages"]]}
            case "users.conversations":
                self._need("channels:read")
                rooms = [room for room in self.rooms if room.joined and not room.archived]
                return {"channels": [{"id": room.id, "name": room.name} for room in rooms]}
        raise No("unknown_method")

    def _need(self, scope: str) -> None:
        if scope not in self.scopes:
            raise No("missing_scope", needed=scope, provided=",".join(sorted(self.scopes)))

    def _room(self, asked: dict[str, Any], *, by_name: bool = False) -> Room:
        for room in self.rooms:
            if asked["channel"] == room.id or (
                by_name and asked["channel"].removeprefix("#") == room.name
            ):
                return room
        raise No("channel_not_found")

    def _find(self, room: Room, ts: str, error: str) -> Post:
        found = next((post for post in room.posts if post.ts == ts), None)
        if found is None:
            raise No(error)
        return found

    def _page(self, posts: list[Post], asked: dict[str, Any]) -> dict[str, Any]:
        """Those that are the closest to ``oldest``, as where ``latest`` is not given."""
        later = [post for post in posts if float(post.ts) > float(asked.get("oldest", 0))]
        return {"messages": [post.shown() for post in later[: int(asked.get("limit", 100))]]}

    def _checked(self, asked: dict[str, Any]) -> tuple[str, list[dict[str, Any]]]:
        text, blocks = asked.get("text", ""), asked.get("blocks", [])
        if not text and not blocks:
            raise No("no_text")
        if len(text) > 40_000:
            raise No("msg_too_long")
        refused = refusals(blocks)
        self.refused += refused
        if not self.tables and any(block["type"] == "table" for block in blocks):
            refused.append("unsupported type: table")
        if refused:
            raise No("invalid_blocks", errors=refused)
        return text, blocks

    def _post(self, room: Room, asked: dict[str, Any]) -> dict[str, Any]:
        if room.archived:
            raise No("is_archived")
        if not room.joined:
            raise No("not_in_channel")
        if self.now < room.busy_until:
            raise No("ratelimited", 429)
        text, blocks = self._checked(asked)
        thread = asked.get("thread_ts")
        if thread is not None:
            self._find(room, thread, "message_not_found")
        room.busy_until = self.now + 1
        ts = f"{self.now + len(room.posts) / 1_000_000:.6f}"
        aloud = thread is None or asked.get("reply_broadcast") is True
        notified = mentioned(text, blocks)
        room.posts.append(Post(ts, text, blocks, thread, aloud, notified=notified))
        return {"channel": room.id, "ts": ts, "message": room.posts[-1].shown()}

    def _update(self, room: Room, asked: dict[str, Any]) -> dict[str, Any]:
        post = self._find(room, asked["ts"], "message_not_found")
        text, blocks = self._checked(asked)
        if len(text.encode()) > 4_000:
            raise No("msg_too_long")
        post.text = text
        post.blocks = blocks if "blocks" in asked else post.blocks
        post.edits += 1
        return {"channel": room.id, "ts": post.ts, "text": text}

    def _hooked(self, path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        """Webhooks answer with plain text, and with the status that fits."""
        self.calls.append("webhook")
        statuses = {
            "is_archived": (410, "channel_is_archived"),
            "ratelimited": (429, "ratelimited"),
        }
        try:
            if self.errors.get("webhook"):
                raise No(self.errors["webhook"].pop(0), 403)
            if path != HOOK:
                raise No("no_service", 404)
            self._post(self.ops, _read(body))
        except No as no:
            status, error = statuses.get(
                no.error, (no.status if no.status > 200 else 400, no.error)
            )
            wait = {"Retry-After": "1"} if status == 429 else {}
            return status, {"Content-Type": "text/html", **wait}, error.encode()
        return 200, {"Content-Type": "text/html"}, b"ok"


def _read(body: bytes) -> dict[str, Any]:
    """JSON of whole characters."""
    asked = json.loads(body)
    try:
        json.dumps(asked, ensure_ascii=False).encode()
    except UnicodeEncodeError:
        raise No("invalid_json") from None
    return dict(asked)


@contextmanager
def fake_slack() -> Iterator[FakeSlack]:
    """Serve until the end of the block."""
    slack = FakeSlack()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1  # in one piece, which no delayed acknowledgement holds up

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            token = self.headers.get("authorization", "").removeprefix("Bearer ")
            try:
                status, headers, answer = slack.answer(self.path, token, body)
            except ConnectionError:
                self.close_connection = True
                return
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST  # noqa: N815  # as the standard library calls it

        def log_message(self, *_: object) -> None:
            pass

    with serving_http(Handler) as slack.port:
        yield slack
    assert not slack.refused, slack.refused


@asynccontextmanager
async def reaching(slack: FakeSlack) -> AsyncIterator[Transport]:
    """Calls by the real client, which reaches this Slack and nothing else."""
    client = HttpClient(
        guard=EgressGuard(EgressRules.parse(allow=f"127.0.0.1:{slack.port}", deny="*")),
        tls_context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),  # the system's takes 0.1 s to load
    )

    async def addresses(host: str, port: int) -> list[str]:
        raise AssertionError("Slack is called, not connected to")

    try:
        yield Transport(call=client.call, addresses=addresses, sign=lambda *_: None)
    finally:
        await client.close()
