"""Recognize duplicate and out-of-order reports without trusting the client's clock."""

from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.due_times import earliest_report_time
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.start_end_pairing import find_run, is_delayed
from tocsin.domain.monitors.state import RESULTS, MonitorState, Report, ReportStatus, RunEnd

RESEND_WINDOW: Millis = 30 * SECOND
"""A result that repeats for the same run id within this time counts as a retried request."""

MAX_SKEW: Millis = 15 * MINUTE
"""The largest time difference that is attributed to a wrong clock, not to a late report."""


def is_out_of_order(report: Report, *events: Millis | None) -> bool:
    """Whether a report came through a message queue and is older than any of ``events``."""
    return report.queued and any(report.happened_at < (at or 0) for at in events)


def is_duplicate(spec: MonitorSpec, state: MonitorState, report: Report) -> bool:
    """Whether a report is a repeat, or is a start or heartbeat of a run that has already ended."""
    if report.run:
        if report.run not in state.ended:
            return False
        end = state.ends.get(report.run)
        if find_run(state, report.run) is not None:
            return end is not None and _is_copy(report, end)
        if report.status is ReportStatus.HEARTBEAT:
            return True
        return end is not None and _belongs_to_ended_run(spec, state, report, end)
    if report.status not in RESULTS and is_out_of_order(
        report, state.succeeded_at, state.failed_at
    ):
        return True
    if report.client_time is None or report.host != state.host:
        return False
    if report.client_time == state.client_times.get(report.status):
        return True
    if report.status is not ReportStatus.STARTED or _is_report_expected(spec, state, report.at):
        return False
    if state.seen_at is None or report.at - state.seen_at > MAX_SKEW:
        return False
    return any(report.client_time < state.client_times.get(result, 0) for result in RESULTS)


def _is_copy(report: Report, end: RunEnd) -> bool:
    """Whether a result is certainly resent, so that it must not end another run with its id."""
    is_same = report.status is end.status and report.client_time == end.client_time
    return is_same and report.client_time is not None


def _belongs_to_ended_run(
    spec: MonitorSpec, state: MonitorState, report: Report, end: RunEnd
) -> bool:
    """Whether a report belongs to the run that ended, and not to a retry with the same id."""
    if end.status is None:
        return True
    repeated, start = report.status is end.status, report.status is ReportStatus.STARTED
    if report.client_time is not None and end.client_time is not None:
        return (repeated or start) and report.client_time <= end.client_time
    if abs(report.at - end.at) > RESEND_WINDOW or _is_report_expected(spec, state, report.at):
        return False
    return repeated or (start and end.status is ReportStatus.SUCCEEDED)


def _is_report_expected(spec: MonitorSpec, state: MonitorState, now: Millis) -> bool:
    return state.due_at is not None and now >= earliest_report_time(spec, state.due_at)


def is_superseded(state: MonitorState, result: Report, *, was_live: bool) -> bool:
    """Whether a reported result is outdated, because a newer run had the opposite result.

    If the order is uncertain, a failure is treated as current.
    """
    if result.client_time is None and not result.queued:
        return False
    failure = result.status is ReportStatus.FAILED
    other_at = state.succeeded_at if failure else state.failed_at
    if other_at is None:
        return False
    # If the server's clock was set back, the other result seems to lie in the future. Count it as
    # having happened now.
    other_at = min(other_at, result.at)
    if result.delay is not None:
        # A delayed failure is outdated only if it happened before the successful run began. One
        # from during that run still counts.
        cutoff = other_at - (state.duration or 0) if failure else other_at
        return is_delayed(result) and result.happened_at < cutoff
    if was_live or result.client_time is None or result.host != state.host:
        return False
    other = state.client_times.get(ReportStatus.SUCCEEDED if failure else ReportStatus.FAILED)
    tolerance = MAX_SKEW if failure or other is None else 0
    return result.client_time < min(other or other_at, other_at) - tolerance


def update_client_times(state: MonitorState, report: Report) -> dict[ReportStatus, Millis]:
    """Return the latest client timestamp for each report status, updated with this report."""
    times = state.client_times
    if report.client_time is not None:
        return {**times, report.status: report.client_time}
    return times and {status: at for status, at in times.items() if status is not report.status}
