"""The health of an entry that was already broken when its source first listed it."""

from dataclasses import replace
from typing import Literal

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.duration import format_duration
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.due_times import next_due_time, report_deadline, run_time_limit
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, MonitorUpdate, Run
from tocsin.domain.monitors.transitions import mark_down, update_state_only
from tocsin.domain.sources.names import source_of, source_tag
from tocsin.domain.value import Value

LastStatus = Literal["failed", "started", "waiting", "idle"]


class LastRun(Value, frozen=True, kw_only=True):
    """What the scheduler's own records say about an entry, and since when."""

    status: LastStatus
    at: Millis
    error: str | None = None
    output: str | None = None


def apply_last_run(
    monitor: Monitor, state: MonitorState, last: LastRun, now: Millis
) -> MonitorUpdate | None:
    """Judge a monitor that has no result yet; ``None`` if nothing changes."""
    if state.health is not Health.NEW or state.alerting:
        return None
    spec = monitor.spec
    if last.status == "failed":
        after = replace(state, failed_at=last.at, failures=1, error=last.error, output=last.output)
        if spec.failures > 1:
            return MonitorUpdate(state=after)
        return _mark_broken(monitor, after, AlertType.FAILED, last.at, now)
    if last.status == "started":
        limit = run_time_limit(spec, Run(id="", started_at=last.at, seen_at=last.at))
        error = f"a run has not ended for {_format_age(last.at, now)}"
        after = replace(state, failed_at=last.at, failures=1, error=error)
        return _mark_broken(monitor, after, AlertType.OVERRUN, limit, now) if limit < now else None
    if state.began_at is not None or spec.schedule is None:
        return None
    first = due = last.at if last.status == "waiting" else next_due_time(spec, last.at)
    for _ in range(spec.misses - 1):
        due = due and next_due_time(spec, due)
    if first is None or due is None or due > now:
        return None
    if report_deadline(spec, due) > now:
        return update_state_only(monitor, state, replace(state, due_at=due, obstacle=last.error))
    cause = last.error or f"no run has started for {_format_age(last.at, now)}"
    after = replace(state, due_at=first, misses=spec.misses, missed_at=now, obstacle=cause)
    return _mark_broken(monitor, after, AlertType.MISSED, first, now)


def _format_age(instant: Millis, now: Millis) -> str:
    return format_duration(max(round(now - instant, -3), 0))


def _mark_broken(
    monitor: Monitor, state: MonitorState, trouble: AlertType, since: Millis, now: Millis
) -> MonitorUpdate:
    """Mark a monitor down, in one incident with the others of its source."""
    detail, cause = state.error or state.obstacle, source_tag(source_of(monitor.name))
    update = mark_down(monitor, state, state, trouble, at=now, since=since, detail=detail)
    return replace(update, signals=tuple(replace(signal, cause=cause) for signal in update.signals))
