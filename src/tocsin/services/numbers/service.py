"""The numbers of a job or monitor, for charts and for an editor's suggestions."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from tocsin.domain.executions.model import State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import RESULTS
from tocsin.domain.numbers.history import Series, find_day
from tocsin.domain.numbers.rules import Bound
from tocsin.domain.numbers.scanner import find_all_numbers
from tocsin.domain.numbers.usual import Range
from tocsin.domain.numbers.wording import DURATION
from tocsin.store.port import DeferredStore, ExecutionStore, MonitorStore, NumberStore
from tocsin.store.port.executions import ExecutionQuery

MAX_SUGGESTIONS = 10

_RUNS_SEARCHED = 10
"""How many of the latest runs or reports are searched for one that has output."""

_SEARCHED = 20_000
"""How many bytes at the end of that output are searched for suggestions."""


class _Store(DeferredStore, ExecutionStore, MonitorStore, NumberStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class NumberView:
    """One number of a job or monitor."""

    name: str
    bounds: Sequence[Bound]
    is_usual: bool
    series: Series
    normal: Range | None
    """Today's normal range; ``None`` without ``usual``, and while too little is learned."""


class NumberService:
    """Reads the numbers of a job or monitor. The caller has checked that the user may see it."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def list_numbers(self, subject: Job | Monitor) -> Sequence[NumberView]:
        """List the numbers that ``expect`` and ``usual`` name, in their order."""
        if (rules := subject.spec.number_rules) is None:
            return []
        history = await self._store.get_number_history(subject.id)
        today, views = find_day(subject.spec.schedule, self._now()), []
        for name in rules.names:
            series = (history and history.series.get(name)) or Series()
            is_usual = name in rules.usual
            views.append(
                NumberView(
                    name=name,
                    bounds=[bound for bound in rules.bounds if bound.name == name],
                    is_usual=is_usual,
                    series=series,
                    normal=series.baseline.find_range(today) if is_usual else None,
                )
            )
        return views

    async def suggest_numbers(self, subject: Job | Monitor) -> Mapping[str, float]:
        """Return the numbers in the last output of a run, by name."""
        if isinstance(subject, Job):
            output = await self._find_job_output(subject)
        else:
            output = await self._find_monitor_output(subject)
        found = find_all_numbers(output[-_SEARCHED:], MAX_SUGGESTIONS)
        return {name: value for name, value in found.items() if name != DURATION}

    async def _find_job_output(self, job: Job) -> bytes:
        for state in (State.SUCCEEDED, State.FAILED):
            query = ExecutionQuery(namespace=job.namespace, job_id=job.id, states=(state,), limit=1)
            runs = (await self._store.list_executions(query)).items
            for last in (await self._store.describe_executions(runs, with_output=True)).values():
                if output := last.excerpt(_SEARCHED):
                    return output.encode(errors="replace")
        return b""

    async def _find_monitor_output(self, monitor: Monitor) -> bytes:
        for report in await self._store.list_reports(monitor.id, limit=_RUNS_SEARCHED):
            if report.status in RESULTS and report.size:
                return await self._store.load_report_body(monitor.id, report.id) or b""
        return b""
