"""Conversion of monitors to the rows of a status board."""

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.summaries.board import BoardRow, RowStatus
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState

_STATUS_OF_ALERT_TYPE = {
    AlertType.FAILED: RowStatus.FAILED,
    AlertType.MISSED: RowStatus.MISSED,
    AlertType.STALE: RowStatus.STALE,
    AlertType.OVERRUN: RowStatus.OVERRUN,
}


def build_board_row(
    monitor: Monitor,
    state: MonitorState,
    *,
    window: tuple[Millis, Millis],
    now: Millis,
    url: str | None,
) -> BoardRow:
    """Build a monitor's board row for a time window ``[start, end)``."""
    opened_at, closes_at = window
    status = _row_status(state, opened_at, now)
    began = min((run.started_at for run in state.runs if not run.expired), default=None)
    since = began if status is RowStatus.RUNNING else state.since
    if status is RowStatus.COMPLETED:
        since = state.succeeded_at
    return BoardRow(
        id=monitor.id,
        title=monitor.spec.title or monitor.name,
        status=status,
        since=since,
        completed_at=state.succeeded_at,
        duration=state.duration,
        error=state.error,
        url=url,
        expected=_is_run_expected(monitor, state, opened_at, closes_at),
    )


def _row_status(state: MonitorState, opened_at: Millis, now: Millis) -> RowStatus:
    match state.health_at(now):
        case Health.DOWN:
            return _STATUS_OF_ALERT_TYPE.get(state.trouble or AlertType.FAILED, RowStatus.FAILED)
        case Health.LATE:
            return RowStatus.LATE
        case Health.UNKNOWN:
            return RowStatus.UNKNOWN
        case Health.PAUSED:
            return RowStatus.PAUSED
        case Health.NEW:
            return RowStatus.MISSED if state.alerting else RowStatus.WAITING
        case Health.UP:
            if any(not run.expired for run in state.runs):
                return RowStatus.RUNNING
            done = state.succeeded_at is not None and state.succeeded_at >= opened_at
            return RowStatus.COMPLETED if done else RowStatus.WAITING


def _is_run_expected(
    monitor: Monitor, state: MonitorState, opened_at: Millis, closes_at: Millis
) -> bool:
    """Whether the monitor should run in the window; always true if it has no schedule."""
    if state.seen_at is not None and opened_at <= state.seen_at < closes_at:
        return True
    schedule = monitor.spec.schedule
    if schedule is None:
        return True
    if schedule.interval is not None:
        completed = state.succeeded_at is not None and state.succeeded_at >= opened_at
        return completed or (state.due_at is not None and state.due_at < closes_at)
    return schedule.count(opened_at, closes_at) > 0
