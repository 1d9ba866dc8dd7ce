"""One step of a restore's review, which gives the work of some jobs the status Check."""

from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from tocsin.domain.backfills.bulk import find_known_objection
from tocsin.domain.backfills.model import hold_after_restore
from tocsin.domain.claims.misfire_and_overlap import build_timer
from tocsin.domain.executions.model import Execution, Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.tracking import MAX_ENTRIES
from tocsin.domain.restores import review
from tocsin.domain.restores.model import Restore
from tocsin.domain.restores.review import Protection
from tocsin.store.sql.backfills.rows import lock_open_backfills, write_backfills
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.deferred.rows import load_attempt
from tocsin.store.sql.executions.unfinished import lock_unfinished_executions, write_cancellations
from tocsin.store.sql.jobs.locking import lock_jobs_and_runs
from tocsin.store.sql.periods.marks import save_marks
from tocsin.store.sql.periods.reader import read_periods_in
from tocsin.store.sql.periods.since_windows import begin_window_at
from tocsin.store.sql.restores.affected_jobs import find_first_lost_time, list_candidates
from tocsin.store.sql.restores.record import load_restore, save_restore
from tocsin.store.sql.results.finished_runs import record_outcomes
from tocsin.store.sql.results.paused_times import continue_pause
from tocsin.store.sql.stats.counters import compute_completions

PERIODS_PER_STEP = 1_000
"""A step takes no further job once it has handled this many periods."""

RUNS_PER_READ = 500


def review_next_jobs(tx: Transaction, *, now: Millis) -> bool:
    """Implement ``RestoreStore.review_restore``."""
    restore = load_restore(tx.conn, lock=True)
    if restore is None or restore.reviewed is None:
        return False
    ids = list_candidates(tx.conn, restore, restore.reviewed, restore.until)
    reviewed = _Step(tx, restore, now).review(ids) if ids else None
    save_restore(tx.conn, replace(restore, reviewed=reviewed))
    return reviewed is not None


class _Step:
    """Reviews jobs within one transaction."""

    def __init__(self, tx: Transaction, restore: Restore, now: Millis) -> None:
        self._tx, self._restore, self._now = tx, restore, now
        self._reader = read_periods_in(tx, now)
        self._ended: list[Execution] = []
        self._windows: dict[str, tuple[Job, Millis]] = {}
        """For jobs with ``{{ since }}``, the latest time that needs a check."""
        self._periods = 0

    def review(self, ids: Sequence[str]) -> str:
        """Review the first of some jobs, and return the id of the last one that is finished."""
        tx, reviewed, waiting = self._tx, self._restore.reviewed or "", []
        self._reader.preload_trigger_urls(ids)
        for job in sorted(lock_jobs_and_runs(tx, ids), key=lambda job: job.id):
            protection = review.find_protection(self._reader, self._restore, job)
            if protection.backfills and self._restore.is_first_review:
                waiting.append(job.id)
            if self._periods >= PERIODS_PER_STEP or not self._review_job(job, protection):
                break
            reviewed = job.id
        else:
            reviewed = ids[-1]
        running = (found for found in lock_open_backfills(tx.conn, waiting) if found.running)
        write_backfills(tx.conn, list(map(hold_after_restore, running)))
        record_outcomes(tx, self._ended)
        for job, time in self._windows.values():
            begin_window_at(tx, job, time, self._now)
        return reviewed

    def _review_job(self, job: Job, protection: Protection) -> bool:
        """Review a job, and return whether that is finished."""
        if not any(protection):
            return True
        if not self._end_runs(job, protection):
            return False
        with suppress(ValueError):  # A job with an unknown time zone does not run either.
            if protection.scheduled and not self._skip_times(job):
                return False
        if protection.triggered:
            self._mark_periods(job, protection)
        return True

    def _end_runs(self, job: Job, protection: Protection) -> bool:
        conn, after, runs = self._tx.conn, None, list[Execution]()
        while len(runs) < RUNS_PER_READ:
            locked = lock_unfinished_executions(conn, job.id, RUNS_PER_READ, after=after)
            for run in locked.runs:
                attempt = (
                    load_attempt(conn, run.id, len(run.attempts) + 1) if run.deferred else None
                )
                is_covered = protection.covers(job, run.trigger)
                if is_covered and review.may_be_done(self._restore, run, attempt):
                    runs.append(run)
            if (after := locked.more_after) is None:
                break
        if runs:
            self._note(job, write_cancellations(conn, runs, Reason.RESTORED, self._now, force=True))
            self._end_followers(job, runs)
        return after is None

    def _end_followers(self, job: Job, runs: Sequence[Execution]) -> None:
        followers = review.list_followers(self._reader, job)
        keys = self._reader.find_periods_of(job, runs) if followers else {}
        for follower in followers:
            if review.find_protection(self._reader, self._restore, follower).triggered:
                records = {
                    keys[run.id]: review.record_follower(
                        follower,
                        keys[run.id],
                        (run.context and run.context.origin) or job.id,
                        self._now,
                    )
                    for run in runs
                }
                self._insert(follower, list(records.values()))

    def _skip_times(self, job: Job) -> bool:
        tx, until = self._tx, self._restore.until
        if (first := find_first_lost_time(tx.conn, job, until)) is None:
            return True
        times, following = review.list_lost_times(job, first, until)
        if not times:
            return True
        found = tx.statements.planned_fires(tx.conn, {job.id: first}, until=until)
        planned = {time for _, time in found}
        self._insert(job, list(review.record_lost_times(job, times, planned, self._now)))
        if job.is_paused:
            pass  # It has no timer. Its resume goes on after the last time that has an execution.
        elif following is None:
            tx.statements.delete_timers(tx.conn, [job.id])
            tx.counter_changes.update(compute_completions([job.namespace]))
        else:
            tx.statements.move_timers(tx.conn, [(build_timer(job.id, job.spec, following), first)])
        return following is None or job.spec.schedule.due(following, job.id) > until

    def _mark_periods(self, job: Job, protection: Protection) -> None:
        tx, restore = self._tx, self._restore
        if job.is_paused:
            continue_pause(tx, job, restore.until)
        reader = read_periods_in(tx, self._now)
        listed = {*reader.list_entries(job), *tx.periods.changed.get(job.id, ())}
        keys = set(listed)
        if protection.scheduled and job.updated_at >= restore.restored_at:
            first = max(restore.restored_at, job.created_at) + 1
            keys.update(list_scheduled_keys(reader, job, first, restore.until, MAX_ENTRIES))
        by_note: dict[str | None, list[PeriodKey]] = {}
        for key, period in reader.load_periods(job, keys).items():
            if review.needs_mark(job, period, is_listed=key in listed):
                by_note.setdefault(find_known_objection(period), []).append(key)
        self._periods += len(keys)
        for note, marked in by_note.items():
            save_marks(
                tx.conn, job.id, marked, Mark(kind=MarkKind.RESTORED, at=self._now, note=note)
            )
            self._note_periods(job, marked)

    def _insert(self, job: Job, records: Sequence[Execution]) -> None:
        existed = self._tx.statements.insert_executions(self._tx.conn, records) if records else ()
        self._note(job, [record for record in records if record.id not in existed])

    def _note(self, job: Job, ended: Sequence[Execution]) -> None:
        self._ended += ended
        self._periods += sum(run.skipped_count or 1 for run in ended)
        keys = set(self._reader.find_periods_of(job, ended).values())
        keys.update(PeriodKey(run.skipped_until) for run in ended if run.skipped_until)
        self._note_periods(job, list(keys))

    def _note_periods(self, job: Job, keys: Sequence[PeriodKey]) -> None:
        self._tx.periods.note(job.id, keys, self._now)
        is_on_demand = job.spec.schedule.is_on_demand
        times = [key.time for key in keys if key.is_regular or (is_on_demand and not key.variant)]
        if job.spec.target.uses_since and times:
            _, latest = self._windows.get(job.id, (job, 0))
            self._windows[job.id] = job, max(latest, *times)
