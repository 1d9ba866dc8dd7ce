"""What the restart of a source's scheduler means for the monitors of its intervals.

APScheduler, and Celery beat without its schedule file, count each interval from their own start, so
a deploy postpones the next run. Adapters do not say whether their scheduler does, so every restart
is given the benefit of the doubt. Frequent restarts can starve a job, which must still alert.
"""

from msgspec.structs import replace

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.monitors.due_times import next_due_time, report_deadline
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate
from tocsin.domain.monitors.transitions import update_state_only
from tocsin.domain.sources.model import Source

MAX_INTERVALS = 3
"""Restarts move no deadline further than this many intervals after the last success."""

LONG_INTERVAL: Millis = DAY
"""From this interval on, a postponed run is itself worth an alert."""


def count_from_restart(
    source: Source, monitor: Monitor, state: MonitorState, _now: Millis
) -> MonitorUpdate | None:
    """Count a monitor's interval from its source's last restart; ``None`` if nothing changes."""
    spec, due, restarted_at = monitor.spec, state.due_at, source.restarted_at
    interval = None if spec.schedule is None else spec.schedule.interval
    # A source with a cursor watches from outside, so its restart is not its scheduler's.
    if not interval or due is None or restarted_at is None or source.cursor is not None:
        return None
    postponed = next_due_time(spec, restarted_at)
    has_missed = (state.missed_at or 0) >= due or (state.alerting and state.health is Health.NEW)
    if postponed is None or postponed <= due or has_missed:
        return None
    after = replace(state, restarted_at=restarted_at)
    if interval < LONG_INTERVAL:
        deadline = report_deadline(spec, due)
        latest = _last_proof(monitor, state) + MAX_INTERVALS * interval
        delay = max(0, min(postponed - due, latest - deadline))
        # A monitor that awaits this run after an outage of Tocsin goes on waiting for it.
        wait_until = deadline + delay if state.wait_until == deadline else state.wait_until
        after = replace(after, due_at=due + delay, wait_until=wait_until)
    return None if after == state else update_state_only(monitor, state, after)


def _last_proof(monitor: Monitor, state: MonitorState) -> Millis:
    """Return the time of the last success, or when the monitor was created or resumed after it."""
    # An outage of Tocsin also sets `counted_from`, but must not add to what restarts may hide.
    resumed_at = None if state.trouble is AlertType.SILENT else state.counted_from
    return max(state.succeeded_at or 0, state.excused_run_at, resumed_at or 0, monitor.created_at)
