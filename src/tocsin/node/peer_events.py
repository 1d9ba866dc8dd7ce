"""Set up the exchange of change events between this node and the others."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from tocsin.api.events.log import EventLog
from tocsin.cluster.bus import Bus
from tocsin.cluster.relay import ReadJobs, Relay, Transport
from tocsin.node import databases
from tocsin.node.settings import Settings

if TYPE_CHECKING:
    from tocsin.cluster.redis_transport import RedisTransport


class PeerEvents:
    """Exchanges change events with other nodes, if there are any and ``notify`` is enabled.

    Prefers Redis, then PostgreSQL, then the ``direct`` transport between sibling processes or
    replicated nodes.
    """

    def __init__(
        self,
        settings: Settings,
        *,
        bus: Bus,
        events: EventLog,
        read_jobs: ReadJobs,
        own: Callable[[], str],
        claims_alone: Callable[[], bool],
        direct: Transport | None,
        cluster: str | None,
    ) -> None:
        self._relay: Relay | None = None
        self._postgres = (
            databases.make_event_transport(settings.database) if settings.notify else None
        )
        self._redis: RedisTransport | None = None
        transport: Transport | None = self._postgres or direct
        if transport is None or not settings.notify:
            return
        if settings.redis is not None:
            from tocsin.cluster import redis_transport  # slow to import, and optional

            transport = self._redis = redis_transport.RedisTransport(
                settings.redis, channel=f"tocsin:news:{cluster}", fallback=transport
            )
        relay = self._relay = Relay(
            bus=bus,
            transport=transport,
            read_jobs=read_jobs,
            own=own,
            claims_alone=claims_alone,
            has_readers=lambda: events.reader_count > 0,
            read_rates=events.find_rates,
        )
        events.reader_starts.add(relay.subscribe)

    def receive(self, message: bytes) -> None:
        """Pass an event message from a sibling process or replicated node to the relay."""
        if self._relay is not None:
            self._relay.receive(message)

    async def start(self) -> None:
        """Start relaying events."""
        if (relay := self._relay) is None:
            return
        await relay.start()
        for transport in (self._postgres, self._redis):
            if transport is not None:
                await transport.start(relay.receive, relay.report_lost_messages)

    async def stop(self) -> None:
        """Flush events and close the connections."""
        for part in (self._relay, self._postgres, self._redis):
            if part is not None:
                await part.stop()
