"""Ending the hold on the work that a pause with ``times: run`` has stopped."""

from collections.abc import Collection

from tocsin.domain.components.undone_work import dropped_work_problem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.held_work import list_stopped_work
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.jobs.locking import lock_jobs_and_runs
from tocsin.store.sql.periods.marks import release_pauses
from tocsin.store.sql.periods.reader import read_periods_in


def release_held_work(tx: Transaction, job_ids: Collection[str], *, now: Millis) -> None:
    """Implement ``PeriodStore.release_held_work``."""
    found = {job.id: job for job in lock_jobs_and_runs(tx, sorted(job_ids))}
    for job_id in job_ids:
        if (job := found.get(job_id)) is None:
            release_pauses(tx.conn, job_id)
        elif not job.is_paused:  # Otherwise a new pause has taken the work over.
            stop_holding(tx, job, now)


def stop_holding(tx: Transaction, job: Job, now: Millis) -> None:
    """Leave a job's held work to its running repair, and warn of the rest."""
    reader = read_periods_in(tx, now)
    if not (held := reader.list_held_pauses(job.id)):
        return
    repair = reader.find_running_repair(job)
    stopped = list_stopped_work(reader, job, held)
    if left := [period for period in stopped if not (repair and repair.will_run(period.key))]:
        tx.periods.warnings[job.id] = dropped_work_problem(job, left, now)
    release_pauses(tx.conn, job.id)
