"""API operations on periods and repairs."""

import time
from collections.abc import AsyncIterator, Sequence

from ..models import Backfill
from ..period_models import Period, PeriodGrid, Repair
from .backfills import AsyncBackfills, Bound, format_range
from .resources import _path
from .transport import AsyncTransport


class AsyncPeriods:
    """Operations on periods, which are the pieces of a job's work."""

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport

    async def list(
        self,
        job: str,
        start: Bound | None = None,
        end: Bound | None = None,
        *,
        state: str | Sequence[str] | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[Period]:
        """Yield a job's periods, newest first. The range is read like that of a backfill."""
        path, bounds = _path("jobs", job, "periods"), format_range(start, end)
        async for period in self._transport.pages(path, limit, state=state, **bounds):
            yield Period.of(period)

    async def grid(
        self, job: str, *, limit: int | None = None, cursor: str | None = None
    ) -> PeriodGrid:
        """Return a job's whole chain by the job's newest ``limit`` periods, by default 60."""
        path = _path("jobs", job, "periods") + ":grid"
        return PeriodGrid.of(await self._transport.get(path, limit=limit, cursor=cursor))


class AsyncRepairs:
    """Operations on repairs, which run the open periods of a job and its descendants.

    The optional range is read like that of a backfill.
    """

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport
        self._backfills = AsyncBackfills(transport)

    async def preview(
        self, job: str, start: Bound | None = None, end: Bound | None = None
    ) -> Repair:
        """Return what a repair would run and leave, and change nothing."""
        path, body = _path("jobs", job, "repairs") + ":preview", format_range(start, end)
        return Repair.of(await self._transport.call("POST", path, body=body))

    async def start(self, job: str, start: Bound | None = None, end: Bound | None = None) -> Repair:
        """Start a repair; raise ``Conflict`` if one of its jobs has a running backfill."""
        path, body = _path("jobs", job, "repairs"), format_range(start, end)
        return Repair.of(await self._transport.call("POST", path, body=body, once=True))

    async def wait(self, repair: Repair, *, timeout: float | None = None) -> Sequence[Backfill]:
        """Wait for a started repair, and return the backfill of each step.

        Raises ``TimeoutError`` after ``timeout`` seconds.
        """
        began, ended = time.monotonic(), []
        for step in repair.steps:
            if step.backfill_id is None:
                raise ValueError("a preview does not run; wait for the result of start()")
            listed = {backfill.id: backfill for backfill in await self._backfills.list(step.job_id)}
            left = None if timeout is None else timeout - (time.monotonic() - began)
            ended.append(await self._backfills.wait(listed[step.backfill_id], timeout=left))
        return ended
