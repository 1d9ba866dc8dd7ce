"""Requests between replicated nodes: JSON calls and snapshots."""

import asyncio
import errno
import hashlib
import json
import os
from collections.abc import AsyncGenerator, Callable
from contextlib import AbstractAsyncContextManager, aclosing
from dataclasses import asdict
from pathlib import Path
from typing import Any

from tocsin.cluster.wire import HttpExchange, PeerConnections
from tocsin.domain.errors import (
    Conflict,
    FieldProblem,
    InvalidInput,
    LeaseRevoked,
    NotFound,
    NotLeader,
    StoreFull,
    StoreUnavailable,
    TocsinError,
)

PATH = "/_peer/"
TOKEN = b"tocsin-peer"
CHECKSUM = b"tocsin-sha256"

NOT_LEADER_STATUS = 421
"""The HTTP status with which a non-leader rejects a request unprocessed."""

STALL_TIMEOUT = 15.0
"""Seconds without progress after which a snapshot download fails."""

MAX_PEER_BODY = 1 << 28


def encode_error(error: TocsinError) -> tuple[int, dict[str, Any]]:
    """Convert an error to the HTTP status and JSON body that are sent to the calling node."""
    payload: dict[str, Any] = {"code": error.code, "message": str(error)}
    if isinstance(error, LeaseRevoked):
        payload["incarnation"] = error.incarnation
    if isinstance(error, InvalidInput):
        payload["problems"] = list(map(asdict, error.problems))
    return NOT_LEADER_STATUS if isinstance(error, NotLeader) else 409, payload


def _decode_error(status: int, payload: dict[str, Any]) -> TocsinError:
    if payload["code"] == LeaseRevoked.code:
        return LeaseRevoked(payload["incarnation"])
    if payload["code"] == InvalidInput.code:
        return InvalidInput([FieldProblem(**problem) for problem in payload["problems"]])
    kinds = {kind.code: kind for kind in (StoreFull, Conflict, NotFound)}
    kind = kinds.get(payload["code"], StoreUnavailable)
    return (NotLeader if status == NOT_LEADER_STATUS else kind)(payload["message"])


class PeerClient:
    """An HTTP client for other nodes; ``token()`` returns the cluster's shared secret."""

    def __init__(self, wire: PeerConnections, token: Callable[[], str]) -> None:
        self._wire = wire
        self._token = token

    async def call(self, address: str, method: str, params: Any, *, timeout: float) -> Any:
        """Make a JSON RPC call to another node; return its result or raise its error."""
        async with self._request(address, method) as exchange, asyncio.timeout(timeout):
            await exchange.send(json.dumps(params).encode())
            return await _read_response(address, exchange)

    async def download_snapshot(self, address: str, into: Path) -> None:
        """Download a node's snapshot to a file."""
        # Poll, to distinguish a slow node from a dead one.
        name = await self.call(address, "begin_snapshot", None, timeout=STALL_TIMEOUT)
        while not await self.call(address, "await_snapshot", name, timeout=STALL_TIMEOUT):
            pass
        try:
            with os.fdopen(os.open(into, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as to:
                async with aclosing(self._stream_snapshot(address, name)) as chunks:
                    async for chunk in chunks:
                        await asyncio.to_thread(to.write, chunk)
                to.flush()
                await asyncio.to_thread(os.fsync, to.fileno())
        except OSError as error:
            kind = StoreFull if error.errno in {errno.ENOSPC, errno.EDQUOT} else StoreUnavailable
            raise kind(f"{into} cannot be written: {error.strerror}") from error

    async def _stream_snapshot(self, address: str, name: str) -> AsyncGenerator[bytes]:
        checksum = hashlib.sha256()
        async with self._request(address, "snapshot") as exchange:
            async with asyncio.timeout(STALL_TIMEOUT):
                await exchange.send(json.dumps(name).encode())
                await exchange.read_headers()
                if exchange.status != 200:
                    await _read_response(address, exchange)
            while chunk := await asyncio.wait_for(exchange.read(), STALL_TIMEOUT):
                checksum.update(chunk)
                yield chunk
        if (CHECKSUM, checksum.hexdigest().encode()) not in exchange.headers:
            raise StoreUnavailable(f"the snapshot from {address} arrived damaged")

    def _request(self, address: str, method: str) -> AbstractAsyncContextManager[HttpExchange]:
        headers = [(b"host", address.encode()), (TOKEN, self._token().encode())]
        return self._wire.request(address, "POST", (PATH + method).encode(), headers)


async def _read_response(address: str, exchange: HttpExchange) -> Any:
    body = bytearray()
    while len(body) < MAX_PEER_BODY and (chunk := await exchange.read()):
        body += chunk
    try:
        payload = json.loads(body)
        if exchange.status != 200:
            raise _decode_error(exchange.status, payload)
    except ValueError, KeyError, TypeError:
        raise StoreUnavailable(f"{address} is not the cluster port of a Tocsin node") from None
    return payload
