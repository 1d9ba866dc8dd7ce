"""API operations on periods and repairs."""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Literal

from ..models import Backfill
from ..period_models import Entry, Period, PeriodGrid, PeriodReport, Repair
from .backfills import Backfills, Bound, format_range
from .resources import _path
from .transport import Transport

Selection = Iterable[Entry | Period | Bound]


def _bound(at: str | datetime | timedelta | None) -> str | None:
    if isinstance(at, timedelta):
        return f"{round(at.total_seconds())}s"
    return at.astimezone().isoformat() if isinstance(at, datetime) else at


class Periods:
    """Operations on periods, which are the pieces of a job's work."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def list(
        self,
        job: str,
        start: Bound | None = None,
        end: Bound | None = None,
        *,
        state: str | Sequence[str] | None = None,
        limit: int | None = None,
    ) -> Iterator[Period]:
        """Yield a job's periods, newest first. The range is read like that of a backfill."""
        path, bounds = _path("jobs", job, "periods"), format_range(start, end)
        for period in self._transport.pages(path, limit, state=state, **bounds):
            yield Period.of(period)

    def grid(self, job: str, *, limit: int | None = None, cursor: str | None = None) -> PeriodGrid:
        """Return a job's whole chain by the job's newest ``limit`` periods, by default 60."""
        path = _path("jobs", job, "periods") + ":grid"
        return PeriodGrid.of(self._transport.get(path, limit=limit, cursor=cursor))

    def report(
        self,
        since: str | datetime | timedelta = "24h",
        until: str | datetime | timedelta | None = None,
        *,
        tags: Sequence[str] = (),
        everything: bool = False,
    ) -> PeriodReport:
        """Return what was due in a range, what became of it, and why.

        A duration such as ``"63h"`` counts back from now. With ``everything``, no row is folded.
        """
        query = {"since": _bound(since), "until": _bound(until), "tag": [*tags], "all": everything}
        page = first = self._transport.get("/timeline/report", limit=500, **query)
        rows = [*page["items"]]
        while cursor := page["next_cursor"]:
            query |= {"since": first["since"], "until": first["until"]}
            page = self._transport.get("/timeline/report", limit=500, cursor=cursor, **query)
            rows += page["items"]
        return PeriodReport.of({**first, "items": rows, "next_cursor": None})

    def undone(self, job: str | None = None, *, limit: int | None = None) -> Iterator[Entry]:
        """Yield the undone work of one job or of all, newest first."""
        for entry in self._transport.pages("/undone", limit, job=job):
            yield Entry.of(entry)

    def mark(
        self,
        name: str,
        status: Literal["done", "skipped"],
        *periods: Period | Bound,
        note: str | None = None,
        downstream: bool = False,
        monitor: bool = False,
        outputs: Mapping[str, str] | None = None,
    ) -> Sequence[Period]:
        """Record that periods of a job, or of a ``monitor``, were done elsewhere or are not wanted.

        A period can be a date, a time, ``"latest"`` or ``"next"``. ``downstream`` also skips the
        periods that need them. ``outputs`` are the values that one period's run would have given.
        Raises ``Conflict`` during a call.
        """
        path = _path("monitors" if monitor else "jobs", name, "marks")
        named = [_name_period(period) for period in periods]
        body = {"status": status, "periods": named, "note": note, "downstream": downstream}
        values = {"outputs": dict(outputs)} if outputs else {}
        marked = self._transport.call("POST", path, body={**body, **values})
        return tuple(map(Period.of, marked["periods"]))


class Repairs:
    """Operations on repairs, which run the work that a job and its descendants have not done.

    ``repeat_uncertain`` adds the undone work that needs a check. With a range, which is read like
    that of a backfill, a repair runs the failed periods in it. ``periods`` selects exactly what
    runs instead, even if that needs a check.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._backfills = Backfills(transport)

    def preview(
        self,
        job: str,
        start: Bound | None = None,
        end: Bound | None = None,
        *,
        periods: Selection | None = None,
        repeat_uncertain: bool = False,
    ) -> Repair:
        """Return what a repair would run and leave, and change nothing."""
        path = _path("jobs", job, "repairs") + ":preview"
        body = _request(start, end, periods, repeat_uncertain)
        return Repair.of(self._transport.call("POST", path, body=body))

    def start(
        self,
        job: str,
        start: Bound | None = None,
        end: Bound | None = None,
        *,
        periods: Selection | None = None,
        repeat_uncertain: bool = False,
    ) -> Repair:
        """Start a repair; raise ``Conflict`` if one of its jobs has a running backfill."""
        path, body = _path("jobs", job, "repairs"), _request(start, end, periods, repeat_uncertain)
        return Repair.of(self._transport.call("POST", path, body=body, once=True))

    def wait(self, repair: Repair, *, timeout: float | None = None) -> Sequence[Backfill]:
        """Wait for a started repair, and return the backfill of each step.

        Raises ``TimeoutError`` after ``timeout`` seconds.
        """
        began, ended = time.monotonic(), []
        for step in repair.steps:
            if step.backfill_id is None:
                raise ValueError("a preview does not run; wait for the result of start()")
            listed = {backfill.id: backfill for backfill in self._backfills.list(step.job_id)}
            left = None if timeout is None else timeout - (time.monotonic() - began)
            ended.append(self._backfills.wait(listed[step.backfill_id], timeout=left))
        return ended


def _request(
    start: Bound | None, end: Bound | None, periods: Selection | None, repeat_uncertain: bool
) -> object:
    body = {**format_range(start, end), **({"repeat_uncertain": True} if repeat_uncertain else {})}
    if periods is None:
        return body
    selected = [
        {"job": item.job_id, "period": item.period.id}
        if isinstance(item, Entry)
        else {"period": _name_period(item)}
        for item in ([periods] if isinstance(periods, str) else periods)
    ]
    return {**body, "periods": selected}


def _name_period(period: Period | Bound) -> object:
    return period.id if isinstance(period, Period) else format_range(period, None)["from"]
