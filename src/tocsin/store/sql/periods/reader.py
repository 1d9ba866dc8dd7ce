"""The SQL implementation of ``PeriodReader``."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import override

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.backfills.model import Backfill
from tocsin.domain.dependencies.model import Need
from tocsin.domain.dependencies.pairing import LinkedParent
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import Outage, find_outage_at
from tocsin.domain.periods.bulk_pauses import BULK_PAUSE_FORMAT, is_bulk_pause
from tocsin.domain.periods.doubts import add_doubts
from tocsin.domain.periods.hosts import add_hosts
from tocsin.domain.periods.identity import PeriodKey, group_by_period, period_key
from tocsin.domain.periods.inputs import skip_times_without_input
from tocsin.domain.periods.marks import Mark, Pause
from tocsin.domain.periods.reader import KeyPage, MonitorRecord, PeriodReader
from tocsin.domain.periods.starts import PastSchedule, find_former_timezone
from tocsin.domain.periods.state import Period, PeriodState
from tocsin.domain.periods.tracking import tracks_schedule
from tocsin.domain.periods.windows import add_uncertain_times
from tocsin.domain.resources.references import CAN_RUN
from tocsin.domain.runners.model import Runner
from tocsin.domain.schedule import Schedule
from tocsin.domain.sources.model import Source
from tocsin.store.sql.backfills.tables import RUNNING, backfills
from tocsin.store.sql.common.codecs import StructCodec
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.job_cache import JobCache
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.dependencies.parent_links import ParentLinks, list_child_ids
from tocsin.store.sql.dependencies.parent_results import MonitorResults, has_stored_result
from tocsin.store.sql.dependencies.unfinished_starts import (
    Start,
    has_unfinished_start,
    list_unfinished_starts,
)
from tocsin.store.sql.executions.period_runs import (
    load_failed_windows,
    load_last_start,
    load_newest_calls,
    load_newest_runs,
    load_newest_successes,
    load_next_runs,
    load_runs,
    load_runs_of_jobs,
    load_triggered_runs,
    load_uncertain_calls,
    load_windows,
)
from tocsin.store.sql.executions.tables import executions
from tocsin.store.sql.executions.trigger_bodies import read_body
from tocsin.store.sql.hooks.tables import job_hooks
from tocsin.store.sql.jobs.tables import DELETED, jobs
from tocsin.store.sql.monitors.outages import has_caught_up_after_outage, load_outages
from tocsin.store.sql.nodes.formats import load_format, load_upgrade_time
from tocsin.store.sql.periods.entries import list_entry_keys, list_keys_of_jobs, load_latest_entries
from tocsin.store.sql.periods.evidence import load_first_unplanned, load_periods
from tocsin.store.sql.periods.marks import (
    load_held_pauses,
    load_marks,
    load_pauses,
    load_present_pauses,
)
from tocsin.store.sql.periods.past_schedules import load_past_schedules_of_jobs
from tocsin.store.sql.periods.summaries import UNKNOWN, JobSummary, load_summaries
from tocsin.store.sql.runners.rows import load_namespace_runners
from tocsin.store.sql.sources.rows import SourceLookup

_BY_ID = select(executions).where(executions.c.id == bindparam("key"))
_HOOKS = select(job_hooks.c.job_id).where(in_ids(job_hooks.c.job_id))
_RUNNING = (
    select(backfills.c.job_id, backfills.c.data).where(text(RUNNING)).order_by(backfills.c.check_at)
)
_BACKFILL = StructCodec(Backfill)


def read_periods_in(tx: Transaction, now: Millis) -> SqlPeriodReader:
    """Return a reader for a write transaction."""
    return SqlPeriodReader(tx.conn, tx.cache, now)


class SqlPeriodReader(PeriodReader):
    """A ``PeriodReader`` that caches what it reads. Take a new one after a write or a lock wait."""

    def __init__(
        self,
        conn: Connection,
        cache: JobCache,
        now: Millis,
        *,
        unstarted: bool = True,
    ) -> None:
        """With ``unstarted``, a period is in progress if a parent's success will create its run."""
        self.now = now
        self._reads_starts = unstarted
        self._starts: dict[str, Sequence[Start]] = {}
        self._conn = conn
        self._links = ParentLinks(conn, cache)
        self._sources = SourceLookup(conn)
        self._periods: dict[tuple[str, bool], dict[PeriodKey, Period]] = {}
        self._runs: dict[str, tuple[Collection[PeriodKey], Sequence[Execution]]] = {}
        """Preloaded periods and their runs, by job id."""
        self._parents: dict[str, Sequence[LinkedParent]] = {}
        self._schedules: dict[str, Sequence[PastSchedule]] = {}
        self._children: dict[tuple[str, int], Sequence[Job]] = {}
        self._results: dict[tuple[str, Need], bool] = {}
        self._entries: dict[str, Sequence[PeriodKey]] = {}
        self._latest_entries: dict[str, PeriodKey | None] = {}
        self._runners: dict[str, Sequence[Runner]] = {}
        self._hooks: dict[str, bool] = {}
        self._monitors: dict[tuple[str, Schedule | None], MonitorResults] = {}
        self._summaries: dict[str, JobSummary] = {}
        self._jobs: dict[str, Job] = {}
        self._tracked: dict[str, bool] = {}

    @override
    def preload(self, job_ids: Collection[str]) -> None:
        self._summaries |= load_summaries(self._conn, set(job_ids) - self._summaries.keys())

    def _summarize(self, job_id: str) -> JobSummary:
        return self._summaries.get(job_id, UNKNOWN)

    @override
    def has_unfinished_runs(self, job: Job) -> bool:
        if job.id not in self._summaries:
            self.preload([job.id])
        return self._summarize(job.id).has_unfinished_runs

    @override
    def may_have_windows(self, job: Job) -> bool:
        return job.spec.target.uses_since or self._summarize(job.id).has_windows

    @override
    def may_have_later_work(self, job: Job, time: Millis) -> bool:
        summary = self._summarize(job.id)
        return summary.has_marks or summary.latest_run > time

    @override
    def load_periods(
        self, job: Job, keys: Collection[PeriodKey], *, for_children: bool = False
    ) -> dict[PeriodKey, Period]:
        known = self._periods.setdefault((job.id, for_children), {})
        if missing := [key for key in keys if key not in known]:
            derived = self.derive_periods(job, missing, for_children=for_children)
            judged = add_hosts(self, job, skip_times_without_input(self, job, derived))
            known |= add_doubts(self, job, judged)
        return {key: known[key] for key in keys}

    @override
    def derive_periods(
        self, job: Job, keys: Collection[PeriodKey], *, for_children: bool = False
    ) -> dict[PeriodKey, Period]:
        preloaded, runs = self._runs.get(job.id, ((), ()))
        if not all(key in preloaded for key in keys):
            runs = load_runs(self._conn, job.id, keys)
        periods = load_periods(
            self._conn,
            job,
            keys,
            runs,
            for_children=for_children,
            list_unstarted=self._list_unstarted,
            is_tracked=self._is_tracked,
            upgraded_at=self.upgraded_at,
            now=self.now,
            summary=self._summarize(job.id),
        )
        for key, period in periods.items():
            # Only a period from before an edit can have another zone, which saves most queries.
            if max(job.created_at + 1, key.time) <= job.updated_at and (
                zone := find_former_timezone(job, self.list_past_schedules(job), key.time)
            ):
                periods[key] = replace(period, former_timezone=zone)
            if period.was_dropped_by_outage:
                periods[key] = replace(periods[key], outage=find_outage_at(self._outages, key.time))
        return periods

    def _is_tracked(self, job: Job, key: PeriodKey) -> bool:
        """Whether a scheduled time matters. An entry does even if the job is untracked now."""
        if job.id not in self._tracked:
            self._tracked[job.id] = tracks_schedule(self, job)
        return self._tracked[job.id] or key in self.list_entries(job)

    @override
    def find_periods_of(self, job: Job, runs: Sequence[Execution]) -> dict[str, PeriodKey]:
        # A rerun belongs to the period of the run that it repeats, and that period depends on the
        # first run's body, which callers may not have loaded. So load the stored runs of those
        # periods.
        reruns = {
            period_key(job.spec, run) for run in runs if run.retry_of or run.original_fire_time
        }
        groups = group_by_period(job.spec, [*runs, *load_runs(self._conn, job.id, reruns)])
        return {run.id: key for key, own in groups.items() for run in own}

    @override
    def find_keys(
        self, job: Job, first: Millis, last: Millis, *, limit: int, unsettled: bool = False
    ) -> KeyPage:
        # Read the unfinished operations before the runs. If another transaction creates the runs
        # and finishes the operation in between, the other order would find the period in neither.
        unstarted = self._list_unstarted(job)
        runs, first = load_newest_runs(
            self._conn, job.id, first, last, limit=limit, unsettled=unsettled
        )
        keys = self.find_periods_of(job, runs)
        expected = {key for key in unstarted if first <= key.time <= last}
        page = KeyPage({keys[run.id] for run in runs} | expected, first)
        if unsettled and job.spec.target.uses_since:
            later = load_uncertain_calls(self._conn, job, [last + 1])
            return add_uncertain_times(page, job, [*runs, *later], last, limit)
        return page

    @override
    def find_next_runs(self, job: Job, first: Millis, last: Millis) -> set[Millis]:
        runs = load_next_runs(self._conn, job.id, first, last) if first <= last else []
        return {key.time for key in self.find_periods_of(job, runs).values() if key.is_regular}

    def _list_unstarted(self, job: Job) -> list[PeriodKey]:
        """Return the periods that a job's first parent has done, but that have no run yet."""
        is_follower = job.spec.after and job.spec.schedule.is_on_demand and job.status in CAN_RUN
        if not (is_follower and self._has_starts and (parents := self.list_parents(job))):
            return []
        if (parent_id := parents[0].id) not in self._starts:
            self._starts[parent_id] = list_unfinished_starts(self._conn, parent_id)
        return [start.success.key for start in self._starts[parent_id] if start.will_start(job.id)]

    @override
    def load_execution(self, execution_id: str) -> Execution | None:
        row = self._conn.execute(_BY_ID, {"key": execution_id}).first()
        run = None if row is None else try_decode_execution(row)
        return run and read_body(self._conn, run)

    @override
    def load_job(self, job_id: str) -> Job | None:
        return self._jobs.get(job_id) or self._links.load_jobs([job_id]).get(job_id)

    @override
    def load_marks(self, subject_id: str, first: Millis, last: Millis) -> Mapping[PeriodKey, Mark]:
        if not self._summarize(subject_id).has_marks:
            return {}
        return load_marks(self._conn, subject_id, first, last)

    @override
    def list_pauses(self, subject_id: str, first: Millis, last: Millis) -> Sequence[Pause]:
        return load_pauses(self._conn, subject_id, first, last)

    @override
    def list_held_pauses(self, job_id: str) -> Sequence[Pause]:
        return load_held_pauses(self._conn, job_id)

    @override
    def find_bulk_pauses(self, began: Mapping[str, Millis]) -> set[str]:
        upgraded_at = self.now
        if self.has_format(BULK_PAUSE_FORMAT):
            upgraded_at = load_upgrade_time(self._conn, BULK_PAUSE_FORMAT)
        pauses = load_present_pauses(self._conn, began).items()
        return {key for key, pause in pauses if is_bulk_pause(pause, began[key], upgraded_at)}

    @override
    def list_entries(self, job: Job) -> Sequence[PeriodKey]:
        if job.id not in self._entries and self._summarize(job.id).has_entries:
            self._entries[job.id] = list_entry_keys(self._conn, job.id)
        return self._entries.get(job.id, [])

    @override
    def find_latest_entry(self, job: Job) -> PeriodKey | None:
        if job.id not in self._latest_entries and self.list_entries(job):
            ids = self._entries.keys() - self._latest_entries.keys()
            self._latest_entries |= dict.fromkeys(ids) | load_latest_entries(self._conn, ids)
        return self._latest_entries.get(job.id)

    @override
    def preload_entries(self, job_ids: Collection[str], limit: int) -> None:
        listed = list_keys_of_jobs(self._conn, job_ids, limit)
        self._entries |= listed
        self._jobs |= self._links.load_jobs(listed)
        self.preload(job_ids)
        self.preload_periods((job_id, key) for job_id, keys in listed.items() for key in keys)

    def preload_trigger_urls(self, job_ids: Iterable[str]) -> None:
        """Look up the trigger URLs of many jobs at once."""
        for ids in sorted_chunks(set(job_ids) - self._hooks.keys()):
            found = set(self._conn.scalars(_HOOKS, {"ids": ids}))
            self._hooks |= {job_id: job_id in found for job_id in ids}

    @override
    def has_trigger_url(self, job: Job) -> bool:
        if job.id not in self._hooks and self._summarize(job.id).has_trigger_url:
            self.preload_trigger_urls([job.id])
        return self._hooks.get(job.id, False)

    @override
    def has_deleted_namesake(self, job: Job) -> bool:
        deleted = select(jobs.c.id).where(text(DELETED)).limit(1)
        return bool(self._conn.scalar(deleted.filter_by(namespace=job.namespace, name=job.name)))

    @override
    def find_running_repair(self, job: Job) -> Backfill | None:
        data = self._running_backfills.get(job.id)
        backfill = None if data is None else _BACKFILL.try_load(data)
        return backfill if backfill and backfill.repair else None

    @override
    def first_unplanned(self, job: Job) -> Millis | None:
        return load_first_unplanned(self._conn, job.id)

    @override
    def list_past_schedules(self, job: Job | Monitor) -> Sequence[PastSchedule]:
        if job.id not in self._schedules:
            self.preload_past_schedules([job.id])
        return self._schedules[job.id]

    @override
    def preload_past_schedules(self, job_ids: Collection[str]) -> None:
        edited = [job_id for job_id in job_ids if self._summarize(job_id).has_past_schedules]
        self._schedules |= dict.fromkeys(job_ids, ())
        self._schedules |= load_past_schedules_of_jobs(self._conn, edited)

    @override
    def list_later_windows(self, job: Job, time: Millis) -> Sequence[Execution]:
        return load_windows(self._conn, job, [time])

    @override
    def list_failed_windows(self, job: Job, times: Sequence[Millis]) -> Sequence[Execution]:
        return load_failed_windows(self._conn, job.id, times)

    @override
    def list_triggered_runs(self, job: Job, first: Millis, last: Millis) -> Sequence[Execution]:
        if self._summarize(job.id).latest_run < first:
            return []
        return load_triggered_runs(self._conn, job.id, first, last)

    @override
    def list_successes(self, job: Job, first: Millis) -> Sequence[Execution]:
        if self._summarize(job.id).latest_run < first:
            return []
        return load_newest_successes(self._conn, job.id, first)

    @override
    def list_newest_calls(self, job: Job) -> Sequence[Execution]:
        return load_newest_calls(self._conn, job.id)

    @override
    def load_inputs(self, run: Execution) -> Execution:
        row = self._conn.execute(_BY_ID, {"key": run.id}).first()
        return (row and try_decode_execution(row)) or run

    @override
    def last_start(self, job: Job) -> Millis | None:
        return load_last_start(self._conn, job.id)

    def preload_parents(self, job_ids: Iterable[str]) -> None:
        """Load the parents of many jobs at once."""
        ids = set(job_ids) - self._parents.keys()
        self._parents |= {**dict.fromkeys(ids, ()), **self._links.load(ids)}

    @override
    def preload_periods(
        self, periods: Iterable[tuple[str, PeriodKey]], *, since: Millis | None = None
    ) -> None:
        keys = defaultdict(set)
        for job_id, key in periods:
            if key.time > (self.now - DAY if since is None else since):
                keys[job_id].add(key)
        for job_id, runs in load_runs_of_jobs(self._conn, keys).items():
            self._runs[job_id] = keys[job_id], runs

    @override
    def list_parents(self, job: Job) -> Sequence[LinkedParent]:
        if not job.spec.after:
            return ()
        if job.id not in self._parents:
            self.preload_parents([job.id])
        return self._parents[job.id]

    @override
    def list_children(self, parent_id: str, limit: int) -> Sequence[Job]:
        if (parent_id, limit) not in self._children and self._summarize(parent_id).has_children:
            ids = list_child_ids(self._conn, parent_id, limit)
            found = self._links.load_jobs(ids)
            self._children[parent_id, limit] = [found[key] for key in ids if key in found]
        return self._children.get((parent_id, limit), [])

    @override
    def has_result(self, parent: LinkedParent, need: Need) -> bool:
        if (parent.id, need) not in self._results:
            found = has_stored_result(self._conn, parent, need) or self._has_success(parent, need)
            self._results[parent.id, need] = found
        return self._results[parent.id, need]

    def _has_success(self, parent: LinkedParent, need: Need) -> bool:
        """Whether a parent job's executions have a success that a need with ``since`` accepts.

        A success that was stored while the job became a parent can be missing from
        ``parent_results``.
        """
        job = parent.subject
        if not isinstance(job, Job) or need.since is None:
            return False
        runs = load_newest_successes(self._conn, job.id, need.since)
        keys = self.find_periods_of(job, [run for run in runs if need.accepts(run.logical_time)])
        usual = {key._replace(variant="") for key in keys.values()}
        periods = self.load_periods(job, usual, for_children=True).values()
        return any(
            period.state is PeriodState.DONE
            and (
                job.spec.schedule.is_on_demand
                or any(run.counts_for_children for run in period.runs)
            )
            for period in periods
        )

    @override
    def load_monitor_record(
        self, parent: LinkedParent, first: Millis, last: Millis
    ) -> MonitorRecord:
        key = parent.id, None if parent.subject is None else parent.subject.spec.schedule
        results = self._monitors.setdefault(key, MonitorResults(self._conn, parent))
        return results.load(first, last, self.now)

    @override
    def list_runners(self, namespace: str) -> Sequence[Runner]:
        if namespace not in self._runners:
            self._runners[namespace] = load_namespace_runners(self._conn, namespace)
        return self._runners[namespace]

    @override
    def has_format(self, number: int) -> bool:
        return self._format >= number

    @override
    def upgraded_at(self) -> Millis:
        return self._upgraded_at

    @override
    def list_outages(self) -> Sequence[Outage]:
        return self._outages

    @override
    def find_source(self, monitor: Monitor) -> Source | None:
        return self._sources.find(monitor)

    @override
    def deadlines_apply(self) -> bool:
        return self._has_caught_up

    @cached_property
    def _has_starts(self) -> bool:
        return self._reads_starts and has_unfinished_start(self._conn)

    @cached_property
    def _format(self) -> int:
        return load_format(self._conn)

    @cached_property
    def _upgraded_at(self) -> Millis:
        return load_upgrade_time(self._conn, 7)

    @cached_property
    def _outages(self) -> Sequence[Outage]:
        return load_outages(self._conn)

    @cached_property
    def _has_caught_up(self) -> bool:
        return has_caught_up_after_outage(self._conn, self.now)

    @cached_property
    def _running_backfills(self) -> dict[str, str]:
        return dict(self._conn.execute(_RUNNING).all())
