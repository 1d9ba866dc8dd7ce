"""The work that a pause with ``times: run`` has stopped, and that is repaired when it ends.

Such a pause stops work as any other does. It differs in three ways: it lists every trigger and
delivery that it stops, it does not warn of them, and its end starts a repair.

For example, a pause from 01:50 to 02:30 stops a nightly backup at 02:00, 40 runs of a poll, and two
deliveries. At 02:30, the backup runs, the poll runs once, and both deliveries run in their order.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.listing import list_scheduled_keys
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Cause, Period, is_frequent
from tocsin.domain.periods.tracking import MAX_ENTRIES, tracks_schedule
from tocsin.domain.schedule import Schedule


class PausedRuns(NamedTuple):
    """The scheduled runs that fall into a pause with an end."""

    first: Millis
    total: int


def count_paused_runs(
    schedule: Schedule, due: Millis | None, until: Millis | None, *, is_tracked: bool
) -> PausedRuns | None:
    """Return the runs from ``due`` on that a person should decide about before a pause.

    Those of a poll need no decision, because its next run makes up for them.
    """
    if due is None or until is None or due >= until or (is_frequent(schedule) and not is_tracked):
        return None
    return PausedRuns(due, schedule.count(due, until))


def was_stopped(period: Period, held: Sequence[Pause]) -> bool:
    """Whether one of a job's ``held`` pauses includes a period's time, or has ended its run."""
    if period.key.is_regular and any(pause.includes(period.key.time) for pause in held):
        return True
    # A job stays paused for a moment after the end of its pause, so there is no upper bound.
    ends = [run.finished_at or 0 for run in period.runs if run.reason is Reason.PAUSED]
    return any(pause.began_at <= end for pause in held for end in ends)


def is_untouched(period: Period) -> bool:
    """Whether only a pause stands between a period and its run."""
    return period.reason in {Reason.PAUSED, Cause.NO_RUN} and not period.may_be_done


def select_held(reader: PeriodReader, job: Job, periods: Iterable[Period]) -> set[PeriodKey]:
    """Return those of a job's entries that a pause has stopped, and that will run by themselves."""
    if not (stopped := list(filter(is_untouched, periods))):
        return set()
    held, repair = reader.list_held_pauses(job.id), reader.find_running_repair(job)
    return {
        period.key
        for period in stopped
        if was_stopped(period, held) or (repair and repair.will_run(period.key))
    }


def is_stopped_request(job: Job, period: Period) -> bool:
    """Whether a pause has ended a run that no scheduled run stands for, such as a delivery's.

    A backfill is left out, because it goes on by itself.
    """
    run = period.decided_by
    if not (period.is_undone and run is not None and run.reason is Reason.PAUSED):
        return False
    if run.trigger is TriggerKind.SCHEDULE:
        return job.spec.schedule.is_on_demand
    return run.trigger is not TriggerKind.BACKFILL


def list_stopped_work(reader: PeriodReader, job: Job, held: Sequence[Pause]) -> list[Period]:
    """Return the entries and owed times that a job's ``held`` pauses have left undone.

    An owed time may be unlisted, if a poll before the job had no result for it when it passed.
    """
    keys = set(reader.list_entries(job))
    for pause in (pause for pause in held if pause.owed and tracks_schedule(reader, job)):
        last = pause.ended_at or reader.now
        keys.update(list_scheduled_keys(reader, job, pause.began_at + 1, last, MAX_ENTRIES))
    periods = reader.load_periods(job, sorted(keys)).values()
    return [period for period in periods if period.is_undone and was_stopped(period, held)]
