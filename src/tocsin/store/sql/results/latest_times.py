"""Keeping the entries for the latest times of untracked jobs up to date: see ``latest_time``.

1. A job that is not active has no such entry. Its resume works the entry out again.
2. The entry of a job that has become tracked turns into an ordinary one.
3. A later success without parameters or a body removes the entry.
4. The latest time replaces the entry once it has a result.
5. A new entry causes a warning only if a pause has just caused it, and does not hold its work.

An ordinary success runs no statement here while no job has such an entry, and otherwise a batch of
successes runs one.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from tocsin.domain.components.undone_work import dropped_work_problem
from tocsin.domain.executions.model import Execution, Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.periods import latest_time
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period, PeriodState
from tocsin.domain.periods.tracking import tracks_schedule
from tocsin.store.sql.alerts.signals import lock_incidents
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.streaming import load_jobs
from tocsin.store.sql.periods import entries
from tocsin.store.sql.periods.marks import save_pause
from tocsin.store.sql.periods.reader import read_periods_in
from tocsin.store.sql.results.undone_work import withdraw_warnings

_SUCCEEDED = State.SUCCEEDED  # An alias for speed: see domain/value.py.


def update_latest_entries(tx: Transaction) -> None:
    """Update these entries for the ended runs, the periods and the pauses noted in ``tx``."""
    if not (ids := _find_concerned_jobs(tx)):
        return
    conn, runs = tx.conn, defaultdict[str, list[Execution]](list)
    for run in tx.alerts.ended:
        runs[run.job_id].append(run)
    now = max([tx.periods.now, *(run.finished_at or 0 for run in tx.alerts.ended)])
    lock_incidents(conn)
    jobs, listed = load_jobs(conn, tx.cache, ids), entries.load_latest_entries(conn, ids)
    reader = read_periods_in(tx, now)
    reader.preload(ids)
    times = _find_latest_times(reader, list(jobs.values()))
    _record_paused_times(tx, times)
    reader.preload_periods(times.items())
    removed, settled, added = {}, [], []
    for job in jobs.values():
        entry, time = listed.get(job.id), times.get(job.id)
        if entry and job.status is JobStatus.ACTIVE and tracks_schedule(reader, job):
            entries.keep_latest_entry(conn, job.id)
            continue
        wanted = _choose_entry(reader, job, entry, time, runs[job.id])
        if wanted == entry:
            continue
        if entry is not None:
            removed[job.id] = entry
        if wanted is not None:
            added.append((job, reader.load_periods(job, [wanted])[wanted]))
        elif job.status is JobStatus.ACTIVE and list(reader.list_entries(job)) == [entry]:
            settled.append(job.id)
    entries.replace_latest_entries(conn, removed, added, now)
    withdraw_warnings(conn, settled)
    for job, period in added:
        is_stopped = _is_stopped_by_this_pause(tx, job, period, runs[job.id])
        if is_stopped and not reader.list_held_pauses(job.id):
            tx.periods.warnings[job.id] = dropped_work_problem(job, [period], now)


def _find_concerned_jobs(tx: Transaction) -> set[str]:
    """Return the jobs that have such an entry or may get one, without taking a lock."""
    work, ended = tx.periods, tx.alerts.ended
    ids = {run.job_id for run in ended if run.state is not _SUCCEEDED and run.finished_at}
    ids.update(work.changed, work.new_statuses)
    succeeded = {run.job_id for run in ended} if work.has_latest_entries else set()
    if not (ids or succeeded):
        return ids
    jobs = load_jobs(tx.conn, tx.cache, ids).values()
    candidates = {job.id for job in jobs if latest_time.may_list_latest(job)}
    return candidates.union(entries.load_latest_entries(tx.conn, (ids | succeeded) - candidates))


def _find_latest_times(reader: PeriodReader, jobs: Sequence[Job]) -> dict[str, PeriodKey]:
    """Return the latest time of each job that lists it, by id."""
    listing = [job for job in jobs if latest_time.lists_latest(reader, job)]
    reader.preload_past_schedules([job.id for job in listing])
    found = {job.id: latest_time.find_latest_time(reader, job, reader.now) for job in listing}
    return {job_id: key for job_id, key in found.items() if key is not None}


def _record_paused_times(tx: Transaction, times: Mapping[str, PeriodKey]) -> None:
    """Make a latest time owed if it fell into the pause that has just ended.

    It gets a row of its own, because the earlier times of that pause are not wanted.
    """
    for job_id, pause in tx.periods.ended_pauses.items():
        is_undecided = pause.owed is None and not pause.by_rule
        if is_undecided and job_id in times and pause.includes(time := times[job_id].time):
            save_pause(tx.conn, job_id, pause._replace(ended_at=time - 1))
            save_pause(tx.conn, job_id, pause._replace(began_at=time - 1, owed=True))


def _choose_entry(
    reader: PeriodReader,
    job: Job,
    entry: PeriodKey | None,
    latest: PeriodKey | None,
    ended: Sequence[Execution],
) -> PeriodKey | None:
    """Return the entry that a job is to have, given its present one and its ``latest`` time."""
    if job.status is not JobStatus.ACTIVE:
        return None
    if entry and any(map(latest_time.is_usual_success, ended)):
        if latest == entry:
            return None
        entry = None
    if latest is None:
        return entry
    period = reader.load_periods(job, [latest])[latest]
    if period.state in {PeriodState.IN_PROGRESS, PeriodState.UNKNOWN}:
        return entry
    if not (period.is_undone and latest_time.is_latest_missing(reader, job, period)):
        return None
    # It may be an ordinary entry already, as after a restore.
    return latest if latest == entry or latest not in reader.list_entries(job) else None


def _is_stopped_by_this_pause(
    tx: Transaction, job: Job, period: Period, ended: Sequence[Execution]
) -> bool:
    """Whether a pause has kept a period from being done, and no earlier resume has said so."""
    if period.reason is not Reason.PAUSED:
        return False
    if (pause := tx.periods.ended_pauses.get(job.id)) is None:
        return any(run.reason is Reason.PAUSED for run in ended)
    stopped_at: Millis = max([period.key.time, *(run.finished_at or 0 for run in period.runs)])
    return stopped_at >= pause.began_at
