"""Builds the items of undone work, of which there is one for each job."""

from collections.abc import Collection

from msgspec.structs import replace
from sqlalchemy import Connection

from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.attention.items import (
    AttentionItem,
    add_latest_period,
    find_awaited_parents,
    undone_item,
)
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import group_by_period
from tocsin.domain.periods.state import Evidence, derive_period
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.statements import Statements
from tocsin.store.sql.executions.period_runs import load_runs_of_jobs
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.periods import entries
from tocsin.store.sql.periods.reader import SqlPeriodReader


class UndoneReader:
    """Reads the items of undone work within one transaction."""

    def __init__(self, conn: Connection, cache: JobCache, now: Millis) -> None:
        self._conn, self._cache, self._now = conn, cache, now
        self._periods = SqlPeriodReader(conn, cache, now)

    def list_items(
        self, statements: Statements, query: UndoneQuery, policy: AlertPolicy
    ) -> list[AttentionItem]:
        """Return the items with all that sorting and merging need, which is not their error."""
        counts = entries.count_by_job(self._conn, query)
        versions = [(count.job_id, count.job_version) for count in counts]
        jobs = self._cache.load(self._conn, statements, versions)
        items = {
            job.id: undone_item(
                job, count.entries, count.listed, policy, self._now, is_quiet=count.is_quiet
            )
            for count in counts
            if (job := jobs.get(count.job_id))
        }
        self._add_causes(items, [job for job in jobs.values() if job.spec.after])
        return list(items.values())

    def add_error(self, item: AttentionItem) -> AttentionItem:
        """Complete an item from its job's latest entry, which takes several queries."""
        job = load_jobs(self._conn, self._cache, [item.id])[item.id]
        latest = self._periods.list_entries(job)[-1:]
        for period in self._periods.load_periods(job, latest).values():
            owed = entries.load_ranges(self._conn, job.id).get(period.key)
            return add_latest_period(item, job, period, owed)
        return item

    def _add_causes(self, items: dict[str, AttentionItem], children: Collection[Job]) -> None:
        """Add the parents that each child's latest entry lacks. The entry's own runs name them."""
        latest = entries.load_last_entries(self._conn, [job.id for job in children])
        runs = load_runs_of_jobs(self._conn, {key: [own[0]] for key, own in latest.items()})
        for job in children:
            if job.id not in latest:
                continue
            key, is_owed = latest[job.id]
            evidence = Evidence(runs=group_by_period(job.spec, runs[job.id]).get(key, ()))
            causes = find_awaited_parents(derive_period(job, key, evidence))
            if causes and is_owed:
                # It may be the end of a range, which is about the pause and not about a parent.
                items[job.id] = self.add_error(items[job.id])
            else:
                items[job.id] = replace(items[job.id], causes=causes)
