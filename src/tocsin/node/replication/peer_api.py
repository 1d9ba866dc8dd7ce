"""The API on a node's cluster port, which serves RPCs and user requests forwarded by followers."""

import hmac
import json
from collections.abc import Awaitable, Callable
from typing import Any

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from tocsin.cluster.peers import MAX_PEER_BODY, NOT_LEADER_STATUS, PATH, TOKEN, encode_error
from tocsin.domain.errors import InvalidInput, NotLeader, TocsinError

CLIENT = b"tocsin-client"
"""Scheme and address with which a user's request came to a follower."""

PUBLIC = frozenset({"hello", "join", "has"})
"""Methods allowed without the cluster token; they take at most a short string."""


class PeerApi:
    """The ASGI app on the cluster port, which serves RPCs and forwarded user requests.

    The ``api`` callback returns the user API if this node is the leader.
    """

    def __init__(
        self,
        *,
        token: Callable[[], str],
        handle_rpc: Callable[[str, Any], Awaitable[Any]],
        api: Callable[[], ASGIApp | None],
    ) -> None:
        self._token = token
        self._handle_rpc = handle_rpc
        self._api = api

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a peer RPC, or a user request that a follower forwarded."""
        headers, token = dict(scope["headers"]), self._token().encode()
        is_peer = bool(token) and hmac.compare_digest(headers.get(TOKEN, b""), token)
        # A forwarded request is never a peer call, whatever its path.
        if CLIENT in headers:
            scheme, _, client = headers[CLIENT].decode("latin-1").partition(" ")
            api = (self._api() if is_peer else None) or Response(status_code=NOT_LEADER_STATUS)
            came = {"scheme": scheme, "client": (client, 0)}
            await api({**scope, **came}, receive, send)
            return
        try:
            status, response = 200, await self._dispatch(Request(scope, receive), is_peer=is_peer)
        except ClientDisconnect:
            return
        except TocsinError as error:
            status, response = encode_error(error)
        if not isinstance(response, Response):
            response = Response(json.dumps(response), status, media_type="application/json")
        await response(scope, receive, send)

    async def _dispatch(self, request: Request, *, is_peer: bool) -> Any:
        method = request.scope["path"].removeprefix(PATH)
        if not is_peer and method not in PUBLIC:
            raise NotLeader("this port is for the nodes of one cluster; the API has another")
        body = bytearray()
        async for chunk in request.stream():
            body += chunk
            if len(body) > (MAX_PEER_BODY if is_peer else 512):
                raise InvalidInput.of("body", "is too long")
        try:
            argument = json.loads(body or b"null")
        except ValueError:
            raise InvalidInput.of("body", "is not JSON") from None
        return await self._handle_rpc(method, str(argument) if method in PUBLIC else argument)
