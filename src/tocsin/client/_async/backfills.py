"""API operations on backfills."""

import asyncio
import time
from collections.abc import Mapping, Sequence
from datetime import date
from typing import Any, TypeAlias, TypedDict

from typing_extensions import Unpack

from ..definitions import given
from ..models import Backfill, BackfillPreview
from .resources import _path
from .transport import AsyncTransport

Bound: TypeAlias = date | str


class BackfillOptions(TypedDict, total=False):
    """The options of a backfill."""

    all: bool
    """Also run the periods that are done, uncertain, waived or unknown."""
    repeat_uncertain: bool
    """Also run the periods whose ``at_most_once`` call got no response, and may have succeeded."""
    downstream: bool
    """Also run the jobs that wait for these periods."""
    params: Mapping[str, str | int | float | bool]


class AsyncBackfills:
    """Operations on backfills, which run a job's past periods.

    A range includes both ends, and ends now by default. Dates and naive times are in the job's
    time zone.
    """

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport

    async def preview(
        self, job: str, start: Bound, end: Bound | None = None, **options: Unpack[BackfillOptions]
    ) -> BackfillPreview:
        """Return the periods that a backfill would run; raise ``Invalid`` for a bad range."""
        path, body = _path("jobs", job, "backfills") + ":preview", _request(start, end, options)
        return BackfillPreview.of(await self._transport.call("POST", path, body=body))

    async def start(
        self,
        job: str,
        start: Bound,
        end: Bound | None = None,
        *,
        repeat: bool = False,
        refuse_repeat: bool = False,
        **options: Unpack[BackfillOptions],
    ) -> Backfill:
        """Start a backfill; raise ``Conflict`` if the job has a running one."""
        path, body = _path("jobs", job, "backfills"), _request(start, end, options)
        query = {"repeat": repeat or None, "refuse_repeat": refuse_repeat or None}
        return Backfill.of(
            await self._transport.call("POST", path, params=query, body=body, once=True)
        )

    async def list(self, job: str) -> Sequence[Backfill]:
        """Return a job's newest backfills, newest first."""
        page = await self._transport.get(_path("jobs", job, "backfills"))
        return [Backfill.of(item) for item in page["items"]]

    async def wait(self, backfill: Backfill, *, timeout: float | None = None) -> Backfill:
        """Wait for a backfill to end; raises ``TimeoutError`` after ``timeout`` seconds."""
        began = time.monotonic()
        while not backfill.ended:
            waited = time.monotonic() - began
            if timeout is not None and waited >= timeout:
                raise TimeoutError(f"the backfill has {backfill.remaining} periods left")
            await asyncio.sleep(min(0.2 + waited / 10, 2.0))
            backfill = {listed.id: listed for listed in await self.list(backfill.job_id)}[
                backfill.id
            ]
        return backfill

    async def resume(self, job: str, *, note: str | None = None) -> Backfill:
        """Resume a job's backfill after a restore; raise ``Conflict`` if none is running."""
        path, body = _path("jobs", job, "backfills") + ":resume", given({"note": note})
        return Backfill.of(await self._transport.call("POST", path, body=body))

    async def cancel(self, job: str, *, note: str | None = None) -> Backfill:
        """Stop a job's backfill, or give up its failed periods; raise ``Conflict`` without one."""
        path, body = _path("jobs", job, "backfills") + ":cancel", given({"note": note})
        return Backfill.of(await self._transport.call("POST", path, body=body))


def format_range(start: Bound | None, end: Bound | None) -> dict[str, str | None]:
    """Return a range as the API's ``from`` and ``to``."""
    bounds = {"from": start, "to": end}
    return {name: at.isoformat() if isinstance(at, date) else at for name, at in bounds.items()}


def _request(start: Bound, end: Bound | None, options: BackfillOptions) -> dict[str, Any]:
    return {**format_range(start, end), **options}
