"""The top-level API client, which gives access to jobs, executions, monitors and events."""

from collections.abc import Iterator, Sequence
from typing import Any

import httpx

from ..models import AttentionItem, Event
from .backfills import Backfills
from .calendars import Calendars
from .incidents import Incidents
from .periods import Periods, Repairs
from .resources import Executions, Jobs, Monitors, Pools
from .transport import Transport


class Client:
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
        http: httpx.Client | None = None,
    ) -> None:
        transport = Transport(server, key=key, namespace=namespace, timeout=timeout, http=http)
        self._transport = transport
        self.jobs = Jobs(transport)
        self.backfills = Backfills(transport)
        self.periods = Periods(transport)
        self.repairs = Repairs(transport)
        self.executions = Executions(transport)
        self.monitors = Monitors(transport)
        self.incidents = Incidents(transport)
        self.calendars = Calendars(transport)
        self.pools = Pools(transport)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, kind: object, error: object, trace: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the connections."""
        self._transport.close()

    def attention(self, *, limit: int = 100) -> Sequence[AttentionItem]:
        """Return the open incidents, undone work and failing channels, most urgent first."""
        found = self.request("GET", "/attention", limit=limit)
        return [AttentionItem.of(item) for item in found["items"]]

    def events(self, *types: str, since: str | None = None) -> Iterator[Event]:
        """Yield events indefinitely, from now or after the event id ``since``."""
        for event in self._transport.events(*types, since=since):
            yield event

    def request(self, method: str, path: str, body: Any = None, **params: Any) -> Any:
        """Call any path below ``/api/v1``: ``request("GET", "/audit", action="job")``."""
        return self._transport.call(method, path, body=body, params=params)
