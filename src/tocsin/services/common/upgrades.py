"""Reject definitions that a node still running version 0.1.0 would misread."""

from collections.abc import Sequence

from tocsin.domain.credentials import CAPABILITY
from tocsin.domain.deferral import DEFERRED_CAPABILITY
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.job import JobSpec
from tocsin.domain.schedule import KIND_NAMES
from tocsin.store.port import Node, Store

_NEW_SCHEDULES = frozenset(KIND_NAMES) - {"at", "cron", "every"}
"""The kinds of schedule that version 0.1.0 cannot read."""

_MONITOR_FILTERS = (
    "success_codes",
    "start_keywords",
    "success_keywords",
    "failure_keywords",
    "unmatched",
    "shortest_run",
)
"""Version 0.1.0 would ignore these, and drop them on an edit."""


def field_needing_upgrade(spec: JobSpec) -> str | None:
    """Return the path of a field that version 0.1.0 cannot read, if there is one."""
    if spec.pool is not None:
        return "pool"
    if (kind := spec.schedule.kind_name) in _NEW_SCHEDULES:
        return f"schedule.{kind}"
    if (capability := spec.target.required_capability) is not None:
        is_option = capability in {CAPABILITY, DEFERRED_CAPABILITY}
        return f"target.{capability if is_option else spec.target.kind}"
    return "retry.on" if "exit" in spec.retry.on else None


def require_upgraded_nodes(nodes: Sequence[Node], field: str, now: Millis) -> None:
    """Reject ``field`` with ``InvalidInput`` if a node of version 0.1.0 is still running."""
    old = [node.name for node in nodes if node.capabilities is None and node.lease_until >= now]
    if old:
        message = f"is not supported by every running node; first upgrade or stop {', '.join(old)}"
        raise InvalidInput.of(field, message, "upgrade_in_progress")


async def require_monitor_support(store: Store, data: object, now: Millis) -> None:
    """Reject a monitor definition with fields that a running 0.1.0 node does not support."""
    await require_schedule_support(store, data, "schedule", now)
    if isinstance(data, dict) and (field := next(filter(data.get, _MONITOR_FILTERS), None)):
        require_upgraded_nodes(await store.nodes(), field, now)


async def require_schedule_support(store: Store, data: object, field: str, now: Millis) -> None:
    """Reject a new kind of schedule in ``field`` if a 0.1.0 node is still running."""
    schedule = data.get(field) if isinstance(data, dict) else None
    for kind in _NEW_SCHEDULES:
        if isinstance(schedule, dict) and schedule.get(kind) is not None:
            require_upgraded_nodes(await store.nodes(), f"{field}.{kind}", now)
