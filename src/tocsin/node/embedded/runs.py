"""The runs of functions that are in progress in the program that embeds the node."""

import asyncio
from collections.abc import Awaitable, Callable

from tocsin.delivery.executors.base import Outcome
from tocsin.domain.jobs.model import Json, Overlap
from tocsin.node.embedded.invoke import FunctionInvoker
from tocsin.store.port import Claim


class FunctionRuns:
    """Keeps a job's runs apart. A run outlives its attempt if it cannot be interrupted."""

    def __init__(self, invoker: FunctionInvoker) -> None:
        self._invoker = invoker
        self._waiting: set[str] = set()
        """The executions that wait for an earlier run of their job."""
        self._running: dict[str, dict[str, asyncio.Task[Outcome]]] = {}
        """By job id and execution id."""

    async def run(
        self,
        claim: Claim,
        work: Callable[[], Awaitable[Outcome]],
        wait_for_others: Callable[[], Awaitable[None]],
    ) -> Outcome:
        """Do an execution's work, after the job's earlier runs unless they may overlap."""
        job_id, execution_id = claim.job.id, claim.execution.id
        runs = self._running.setdefault(job_id, {})

        async def take_turn(earlier: list[asyncio.Task[Outcome]]) -> Outcome:
            if claim.job.spec.applied_overlap is not Overlap.ALLOW:
                self._waiting.add(execution_id)
                try:
                    if earlier:
                        await asyncio.wait(earlier)
                    await wait_for_others()
                finally:
                    self._waiting.remove(execution_id)
            return await work()

        # After a lost lease this node may claim an execution that it is still running.
        if execution_id not in runs:
            runs[execution_id] = asyncio.create_task(take_turn([*runs.values()]))
            runs[execution_id].add_done_callback(lambda _: self._remove(job_id, execution_id))
        run = runs[execution_id]
        try:
            await asyncio.wait([run])
        except asyncio.CancelledError:
            run.cancel()
            raise
        return run.result()

    def _remove(self, job_id: str, execution_id: str) -> None:
        del self._running[job_id][execution_id]
        if not self._running[job_id]:
            del self._running[job_id]

    def list_executions(self) -> Json:
        """Return the ids of the executions whose functions have not returned, by job id."""
        return {job_id: [*runs] for job_id, runs in self._running.items()}

    async def drain(self) -> None:
        """Wait until no function is waiting to start, and those that cannot be cancelled end."""
        while True:
            await asyncio.sleep(0.05)  # First, so that a run that was just created is counted.
            if not self._waiting and not self._invoker.uninterruptible:
                return

    async def close(self) -> None:
        """Wait for cancelled functions to finish."""
        while self._running:
            await asyncio.wait([run for runs in self._running.values() for run in runs.values()])
