"""Which periods of a range a backfill runs."""

from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass

from tocsin.domain.backfill.model import MAX_PERIODS
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.zones import format_local_time


@dataclass(frozen=True, kw_only=True, slots=True)
class PeriodHistory:
    """What the stored executions say about a range of a job's periods, by fire time."""

    succeeded: AbstractSet[Millis]
    unfinished: AbstractSet[Millis]
    scheduled: AbstractSet[Millis]
    """The periods among these whose run the schedule started."""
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
    scheduled: Sequence[Millis],
    history: PeriodHistory,
    *,
    repeat: bool,
    known_from: Millis,
    timezone: str,
) -> Selection:
    """Select the periods without a success, or with ``repeat`` all, unless a run is unfinished.

    Successes before ``known_from`` may have been deleted. Without ``repeat``, raises
    ``InvalidInput`` if a selected period may have succeeded.
    """
    done = frozenset() if repeat else history.succeeded - history.failed
    idle = [one for one in scheduled if one not in history.unfinished]
    wanted = [one for one in idle if one not in done]
    unproven = [] if repeat else [one for one in wanted if one not in history.failed]
    if unproven and unproven[0] < known_from:
        raise _unknown_history_error(
            f"the history before {format_local_time(known_from, timezone)} has expired",
            "history_expired",
        )
    if unproven and (moved := history.scheduled - set(scheduled)):
        raise _unknown_history_error(
            f"the job ran at {format_local_time(max(moved), timezone)} under another schedule",
            "schedule_changed",
        )
    return Selection(scheduled=scheduled, wanted=wanted, unfinished=len(scheduled) - len(idle))


def _unknown_history_error(cause: str, code: str) -> InvalidInput:
    message = (
        f"{cause}, so Tocsin cannot tell which periods have succeeded; begin after that time, "
        "or run all periods (--all)"
    )
    return InvalidInput.of("from", message, code)
