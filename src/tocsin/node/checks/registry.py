"""The list of the checks that both a node and ``tocsin doctor`` run."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from tocsin.domain.components import problem as kinds
from tocsin.domain.components.problem import ProblemKind
from tocsin.domain.doctor_findings import CheckResult
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.node import databases
from tocsin.node.checks import machine, services
from tocsin.node.master_key import EncryptedDataStore, check_key_file, check_key_in_use
from tocsin.node.outbound import OutboundComponents
from tocsin.node.settings import Settings
from tocsin.store.port import NodeStore


class CheckStore(EncryptedDataStore, NodeStore, Protocol):
    """What the checks read."""


@dataclass(frozen=True, slots=True)
class Check:
    """A check, and how its findings become the problem of a component."""

    kind: ProblemKind
    name: str
    """The name of the component."""
    heading: str
    """The name under which ``tocsin doctor`` shows the result."""
    run: Callable[[], Awaitable[CheckResult]]
    interval: Millis = MINUTE
    after: Millis = 0
    """For how long it must fail before it is a problem.

    The node applies this delay itself, because an older node does not know the kind's.
    """


def list_checks(
    settings: Settings,
    now: Callable[[], Millis],
    store: CheckStore | None,
    out: OutboundComponents | None,
) -> list[Check]:
    """List the checks. ``doctor`` may lack the database or the key, and then gets fewer."""
    disks = partial(asyncio.to_thread, machine.check_disks, settings)
    files = partial(asyncio.to_thread, machine.check_open_files, settings)
    redis = partial(services.check_redis, settings.redis)
    checks = [
        Check(kinds.DISK_LOW, "space", "disk space", disks),
        Check(kinds.OPEN_FILES_LOW, "open_files", "open files", files, interval=HOUR),
        Check(kinds.REDIS_FAILING, "server", "integrations", redis, after=2 * MINUTE),
    ]
    if store is None:
        return checks

    async def clocks() -> CheckResult:
        return await services.check_clocks(store, settings.node_name, now())

    upgrade = partial(services.check_upgrade, store)
    snapshots = partial(asyncio.to_thread, databases.check_snapshots, settings.database)
    checks += [
        Check(kinds.CLOCK_SKEWED, "nodes", "clock", clocks, 5 * MINUTE, after=10 * MINUTE),
        Check(kinds.UPGRADE_UNFINISHED, "format", "upgrade", upgrade, 5 * MINUTE, after=7 * DAY),
        # A dump of a large database can hold its snapshot for hours.
        Check(kinds.VACUUM_BLOCKED, "vacuum", "blockers", snapshots, 15 * MINUTE, after=6 * HOUR),
    ]
    if out is not None:
        key = partial(check_key_in_use, store, settings, out.cipher)
        checks.append(Check(kinds.MASTER_KEY_MISSING, "master", "integrations", key, 15 * MINUTE))
        file = partial(asyncio.to_thread, check_key_file, settings, out.cipher)
        checks.append(Check(kinds.MASTER_KEY_LOST, "file", "integrations", file, 20 * SECOND))
    return checks
