"""JSON rendering of monitors and the reports that monitored programs send."""

from collections.abc import Mapping, Sequence
from typing import Any

from tocsin.api.attention.health_reasons import reason_json
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import Millis, format_instant, format_optional
from tocsin.domain.monitors.codec import monitor_spec_to_json, scheduler_limits_to_json
from tocsin.domain.monitors.due_times import find_missed_since, list_live_runs, report_deadline
from tocsin.domain.monitors.model import Health, MonitorSpec, SourceEntry
from tocsin.domain.monitors.proof import find_waiver
from tocsin.domain.monitors.state import Report, Run, Transition
from tocsin.domain.stored_sentences import split_no_result
from tocsin.domain.wording.health import describe_monitor, describe_transition
from tocsin.domain.wording.phrases import phrase_json
from tocsin.domain.wording.reasons import OpenWarning, explain_monitor
from tocsin.services.monitors.self_registration import RegisteredProgram, read_details, status_name
from tocsin.store.port.monitors import HealthCount, MonitorWithState

_REASONS = {"accept_unproven": AlertType.UNPROVEN, "accept_status_1": "status_1"}
"""The ``reason`` of a monitor whose warning a setting would end."""


def monitor_json(record: MonitorWithState, now: Millis, *, ping_base: str | None) -> dict[str, Any]:
    """Render a monitor as JSON; the secret ping URL is included only if ``ping_base`` is given."""
    monitor, state = record.monitor, record.state
    spec = monitor.spec
    rendered = monitor_spec_to_json(spec)
    if spec.schedule is not None:
        rendered["schedule"]["description"] = spec.schedule.describe()
    due = state.due_at
    paused = state.health is Health.PAUSED
    health = state.health_at(now)
    waiver = find_waiver(state) if state.has_warned else None
    return {
        "id": monitor.id,
        "name": monitor.name,
        **rendered,
        "slug": monitor.slug,
        "source": monitor.source,
        "entry": None if monitor.entry is None else _entry_json(monitor.entry, spec),
        "status": "paused" if paused else "active",
        "health": health,
        "since": format_instant(
            max(state.since, due or 0) if health is Health.LATE else state.since
        ),
        "reason": state.trouble or (waiver and _REASONS[waiver]),
        "error": state.error,
        "no_result": state.no_result if state.health is Health.UNKNOWN else None,
        "advice": state.advice,
        "failures_in_a_row": state.failures,
        "due_at": format_optional(due),
        "deadline_at": None if due is None else format_instant(report_deadline(spec, due)),
        "missed_since": format_optional(find_missed_since(spec, state, now)),
        "paused_until": format_optional(state.wait_until) if paused else None,
        "last_report_at": format_optional(state.seen_at),
        "last_duration_ms": state.duration,
        "runs": [_run_json(run) for run in list_live_runs(spec, state, now)],
        "ping_url": None if ping_base is None else f"{ping_base}/ping/{monitor.ping_id}",
        "version": monitor.version,
        "created_at": format_instant(monitor.created_at),
        "updated_at": format_instant(monitor.updated_at),
    }


def condition_json(
    record: MonitorWithState, warnings: Sequence[OpenWarning], now: Millis
) -> dict[str, Any]:
    """Render a monitor's health in words, in the ``HealthReasonOut`` schema."""
    monitor, state = record.monitor, record.state
    detail = split_no_result(state.no_result or "")[1] if state.health is Health.UNKNOWN else None
    live = list_live_runs(monitor.spec, state, now)
    return reason_json(explain_monitor(monitor.spec, state, warnings, now)) | {
        "phrase": phrase_json(describe_monitor(monitor, state, now)),
        "no_result_detail": detail or None,
        "lost_runs": [_run_json(run) for run in state.runs if run not in live],
    }


def _run_json(run: Run) -> dict[str, Any]:
    return {
        "run": run.id,
        "started_at": format_instant(run.started_at),
        "heard_at": format_instant(run.seen_at),
    }


def _entry_json(entry: SourceEntry, spec: MonitorSpec) -> dict[str, Any]:
    status = "removed" if entry.removed_at else "enabled" if entry.enabled else "disabled"
    return {"key": entry.key, "status": status, "fields": entry.fields} | scheduler_limits_to_json(
        spec
    )


def redacted_monitor_json(record: MonitorWithState, now: Millis) -> dict[str, Any]:
    """Render a monitor without its definition, errors or runs, for keys without read permission.

    It keeps the failure and success keywords, for which ``tocsin exec`` searches long output.
    """
    blank: dict[str, Any] = {
        **monitor_spec_to_json(MonitorSpec()),
        "slug": "",
        "entry": None,
        "error": None,
        "advice": None,
        "runs": [],
    }
    del blank["failure_keywords"], blank["success_keywords"]
    return monitor_json(record, now, ping_base=None) | blank


def report_json(report: Report) -> dict[str, Any]:
    """Render a monitored program's report as JSON in the ``ReportOut`` schema."""
    return {
        "id": report.id,
        "status": report.status,
        "at": format_instant(report.at),
        "told_at": format_optional(report.client_time),
        "run": report.run,
        "exit_status": report.exit_status,
        "duration_ms": report.duration,
        "error": report.error,
        "skip_reason": report.skip_reason,
        "host": report.host,
        "source": report.source,
        "size": report.size,
    }


def transition_json(transition_id: str, change: Transition) -> dict[str, Any]:
    """Render a change in a monitor's health as JSON in the ``TransitionOut`` schema."""
    return {
        "id": transition_id,
        "at": format_instant(change.at),
        "before": change.before,
        "health": change.health,
        "reason": change.trouble,
        "summary": describe_transition(change),
        "detail": change.detail,
    }


def health_json(count: HealthCount) -> dict[str, int]:
    """Render the number of monitors in each health state as JSON."""
    return {health.value: count.healths.get(health, 0) for health in Health}


def scheduler_json(scheduler: RegisteredProgram) -> dict[str, Any]:
    """Render a program that registered itself for monitoring as JSON."""
    monitor, state = scheduler.monitor, scheduler.state
    metadata: Mapping[str, Any] = monitor.spec.metadata
    return {
        "scheduler_id": monitor.scheduler_id,
        "service_name": metadata.get("service_name") or monitor.name,
        "job_name": metadata.get("job_name") or monitor.name,
        "status": scheduler.status,
        "timestamp": format_optional(scheduler.timestamp),
        "execution_time_ms": state.duration,
        "error_message": state.error,
        "metadata": read_details(state.details),
        "last_heartbeat": format_optional(state.beat_at),
        "created_at": format_instant(monitor.created_at),
        "updated_at": format_instant(max(monitor.updated_at, state.seen_at or 0)),
        "owner_email": monitor.spec.owner,
        "alert_user_id": monitor.spec.mention,
        **({"warning": scheduler.warning} if scheduler.warning else {}),
        **ignored_fields_json(scheduler.ignored_fields),
    }


def redacted_scheduler_json(
    scheduler: RegisteredProgram, sent: Mapping[str, Any]
) -> dict[str, Any]:
    """Render a program with only those contacts, errors and details that the caller has sent."""
    rendered = scheduler_json(scheduler)
    private = ("error_message", "metadata", "owner_email", "alert_user_id")
    return rendered | {name: None for name in private if rendered[name] != sent.get(name)}


def ignored_fields_json(names: Sequence[str]) -> dict[str, Any]:
    """Render the names of a request's fields that had no effect; empty if there are none."""
    return {"ignored_fields": names} if names else {}


def scheduler_report_json(scheduler: RegisteredProgram, report: Report) -> dict[str, Any]:
    """Render a status report from a self-registered program as JSON."""
    return {
        "scheduler_id": scheduler.monitor.scheduler_id,
        "status": status_name(report),
        "timestamp": format_instant(min(report.client_time or report.at, report.at)),
        "execution_time_ms": report.duration,
        "error_message": report.error,
        "metadata": read_details(report.details),
    }
