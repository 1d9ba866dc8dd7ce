"""The words that accompany the health of one job or monitor."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from tocsin.domain.alerts.incident import AlertType, Subject, SubjectKind
from tocsin.domain.alerts.wording import label_alert_type
from tocsin.domain.attention.headline import count_noun
from tocsin.domain.components import problem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNDONE, JobCondition, JobHealth
from tocsin.domain.monitors.due_times import report_deadline
from tocsin.domain.monitors.model import Health, MonitorSpec
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.sentences import capitalize

WARNING_LABELS: Mapping[str, str] = {
    problem.BACKFILL_FAILING.name: "Backfill failed or stalled",
    problem.JOB_RETIRED.name: "Removed from its runner",
    problem.DELIVERY_REFUSED.name: "Trigger call refused",
    problem.DELIVERY_INVALID.name: "Invalid trigger call",
    problem.PARENT_INCOMPLETE.name: "Parent's work incomplete",
    problem.RUNS_DROPPED.name: "Keeps skipping runs",
    problem.WORK_DROPPED.name: "Work may not be done",
    problem.JOB_UNUSUAL.name: "Unusual result",
    problem.MONITOR_UNUSUAL.name: "Unusual result",
    problem.TWIN_HOSTS.name: "Two hosts report",
}
"""The short name of each kind of problem that belongs to a job or monitor."""

_OWN_WARNINGS = frozenset(
    {AlertType.DEGRADED, AlertType.UNPROVEN, AlertType.NEVER_REPORTED, AlertType.SILENT}
)


@dataclass(frozen=True, kw_only=True, slots=True)
class OpenWarning:
    """An open incident about a job or monitor that does not mean that it is down."""

    kind: str
    """An ``AlertType``, or the name of a ``ProblemKind``."""
    title: str
    cause: str | None
    remedy: str | None
    since: Millis
    incident: int


@dataclass(frozen=True, kw_only=True, slots=True)
class HealthReason:
    """What people see of the health of a job or monitor."""

    label: str
    """The health, or else the reason if "Late", "Up" or "Ended" would mislead."""
    summary: str | None
    """A short reason without times."""
    error: str | None
    warnings: Sequence[OpenWarning]


def as_warning(subject: Subject, incident: int) -> OpenWarning | None:
    """Return an incident's entry as a warning; ``None`` if it is a failure or a delay."""
    kind: str = subject.trouble
    if subject.kind is SubjectKind.COMPONENT:
        kind = subject.tags[0]
        title = WARNING_LABELS.get(kind) or problem.format_title(subject)
    elif kind in _OWN_WARNINGS:
        title = capitalize(label_alert_type(kind))
    else:
        return None
    return OpenWarning(
        kind=kind,
        title=title,
        cause=subject.error,
        remedy=subject.hint,
        since=subject.since,
        incident=incident,
    )


def explain_job(
    condition: JobCondition, failures: int, warnings: Sequence[OpenWarning]
) -> HealthReason:
    """Explain the health of a job, whose last ``failures`` runs have failed."""
    summary = None
    if condition.undone and condition.reason in {UNDONE, None}:
        summary = f"{count_noun(condition.undone, 'run')} undone"
    elif condition.reason == AlertType.LATE:
        is_waiting = condition.waits_for_parent and condition.error
        summary = capitalize(condition.error or "") if is_waiting else "Run overdue"
    elif condition.reason is not None:
        summary = _describe_alert(
            condition.reason, failures, has_stopped=bool(condition.missed_since)
        )
    elif failures:
        summary = "The last run failed"
    has_work_left = condition.health is JobHealth.ENDED and condition.undone > 0
    is_label = has_work_left or condition.health is JobHealth.LATE
    return _explain(condition.health, summary, condition.error, warnings, is_label=is_label)


def explain_monitor(
    spec: MonitorSpec, state: MonitorState, warnings: Sequence[OpenWarning], now: Millis
) -> HealthReason:
    """Explain the health of a monitor."""
    health, summary, error = state.health_at(now), None, None
    if (earlier := state.unresolved) is not None:
        summary, error = _describe_alert(earlier.trouble, earlier.count), earlier.error
        if health is Health.PAUSED and earlier.trouble is AlertType.FAILED:
            summary = "Reported a failure"
    elif state.trouble is not None:
        has_stopped = (
            state.trouble is AlertType.FAILED
            and not state.runs
            and state.due_at is not None
            and report_deadline(spec, state.due_at) < now
        )
        summary = _describe_alert(state.trouble, state.failures, has_stopped=has_stopped)
        error = state.obstacle if state.trouble is AlertType.MISSED else state.error
    elif health is Health.LATE:
        summary = "Running" if state.runs else "Report due"
    elif health is Health.UNKNOWN and not warnings:
        reason, _, error = (state.no_result or "waiting for the next report").partition(": ")
        summary = capitalize(reason)
    elif state.failures and health is not Health.PAUSED:
        summary, error = "The last run failed", state.error
    return _explain(health, summary, error, warnings, is_label=health is Health.LATE)


def _explain(
    health: str,
    summary: str | None,
    error: str | None,
    warnings: Sequence[OpenWarning],
    *,
    is_label: bool,
) -> HealthReason:
    label = summary if is_label and summary else health.capitalize()
    if warnings and health == Health.UP:
        label = summary = warnings[0].title
    elif warnings and summary is None:
        summary = warnings[0].title
    return HealthReason(label=label, summary=summary, error=error or None, warnings=warnings)


def _describe_alert(trouble: str, failures: int, *, has_stopped: bool = False) -> str:
    if has_stopped:
        return "Failed, then stopped running"
    if trouble == AlertType.FAILED:
        return f"Failed {failures:,} runs in a row" if failures > 1 else "The last run failed"
    return "Missed a run" if trouble == AlertType.MISSED else capitalize(label_alert_type(trouble))
