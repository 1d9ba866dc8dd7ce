"""The health of a job or monitor with its times, such as ``failed Thu 01:30``."""

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import UNDONE, JobCondition, JobHealth
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.due_times import find_missed_since, report_deadline
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.monitors.state import MonitorState, Transition
from tocsin.domain.stored_sentences import split_no_result
from tocsin.domain.wording.alert_types import describe_problem, get_alert_words
from tocsin.domain.wording.phrases import At, Phrase
from tocsin.domain.wording.reasons import NO_REPORT_YET, get_monitor_words, get_past_words

_NO_RESULT_YET = "waiting for the first result"


def describe_job(view: JobView, condition: JobCondition) -> Phrase:
    """Describe a job's health; empty if there is nothing to add to it. No parent is named."""
    if (since := condition.since) is not None:
        if condition.reason == UNDONE:
            return ("the work for ", At(since), " is still not done")
        if condition.reason == AlertType.LATE:
            return ("due " if condition.waits_for_parent else "late: expected ", At(since))
        count = view.failures if condition.reason == AlertType.FAILED else 1
        words = get_alert_words(condition.reason or condition.health)
        return describe_problem(words, since, count, condition.missed_since)
    if view.status is not JobStatus.ACTIVE:
        end = view.job.paused_until
        until: Phrase = () if end is None else (" until ", At(end))
        failure = () if view.failing_since is None else ("; the last run failed",)
        return (view.status.value, *until, *failure)
    last = view.last_execution
    if last is not None and last.state is State.PENDING and last.reason is Reason.UPSTREAM:
        return ("waiting for its parents",)
    if view.skipped_fire_at is not None:
        return ("skips the run due ", At(view.skipped_fire_at))
    return (_NO_RESULT_YET,) if condition.health is JobHealth.NEW else ()


def describe_job_failures(view: JobView, condition: JobCondition) -> Phrase:
    """Describe a job's last failures in a row, whatever its health; empty if there are none."""
    if view.failing_since is None:
        return ()
    words = get_alert_words(AlertType.FAILED)
    return describe_problem(words, view.failing_since, view.failures, condition.missed_since)


def describe_monitor(monitor: Monitor, state: MonitorState, now: Millis) -> Phrase:
    """Describe a monitor's health."""
    since, due = At(state.since), state.due_at
    deadline = None if due is None else At(report_deadline(monitor.spec, due))
    match state.health_at(now):
        case Health.DOWN:
            return _describe_down(monitor, state, now)
        case Health.LATE if due is not None and deadline is not None:
            return ("late: expected ", At(due), ", down at ", deadline, " without a report")
        case Health.UNKNOWN if state.trouble is AlertType.SILENT:
            return describe_problem(get_monitor_words(state), state.since)
        case Health.UNKNOWN:
            outcome, _ = split_no_result(state.no_result or NO_REPORT_YET)
            return ("unknown since ", since, f": {outcome}")
        case Health.NEW if monitor.entry is not None and state.seen_at is not None:
            return (_NO_RESULT_YET,)
        case Health.NEW if deadline is not None and deadline.at < now:
            return ("never reported, expected by ", deadline)
        case Health.NEW:
            return ("waiting for the first report", *((", due by ", deadline) if deadline else ()))
        case Health.PAUSED:
            return _describe_pause(monitor, state)
        case Health.UP if state.failures:
            runs = f"{state.failures} runs" if state.failures > 1 else "run"
            return (f"the last {runs} failed, too few for an alert",)
        case health:
            return (f"{health} since ", since)


def _describe_down(monitor: Monitor, state: MonitorState, now: Millis) -> Phrase:
    words = get_monitor_words(state)
    if state.is_longer_than_usual:  # `since` is when the limit passed, not when the run started.
        return (f"{words.label} since ", At(state.since))
    if state.trouble is not AlertType.MISSED:
        missed_since = find_missed_since(monitor.spec, state, now)
        return describe_problem(words, state.since, state.failures, missed_since)
    # A later start has advanced `due_at`, so it no longer names the missed run.
    if (state.seen_at or 0) > state.since:
        return ("down since ", At(state.since), f": {words.reason}")
    return describe_problem(words, state.due_at or state.since)


def _describe_pause(monitor: Monitor, state: MonitorState) -> Phrase:
    entry = monitor.entry
    if entry is not None and (entry.removed_at or not entry.enabled):
        what = "removed" if entry.removed_at else "disabled"
        return ("paused since ", At(state.since), f": {what} in its scheduler")
    if state.wait_until is not None:
        return ("paused until ", At(state.wait_until))
    return ("paused since ", At(state.since))


def describe_transition(change: Transition) -> str:
    """Say in a few words why a monitor's health changed; empty if only its ``detail`` can."""
    if change.trouble is not None:
        words = get_past_words(change.trouble, change.detail)
        return words.event or words.label
    return {Health.UP: "report received", Health.LATE: "no report when due"}.get(change.health, "")
