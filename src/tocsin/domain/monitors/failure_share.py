"""Count the failed, lost and missed runs among a monitor's latest results, for the safety net."""

import dataclasses

from msgspec.structs import replace

from tocsin.domain.alerts.detection.failure_share import SHARE_WINDOW, share_signal
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Report, ReportStatus, Run
from tocsin.domain.monitors.transitions import build_signal, update_state_only

_LOST_HINT = (
    "A lost run has started and never reported its end, as after a kill or a deploy. If runs only "
    "overlap, give them ids. To accept more losses, set `failed_percent` in an alert rule."
)


def add_run_result(state: MonitorState, *, failed: bool) -> MonitorState:
    """Add a run to the latest results, which drops the oldest."""
    failed_runs = (state.failed_runs << 1 | failed) & ((1 << SHARE_WINDOW) - 1)
    # A lost run is added only after the success that follows it, so it is one older than its bit.
    forgiven_runs = (state.forgiven_runs << 1) & ((1 << SHARE_WINDOW - 1) - 1)
    return replace(state, failed_runs=failed_runs, forgiven_runs=forgiven_runs)


def add_reported_result(
    before: MonitorState, after: MonitorState, run: Run | None, report: Report, began: Millis
) -> MonitorState:
    """Add a reported result to the latest ones. A retry or a late end replaces its run's result."""
    previous, failed = before.ends.get(report.run), report.status is ReportStatus.FAILED
    if previous is not None and began < previous.counted_until:
        kept = after.failed_runs & ~1 | after.forgiven_runs
        return replace(after, failed_runs=kept | failed)
    if run and run.expired and run.is_overtaken and not run.is_counted:
        # The forgiven run was only slow. Its place is not kept, so take back the newest one.
        others = ~(after.forgiven_runs & -after.forgiven_runs)
        after = replace(
            after,
            failed_runs=after.failed_runs & others,
            forgiven_runs=after.forgiven_runs & others,
        )
    return add_run_result(after, failed=failed)


def tolerate_run(
    monitor: Monitor,
    before: MonitorState,
    after: MonitorState,
    trouble: AlertType,
    now: Millis,
    *,
    is_forgiven: bool = False,
) -> MonitorUpdate:
    """Count a lost or missed run that raises no alert.

    It ``is_forgiven`` if a later success is the reason for that, and not the monitor's settings.
    """
    after = add_run_result(after, failed=True)
    if is_forgiven:
        after = replace(after, forgiven_runs=after.forgiven_runs | 1)
    signal = build_signal(monitor, SignalKind.DOWN, now)
    share = _build_share(dataclasses.replace(signal, trouble=trouble, host=before.host), after)
    return replace(update_state_only(monitor, before, after), warnings=(share,))


def add_share_signal(
    monitor: Monitor, before: MonitorState, update: MonitorUpdate, result: Report
) -> MonitorUpdate:
    """Signal the share of failures after a failure, and after a success that may end a warning."""
    at, after = result.happened_at, update.state
    is_lower = after.failed_runs.bit_count() < before.failed_runs.bit_count()
    if result.status is ReportStatus.FAILED:
        signal = build_signal(monitor, SignalKind.DOWN, at, after)
    elif is_lower or (before.forgiven_runs and not after.forgiven_runs):
        signal = build_signal(monitor, SignalKind.UP, at)
    else:
        return update
    return replace(update, warnings=(*update.warnings, _build_share(signal, after)))


def _build_share(result: Signal, state: MonitorState) -> Signal:
    if state.forgiven_runs:
        result = dataclasses.replace(result, is_forgiven=True, hint=_LOST_HINT)
    return share_signal(result, state.failed_runs.bit_count())
