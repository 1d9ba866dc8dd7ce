"""Routing of user requests in a replicated cluster.

Followers forward writes to the leader with the caller's credentials and address. They serve a read
locally once they have applied everything that the leader had committed when the read arrived.

A ping is sent again if the leader fails before it responds, so a failover may store it twice.
Requests that wait for an election retry independently, and may reach the leader in any order.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from uuid import uuid4

from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from tocsin.api.auth.authenticator import SAFE_METHODS
from tocsin.api.hooks.failures import is_delivery
from tocsin.api.http.error_responses import RETRY_AFTER, error_response, problem_response
from tocsin.api.monitors import ping_urls
from tocsin.api.runners import protocol
from tocsin.api.server.preset_response import PRESET_RESPONSE
from tocsin.cluster.peers import NOT_LEADER_STATUS, TOKEN
from tocsin.cluster.wire import HttpExchange, PeerConnections
from tocsin.domain.errors import NotLeader, StoreError, StoreFull, StoreUnavailable
from tocsin.node.replication.peer_api import CLIENT
from tocsin.services.common.store_wait import STORE_TIMEOUT
from tocsin.services.hooks.deliveries import DeliveryReader
from tocsin.store.port.replication import Peers
from tocsin.store.replicated.log import RETRY_DELAY
from tocsin.store.replicated.replica import Replica
from tocsin.store.replicated.roster import LEADER

POSITION = b"tocsin-position"

CATCH_UP_TIMEOUT = 1.0
"""Seconds that a read waits for the replica before it is forwarded."""

MAX_REPLAY_BODY = 1 << 18
"""Bytes of a body that are kept to send it again, to the next leader."""

_LOCAL_PATHS = (
    "/readyz",
    "/healthz",
    "/metrics",
    "/assets/",
    "/tocsin.pyz",
    "/compat/scheduled-db/join",
    "/compat/scheduled-db/metrics",
)
_POLL_PATH = f"{protocol.PREFIX}/poll"
_AUTH_PATHS = ("/api/v1/keys", "/api/v1/session")
_HOP_BY_HOP = frozenset(
    {b"connection", b"keep-alive", b"transfer-encoding", b"te", b"upgrade", b"expect", b"date"}
)
_NOT_FORWARDED = _HOP_BY_HOP | {b"content-length", TOKEN, CLIENT}


class _ReplayableRequest:
    """An ASGI request that can be retried by buffering its body and withholding a 503 response."""

    def __init__(self, receive: Receive, send: Send, *, repeatable: bool) -> None:
        self._receive = receive
        self._send = send
        self._kept: list[Message] = []
        self._next = self._size = 0
        self.repeatable = repeatable
        """Whether the request is idempotent."""
        self.responded = False

    def rewind(self) -> bool:
        """Prepare to read the request's body again; return whether a retry is still possible."""
        self._next = 0
        return not self.responded and self._size <= MAX_REPLAY_BODY

    async def receive(self) -> Message:
        if self._next < len(self._kept):
            message = self._kept[self._next]
        else:
            message = await self._receive()
            self._size += len(message.get("body", b"")) + 100
            self.responded |= message["type"] == "http.disconnect"
            if self._size <= MAX_REPLAY_BODY:
                self._kept.append(message)
        self._next += 1
        return message

    async def send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self.responded |= not (self.repeatable and message["status"] == 503)
        if self.responded:
            await self._send(message)


class LeaderRouter:
    """Serves user requests locally or through the leader."""

    def __init__(
        self,
        app: ASGIApp,
        *,
        replica: Replica,
        wire: PeerConnections,
        peers: Peers,
        serves: Callable[[], bool],
        forget_keys: Callable[[], None],
    ) -> None:
        self._app = app
        self._replica = replica
        self._state = replica.status
        self._wire = wire
        self._peers = peers
        self._serves = serves
        self._forget_keys = forget_keys
        self._min_position = 0
        """The furthest position that a leader has named."""
        self._asking = asyncio.Lock()
        self._asked = self._completed = 0
        self._gave_up_in = -1
        """The last election in which a read timed out waiting for a leader."""
        self.writing = 0
        """Local write requests in progress."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve a request locally, or forward it to the leader."""
        path, is_safe = scope["path"], scope["method"] in SAFE_METHODS
        if path.startswith(ping_urls.PREFIXES):
            request = _ReplayableRequest(receive, send, repeatable=True)
            with suppress(StoreError, TimeoutError):
                async with asyncio.timeout(STORE_TIMEOUT):
                    await self._serve_on_leader(scope, request, STORE_TIMEOUT)
            rejection: Response = PlainTextResponse("try again", 503, {"Retry-After": RETRY_AFTER})
        elif is_delivery(scope):
            request = _ReplayableRequest(receive, send, repeatable=_ensure_delivery_id(scope))
            try:
                await self._serve_on_leader(scope, request, STORE_TIMEOUT)
            except StoreError as error:
                # This does not claim that nothing was changed: an earlier try may have committed.
                rejection = error_response(self._find_full_disk() or error)
            else:
                return
        elif self._serves() or path.startswith(_LOCAL_PATHS):
            await self.serve_locally(scope, receive, send)
            return
        else:
            request = _ReplayableRequest(receive, send, repeatable=is_safe)
            if is_safe and await self._wait_for_catch_up(scope):
                await self.serve_locally(scope, request.receive, request.send)
            try:
                serve = self._serve_poll if path == _POLL_PATH else self._serve_on_leader
                await serve(scope, request, self._leader_wait_timeout)
            except StoreError as error:
                rejection = self._error_response(error, reading=is_safe)
            else:
                return
        if not request.responded:
            await self._app({**scope, PRESET_RESPONSE: rejection}, receive, send)

    @property
    def _leader_wait_timeout(self) -> float:
        """The seconds that a request may wait for a leader to be elected."""
        election = 2 * self._replica.options.leader_timeout
        return max(CATCH_UP_TIMEOUT, election - self._state.roster.heartbeat_age)

    async def serve_locally(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve a request on this node, adding a header with the replication log position."""

        async def send_position(message: Message) -> None:
            if message["type"] == "http.response.start":
                position = (POSITION, b"%d" % self._replica.copy.position)
                message["headers"] = [*message["headers"], position]
            await send(message)

        writes = scope["method"] not in SAFE_METHODS
        if writes:
            self.writing += 1
        try:
            await self._app(scope, receive, send_position)
        finally:
            if writes:
                self.writing -= 1
            if self._state.stopping:
                self._state.notify_waiters()

    async def _wait_for_catch_up(self, scope: Scope) -> bool:
        """Wait until this replica has the leader's latest writes; ``False`` after a timeout."""
        arrived = self._asked
        async with self._asking:
            # One position request serves all reads that preceded it.
            if self._completed <= arrived:
                self._asked += 1
                await self._update_min_position()
                self._completed = self._asked
        named = dict(scope["headers"]).get(POSITION, b"")[:19]
        floor = max(self._min_position, int(named) if named.isdigit() else 0)
        return await self._state.wait_for_position(floor, CATCH_UP_TIMEOUT)

    async def _update_min_position(self) -> None:
        """Fetch the leader's log position, retrying for at most the duration of an election."""
        state, loop = self._state, asyncio.get_running_loop()
        election = 2 * self._replica.options.leader_timeout - state.roster.heartbeat_age
        in_outage = self._gave_up_in == state.roster.revision(LEADER)
        deadline = loop.time() + (0 if in_outage else election)
        while True:
            with suppress(StoreError):
                self._min_position = max(self._min_position, await self._leader_position())
                self._gave_up_in = -1
                return
            if loop.time() >= deadline:
                self._gave_up_in = state.roster.revision(LEADER)
                return
            await asyncio.sleep(RETRY_DELAY)

    async def _leader_position(self) -> int:
        state, position = self._state, self._replica.copy.position
        if state.term is not None and state.is_leader:
            await state.term.confirm_leadership(position)
            return position
        if not (leader := state.leader):
            raise NotLeader("the cluster has no leader")
        return int(await self._peers.call(leader, "position", None, timeout=CATCH_UP_TIMEOUT))

    async def _serve_on_leader(
        self, scope: Scope, request: _ReplayableRequest, timeout: float
    ) -> None:
        """Send a request to the leader, with retries; raises ``StoreError`` if none responds."""
        state, loop = self._state, asyncio.get_running_loop()
        give_up_at = loop.time() + timeout
        failure: StoreError = NotLeader("the cluster has no leader")
        pause = 0.01
        while request.rewind() and (left := give_up_at - loop.time()) > 0:
            await state.wait_until(lambda: self._serves() or state.leader, left)
            try:
                if self._serves():
                    await self.serve_locally(scope, request.receive, request.send)
                elif leader := state.leader:
                    await state.await_leader_response(leader, self._forward(leader, scope, request))
            except StoreUnavailable as error:
                if not (request.repeatable or isinstance(error, NotLeader)):
                    raise
                failure = error
            if not request.responded:
                await asyncio.sleep(pause)
                pause = min(1.3 * pause, 0.2)
        if not request.responded:
            raise failure

    async def _serve_poll(self, scope: Scope, request: _ReplayableRequest, timeout: float) -> None:
        """Forward a runner's long poll, and end it when this node stops, which it would delay."""

        async def end_when_stopping() -> None:
            await self._state.wait_until(lambda: self._state.stopping)
            if not request.responded:
                limit.reschedule(asyncio.get_running_loop().time())

        try:
            async with asyncio.timeout(None) as limit:
                watching = asyncio.create_task(end_when_stopping())
                try:
                    await self._serve_on_leader(scope, request, timeout)
                finally:
                    watching.cancel()
        except TimeoutError:
            raise StoreUnavailable("this node is stopping; poll again") from None

    async def _forward(self, leader: str, scope: Scope, request: _ReplayableRequest) -> None:
        client = (scope.get("client") or ["local"])[0]
        headers = [header for header in scope["headers"] if header[0] not in _NOT_FORWARDED]
        headers += [
            (TOKEN, self._state.roster.identity.token.encode()),
            (CLIENT, f"{scope['scheme']} {client}".encode("latin-1")),
        ]
        if b"host" not in dict(headers):
            headers.append((b"host", b""))  # Optional in HTTP/1.0, but not in HTTP/1.1.
        target = b"?".join(filter(None, [scope["raw_path"], scope["query_string"]]))
        async with self._wire.request(leader, scope["method"], target, headers) as exchange:
            sending = asyncio.create_task(_send_body(request, exchange))
            try:
                await exchange.read_headers()
                if exchange.status == NOT_LEADER_STATUS:
                    raise NotLeader(f"the node at {leader} does not lead")
                await self._relay_response(scope, exchange, request.send)
            finally:
                sending.cancel()

    async def _relay_response(self, scope: Scope, exchange: HttpExchange, send: Send) -> None:
        headers = [header for header in exchange.headers if header[0] not in _HOP_BY_HOP]
        self._min_position = max(self._min_position, int(dict(headers).get(POSITION, 0)))
        if scope["path"].startswith(_AUTH_PATHS) and exchange.status < 300:
            self._forget_keys()
        await send({"type": "http.response.start", "status": exchange.status, "headers": headers})
        more, is_head = True, scope["method"] == "HEAD"
        while more:
            body = b"" if is_head else await exchange.read()
            more = not (is_head or exchange.complete)
            await send({"type": "http.response.body", "body": body, "more_body": more})

    def _error_response(self, error: StoreError, *, reading: bool) -> Response:
        """Build an error response that hides cluster details from the unauthenticated caller."""
        if not isinstance(error, NotLeader):
            return error_response(error, reading=reading)
        if full := self._find_full_disk():
            return error_response(full)
        detail = "this node reaches no leader; nothing was changed; try again, or ask another node"
        return problem_response(503, error.code, detail, headers={"Retry-After": RETRY_AFTER})

    def _find_full_disk(self) -> StoreFull | None:
        if isinstance(self._state.etcd_error, StoreFull):
            return self._state.etcd_error
        if isinstance(self._state.last_error, StoreFull):
            return StoreFull("this node's disk is full, and it reaches no other leader")
        return None


def _ensure_delivery_id(scope: Scope) -> bool:
    """Give a delivery an id if it has none; return whether any leader would drop its repetition."""
    reader = DeliveryReader(Headers(scope=scope), {}, {})
    if reader.has_id_in_body:
        return False  # A header would override that id, and the body may yet lack it.
    if reader.header_id is None:
        scope["headers"] = [(b"idempotency-key", uuid4().hex.encode()), *scope["headers"]]
    return True


async def _send_body(request: _ReplayableRequest, exchange: HttpExchange) -> None:
    """Stream the body to the leader, aborting if the client disconnects."""
    with suppress(OSError):
        while (message := await request.receive())["type"] == "http.request":
            await exchange.send(message.get("body", b""), more=message.get("more_body", False))
        if not exchange.complete:
            exchange.abort()
