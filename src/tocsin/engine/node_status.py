"""The status that a node publishes with each heartbeat."""

from collections.abc import Callable, Mapping

from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import Millis
from tocsin.domain.schedule.zones import active_rules
from tocsin.domain.value import Json
from tocsin.engine.core import EngineCore
from tocsin.store.port import Node


class NodeStatus:
    """Describes this node to the others. The results of ``published`` are added by their names."""

    def __init__(
        self,
        core: EngineCore,
        *,
        new_id: Callable[[], str],
        published: Mapping[str, Callable[[], Json]],
    ) -> None:
        self._core = core
        self._new_id = new_id
        self._published = published
        self._started_at: Millis | None = None

    def describe(self, now: Millis) -> Node:
        """Return the node as it is now, with a new incarnation id."""
        core, options = self._core, self._core.options
        if self._started_at is None:
            self._started_at = now
        return Node(
            incarnation=self._new_id(),
            name=options.node_name,
            address=options.address,
            version=options.version,
            started_at=self._started_at,
            heartbeat_at=now,
            lease_until=now + options.lease_ttl,
            load={
                "held": core.dispatcher.buffered_count,
                "max_held": options.max_claimed,
                "in_flight": core.dispatcher.in_flight,
                "max_in_flight": options.max_in_flight,
                "waiting_results": core.recorder.waiting,
                "clock_set_back_ms": core.rewind.last_backward_jump,
                "zone_rules": active_rules().version,
                "format": FORMAT,
                "capabilities": [*sorted(core.dispatcher.capabilities)],
                **core.clock_sync.heartbeat_fields,
                **{name: value() for name, value in self._published.items()},
            },
        )
