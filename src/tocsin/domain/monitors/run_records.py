"""Record in a monitor's state that a run was reported, and when the next one is due."""

from msgspec.structs import replace

from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.due_times import (
    due_after_run,
    due_not_before,
    expect_from,
    report_deadline,
    review_overdue,
)
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.repeated_and_late_reports import (
    is_out_of_order,
    update_client_times,
)
from tocsin.domain.monitors.start_end_pairing import (
    is_delayed,
)
from tocsin.domain.monitors.state import (
    MonitorState,
    Report,
    ReportStatus,
)

BACKLOG_WAIT: Millis = MINUTE
"""How long a new monitor counts no miss after a delayed report of a run from before it existed.

Reports of the runs that followed that one may still be on their way.
"""


def record_last_seen(state: MonitorState, report: Report) -> MonitorState:
    """Copy a report's time, host and details to the monitor's state."""
    if report.queued and is_out_of_order(report, state.seen_at, state.pending_at):
        return replace(
            state,
            seen_at=max(state.seen_at or 0, report.happened_at),
            details=state.details or report.details,
        )
    return replace(
        state,
        seen_at=max(state.seen_at or 0, report.happened_at),
        host=report.host,
        client_times=update_client_times(state, report),
        details=report.details or state.details,
        pending_at=None,
        queue=report.source if report.queued else None,
    )


def record_run(
    monitor: Monitor, state: MonitorState, report: Report, began: Millis, ended: Millis
) -> MonitorState:
    """Record a run, and when the next is due. An older run moves no due time back."""
    due, overdue = due_after_run(monitor.spec, began, ended), state.overdue
    is_first = state.began_at is None and state.succeeded_at is None and state.failed_at is None
    is_backlog = report.at <= state.backlog_until
    if is_first and began < monitor.created_at and not (state.counted_from or state.misses):
        # A new monitor counts its first due time from its creation. This run is from before that,
        # so count from the run instead, even if that gives an earlier due time.
        is_backlog = True
        # The monitor has been edited, so its schedule may not have applied at the time of the run.
        # Expect no run from before the edit.
        if monitor.version > 1:
            due = due_not_before(monitor.spec, due, min(monitor.updated_at, state.due_at or 0))
    else:
        due = None if due is None or state.due_at is None else max(due, state.due_at)
    if overdue is not None and overdue.schedules:
        earliest, overdue = review_overdue(monitor.spec, overdue, began, ended)
        due = due_not_before(monitor.spec, due, earliest)
    elif overdue is not None and (began >= overdue.since or due != state.due_at):
        overdue = None
    return replace(
        state,
        began_at=max(state.began_at or 0, began),
        due_at=due,
        overdue=overdue,
        obstacle=None,
        backlog_until=report.at + BACKLOG_WAIT if is_backlog and is_delayed(report) else 0,
    )


def record_manual_run(monitor: Monitor, state: MonitorState, result: Report) -> MonitorState:
    """Apply the result of a manually started run to the due time, which normally stays as it is.

    If the monitor is alerting and the due time's deadline has passed, a success moves the due time
    to the next one after the run.
    """
    due, at = state.due_at, result.happened_at
    is_missed = state.alerting and due is not None and report_deadline(monitor.spec, due) <= at
    is_repair = is_missed and result.status is ReportStatus.SUCCEEDED
    return expect_from(monitor.spec, state, at) if is_repair else state
