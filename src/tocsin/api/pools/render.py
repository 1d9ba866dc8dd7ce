"""JSON rendering of pool queues."""

from tocsin.api.pools.schemas import PoolEntryOut, PoolWaitOut
from tocsin.domain.instant import format_instant, format_optional
from tocsin.domain.pools.model import describe_wait
from tocsin.store.port.pools import PoolEntry, PoolWait


def pool_entry_json(entry: PoolEntry) -> PoolEntryOut:
    """Render an execution that runs or waits in a pool."""
    return {
        "execution_id": entry.execution_id,
        "job_id": entry.job_id,
        "job_name": entry.job_name,
        "since": format_instant(entry.since),
    }


def pool_wait_json(wait: PoolWait) -> PoolWaitOut:
    """Render why an execution is waiting in a pool, and its position in the queue."""
    return {
        "pool": wait.pool,
        "reason": wait.reason,
        "description": describe_wait(wait.reason, [holder.job_name for holder in wait.holders]),
        "since": format_instant(wait.since),
        "held_until": format_optional(wait.throttled_until),
        "position": wait.position,
        "holders": [pool_entry_json(holder) for holder in wait.holders],
    }
