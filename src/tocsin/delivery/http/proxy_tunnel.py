"""Proxy tunnels with CONNECT (RFC 9110, section 9.3.6)."""

import asyncio
import errno
import os
import re
from http import HTTPStatus

from tocsin.delivery.http.connection import Connection
from tocsin.delivery.http.failure import CallFailed, FailureKind
from tocsin.delivery.http.response import TLS_ALERT, ResponseReader
from tocsin.delivery.http.url import Url
from tocsin.domain.calls.proxy import Proxy, tunnel_target

_SCHEME = re.compile(rb"[A-Za-z][A-Za-z0-9-]{0,30}")


async def open_tunnel(
    transport: asyncio.Transport, connection: Connection, url: Url, proxy: Proxy, user_agent: str
) -> None:
    """Open a tunnel to the target over a proxy connection, without a deadline.

    On `CallFailed` or cancellation the connection is closed. The request has not reached the
    target then, so even a job that must never repeat a call may retry.
    """
    if connection.lost:
        raise _tunnel_error(proxy, url, "it sent data before the request, or closed the connection")
    tunnel = _Tunnel(transport, connection)
    try:
        transport.set_protocol(tunnel)
        transport.write(_build_connect_request(url, proxy, user_agent))
        try:
            await tunnel.responded
        except CallFailed as failure:
            raise _tunnel_error(proxy, url, failure.reason, failure.kind) from None
        reader = tunnel.reader
        if not 200 <= reader.status < 300:
            raise _status_error(proxy, url, reader)
        if reader.surplus:
            raise _tunnel_error(
                proxy, url, "it sent more than the head of a response to CONNECT", "protocol"
            )
    except BaseException:
        connection.abort_unused()
        if tunnel.responded.done() and not tunnel.responded.cancelled():
            tunnel.responded.exception()  # Mark the exception as retrieved.
        raise


class _Tunnel(asyncio.Protocol):
    """The protocol that handles the CONNECT response."""

    def __init__(self, transport: asyncio.Transport, connection: Connection) -> None:
        self.reader = ResponseReader()
        # A successful CONNECT response has no body, and error bodies are not read.
        self.reader.begin(to_head=True, max_body=0, excerpt=0)
        self.responded: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._transport = transport
        self._connection = connection

    def data_received(self, data: bytes) -> None:
        """Parse the proxy's response."""
        if self.responded.done():
            return
        if not self.reader.first_byte_at and data.startswith(TLS_ALERT):
            self.responded.set_exception(
                CallFailed("protocol", "it uses TLS; only plain HTTP proxies are supported")
            )
            return
        try:
            complete = self.reader.feed(data)
        except CallFailed as failure:
            self.responded.set_exception(failure)
            return
        if complete:
            # Switch now, or the target's first bytes are lost.
            self._transport.set_protocol(self._connection)
            self.responded.set_result(None)

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail a pending CONNECT request, and pass the disconnect on to the HTTP connection."""
        if not self.responded.done():
            self.responded.set_exception(CallFailed("connection", self._describe_disconnect(exc)))
        self._connection.connection_lost(exc)

    def _describe_disconnect(self, exc: Exception | None) -> str:
        number = exc.errno if isinstance(exc, OSError) else None
        if number in {errno.ECONNRESET, errno.EPIPE}:
            how = "it reset the connection"
        elif number:
            how = f"the connection broke ({os.strerror(number)})"
        else:
            how = "it closed the connection"
        return (
            f"{how} {'inside its response' if self.reader.first_byte_at else 'without a response'}"
        )


def _build_connect_request(url: Url, proxy: Proxy, user_agent: str) -> bytes:
    target = tunnel_target(url.host, url.port)
    lines = [f"CONNECT {target} HTTP/1.1", f"Host: {target}", f"User-Agent: {user_agent}"]
    if proxy.authorization is not None:
        lines.append(f"Proxy-Authorization: {proxy.authorization}")
    return ("\r\n".join(lines) + "\r\n\r\n").encode()


def _status_error(proxy: Proxy, url: Url, reader: ResponseReader) -> CallFailed:
    status = reader.status
    try:
        response = f"{status} {HTTPStatus(status).phrase}"
    except ValueError:
        response = str(status)
    kind: FailureKind = "connection"
    match status:
        case 403:
            kind = "blocked"
            reason = f"it forbids the connection ({response})"
            if url.port != 443:
                reason += "; many proxies allow tunnels to port 443 only"
        case 405 | 501:
            reason = f"it does not support tunnels ({response})"
        case 407:
            reason = _describe_proxy_auth_failure(proxy, reader, response)
        case 502 | 503 | 504:
            reason = f"it cannot reach the target ({response})"
        case _:
            reason = f"it returned {response}"
    return _tunnel_error(proxy, url, reason, kind)


def _describe_proxy_auth_failure(proxy: Proxy, reader: ResponseReader, response: str) -> str:
    challenges = [value for name, value in reader.headers if name.lower() == b"proxy-authenticate"]
    schemes = [found[0].decode() for value in challenges if (found := _SCHEME.match(value))]
    if schemes and not any(scheme.lower() == "basic" for scheme in schemes):
        return f"it asks for {', '.join(schemes[:5])} ({response}), but only Basic is supported"
    if proxy.authorization is None:
        return f"it asks for a user and password ({response}); add them to TOCSIN_PROXY"
    return f"it does not accept the user and password in TOCSIN_PROXY ({response})"


def _tunnel_error(
    proxy: Proxy, url: Url, reason: str, kind: FailureKind = "connection"
) -> CallFailed:
    return CallFailed(kind, f"cannot connect through {proxy.label} to {url.label}: {reason}")
