"""Enforce overlap policies against functions that keep running after their cancellation.

The store counts a cancelled execution as finished, but Python cannot interrupt its thread. Each
worker therefore publishes its runs with its heartbeat.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Protocol

from tocsin.domain.errors import StoreError
from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.store.port import ExecutionQuery, ExecutionStore, Node, NodeReader

RUNS = "function_runs"
"""The key in ``Node.load`` of a worker's execution ids, by job id."""

POLL = 0.25
"""Seconds between checks."""

RECENT = 20
"""How many executions are searched for one that no heartbeat has reported yet."""


class _Store(ExecutionStore, NodeReader, Protocol): ...


async def wait_for_other_workers(
    store: _Store, now: Callable[[], Millis], incarnation: Callable[[], str], job: Job
) -> None:
    """Wait until no other worker can still be running a cancelled execution of the job."""
    while True:
        with suppress(StoreError):
            workers = [
                node
                for node in await store.nodes()
                if node.incarnation != incarnation()
                and node.lease_until >= now()
                and job.spec.target.required_capability in node.capabilities
            ]
            if not workers or not await _may_be_running_job(store, workers, job):
                return
        await asyncio.sleep(POLL)


async def _may_be_running_job(store: ExecutionStore, workers: list[Node], job: Job) -> bool:
    for worker in workers:
        match worker.load.get(RUNS) if isinstance(worker.load, dict) else None:
            case {job.id: [*execution_ids]}:
                for execution_id in execution_ids:
                    execution = await store.get_execution(str(execution_id))
                    if execution is not None and execution.state is State.CANCELLED:
                        return True
    query = ExecutionQuery(namespace=job.namespace, job_id=job.id, limit=RECENT)
    return any(
        execution.owner == worker.incarnation
        and worker.heartbeat_at <= (execution.finished_at or 0)
        for execution in (await store.list_executions(query)).items
        if execution.state is State.CANCELLED
        for worker in workers
    )
