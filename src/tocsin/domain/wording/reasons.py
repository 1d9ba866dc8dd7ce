"""The words that accompany the health of one job or monitor."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from tocsin.domain.alerts.incident import AlertType, Awaited, Subject, SubjectKind
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.components import problem
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNDONE, JobCondition, JobHealth
from tocsin.domain.monitors.due_times import find_missed_since, list_live_runs
from tocsin.domain.monitors.model import Health, MonitorSpec
from tocsin.domain.monitors.state import MonitorState
from tocsin.domain.sentences import capitalize
from tocsin.domain.stored_sentences import is_about_estimate, split_no_result
from tocsin.domain.wording.alert_types import AlertWords, get_alert_words
from tocsin.domain.wording.phrases import count_noun

WARNING_LABELS: Mapping[str, str] = {
    problem.BACKFILL_FAILING.name: "Rerun failed or stalled",
    problem.JOB_RETIRED.name: "No longer declared",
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

NO_REPORT_YET = "waiting for the next report"

UNLISTED_WORDS = {
    "down": ("{be} down", "Its incident was closed, or a rule tolerates the failure."),
    "unknown": ("{have} an unknown result", "The next run will show whether it works."),
    "late": ("{be} late", "A run is overdue."),
}
"""By health: what the headline says about what is not on the list, and why it is not."""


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
    awaited: tuple[Awaited, ...] = ()


@dataclass(frozen=True, kw_only=True, slots=True)
class HealthReason:
    """What people see of the health of a job or monitor."""

    label: str
    """The health, or else the reason if "Late", "Up" or "Ended" would mislead."""
    summary: str | None
    """A short reason without times."""
    error: str | None
    warnings: Sequence[OpenWarning]
    counts_undone: bool = False
    """Whether ``label`` is the number of undone runs."""


def as_warning(subject: Subject, incident: int) -> OpenWarning | None:
    """Return an incident's entry as a warning; ``None`` if it is a failure or a delay."""
    kind: str = subject.trouble
    if subject.kind is SubjectKind.COMPONENT:
        kind = subject.tags[0]
        title = WARNING_LABELS.get(kind) or problem.format_title(subject)
    elif kind_of(subject).leaves_health:
        title = capitalize(get_alert_words(kind).label)
    else:
        return None
    return OpenWarning(
        kind=kind,
        title=title,
        cause=subject.error,
        remedy=subject.hint,
        since=subject.since,
        incident=incident,
        awaited=subject.awaited,
    )


def explain_job(
    condition: JobCondition, failures: int, warnings: Sequence[OpenWarning]
) -> HealthReason:
    """Explain the health of a job, whose last ``failures`` runs have failed."""
    summary = None
    only_undone = condition.undone > 0 and condition.reason in {UNDONE, None}
    if only_undone:
        summary = f"{count_noun(condition.undone, 'run')} undone"
    elif condition.reason == AlertType.LATE:
        is_waiting = condition.waits_for_parent and condition.error
        summary = capitalize(condition.error or "") if is_waiting else "Run overdue"
    elif condition.reason is not None:
        words = get_alert_words(condition.reason)
        summary = _describe_alert(words, failures, condition.missed_since)
    elif failures:
        summary = "The last run failed"
    has_work_left = condition.health is JobHealth.ENDED and condition.undone > 0
    is_label = has_work_left or condition.health is JobHealth.LATE
    reason = _explain(condition.health, summary, condition.error, warnings, is_label=is_label)
    return replace(reason, counts_undone=is_label and only_undone)


def explain_monitor(
    spec: MonitorSpec, state: MonitorState, warnings: Sequence[OpenWarning], now: Millis
) -> HealthReason:
    """Explain the health of a monitor."""
    health, summary, error = state.health_at(now), None, None
    if (earlier := state.unresolved) is not None:
        words = get_past_words(earlier.trouble, earlier.error)
        summary, error = _describe_alert(words, earlier.count), earlier.error
        if health is Health.PAUSED and earlier.trouble is AlertType.FAILED:
            summary = "Reported a failure"
    elif state.trouble is not None:
        words = get_monitor_words(state)
        summary = _describe_alert(words, state.failures, find_missed_since(spec, state, now))
        error = state.obstacle if state.trouble is AlertType.MISSED else state.error
    elif health is Health.LATE:
        summary = "Running" if list_live_runs(spec, state, now) else "Report due"
    elif health is Health.UNKNOWN and not warnings:
        reason, error = split_no_result(state.no_result or NO_REPORT_YET)
        summary = capitalize(reason)
    elif state.failures and health is not Health.PAUSED:
        summary, error = "The last run failed", state.error
    return _explain(health, summary, error, warnings, is_label=health is Health.LATE)


def get_monitor_words(state: MonitorState) -> AlertWords:
    """Return the words for a monitor's problem."""
    trouble = state.trouble or Health.DOWN
    return get_alert_words(trouble, is_longer_than_usual=state.is_longer_than_usual)


def get_past_words(trouble: str, error: str | None) -> AlertWords:
    """Return the words for a problem of which only the type and the error were kept."""
    is_estimate = trouble == AlertType.OVERRUN and is_about_estimate(error)
    return get_alert_words(trouble, is_longer_than_usual=is_estimate)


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


def _describe_alert(words: AlertWords, failures: int, missed_since: Millis | None = None) -> str:
    if missed_since is not None:
        return "Failed, then stopped running"
    if failures > 1 and words is get_alert_words(AlertType.FAILED):
        return f"Failed {failures:,} runs in a row"
    return capitalize(words.reason or words.label)
