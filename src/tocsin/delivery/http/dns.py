"""DNS resolution."""

import asyncio
import socket
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from time import monotonic
from typing import Protocol

_MAX_CACHED = 4096
_MAX_THREADS = 64
_MAX_ADDRESSES = 8


class Resolver(Protocol):
    """Resolves host names to IP addresses."""

    async def resolve(self, host: str) -> Sequence[str]:
        """Return one or more IP addresses of a host, in order of preference.

        An IPv6 address may carry its scope (``fe80::1%eth0``). Raises `OSError` (`socket.gaierror`)
        if the host has no address. On cancellation the lookup continues in the background.
        """


class SystemResolver:
    """The system resolver, with a short cache of successful lookups.

    Concurrent lookups of a name are merged. Each runs in its own daemon thread, so a dead name
    server cannot exhaust a thread pool or delay the process's exit.
    """

    def __init__(
        self, *, ttl: float = 5.0, lookup: Callable[[str], Sequence[str]] | None = None
    ) -> None:
        """Cache results for ``ttl`` seconds (0: never); ``lookup`` replaces ``getaddrinfo``."""
        self._ttl = ttl
        self._lookup = lookup or _getaddrinfo
        self._cache: dict[str, tuple[float, Sequence[str]]] = {}
        self._pending: dict[str, asyncio.Future[Sequence[str]]] = {}
        self._threads = asyncio.Semaphore(_MAX_THREADS)

    async def resolve(self, host: str) -> Sequence[str]:
        """Return a host's IP addresses, from the cache or from a lookup in a thread."""
        cached = self._cache.get(host)
        if cached is not None and cached[0] > monotonic():
            return cached[1]
        lookup = self._pending.get(host)
        if lookup is None:
            lookup = self._pending[host] = asyncio.ensure_future(self._lookup_in_thread(host))
            lookup.add_done_callback(lambda done: self._cache_result(host, done))
        # One cancelled waiter must not cancel the shared lookup.
        return await asyncio.shield(lookup)

    async def _lookup_in_thread(self, host: str) -> Sequence[str]:
        async with self._threads:
            loop = asyncio.get_running_loop()
            response: asyncio.Future[Sequence[str]] = loop.create_future()

            def set_result(addresses: Sequence[str], error: Exception | None) -> None:
                if response.done():
                    return
                if error is not None:
                    response.set_exception(error)
                else:
                    response.set_result(addresses)

            def run_lookup() -> None:
                addresses: Sequence[str] = ()
                problem: Exception | None = None
                try:
                    addresses = self._lookup(host)
                except Exception as error:  # noqa: BLE001 - it is raised again, in the loop
                    problem = error
                with suppress(RuntimeError):  # the loop is closed: nobody waits any more
                    loop.call_soon_threadsafe(set_result, addresses, problem)

            try:
                threading.Thread(target=run_lookup, name=f"resolve {host}", daemon=True).start()
            except RuntimeError as error:
                raise OSError("no thread is available for the lookup") from error
            return await response

    def _cache_result(self, host: str, done: asyncio.Future[Sequence[str]]) -> None:
        self._pending.pop(host, None)
        if done.cancelled() or done.exception() is not None:
            return
        now = monotonic()
        if len(self._cache) >= _MAX_CACHED:
            self._cache = {h: cached for h, cached in self._cache.items() if cached[0] > now}
            while len(self._cache) >= _MAX_CACHED:
                del self._cache[next(iter(self._cache))]
        self._cache[host] = (now + self._ttl, done.result())

    async def close(self) -> None:
        """Cancel pending lookups; their threads exit by themselves."""
        lookup = list(self._pending.values())
        for future in lookup:
            future.cancel()
        await asyncio.gather(*lookup, return_exceptions=True)


def _getaddrinfo(host: str) -> Sequence[str]:
    # As bytes: a str would be put through the IDNA codec, which has errors of its own.
    found = socket.getaddrinfo(host.encode("ascii"), None, type=socket.SOCK_STREAM)
    addresses = []
    for family, _, _, _, sockaddr in found:
        address = str(sockaddr[0])
        # getaddrinfo gives the scope of a link-local address beside it, not always in it.
        if family == socket.AF_INET6 and len(sockaddr) == 4 and sockaddr[3] and "%" not in address:
            address = f"{address}%{sockaddr[3]}"
        addresses.append(address)
    return list(dict.fromkeys(addresses))[:_MAX_ADDRESSES]
