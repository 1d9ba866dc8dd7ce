"""The top-level API client, which gives access to jobs, executions, monitors and events."""

from collections.abc import AsyncIterator, Sequence
from typing import Any

import httpx

from ..models import AttentionItem, Event
from .backfills import AsyncBackfills
from .calendars import AsyncCalendars
from .incidents import AsyncIncidents
from .periods import AsyncPeriods, AsyncRepairs
from .resources import AsyncExecutions, AsyncJobs, AsyncMonitors, AsyncPools
from .transport import AsyncTransport


class AsyncClient:
    """A client for a Tocsin server.

    ``server`` and ``key`` default to ``TOCSIN_SERVER`` and ``TOCSIN_KEY``, or the key saved by
    ``tocsin login``. Pass ``http`` for custom proxies or certificates; you must close it yourself.
    """

    def __init__(
        self,
        server: str | None = None,
        *,
        key: str | None = None,
        namespace: str | None = None,
        timeout: float = 30.0,
        http: httpx.AsyncClient | None = None,
    ) -> None:
        transport = AsyncTransport(server, key=key, namespace=namespace, timeout=timeout, http=http)
        self._transport = transport
        self.jobs = AsyncJobs(transport)
        self.backfills = AsyncBackfills(transport)
        self.periods = AsyncPeriods(transport)
        self.repairs = AsyncRepairs(transport)
        self.executions = AsyncExecutions(transport)
        self.monitors = AsyncMonitors(transport)
        self.incidents = AsyncIncidents(transport)
        self.calendars = AsyncCalendars(transport)
        self.pools = AsyncPools(transport)

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, kind: object, error: object, trace: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        """Close the connections."""
        await self._transport.aclose()

    close = aclose

    async def attention(self, *, limit: int = 100) -> Sequence[AttentionItem]:
        """Return the open incidents, undone work and failing channels, most urgent first."""
        found = await self.request("GET", "/attention", limit=limit)
        return [AttentionItem.of(item) for item in found["items"]]

    async def events(self, *types: str, since: str | None = None) -> AsyncIterator[Event]:
        """Yield events indefinitely, from now or after the event id ``since``."""
        async for event in self._transport.events(*types, since=since):
            yield event

    async def request(self, method: str, path: str, body: Any = None, **params: Any) -> Any:
        """Call any path below ``/api/v1``: ``request("GET", "/audit", action="job")``."""
        return await self._transport.call(method, path, body=body, params=params)
