"""Marking and repairing the undone work of many jobs.

Each request handles one batch of jobs, in the order of their ids, and the client asks for the next.
Nothing is stored about the whole action: work that is settled leaves the list, so the same request
continues where an interrupted one ended.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Protocol

from tocsin.domain.alerts.incident import Awaited
from tocsin.domain.backfills.bulk import IN_PROGRESS, find_objection, list_linked_jobs
from tocsin.domain.backfills.repair import RepairPlan, plan_repair_of_entries
from tocsin.domain.errors import Conflict, Forbidden, InvalidInput, NotFound
from tocsin.domain.instant import SECOND, Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.periods.warnings import warn_of_missing_outputs
from tocsin.services.backfills.service import BackfillService, Pace
from tocsin.services.common.durations import require_duration
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.manual_runs import accepts_params
from tocsin.services.executions.retry_scheduler import DEFAULT_INTERVAL, MAX_INTERVAL
from tocsin.services.periods.marks import MarkedPeriods, MarkService
from tocsin.services.periods.selection import (
    BulkMarkIn,
    BulkRepairIn,
    EntrySelection,
    read_selection,
)
from tocsin.store.port import JobStore, PeriodStore
from tocsin.store.port.periods import UndoneQuery
from tocsin.store.port.shared_reads import gather_reads

JOBS_PER_BATCH = 250
"""With this many, 10,000 jobs need fewer writes than a key may make in a minute by default."""

PERIODS_PER_BATCH = 2_000
JOBS_SEARCHED = 5_000
JOBS_PER_TRANSACTION = 25

BATCH_DURATION: Millis = 10 * SECOND
"""A batch of repairs takes no further job once its runs fill this time."""

_REFUSALS = (Conflict, Forbidden, InvalidInput, NotFound)
"""The errors that concern one job, and must not keep the others from being settled."""


class _Store(JobStore, PeriodStore, Protocol): ...


@dataclass(kw_only=True, slots=True)
class Batch:
    """What one request has done, or would do."""

    as_of: Millis
    last_id: str | None
    """The job after which the next batch begins; ``None`` if this one is the last."""
    taken: list[tuple[Job, Sequence[Period]]] = field(default_factory=list)
    backfills: dict[str, str] = field(default_factory=dict)
    """The id of the backfill that repairs a job's periods, by the job's id."""
    left_out: Counter[tuple[str, str]] = field(default_factory=Counter)
    """The number of periods, by the name of their job and the reason."""
    awaited: dict[str, tuple[Awaited, ...]] = field(default_factory=dict)
    """The parents that each of the reasons in ``left_out`` names."""
    starts: list[str] = field(default_factory=list)
    """The names of the jobs that may start because periods are marked as done."""
    warnings: list[str] = field(default_factory=list)
    wait: Millis = 0
    """How long the runs of a repair take to start."""


class _Plan(NamedTuple):
    job: Job
    repair: RepairPlan


class BulkWorkService(ScopedService):
    """Settles selected entries of the list of undone work, of the jobs that the caller can see."""

    def __init__(
        self,
        *,
        store: _Store,
        marks: MarkService,
        backfills: BackfillService,
        now: Callable[[], Millis],
    ) -> None:
        self._store = store
        self._marks = marks
        self._backfills = backfills
        self._now = now

    async def mark(self, data: object, *, after: str | None, preview: bool) -> Batch:
        """Mark the batch that follows the job with the id ``after``; raises ``InvalidInput``."""
        fields, now = validate_input(BulkMarkIn, data), self._now()
        marks = self._marks.with_scope(self._scope)
        mark = marks.build_mark(fields["status"], fields.get("note"), now)
        selection, ids, batch = await self._begin(fields, after, now)

        def select(reader: PeriodReader) -> list[tuple[Job, Sequence[Period]]]:
            found: list[tuple[Job, Sequence[Period]]] = []
            count = 0
            for job in self._load_jobs(reader, ids):
                periods = selection.list_periods(reader, job)
                undone = [period for period in periods if period.is_undone]
                batch.left_out[job.name, IN_PROGRESS] = len(periods) - len(undone)
                found += [(job, undone)] if undone else []
                if (count := count + len(periods)) >= PERIODS_PER_BATCH:
                    batch.last_id = job.id
                    break
            return found

        selected = await self._store.read_periods(select, now=now)
        for start in range(0, len(selected), JOBS_PER_TRANSACTION):
            part = selected[start : start + JOBS_PER_TRANSACTION]
            await self._mark_jobs(part, mark, batch, preview=preview)
        return batch

    async def _mark_jobs(
        self,
        selected: Sequence[tuple[Job, Sequence[Period]]],
        mark: Mark,
        batch: Batch,
        *,
        preview: bool,
    ) -> None:
        """Mark jobs in one transaction, or if one of them is refused, each in its own."""
        marks = self._marks.with_scope(self._scope)
        wanted = [MarkedPeriods(job, [period.key for period in own]) for job, own in selected]
        try:
            reviewed = wanted if mark.kind is MarkKind.DONE else []
            reviews = await gather_reads(marks.review_starts(*own) for own in reviewed)
            started = [entry for review in reviews for entry in review]
            if not preview:
                await marks.save(wanted, mark, started)
        except _REFUSALS as error:
            if len(selected) == 1:
                batch.left_out[wanted[0].subject.name, str(error)] += len(wanted[0].keys)
                return
            for single in selected:
                await self._mark_jobs([single], mark, batch, preview=preview)
        else:
            batch.taken += selected
            for job, _ in selected:
                batch.warnings += warn_of_missing_outputs(job, mark)
            batch.starts += (entry.subject.name or "" for entry in started)

    async def repair(self, data: object, *, after: str | None, preview: bool) -> Batch:
        """Repair the batch that follows the job with the id ``after``; raises ``InvalidInput``."""
        fields, now = validate_input(BulkRepairIn, data), self._now()
        interval = DEFAULT_INTERVAL
        if (given := fields.get("interval")) is not None:
            interval = require_duration(given, "interval", 0, MAX_INTERVAL)
        selection, ids, batch = await self._begin(fields, after, now)
        repeat_uncertain = bool(fields.get("repeat_uncertain"))

        def plan(reader: PeriodReader) -> list[_Plan]:
            plans, runs = [], 0
            for job in self._load_jobs(reader, ids):
                entries, objected = [], set()
                for entry in self._list_linked_entries(reader, selection, job):
                    if reason := find_objection(reader, *entry, repeat_uncertain=repeat_uncertain):
                        batch.left_out[entry.job.name, reason] += 1
                        objected.add((entry.job.id, entry.period.key))
                    else:
                        entries.append(entry)
                if not entries:
                    continue
                try:
                    found = plan_repair_of_entries(reader, job, accepts_params, entries)
                except _REFUSALS as error:
                    batch.left_out.update((member.name, str(error)) for member, _ in entries)
                    continue
                others = [
                    item
                    for item in found.leftovers
                    if (item.job.id, item.period.key) not in objected
                ]
                plans.append(_Plan(job, replace(found, leftovers=others)))
                runs += sum(len(step.wanted) for step in found.steps)
                if runs >= PERIODS_PER_BATCH or (not preview and runs * interval >= BATCH_DURATION):
                    batch.last_id = job.id if batch.last_id or job.id != ids[-1] else None
                    break
            return plans

        backfills, start = self._backfills.with_scope(self._scope), now
        for job, found in await self._store.read_periods(plan, now=now):
            taken = [(step.job, step.wanted) for step in found.steps]
            left = [(item.job, item.advice.text) for item in found.leftovers]
            batch.awaited |= {item.advice.text: item.awaited for item in found.leftovers}
            try:
                if preview:
                    await backfills.review_repair(job, found)
                else:
                    pace = Pace(start, interval)
                    started = await backfills.start_repair(job, found, now, pace=pace)
                    batch.backfills |= {key: own.id for key, own in started.backfills.items()}
            except _REFUSALS as error:
                refused = [*left, *((member, "") for member, own in taken for _ in own)]
                taken, left = [], [(member, str(error)) for member, _ in refused]
            batch.taken += taken
            batch.left_out.update(
                (member.name, reason) for member, reason in left if self._scope.can_see(member)
            )
            start += interval * sum(len(own) for _, own in taken)
        batch.wait = 0 if preview else max(0, start - self._now())
        return batch

    def _list_linked_entries(
        self, reader: PeriodReader, selection: EntrySelection, job: Job
    ) -> list[Entry]:
        """Return the selected entries of a job's chain, if no job before it has taken them."""
        if not selection.list_periods(reader, job):
            return []
        entries = [
            Entry(member, period)
            for member in filter(self._scope.can_see, list_linked_jobs(reader, job))
            for period in selection.list_periods(reader, member)
        ]
        return [] if any(member.id < job.id for member, _ in entries) else entries

    async def _begin(
        self, fields: Mapping[str, Any], after: str | None, now: Millis
    ) -> tuple[EntrySelection, list[str], Batch]:
        """Return a request's selection, the ids of the next jobs that may match, and a result."""
        namespace, named = self._scope.namespace, None
        if refs := fields.get("jobs"):
            jobs = await self._store.resolve_jobs(namespace, refs)
            named = {job.id: job.name for job in jobs.values() if self._scope.can_see(job)}
        selection = read_selection(fields, named, now)
        if named is None:
            query = UndoneQuery(
                namespace=namespace,
                any_tags=self._scope.any_tags,
                all_tags=[*selection.tags],
                limit=JOBS_SEARCHED,
            )
            searched = await self._store.list_undone_jobs(query, after=after)
        else:
            searched = sorted(job for job in named.items() if job[0] > (after or ""))
        ids = [job_id for job_id, name in searched if selection.matches_name(name)]
        last_id = searched[-1][0] if len(searched) >= JOBS_SEARCHED else None
        if len(ids) > JOBS_PER_BATCH:
            last_id = ids[JOBS_PER_BATCH - 1]
        return selection, ids[:JOBS_PER_BATCH], Batch(as_of=selection.as_of, last_id=last_id)

    def _load_jobs(self, reader: PeriodReader, ids: Sequence[str]) -> Iterator[Job]:
        reader.preload_entries(ids, PERIODS_PER_BATCH)
        for job in filter(None, map(reader.load_job, ids)):
            if self._scope.can_see(job) and job.status is not JobStatus.DELETED:
                yield job
