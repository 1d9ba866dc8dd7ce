"""A whole engine without a node around it."""

from collections.abc import Callable

from tocsin.cluster.bus import Bus
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.engine.caller_port import Caller
from tocsin.engine.clock import Clock
from tocsin.engine.core import EngineCore
from tocsin.engine.engine import Engine
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance.tasks import Maintenance
from tocsin.engine.metrics import EngineMetrics
from tocsin.engine.node_status import NodeStatus
from tocsin.engine.notifier_port import Notifier
from tocsin.engine.options import EngineOptions
from tocsin.engine.work_gate import WorkGate
from tocsin.store.port import Store


async def ignore_pause_request(_: JobPauseRequest) -> None:
    """Pausing a job takes its service."""


def make_engine(
    *,
    store: Store,
    caller: Caller,
    clock: Clock,
    bus: Bus,
    meter: EngineMetrics,
    new_id: Callable[[], str],
    new_entry_id: Callable[[], str],
    options: EngineOptions,
    notifier: Notifier | None = None,
) -> Engine:
    core = EngineCore(
        store=store,
        caller=caller,
        lease=Lease(clock=clock, ttl=options.lease_ttl),
        gate=WorkGate(),
        clock=clock,
        bus=bus,
        meter=meter,
        options=options,
    )
    maintenance = Maintenance(
        core,
        status=NodeStatus(core, new_id=new_id, published={}),
        new_entry_id=new_entry_id,
        pause=ignore_pause_request,
        notifier=notifier,
    )
    return Engine(core, maintenance)
