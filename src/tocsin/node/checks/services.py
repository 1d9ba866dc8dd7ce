"""Checks of the other nodes, of the database's clock, and of Redis."""

import time

from tocsin.domain.doctor_findings import CheckResult, Finding
from tocsin.domain.formats import FORMAT
from tocsin.domain.instant import SECOND, Millis
from tocsin.engine.maintenance.clock_sync import SKEW_THRESHOLD
from tocsin.services.common.upgrade_guard import UpgradeGuard
from tocsin.store.port import NodeStore


async def check_clocks(store: NodeStore, node_name: str, now: Millis) -> CheckResult:
    """Compare the clocks of this machine and of the running nodes with the database's."""
    before, shared, after = time.time(), await store.time(), time.time()
    if shared is None:
        return CheckResult(skipped=True, detail="SQLite has no clock to compare with")
    # Only what lies outside the round trip is certainly an offset.
    offsets = {node_name: shared - min(max(shared, before * SECOND), after * SECOND)}
    for node in await store.nodes():
        offset = node.load.get("clock_offset_ms") if isinstance(node.load, dict) else None
        if isinstance(offset, int | float) and node.lease_until >= now:
            offsets.setdefault(node.name, offset)
    findings = [
        Finding(
            code="clock",
            problem=f"the clock of {name} is {abs(offset) / SECOND:,.1f} s "
            f"{'behind' if offset > 0 else 'ahead of'} the database's, which jobs follow",
            remedy="turn on NTP on both machines (`timedatectl set-ntp true`)",
        )
        for name, offset in offsets.items()
        if abs(offset) >= SKEW_THRESHOLD
    ]
    largest = max(map(abs, offsets.values()))
    return CheckResult(findings=findings, detail=f"the largest offset is {largest:,.0f} ms")


async def check_upgrade(store: NodeStore) -> CheckResult:
    """Report the old nodes that an upgrade waits for."""
    guard = await UpgradeGuard.load(store)
    if guard.format >= FORMAT:
        return CheckResult(detail=f"finished, with format {guard.format}")
    if not guard.older_nodes:
        return CheckResult(skipped=True, detail="a running node finishes it within a minute")
    problem = f"the upgrade to format {FORMAT} has not finished, so its new features are refused"
    remedy = f"upgrade or stop {guard.older_nodes}"
    return CheckResult(findings=[Finding(code="upgrade", problem=problem, remedy=remedy)])


async def check_redis(url: str | None) -> CheckResult:
    """Ping Redis, if it is configured."""
    if url is None:
        return CheckResult()
    from redis.asyncio import Redis  # slow to import, and optional
    from redis.exceptions import RedisError

    from tocsin.cluster.redis_pool import make_pool

    try:
        async with Redis.from_pool(make_pool(url, connect_timeout=5, read_timeout=5)) as client:
            await client.execute_command("PING")  # type: ignore[no-untyped-call]
    except (RedisError, OSError) as error:
        problem = f"Redis does not respond, so rate limits apply per node: {error}"
        remedy = "start it, or correct TOCSIN_REDIS"
        return CheckResult(findings=[Finding(code="redis", problem=problem, remedy=remedy)])
    return CheckResult()
