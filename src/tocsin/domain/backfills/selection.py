"""Which periods of a range a backfill runs."""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from typing import NamedTuple

from tocsin.domain.backfills.model import MAX_PERIODS, has_same_params
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.jobs.parameters import with_defaults
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import format_local_time


class Coverage(NamedTuple):
    """A run of a period that has succeeded or is unfinished."""

    period: Millis
    finished: bool
    scheduled: bool
    params: Mapping[str, str] | None


@dataclass(frozen=True, kw_only=True, slots=True)
class PeriodHistory:
    """What the stored executions say about a range of a job's periods."""

    runs: Sequence[Coverage]
    failed: AbstractSet[Millis]
    """The periods that failed in a backfill, and have not succeeded since."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Selection:
    """The scheduled times in a range, and those of them that need a run."""

    scheduled: Sequence[Millis]
    wanted: Sequence[Millis]
    unfinished: int
    """How many are left out because they have an unfinished run. The others have succeeded."""


def list_scheduled_times(schedule: Schedule, since: Millis, until: Millis) -> Sequence[Millis]:
    """List the fire times in ``[since, until]``; raises ``InvalidInput`` for none or too many."""
    count = schedule.count(since, until + 1) if since <= until else 0
    if count > MAX_PERIODS:
        message = (
            f"the range has {count:,} scheduled times, and a backfill takes at most "
            f"{MAX_PERIODS:,}; choose a shorter range"
        )
        raise InvalidInput.of("from", message, "too_large")
    if not count:
        message = f"the range has no past scheduled time; the schedule is: {schedule.describe()}"
        if schedule.anchor > since:
            anchor = format_local_time(schedule.anchor, schedule.timezone)
            message += f", counted from {anchor}; give it an earlier anchor"
        raise InvalidInput.of("from", message, "empty")
    return schedule.between(since, until + 1)


def select_periods(
    spec: JobSpec,
    scheduled: Sequence[Millis],
    history: PeriodHistory,
    *,
    repeat: bool,
    known_from: Millis,
    params: Mapping[str, str],
) -> Selection:
    """Select the periods without a success, or with ``repeat`` all, unless a run is unfinished.

    Only a success with these ``params`` counts. Those before ``known_from`` may have been deleted.
    Without ``repeat``, raises ``InvalidInput`` if a selected period may have succeeded.
    """
    timezone, usual = spec.schedule.timezone, params == with_defaults(spec.params, None)
    succeeded = {
        run.period
        for run in history.runs
        if run.finished
        # A scheduled run had the defaults of its day.
        and (usual if run.scheduled or not run.params else has_same_params(run.params, params))
    }
    done = set() if repeat else succeeded - history.failed
    unfinished = {run.period for run in history.runs if not run.finished}
    idle = [one for one in scheduled if one not in unfinished]
    wanted = [one for one in idle if one not in done]
    unproven = [] if repeat else [one for one in wanted if one not in history.failed]
    if unproven and unproven[0] < known_from:
        raise _unknown_history_error(
            f"the history before {format_local_time(known_from, timezone)} has expired",
            "history_expired",
        )
    moved = {run.period for run in history.runs if run.scheduled} - set(scheduled)
    if unproven and moved:
        raise _unknown_history_error(
            f"the job ran at {format_local_time(max(moved), timezone)} under another schedule",
            "schedule_changed",
        )
    return Selection(scheduled=scheduled, wanted=wanted, unfinished=len(scheduled) - len(idle))


def _unknown_history_error(cause: str, code: str) -> InvalidInput:
    message = (
        f"{cause}, so Tocsin cannot tell which periods have succeeded; begin after that time, "
        "or run all periods"
    )
    return InvalidInput.of("from", message, code)
