"""The time that a monitor gets for its next run when a silence ends.

A machine that is off during quiet hours has missed runs when they end, and is about to run again.
An alert at that moment would be followed by a recovery. So the silence goes on for such a monitor
until its next deadline, which ``Subject.quiet_until`` holds. It is set once for each problem, so
that silences which follow one another cannot hide a program that has stopped.
"""

from dataclasses import replace

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of
from tocsin.domain.alerts.policy.routing import Alert, AlertPolicy
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.deadlines import NEXT_RUN_WAIT
from tocsin.domain.monitors.due_times import next_due_time, report_deadline, run_deadline
from tocsin.domain.monitors.model import MonitorSpec
from tocsin.domain.monitors.state import MonitorState


def extend_silence(
    alert: Alert,
    spec: MonitorSpec | None,
    policy: AlertPolicy,
    current: tuple[IncidentState, Subject] | None,
    now: Millis,
) -> Alert:
    """Keep an alert silenced while a monitor that missed runs in a silence awaits its next run.

    ``spec`` is ``None`` for other subjects. ``current`` is the monitor's open incident and its
    entry there, if it has one.
    """
    subject = alert.subject
    if spec is None or not kind_of(subject).is_miss:
        return alert
    if current is None:
        # The run was due in a silence, and its deadline or its source's return came after that.
        ended_at = None if alert.silenced else policy.find_silence_end(subject, subject.since)
        until = _find_next_deadline(spec, subject, ended_at)
    else:
        incident, stored = current
        until = stored.quiet_until
        is_unannounced = incident.silenced and incident.notified_at is None
        if not is_unannounced or not kind_of(stored).is_miss:
            return alert
        if until is None and not alert.silenced:
            # The silence is over before its time if somebody has deleted or edited it.
            ended_at = min(incident.silenced_until or now, now)
            until = _find_next_deadline(spec, stored, ended_at) or ended_at
    if until is None:
        return alert
    silenced_until = alert.silenced_until or (until if until > now else None)
    return replace(
        alert, subject=replace(subject, quiet_until=until), silenced_until=silenced_until
    )


def await_started_run(alert: Alert, spec: MonitorSpec, state: MonitorState, now: Millis) -> Alert:
    """Keep an alert silenced while the awaited run, which has started in time, is in progress."""
    until = alert.subject.quiet_until or 0
    live = (run for run in state.runs if not run.expired and run.started_at <= until)
    deadline = min((run_deadline(spec, run) for run in live), default=now)
    return replace(alert, silenced_until=deadline) if deadline > now else alert


def _find_next_deadline(
    spec: MonitorSpec, subject: Subject, ended_at: Millis | None
) -> Millis | None:
    """Return the deadline of the first run from a silence's end on, if that run is near."""
    if ended_at is None or spec.schedule is None:
        return None
    due = next_due_time(spec, ended_at - 1)
    if (interval := spec.schedule.interval) and interval > NEXT_RUN_WAIT:
        # A short interval counts from the silence's end, as a machine that starts then would. A
        # long one can only be near if it has kept the rhythm of the missed runs.
        due = ended_at + (subject.since - ended_at) % interval
    return None if due is None or due > ended_at + NEXT_RUN_WAIT else report_deadline(spec, due)
