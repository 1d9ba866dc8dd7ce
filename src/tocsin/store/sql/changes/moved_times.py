"""The runs that an edit of a schedule moves into the past, or would make a job repeat."""

from collections.abc import Iterable

from tocsin.domain.claims.misfire_and_overlap import skipped_execution
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.effects import Effect, find_effect, find_effects, is_moved
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.marks import Mark, MarkKind
from tocsin.domain.periods.same_work import holds_moved_run
from tocsin.domain.periods.switches import build_switch_mark, may_be_switch
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.periods.marks import delete_mark, save_marks
from tocsin.store.sql.periods.reader import read_periods_in


def find_skipped_times(tx: Transaction, old: Job, new: Job, now: Millis) -> Effect:
    """Return the effect of an edit that is not stored yet, if it may hold, skip or start runs."""
    if not is_moved(old, new):
        return Effect()
    if not (holds_moved_run(old, new) or old.skipped_fire_at or may_be_switch(old, new)):
        return Effect()
    return find_effect(read_periods_in(tx, now), old, new)


def hold_times(tx: Transaction, old: Job, new: Job, effect: Effect, now: Millis) -> None:
    """Mark the times that an edit holds back, and release one that the job no longer skips.

    The mark gives the skipped time the status Check. A job can skip only one future time, so any
    further ones are recorded as skipped at once.
    """
    released = old.skipped_fire_at
    if released and now < released != new.skipped_fire_at:
        delete_mark(tx.conn, new.id, PeriodKey(released), MarkKind.MOVED)
    if effect.prevented:
        save_marks(
            tx.conn, new.id, map(PeriodKey, effect.prevented), Mark(kind=MarkKind.MOVED, at=now)
        )
    if effect.spared:
        save_marks(tx.conn, new.id, map(PeriodKey, effect.spared), build_switch_mark(now))
    if further := [at for at in (*effect.prevented, *effect.spared) if at != new.skipped_fire_at]:
        records = [skipped_execution(new, [time], time, Reason.REQUESTED, now) for time in further]
        tx.statements.insert_executions(tx.conn, records)
        tx.periods.note(new.id, map(PeriodKey, further), now)


def note_lost_times(tx: Transaction, edits: Iterable[tuple[Job, Job]], now: Millis) -> None:
    """Give the status Check to the runs that edits of schedules have moved into the past.

    A job with ``{{ since }}`` needs no check, because its next window includes their time.
    """
    moved = [
        (old, new) for old, new in edits if is_moved(old, new) and not new.spec.target.uses_since
    ]
    moved_again = Mark(kind=MarkKind.SKIPPED, at=now, by="Tocsin", note="An edit moved the run.")
    for (_, job), effect in zip(moved, find_effects(read_periods_in(tx, now), moved), strict=True):
        lost = [time for time in effect.lost if time > job.created_at]
        _mark_times(tx, job, lost, Mark(kind=MarkKind.MOVED, at=now))
        _mark_times(tx, job, effect.restored, moved_again)


def _mark_times(tx: Transaction, job: Job, times: Iterable[Millis], mark: Mark) -> None:
    if keys := list(map(PeriodKey, times)):
        save_marks(tx.conn, job.id, keys, mark)
        tx.periods.note(job.id, keys, mark.at)
