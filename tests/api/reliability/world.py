"""Jobs and monitors on a store, with the maintenance of two nodes and a clock moved by hand."""

import asyncio
from typing import Any

from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, MINUTE, NO_LIMITS
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.engine.maintenance.reliability_counts import RollupUpdater
from tocsin.engine.maintenance.retention import ExecutionRetention, MonitorRetention
from tocsin.store.port import Claim, Store


class World:
    def __init__(self, store: Store, *, keep: int = MINUTE) -> None:
        self.store: Any = store
        self.desk = AlertDesk(store)
        self.keep = keep

    @property
    def now(self) -> int:
        return self.desk.clock.now()

    async def join(self) -> None:
        """Register the node that claims."""
        await self.store.leave("inc-a")
        await self.store.register(build.current_node(now=self.now, ttl=1_000 * DAY))

    async def add(self, *jobs: Job) -> None:
        new = [build.new_job(job, after=self.now - 1) for job in jobs]
        await self.store.create_jobs(new, limits=NO_LIMITS)

    async def delete(self, job: Job) -> None:
        deleted = build.changed(job, now=self.now, status=JobStatus.DELETED)
        await self.store.change_job(
            deleted,
            if_version=job.version,
            timer=None,
            limits=NO_LIMITS,
            cancel_waiting=Reason.DELETED,
            now=self.now,
        )

    async def claim(self) -> list[Claim]:
        request = build.claim_request(self.now, ahead=0)
        return list((await self.store.claim(request, plan_fires)).claims)

    async def record(self, results: list[Any]) -> None:
        await self.store.record("inc-a", results, now=self.now, cancel_check=cancellation_reason)

    async def run(self, *, failing: tuple[str, ...] = (), duration_ms: float = 10.0) -> None:
        """Run what is due."""
        results = [
            (build.fail if claim.job.name in failing else build.succeed)(
                claim, self.now, duration_ms=duration_ms
            )
            for claim in await self.claim()
        ]
        await self.record(results)

    async def maintain(self) -> None:
        """Roll up on two nodes at once, then delete what has expired."""
        options: dict[str, Any] = {"store": self.store, "trusts": lambda _: True}
        nodes = [RollupUpdater(keep=self.keep, monitor_keep=DAY, **options) for _ in range(2)]
        await asyncio.gather(*(node.step(self.now) for node in nodes))
        await ExecutionRetention(keep=self.keep, **options).step(self.now)
        await MonitorRetention(keep=DAY, **options).step(self.now)

    async def sql(self, statement: str) -> list[Any]:
        def run(conn: Any) -> list[Any]:
            result = conn.exec_driver_sql(statement)
            return list(result) if result.returns_rows else []

        return list(await self.store._db.write(run))
