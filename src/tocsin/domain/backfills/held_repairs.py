"""Planning the repair that follows a pause with ``times: run``: see ``periods.held_work``.

1. It runs the stopped entries, the latest stopped time of an untracked job, and the runs of later
   jobs that have given up on these.
2. It leaves what a call may have done, and the undone work of parents that were not held. Nobody
   has chosen that, and whoever paused the job may not be allowed to run it.
3. Linked jobs that have resumed share one repair, which orders them.
4. It waits for a running backfill, and for the held work of the jobs before it.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from tocsin.domain.backfills.bulk import find_objection, list_linked_jobs
from tocsin.domain.backfills.repair import AcceptsInput, RepairPlan, plan_repair_of_entries
from tocsin.domain.backfills.selection import MAX_DOWNSTREAM, Selection
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.chains import find_descendants
from tocsin.domain.periods.held_work import is_untouched, list_stopped_work, was_stopped
from tocsin.domain.periods.latest_time import find_latest_time, is_latest_missing
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, Status
from tocsin.domain.periods.tracking import Entry, tracks_schedule

_NOTHING = RepairPlan(steps=(), leftovers=())


class HeldRepair(NamedTuple):
    """The repair for the ended pauses of some linked jobs."""

    jobs: Sequence[Job] = ()
    plan: RepairPlan = _NOTHING


def plan_held_repair(
    reader: PeriodReader, job: Job, accepts_input: AcceptsInput, busy: Collection[str]
) -> HeldRepair | None:
    """Plan the repair of a job's held work; ``None`` while it has to wait.

    ``busy`` are the ids of the jobs that have a running backfill.
    """
    linked = list_linked_jobs(reader, job)
    held = {member.id: reader.list_held_pauses(member.id) for member in linked}
    free = {one.id for one in linked if held[one.id] and _is_free(reader, one, held[one.id], busy)}
    ready = [one for one in linked if one.id in free and not _is_behind(reader, one, free)]
    if job not in ready:
        return None
    entries = [entry for one in ready for entry in _select_work(reader, one, held[one.id])]
    try:
        plan = plan_repair_of_entries(reader, job, accepts_input, entries) if entries else _NOTHING
    except InvalidInput:  # The chain is too large for one repair, so its work stays listed.
        plan = _NOTHING
    return HeldRepair(ready, replace(plan, steps=_omit_other_work(plan.steps, entries)))


def _is_free(reader: PeriodReader, job: Job, held: Sequence[Pause], busy: Collection[str]) -> bool:
    """Whether a job has resumed, and has no backfill and no trigger that may do its held work."""
    if job.is_paused or job.id in busy:
        return False
    if job.spec.schedule.is_on_demand:
        return True
    triggers = reader.list_triggered_runs(job, held[0].began_at, held[-1].ended_at or reader.now)
    return not any(run.live for run in triggers)


def _is_behind(reader: PeriodReader, job: Job, free: Collection[str]) -> bool:
    """Whether an ancestor is being repaired, or has held work that cannot be repaired yet."""
    members, seen = [job], {job.id}
    for member in members:  # The list grows.
        for parent in (link.subject for link in reader.list_parents(member)):
            if isinstance(parent, Job) and parent.id not in seen:
                is_held = parent.id not in free and reader.list_held_pauses(parent.id)
                if is_held or reader.find_running_repair(parent):
                    return True
                seen.add(parent.id)
                members.append(parent)
    return False


def _select_work(reader: PeriodReader, job: Job, held: Sequence[Pause]) -> list[Entry]:
    stopped = [
        period
        for period in list_stopped_work(reader, job, held)
        if is_untouched(period)
        and period.key != reader.find_latest_entry(job)
        and find_objection(reader, job, period, repeat_uncertain=True) is None
    ]
    latest = _find_stopped_latest(reader, job, held)
    own = [Entry(job, period) for period in (*stopped, *filter(None, [latest]))]
    return [*own, *_list_followers(reader, job, held[0].began_at, latest)] if own else []


def _find_stopped_latest(reader: PeriodReader, job: Job, held: Sequence[Pause]) -> Period | None:
    if tracks_schedule(reader, job) or not (key := find_latest_time(reader, job, reader.now)):
        return None
    period = reader.load_periods(job, [key])[key]
    is_stopped = was_stopped(period, held) and is_untouched(period)
    return period if is_stopped and is_latest_missing(reader, job, period) else None


def _list_followers(
    reader: PeriodReader, job: Job, since: Millis, latest: Period | None
) -> Iterator[Entry]:
    """Yield the periods of later jobs that have ended for want of a job's held work.

    They have given up on it, or were skipped like the ``latest`` time that is now to run.
    """
    chain = [member for member, _ in find_descendants(reader, job, MAX_DOWNSTREAM) or ()]
    ids, same = {member.id for member in chain}, [latest.key] if latest else []
    for child in chain[1:]:
        for period in reader.load_periods(child, {*reader.list_entries(child), *same}).values():
            run, awaited = period.decided_by, {need.id for need in period.unmet}
            has_given_up = (
                period.reason is Reason.UPSTREAM
                and period.status is Status.NOT_DONE
                and awaited <= ids
                and (run is not None and run.fire_time >= since)
            )
            if has_given_up or (period.key in same and period.reason is Reason.PARENT_SKIPPED):
                yield Entry(child, period)


def _omit_other_work(steps: Sequence[Selection], held: Sequence[Entry]) -> list[Selection]:
    """Leave out the periods that a repair adds, unless the held work will start them anyway."""
    chosen = {(job.id, period.key) for job, period in held}
    kept: dict[str, Selection] = {}
    for step in steps:
        wanted = [
            period
            for period in step.wanted
            if (step.job.id, period.key) in chosen or _starts_by_itself(period)
        ]
        if wanted:
            kept[step.job.id] = replace(
                step,
                wanted=wanted,
                scheduled=[period.key.time for period in wanted],
                parent_ids=tuple(key for key in step.parent_ids if key in kept),
            )
    return list(kept.values())


def _starts_by_itself(period: Period) -> bool:
    return period.awaits_parents or period.reason is Cause.NOT_STARTED
