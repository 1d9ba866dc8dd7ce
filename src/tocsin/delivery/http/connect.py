"""Opening a connection: DNS lookup, egress check, TCP, an optional proxy tunnel, and TLS."""

import asyncio
import errno
import os
import socket
import ssl
from collections.abc import Sequence
from contextlib import suppress
from time import perf_counter
from typing import TypeAlias

from tocsin.delivery.http.connection import Connection, ConnectionOwner
from tocsin.delivery.http.deadline import DeadlineTimers
from tocsin.delivery.http.dns import Resolver
from tocsin.delivery.http.egress_guard import Guard
from tocsin.delivery.http.failure import CallFailed, DeadlinePassed
from tocsin.delivery.http.proxy_tunnel import open_tunnel
from tocsin.delivery.http.response import HeaderCache
from tocsin.delivery.http.timings import CallTrace, ConnectTimings
from tocsin.delivery.http.tls import ResumingContext, describe_handshake_error
from tocsin.delivery.http.tls_stream import HandshakeRunner
from tocsin.delivery.http.url import Url
from tocsin.domain.calls.private_addresses import literal_address
from tocsin.domain.calls.proxy import Proxy, ProxyRules

Destination: TypeAlias = Url | Proxy
"""The host to connect to."""
OpenedConnection: TypeAlias = tuple[asyncio.Transport, Connection]

_HEAD_START = 0.25
"""Seconds after which the next address is tried in parallel (RFC 8305, section 5)."""

KEEP_ALIVE_AFTER = 60
"""Idle seconds before TCP keepalive probes; some gateways drop connections after 120 s."""
_IDLE = getattr(socket, "TCP_KEEPIDLE", getattr(socket, "TCP_KEEPALIVE", None))
"""The socket option for the keepalive idle time, which has another name on macOS."""


class Dialer:
    """Opens connections; failures raise `CallFailed` with a message that suggests a fix."""

    def __init__(
        self,
        *,
        guard: Guard,
        resolver: Resolver,
        tls: ssl.SSLContext,
        timeout: float,
        deadlines: DeadlineTimers,
        proxies: ProxyRules,
        user_agent: str,
    ) -> None:
        """Set up the dialer; ``timeout`` (seconds) covers DNS, TCP, proxy tunnel and TLS."""
        self._guard = guard
        self._proxies = proxies
        self._user_agent = user_agent
        self._resolver = resolver
        self._tls = tls
        self._timeout = timeout
        self._deadlines = deadlines
        self.handshakes = HandshakeRunner()
        self._header_cache = HeaderCache()
        self._in_progress: set[asyncio.Timeout] = set()
        self._none_left: asyncio.Future[None] | None = None
        self._closed = False

    async def dial(
        self,
        url: Url,
        trace: CallTrace,
        *,
        deadline: float,
        owner: ConnectionOwner,
    ) -> Connection:
        """Open a connection to the URL's origin before ``deadline`` (event loop time).

        On failure, raises `CallFailed` of kind ``dns``, ``blocked``, ``connection``, ``tls`` or
        ``timeout``; ``trace.opening.phase`` names the phase that timed out. No socket stays open
        after an error or cancellation.
        """
        if self._closed:
            raise CallFailed("cancelled", "the client is closed")
        loop = asyncio.get_running_loop()
        connect_deadline = loop.time() + self._timeout
        opening = trace.opening = trace.opening or ConnectTimings()
        scope = asyncio.timeout_at(min(connect_deadline, deadline))
        self._in_progress.add(scope)
        try:
            async with scope:
                proxy = self._proxies.proxy_for(url.host, url.port)
                if proxy is None:
                    addresses = self._filter_allowed_addresses(
                        url, await self._resolve_addresses(url, opening)
                    )
                else:
                    self._check_proxied_target(url)
                    addresses = await self._resolve_addresses(proxy, opening)
                destination = proxy or url
                began = perf_counter()
                opening.phase = f"connecting to {destination.label} ({', '.join(addresses)})"
                try:
                    transport, connection = await self._connect_to_any_address(
                        url, proxy, addresses, owner
                    )
                finally:
                    opening.connect = (opening.connect or 0.0) + perf_counter() - began
                if proxy is not None:
                    began = perf_counter()
                    opening.phase = f"waiting for {proxy.label} to connect to {url.label}"
                    try:
                        await open_tunnel(transport, connection, url, proxy, self._user_agent)
                    finally:
                        opening.proxy = (opening.proxy or 0.0) + perf_counter() - began
                if url.tls:
                    began = perf_counter()
                    opening.phase = f"connected to {url.label}, in the TLS handshake"
                    try:
                        await self._start_tls(url, connection)
                    finally:
                        opening.tls = (opening.tls or 0.0) + perf_counter() - began
                return connection
        except TimeoutError:
            if self._closed:
                raise CallFailed("cancelled", "the client is closed") from None
            if connect_deadline < deadline:
                raise CallFailed(
                    "timeout", f"no connection within {self._timeout:g}s: {opening.phase}"
                ) from None
            raise DeadlinePassed(opening.phase) from None
        finally:
            self._in_progress.discard(scope)
            if self._none_left is not None and not self._in_progress:
                self._none_left.set_result(None)
                self._none_left = None

    async def close(self) -> None:
        """Cancel pending connects and wait for their sockets to close."""
        self._closed = True
        loop = asyncio.get_running_loop()
        for scope in self._in_progress:
            if not scope.expired():
                scope.reschedule(loop.time())
        if self._in_progress:
            self._none_left = loop.create_future()
            await self._none_left
        self.handshakes.close()

    async def _resolve_addresses(
        self, destination: Destination, opening: ConnectTimings
    ) -> Sequence[str]:
        if destination.literal:
            return (destination.host,)
        opening.phase = f"resolving {destination.host}"
        began = perf_counter()
        try:
            addresses = await self._resolver.resolve(destination.host)
        except (OSError, UnicodeError) as error:
            raise CallFailed("dns", _describe_dns_error(destination, error)) from None
        finally:
            opening.dns = (opening.dns or 0.0) + perf_counter() - began
        if not addresses:
            raise CallFailed("dns", f"the name {destination.host} has no addresses")
        return addresses

    def _check_proxied_target(self, url: Url) -> None:
        """Raise `CallFailed` if egress rules block a proxied URL; the proxy itself is trusted."""
        address = _proxied_address(url)
        rule = self._guard.check(url.host, url.port, address)
        if rule is not None:
            raise CallFailed("blocked", format_blocked_error(url, address, rule))

    def _filter_allowed_addresses(self, url: Url, addresses: Sequence[str]) -> Sequence[str]:
        """Return the addresses that egress rules allow; raise `CallFailed` if there are none."""
        allowed = []
        blocked = ""
        for address in addresses:
            rule = self._guard.check(url.host, url.port, address)
            if rule is None:
                allowed.append(address)
            else:
                blocked = blocked or format_blocked_error(url, address, rule)
        if not allowed:
            raise CallFailed("blocked", blocked)
        return allowed

    async def _connect_to_any_address(
        self, url: Url, proxy: Proxy | None, addresses: Sequence[str], owner: ConnectionOwner
    ) -> OpenedConnection:
        """Try the addresses with staggered starts, and return the first connection to succeed."""
        loop = asyncio.get_running_loop()
        destination = proxy or url

        async def connect(address: str) -> OpenedConnection:
            beyond = address if proxy is None else _proxied_address(url)
            connection = Connection(
                loop, url, beyond, self._deadlines, owner, cache=self._header_cache
            )
            if proxy is not None:
                connection.label = f"{url.label} (through {proxy.label})"
            try:
                transport, _ = await loop.create_connection(
                    lambda: connection, address, destination.port
                )
            except BaseException:
                connection.abort_unused()
                raise
            _enable_tcp_keepalive(transport)
            return transport, connection

        if len(addresses) == 1:
            try:
                return await connect(addresses[0])
            except OSError as error:
                failure = _describe_connect_errors(destination, [(addresses[0], error)])
                raise CallFailed("connection", failure) from None

        waiting = list(addresses)
        under_way: dict[asyncio.Task[OpenedConnection], str] = {}
        failed: list[tuple[str, OSError]] = []
        won: asyncio.Task[OpenedConnection] | None = None
        try:
            while won is None:
                if waiting:
                    address = waiting.pop(0)
                    under_way[loop.create_task(connect(address))] = address
                done, _ = await asyncio.wait(
                    under_way,
                    timeout=_HEAD_START if waiting else None,
                    return_when=asyncio.FIRST_COMPLETED,
                )
                for task in done:
                    broken = task.exception()
                    if broken is None:
                        won = won or task
                    elif isinstance(broken, OSError):
                        failed.append((under_way.pop(task), broken))
                    else:
                        raise broken
                if not under_way and not waiting:
                    raise CallFailed("connection", _describe_connect_errors(destination, failed))
            return won.result()
        finally:
            for task in under_way:
                if task is not won:
                    task.add_done_callback(_close_late_connection)
                    task.cancel()

    async def _start_tls(self, url: Url, connection: Connection) -> None:
        name = url.host.rstrip(".")
        context = url.tls_context or self._tls
        try:
            await connection.start_tls(context, name, self.handshakes)
        except ssl.SSLError as error:
            if isinstance(context, ResumingContext):
                context.forget_session(name)
            raise CallFailed("tls", describe_handshake_error(error, connection.label)) from None
        except OSError as error:
            reason = os.strerror(error.errno).lower() if error.errno else "closed by the server"
            raise CallFailed(
                "connection",
                f"the connection to {connection.label} ended in the TLS handshake: {reason}",
            ) from None


def _enable_tcp_keepalive(transport: asyncio.Transport) -> None:
    sock = transport.get_extra_info("socket")
    with suppress(OSError):  # it may be closed already
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        if _IDLE is not None:
            sock.setsockopt(socket.IPPROTO_TCP, _IDLE, KEEP_ALIVE_AFTER)


def format_blocked_error(url: Url, address: str, rule: str) -> str:
    """Return the error message for a call that an egress rule blocked."""
    at = "" if url.literal or not address else f" ({address})"
    return f"the call to {url.label}{at} is blocked: {rule}"


def _proxied_address(url: Url) -> str:
    """Return the URL's host if it is an IP address, or "" for a name that the proxy resolves."""
    address = literal_address(url.host)
    return "" if address is None else str(address)


def _close_late_connection(late: asyncio.Task[OpenedConnection]) -> None:
    """Close a connection that opened after a parallel attempt had already succeeded."""
    if not late.cancelled() and late.exception() is None:
        late.result()[1].abort()


def _describe_connect_errors(
    destination: Destination, failed: Sequence[tuple[str, OSError]]
) -> str:
    reasons = "; ".join(
        f"{_describe_os_error(error)}" + ("" if destination.literal else f" ({address})")
        for address, error in failed
    )
    return f"cannot connect to {destination.label}: {reasons}"


def _describe_os_error(error: OSError) -> str:
    number = error.errno
    if number == errno.ECONNREFUSED:
        return "connection refused"
    if number in {errno.EMFILE, errno.ENFILE}:
        return "too many open files; raise the limit (ulimit -n)"
    if number == errno.EADDRNOTAVAIL:
        return "no local port is free; open fewer connections per second"
    return os.strerror(number).lower() if number else type(error).__name__


def _describe_dns_error(destination: Destination, error: Exception) -> str:
    host = destination.host
    if isinstance(destination, Proxy):
        name, remedy = f"the name of the proxy, {host},", "check TOCSIN_PROXY"
    else:
        name, remedy = f"the name {host}", "check the URL's spelling"
    if isinstance(error, socket.gaierror):
        if error.errno in {socket.EAI_NONAME, socket.EAI_NODATA}:
            return f"{name} does not exist; {remedy}"
        if error.errno == socket.EAI_AGAIN:
            return f"{name} cannot be resolved now: the name server does not respond"
    return f"{name} cannot be resolved: {str(error) or type(error).__name__}"
