"""Running a job together with the jobs after it, and reading how far they have come."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple, Protocol

from tocsin.domain.access.permissions import Action
from tocsin.domain.backfills.selection import Selection, find_blockades
from tocsin.domain.dependencies.offers import is_on_all_runners
from tocsin.domain.errors import Forbidden, InvalidInput, NotFound
from tocsin.domain.executions.since_windows import find_time_before
from tocsin.domain.instant import Millis, format_instant
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods import downstream
from tocsin.domain.periods.downstream import Progress
from tocsin.domain.periods.identity import PeriodKey, params_variant, period_key
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.refusals import OnRepeat
from tocsin.domain.periods.tracking import Entry
from tocsin.domain.periods.warnings import warn_of_repeats
from tocsin.domain.wording.phrases import list_names
from tocsin.services.backfills.schemas import BackfillIn
from tocsin.services.backfills.service import BackfillService
from tocsin.services.common.idempotency import IdempotencyKey
from tocsin.services.common.scope import ScopedService
from tocsin.services.common.validation import validate_input
from tocsin.services.executions.service import ExecutionService
from tocsin.services.executions.trigger_times import read_past_time
from tocsin.services.executions.triggers import TriggerService
from tocsin.services.jobs.indirect_changes import require_reach
from tocsin.services.jobs.parameters import read_values
from tocsin.services.jobs.schemas import TriggerIn
from tocsin.store.port import BackfillStore, JobStore, PeriodStore


class _Store(BackfillStore, JobStore, PeriodStore, Protocol): ...


class TriggeredChain(NamedTuple):
    """The result of a request to run a chain."""

    progress: Progress
    replayed: bool
    warnings: Sequence[str] = ()


class ChainTriggerService(ScopedService):
    """Triggers chains.

    An unscheduled job's trigger starts its followers anyway. Every other request repeats a date,
    for which no success would start a child again, and so becomes a backfill of that one period.
    """

    def __init__(
        self,
        *,
        store: _Store,
        executions: ExecutionService,
        triggers: TriggerService,
        backfills: BackfillService,
        now: Callable[[], Millis],
    ) -> None:
        self._store = store
        self._executions = executions
        self._triggers = triggers
        self._backfills = backfills
        self._now = now

    async def trigger(
        self, ref: str, data: object, *, key: str | None, on_repeat: OnRepeat
    ) -> TriggeredChain:
        """Run a job and the jobs after it; ``key`` is an idempotency key.

        Raises like a trigger of each of these jobs, ``Forbidden`` unless the caller can reach them
        all, and ``Conflict`` if one is paused or is at that work already.
        """
        view = await self._executions.with_scope(self._scope).get_job(ref)
        job, request, now = view.job, validate_input(TriggerIn, data), self._now()
        backfills = self._backfills.with_scope(self._scope)
        keyed = IdempotencyKey.for_request(job.namespace, f"jobs.trigger_chain:{job.id}", key, data)
        if earlier := await backfills.find_earlier(keyed):
            period = PeriodKey(earlier[0].first, variant=earlier[0].variant)
            return TriggeredChain(await self._read(job, period, earlier[0].id), replayed=True)
        operation = f"jobs.trigger:{job.id}"
        is_replay = key and await self._store.find_request(job.namespace, operation, key)
        rerun = None if is_replay else await self._plan_rerun(view, request, now)
        if rerun is None:
            triggers = self._triggers.with_scope(self._scope)
            run = await triggers.trigger(
                ref, data, key=key, on_repeat=on_repeat, names_children=False
            )
            progress = await self._read(job, period_key(job.spec, run.execution), None)
            return TriggeredChain(progress, run.replayed, run.warnings)
        fields, selections = rerun
        entries = [Entry(own.job, period) for own in selections for period in own.wanted]
        warn = partial(warn_of_repeats, entries=entries, on_repeat=on_repeat)
        warnings = await self._store.read_periods(warn, now=now)
        blockades = await self._store.read_periods(
            partial(find_blockades, selections=selections), now=now
        )
        if blocked := [blockade.job.name for blockade in blockades]:
            warning = f"{list_names(blocked)} will not run, because another parent's work is undone"
            warnings = [*warnings, warning]
        started = await backfills.start_planned(selections, fields, now, keyed, is_trigger=True)
        first = started.view.backfill
        progress = await self._read(job, PeriodKey(first.first, variant=first.variant), first.id)
        return TriggeredChain(progress, started.replayed, [*started.warnings, *warnings])

    async def read_progress(self, ref: str, period_id: str, backfill_id: str | None) -> Progress:
        """Return the progress of a chain, as named in the response to its trigger."""
        job = (await self._executions.with_scope(self._scope).get_job(ref)).job
        if (key := PeriodKey.from_id(period_id)) is None:
            raise InvalidInput.of("period", "must be the `period` of the trigger's response")
        return await self._read(job, key, backfill_id)

    async def _read(self, job: Job, key: PeriodKey, backfill_id: str | None) -> Progress:
        found = list(await self._store.get_backfills([backfill_id])) if backfill_id else []
        if backfill_id and not (found and found[0].job_id == job.id):
            raise NotFound(f"job {job.name!r} has no such backfill")
        # They are read before the periods, so that none has ended without its result being seen.
        found += await self._store.get_backfills(found[0].downstream_ids) if found else ()
        by_job = {backfill.job_id: backfill for backfill in found}
        read = partial(downstream.read_progress, root=job, key=key, backfills=by_job)
        progress = await self._store.read_periods(read, now=self._now())
        can_see = self._scope.can_see
        if not all(step.handles or can_see(step.job) for step in progress.steps):
            raise Forbidden("you are limited by tags, and cannot see all jobs of the chain")
        return progress._replace(
            steps=[step for step in progress.steps if can_see(step.job)],
            not_awaited=list(filter(can_see, progress.not_awaited)),
        )

    async def _plan_rerun(
        self, view: JobView, request: TriggerIn, now: Millis
    ) -> tuple[BackfillIn, Sequence[Selection]] | None:
        """Check that a chain can run, and select its periods unless a trigger starts them all."""
        job, text = view.job, request.get("fire_time")
        is_scheduled = not job.spec.schedule.is_on_demand
        inherits = bool(job.spec.after) and (is_scheduled or text is not None)
        params = read_values(job.spec.params, request.get("params") or {}, inherits=inherits)
        variant = params_variant(job.spec, params)

        def read(reader: PeriodReader) -> tuple[Millis | None, list[Job], list[Selection]]:
            time = _read_time(reader, job, text) if is_scheduled or text else None
            followers = downstream.select_followers(reader, downstream.list_members(reader, job))
            dated = downstream.select_date(reader, followers, time, variant) if time else []
            return time, [follower.job for follower in followers], dated

        time, jobs, selections = await self._store.read_periods(read, now=now)
        has_run = any(period.runs for own in selections[1:] for period in own.wanted)
        is_rerun = time is not None and (is_scheduled or has_run)
        _refuse_special_work(job, request, variant if is_scheduled else "", is_rerun=is_rerun)
        when = format_instant(time or now)
        fields: BackfillIn = {"from": when, "to": when, "all": True, "downstream": True}
        fields["params"] = dict(params)
        if is_scheduled:
            backfills = self._backfills.with_scope(self._scope)
            selections = await backfills.plan(view, fields, now, OnRepeat.RUN, only_latest=True)
            jobs = [selection.job for selection in selections]
        for follower in jobs[1:]:
            require_reach(self._scope, follower)
        downstream.require_unpaused(jobs[1:])
        if selections:
            downstream.require_idle(selections)
        if is_rerun and not self._scope.grant.allows(Action.RETRY):
            raise Forbidden("running a date again needs the permission retry as well as trigger")
        return (fields, selections) if is_rerun else None


def _read_time(reader: PeriodReader, job: Job, text: str | None) -> Millis:
    """Return the time that a text names, or else a job's latest scheduled time."""
    schedule = job.spec.schedule
    time = read_past_time(reader, job, text) if text else find_time_before(schedule, reader.now + 1)
    if time is None:
        message = "is missing, because the job has had no scheduled time yet; trigger each job"
        raise InvalidInput.of("fire_time", message, "empty")
    if not (schedule.is_on_demand or schedule.fires_at(time)):
        message = f"must be a scheduled time or its date; the schedule is: {schedule.describe()}"
        raise InvalidInput.of("fire_time", message, "empty")
    return time


def _refuse_special_work(job: Job, request: TriggerIn, variant: str, *, is_rerun: bool) -> None:
    """Raise ``InvalidInput`` for an input with which a run cannot stand for the chain's work."""
    special = {
        "params": bool(variant),
        "body": is_rerun and request.get("body") is not None,
        "runners": bool(request.get("runners")) and (is_rerun or is_on_all_runners(job.spec)),
    }
    for name in filter(special.__getitem__, special):
        message = (
            "cannot be given to this chain, because the jobs after it would take such a run for "
            "the job's usual work; trigger the job by itself"
        )
        raise InvalidInput.of(name, message, "conflict")
