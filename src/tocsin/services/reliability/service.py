"""Reliability reports, limited to what the caller may see."""

from collections.abc import Callable, Sequence
from typing import Protocol

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.reliability.period import MAX_DAYS, Day, Period, parse_day
from tocsin.domain.reliability.report import GroupBy, ReliabilityQuery, ReliabilityReport
from tocsin.services.common.scope import ScopedService
from tocsin.services.jobs.service import JobService
from tocsin.services.monitors.service import MonitorService
from tocsin.store.port import JobStore, ReliabilityStore

DEFAULT_DAYS = 30


class _Store(JobStore, ReliabilityStore, Protocol): ...


class ReliabilityService(ScopedService):
    """Builds reliability reports."""

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        jobs: JobService,
        monitors: MonitorService,
    ) -> None:
        self._store = store
        self._now = now
        self._jobs = jobs
        self._monitors = monitors

    def read_period(self, month: str | None, first: str | None, last: str | None) -> Period:
        """Parse a month, or a first and last day; raises ``InvalidInput``.

        ``last`` defaults to today, and ``first`` to the day that makes the period 30 days long.
        """
        today = self._now() // DAY
        if month is not None:
            if first is not None or last is not None:
                raise InvalidInput.of("month", "cannot be combined with from or to", "conflict")
            if month == "last":
                return Period.month_of(today).previous
            return Period.month_of(_read_day(f"{month}-01", "month", "a month such as 2026-11"))
        end = (today if last is None else _read_day(last, "to")) + 1
        start = end - DEFAULT_DAYS if first is None else _read_day(first, "from")
        if start >= end:
            raise InvalidInput.of("from", "is after the last day; swap from and to", "range")
        if end - start > MAX_DAYS:
            message = f"makes the period {end - start:,} days long; the maximum is {MAX_DAYS}"
            raise InvalidInput.of("from", message, "range")
        return Period(start, end)

    async def build_report(
        self,
        period: Period,
        *,
        by: GroupBy | None = None,
        tags: Sequence[str] = (),
        job: str | None = None,
        monitor: str | None = None,
        all_namespaces: bool = False,
    ) -> ReliabilityReport:
        """Build a report; raises ``NotFound`` for a job or monitor that the caller cannot see.

        The caller of this method must check the permission for ``all_namespaces``.
        """
        if job is not None and monitor is not None:
            raise InvalidInput.of("monitor", "cannot be combined with job", "conflict")
        subject, default = None, GroupBy.NAMESPACE if all_namespaces else GroupBy.JOB
        if job is not None:
            subject, default = await self._resolve_job(job), GroupBy.JOB
        elif monitor is not None:
            found = await self._monitors.with_scope(self._scope).get(monitor)
            subject, default = found.monitor.id, GroupBy.MONITOR
        query = ReliabilityQuery(
            period=period,
            namespace=None if all_namespaces else self._scope.namespace,
            by=by or default,
            tags=frozenset(tags),
            any_tags=self._scope.grant.tags,
            subject=subject,
        )
        return await self._store.reliability_report(query, now=self._now())

    async def _resolve_job(self, ref: str) -> str:
        job_id = await self._jobs.with_scope(self._scope).resolve_id(ref)
        found = (await self._store.get_jobs([job_id])).get(job_id)
        if found is not None and found.spec.schedule.is_once:
            message = "is a one-off job; these are only counted together, so filter by tag instead"
            raise InvalidInput.of("job", message, "one_off")
        return job_id


def _read_day(text: str, field: str, expected: str = "a date such as 2026-11-30") -> Day:
    try:
        return parse_day(text)
    except ValueError:
        raise InvalidInput.of(field, f"must be {expected}", "format") from None
