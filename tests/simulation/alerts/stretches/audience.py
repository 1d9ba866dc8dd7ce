"""Who hears, and when again: the oracle's checks of routing, escalation and reminders.

| Violation | What happened |
|---|---|
| wrong-audience | A channel was alerted about a subject that is not routed to it |
| no-escalation, no-reminder | A failure that nobody had acknowledged stayed quiet |
| early-escalation | An incident escalated before any of its problems was old enough |
| false-again | A message says "again" about subjects that had never recovered |
"""

from math import inf

from tests.simulation.alerts.stretches.inbox import Inbox
from tests.simulation.alerts.stretches.promise import SECOND_CHANCE
from tests.simulation.alerts.stretches.record import Kind, Result, format_time
from tests.support.stories.clock import MINUTE


def check_audience(record, ledger, checked):
    """Yield the kind and text of each violation, and count the checks in ``checked``."""
    escalated = set()
    for message in record.messages:
        if message.kind == Kind.ALERT and message.down:
            yield from _check_routing(record, message, checked)
            yield from _check_title(ledger, message, checked)
            if message.channel.endswith("-lead") and message.incident not in escalated:
                escalated.add(message.incident)
                yield from _check_age(record, ledger, message, checked)
    for stretches in ledger.stretches.values():
        for stretch in stretches:
            yield from _check_timers(record, stretch, checked)


def _check_routing(record, message, checked):
    checked["wrong-audience"] += 1
    for name in sorted(message.down):
        subject = record.subjects[name]
        if message.channel not in (*subject.channels, subject.rule.escalate_to):
            yield "wrong-audience", f"{name} is routed to {subject.channels}, but {message}"


def _check_title(ledger, message, checked):
    if message.title.startswith("Down again"):
        checked["false-again"] += 1
        stretches = [stretch for name in message.names for stretch in ledger.stretches[name]]
        if not any(stretch.end <= message.at for stretch in stretches):
            yield "false-again", str(message)


def _check_age(record, ledger, message, checked):
    """A child's own failure is a new problem, however long its run had waited before."""
    checked["early-escalation"] += 1
    for name in message.names:
        subject = record.subjects[name]
        for stretch in ledger.stretches[name]:
            failure = _find_failure(stretch)
            has_waited = stretch.runs[0].result == Result.BLOCKED
            is_new = has_waited and failure and failure.at <= message.at
            began = failure.at if is_new else stretch.runs[0].scheduled
            if began + (subject.rule.escalate_after or inf) <= message.at + 1:
                return
    yield "early-escalation", str(message)


def _find_failure(stretch):
    return next((run for run in stretch.runs if run.result == Result.FAILED), None)


def _check_timers(record, stretch, checked):
    """Both timers run from the first alert about a failure, until a person responds to that."""
    subject, failure = stretch.subject, _find_failure(stretch)
    email, rule = subject.channels[0], subject.rule
    # The earlier alert about a missed or lost run has started the timers already.
    if failure is None or {run.result for run in stretch.runs if run.at < failure.at} - {
        Result.BLOCKED
    }:
        return
    if (first := _find_alert(record, email, subject.name, failure.at - 1)) is None:
        return
    timers = [
        ("no-escalation", rule.escalate_to, rule.escalate_after, failure.at - 1),
        ("no-reminder", email, rule.remind, first.at),
    ]
    for kind, channel, delay, since in timers:
        if delay is None:
            continue
        # An escalation restarts the clock of reminders, and is itself sent to the lead alone.
        due = first.at + delay + (rule.escalate_after or 0) * (kind == "no-reminder")
        # During its second chance, an alert about another subject may only have listed it.
        due += SECOND_CHANCE * (subject.is_latest and first.at < failure.at + SECOND_CHANCE)
        deadline = record.allow_for_jumps(due + 2 * MINUTE)
        if min(stretch.end, record.end) <= deadline or _is_handled(record, failure, deadline):
            continue
        checked[kind] += 1
        heard = _find_alert(record, channel, subject.name, since)
        if heard is None or heard.at > deadline:
            text = f"{stretch}: it failed at {format_time(failure.at)}, and {channel} heard nothing"
            yield kind, f"{text} by {format_time(deadline)}"


def _find_alert(record, channel, name, since):
    alerts = Inbox(record, channel).alerts
    return next((found for found in alerts if found.at > since and name in found.down), None)


def _is_handled(record, failure, until):
    """Whether a person has paused the subject, or acted on an incident with this failure."""
    incidents = {
        message.incident
        for message in record.messages
        if failure.name in message.down and message.at >= failure.at - 1
    }
    return record.find_next_pause(failure.name, failure.at) <= until or any(
        action.incident in incidents and failure.at - 1 <= action.at <= until
        if action.verb in ("acknowledge", "close")
        else action.verb == "silence" and action.at <= until and failure.at < action.until
        for action in record.actions
    )
