"""Leaving a server that hangs or has been replaced.

Server timeouts and TCP keepalives do not detect either: a frozen server enforces no timeout, and
its kernel or a pooler still answers keepalives.
"""

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

RESPONSE_TIMEOUT = 10.0
"""Seconds until a silent server counts as lost. A healthy one reports a lock timeout earlier."""


class Watchdog:
    """Calls ``on_lost`` once watched requests have gone ``timeout`` seconds without success."""

    def __init__(self, timeout: float, on_lost: Callable[[], None]) -> None:
        self.timeout = timeout
        self._on_lost = on_lost
        self._timer: asyncio.TimerHandle | None = None

    async def watch[T](self, request: Awaitable[T]) -> T:
        """Await a request. If it fails, the time keeps running."""
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(self.timeout, self._expire)
        result = await request
        self.reset()
        return result

    def reset(self) -> None:
        """Stop the time until the next request."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _expire(self) -> None:
        self._timer = None
        self._on_lost()


def shut_down_socket(driver: psycopg.BaseConnection[Any]) -> None:
    """Make whatever waits on a connection fail. Unlike closing it, this is safe in any thread."""
    with suppress(psycopg.Error, OSError), socket.socket(fileno=os.dup(driver.fileno())) as sock:
        sock.shutdown(socket.SHUT_RDWR)


def prefer_host(conninfo: str, reached: psycopg.ConnectionInfo) -> str:
    """Return a connection string whose search for the primary begins with the host it reached.

    Otherwise each new connection would first wait ``connect_timeout`` for a hung former primary.
    """
    parts = conninfo_to_dict(conninfo)
    if parts.get("target_session_attrs") not in {"read-write", "primary"}:
        return conninfo  # The order may be all that distinguishes the primary.
    lists = {
        name: listed.split(",")
        for name in ("host", "hostaddr", "port")
        if "," in (listed := str(parts.get(name)))
    }
    wanted = [str(getattr(reached, name)) for name in lists]
    for index, entry in enumerate(zip(*lists.values(), strict=False)):
        if all(given in {"", value} for given, value in zip(entry, wanted, strict=True)):
            rotated = {name: ",".join(old[index:] + old[:index]) for name, old in lists.items()}
            return make_conninfo(conninfo, **rotated)
    return conninfo
