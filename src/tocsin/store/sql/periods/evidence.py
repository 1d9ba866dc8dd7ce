"""Collecting what is stored about a job's periods. Most are decided by their own runs alone."""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select

from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.executions.run_context import NO_CONTEXT
from tocsin.domain.executions.since_windows import period_start, window_includes
from tocsin.domain.instant import HOUR, MAX_INSTANT, SECOND, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey, group_by_period, params_variant
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.starts import PastSchedule, find_schedule_at, was_scheduled
from tocsin.domain.periods.state import (
    BY_OVERLAP,
    LEFT_TO_NEXT_RUN,
    Cause,
    Evidence,
    Period,
    PeriodState,
    derive_period,
)
from tocsin.domain.runners.rolling_runs import has_same_work
from tocsin.domain.schedule.previous_time import newest_at_or_before
from tocsin.domain.schedule.zones import local_day
from tocsin.store.sql.common.ids import CHUNK
from tocsin.store.sql.executions.missing_history import load_successes_since
from tocsin.store.sql.executions.period_runs import (
    WINDOWS_READ,
    load_earliest_period,
    load_scheduled_runs,
    load_skipped_ranges,
    load_whole_runs,
    load_windows,
)
from tocsin.store.sql.executions.tables import job_windows
from tocsin.store.sql.jobs.tables import timers
from tocsin.store.sql.periods.marks import load_marks, load_pauses
from tocsin.store.sql.periods.past_schedules import load_past_schedules
from tocsin.store.sql.periods.summaries import UNKNOWN, JobSummary

UNPLANNED_RECHECK: Millis = 15 * SECOND
"""How often a due period is checked while its run has not been created.

It has to be polled: if the job is paused, the run is never created, and no execution says so.
"""

_DECIDED = frozenset({PeriodState.DONE, PeriodState.IN_PROGRESS})

_HAD_WINDOWS = select(job_windows.c.job_id).where(job_windows.c.job_id == bindparam("of"))
_TIMER = select(timers.c.fire_at).where(timers.c.job_id == bindparam("of"))


def load_first_unplanned(conn: Connection, job_id: str) -> Millis | None:
    """Return a job's next scheduled time for which no execution has been created yet."""
    fire_at: Millis | None = conn.scalar(_TIMER, {"of": job_id})
    return fire_at


def load_periods(
    conn: Connection,
    job: Job,
    keys: Collection[PeriodKey],
    runs: Sequence[Execution],
    *,
    for_children: bool,
    list_unstarted: Callable[[Job], Collection[PeriodKey]],
    is_tracked: Callable[[Job, PeriodKey], bool],
    upgraded_at: Callable[[], Millis],
    now: Millis,
    summary: JobSummary = UNKNOWN,
) -> dict[PeriodKey, Period]:
    """Derive a job's periods from their ``runs``, reading more only where those do not decide.

    With ``for_children``, a period includes the custom runs for its time that children accept.
    ``list_unstarted`` returns the periods whose runs a parent's success is about to create.
    """
    groups = group_by_period(job.spec, runs)
    if for_children:
        groups = _merge_accepted_variants(job, groups)
    evidence = {key: Evidence(runs=groups.get(key, ())) for key in keys}
    periods = {key: derive_period(job, key, found) for key, found in evidence.items()}
    undecided = sorted(key for key, period in periods.items() if period.state not in _DECIDED)
    if not undecided:
        return periods
    marks = (
        load_marks(conn, job.id, undecided[0].time, undecided[-1].time) if summary.has_marks else {}
    )
    for key in undecided:
        evidence[key] = replace(evidence[key], mark=marks.get(key), upgraded_at=upgraded_at())
    if job.spec.target.uses_since or (
        summary.has_windows and conn.scalar(_HAD_WINDOWS, {"of": job.id})
    ):
        _add_windows(conn, job, evidence, [key for key in undecided if periods[key].is_usual])
    if job.spec.schedule.is_once:
        _omit_records_of_pauses(conn, job, evidence, undecided)
    if orphans := [key for key in undecided if not _has_first_run(evidence[key])]:
        _add_causes_of_missing_runs(conn, job, evidence, orphans, now)
        for key in set(list_unstarted(job)).intersection(orphans):
            evidence[key] = replace(evidence[key], unplanned=True)
    scheduled = [key for key in undecided if key.is_regular]
    _add_causes_of_drops(conn, job, evidence, scheduled)
    for key in scheduled:
        if any(run.reason in LEFT_TO_NEXT_RUN for run in evidence[key].runs):
            evidence[key] = replace(evidence[key], is_tracked=is_tracked(job, key))
    narrowed = [run for run in runs if run.is_narrowed]
    for key in undecided:
        period = derive_period(job, key, evidence[key])
        if period.reason is Cause.EXPECTED:
            due = key.time + job.spec.schedule.jitter
            period = replace(period, check_at=max(now, due) + UNPLANNED_RECHECK)
        if not key.variant and (singly := _find_done_singly(conn, job, period, narrowed)):
            period = replace(period, done_singly=singly)
        periods[key] = period
    return periods


def _find_done_singly(
    conn: Connection, job: Job, period: Period, narrowed: Sequence[Execution]
) -> tuple[str, ...]:
    """Return the runners on which narrowed runs have done a period's usual work since it ran."""
    began = min((run.fire_time for run in period.runs), default=0)
    ids = [
        run.id
        for run in narrowed
        if run.original_fire_time == period.key.time
        and run.fire_time >= began
        and not params_variant(job.spec, (run.context or NO_CONTEXT).params)
    ]
    attempts = (attempt for run in load_whole_runs(conn, ids) for attempt in run.attempts)
    current = (attempt for attempt in attempts if has_same_work(attempt, job.spec.target))
    shares = (share for attempt in current for share in attempt.shares.items())
    return tuple(sorted({name for name, share in shares if share.get("status") == "succeeded"}))


def _omit_records_of_pauses(
    conn: Connection, job: Job, evidence: dict[PeriodKey, Evidence], keys: Sequence[PeriodKey]
) -> None:
    """Let a pause that is owed or skipped decide about a one-off job's time, as for any other job.

    Resuming a one-off job records its time as a skipped run, which does not say what was chosen.
    """
    for key in keys:
        runs = evidence[key].runs
        others = [r for r in runs if (r.state, r.reason) != (State.SKIPPED, Reason.PAUSED)]
        if key.is_regular and len(others) < len(runs):
            pauses = load_pauses(conn, job.id, key.time, key.time)
            if any(pause.owed is not None for pause in pauses):
                evidence[key] = replace(evidence[key], runs=others)


def _add_causes_of_drops(
    conn: Connection, job: Job, evidence: dict[PeriodKey, Evidence], keys: Sequence[PeriodKey]
) -> None:
    """Add what decides whether work is still wanted after a pause or an overlap ended its run."""
    if overlaps := [key for key in keys if any(r.reason in BY_OVERLAP for r in evidence[key].runs)]:
        past = load_past_schedules(conn, job.id)
        for key in overlaps:
            evidence[key] = replace(evidence[key], schedule=find_schedule_at(job, past, key.time))
    for key in keys:
        for run in evidence[key].runs:
            # Runs are created a little ahead of their time. One that a pause has cancelled is lost
            # even if the pause ends before that time.
            if run.reason is Reason.PAUSED and (at := run.finished_at or 0) < run.fire_time:
                pauses = load_pauses(conn, job.id, at - HOUR, run.fire_time)
                evidence[key] = replace(evidence[key], owed_since=_find_owed(pauses[-1:]))


def _find_owed(pauses: Iterable[Pause]) -> Millis | None:
    return next((pause.began_at for pause in pauses if pause.owed), None)


def _has_first_run(evidence: Evidence) -> bool:
    return any(run.original_fire_time is None for run in evidence.runs)


def _merge_accepted_variants(
    job: Job, groups: Mapping[PeriodKey, list[Execution]]
) -> dict[PeriodKey, list[Execution]]:
    accepts_all = job.spec.schedule.is_on_demand
    merged: dict[PeriodKey, list[Execution]] = defaultdict(list)
    for key, runs in groups.items():
        accepted = (
            run
            for run in runs
            if not run.is_narrowed and (accepts_all or not key.variant or run.counts_for_children)
        )
        merged[key._replace(variant="")] += accepted
    return merged


def _add_windows(
    conn: Connection, job: Job, evidence: dict[PeriodKey, Evidence], keys: Sequence[PeriodKey]
) -> None:
    windows = load_windows(conn, job, [key.time for key in keys])
    ends = [run.logical_time for run in windows]
    for key in keys:
        start = bisect_left(ends, key.time)
        own = {run.id for run in evidence[key].runs}
        waits = (run.parent_wait for run in evidence[key].runs)
        was_released = any(wait and wait.needs and not wait.unmet for wait in waits)
        found = [
            run
            for run in windows[start : start + 2 * WINDOWS_READ]
            if run.id not in own and window_includes(run, key.time, was_released=was_released)
        ]
        if key.is_regular and not own and found and all(_cuts(run, job, key) for run in found):
            evidence[key] = replace(evidence[key], rescheduled=True)
        else:
            evidence[key] = replace(evidence[key], windows=found)


def _cuts(run: Execution, job: Job, key: PeriodKey) -> bool:
    """Whether a run's window begins before the job's creation and partway through a period.

    The window's start then came from an earlier schedule, which did not have that period.
    """
    since = (run.context or NO_CONTEXT).since or 0
    return since < job.created_at and period_start(job.spec.schedule, key.time) < since


def _add_causes_of_missing_runs(
    conn: Connection,
    job: Job,
    evidence: dict[PeriodKey, Evidence],
    keys: Sequence[PeriodKey],
    now: Millis,
) -> None:
    """Add the evidence that explains why some periods, in ascending order, have no first run."""
    complete_since = load_successes_since(conn, job.id)
    known_from = complete_since if job.created_at < complete_since else 0
    schedule = job.spec.schedule
    unplanned: set[Millis] = set()
    rescheduled: set[Millis] = set()
    ranges: list[Execution] = []
    invented: set[Millis] = set()
    pauses: list[Pause] = []
    if not schedule.is_on_demand and (times := [key.time for key in keys if not key.trigger_id]):
        first = load_first_unplanned(conn, job.id) or now + 1
        with suppress(ValueError):  # An unknown time zone must not fail the transaction.
            unplanned = {at for at in times if at >= first and schedule.next_after(at - 1) == at}
            if planned := [at for at in times if at < first]:
                ranges = load_skipped_ranges(conn, job.id, planned[0], planned[-1])
                pauses = load_pauses(conn, job.id, planned[0], planned[-1])
                past = load_past_schedules(conn, job.id)
                invented = _find_never_scheduled(conn, job, past, planned)
                rescheduled = invented | _infer_rescheduled(conn, job, past, planned)
    starts = [run.fire_time for run in ranges]
    for key in keys:
        runs = evidence[key].runs
        if (
            key.is_regular
            and key.time not in invented
            and (position := bisect_right(starts, key.time))
        ):
            skipped = ranges[position - 1]
            runs = [*runs, skipped] if key.time <= (skipped.skipped_until or 0) else runs
        during = [pause for pause in pauses if key.is_regular and pause.includes(key.time)]
        evidence[key] = replace(
            evidence[key],
            runs=runs,
            unplanned=key.is_regular and key.time in unplanned,
            expired=key.time < known_from,
            rescheduled=evidence[key].rescheduled or key.time in rescheduled,
            is_paused=bool(during),
            paused_by_rule=any(pause.by_rule for pause in during),
            owed_since=_find_owed(during),
        )


def _find_never_scheduled(
    conn: Connection, job: Job, past: Sequence[PastSchedule], times: Sequence[Millis]
) -> set[Millis]:
    """Return those of ``times`` that the schedule in effect then did not include.

    Times before the day of the job's earliest run are left out, and all if it had no run before its
    last change of schedule.
    """
    edited_at = past[-1].until if past else -1
    found = {time for time in times if time <= edited_at and not was_scheduled(job, past, time)}
    if not found or (earliest := load_earliest_period(conn, job.id, edited_at)) is None:
        return set()
    first, _ = local_day(earliest, job.spec.schedule.timezone)
    return {time for time in found if time >= first}


def _infer_rescheduled(
    conn: Connection, job: Job, past: Sequence[PastSchedule], times: Sequence[Millis]
) -> set[Millis]:
    """Return the times at which the job seems to have had another schedule.

    Calendars, and versions before format 5, change a schedule without a record. The sign of such a
    change is a neighbouring run at a time that the present schedule does not have.
    """
    schedule = job.spec.schedule
    recorded = {
        time for time in times if past and time <= past[-1].until and was_scheduled(job, past, time)
    }
    if not (times := [time for time in times if time not in recorded]):
        return set()
    known = past if job.spec.target.uses_since else []
    found = {
        time for time in times if time >= job.created_at and not was_scheduled(job, known, time)
    }
    for run in _load_neighbours(conn, job, times):
        if not schedule.fires_at(run.fire_time):
            found.add(schedule.next_after(run.fire_time) or 0)
            earlier = times[max(0, bisect_left(times, run.fire_time) - 1)]
            if earlier < run.fire_time < (schedule.next_after(earlier) or MAX_INSTANT):
                found.add(earlier)
    return found - recorded


def _load_neighbours(conn: Connection, job: Job, times: Sequence[Millis]) -> Iterator[Execution]:
    """Yield the scheduled runs around ascending ``times``, up to the adjacent scheduled times."""
    schedule, reached = job.spec.schedule, 0
    last = (schedule.next_after(times[-1]) or MAX_INSTANT) - 1
    for position, time in enumerate(times):
        if time < reached:
            continue
        first = (newest_at_or_before(schedule, time - 1) or 0) + 1
        limit = min(CHUNK, 4 * (len(times) - position))
        runs = load_scheduled_runs(conn, job.id, max(first, reached), last, limit)
        yield from (run for run in runs if not run.context or not run.context.trigger_id)
        if len(runs) < limit:
            return
        reached = runs[-1].fire_time + 1
