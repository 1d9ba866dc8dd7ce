"""Which emails somebody needed. It imports nothing from Tocsin, and relies on no title."""

import re
from collections import Counter
from dataclasses import dataclass
from itertools import pairwise

from tests.simulation.alerts.month.record import Email, format_time

MAX_AVOIDABLE = 6

DELIVERY = 60
"""Seconds that a message may take once its reason is certain."""

LOSSES = {"A deploy kills a task with check-ins", "A reboot loses a check-in"}
TWENTY_RUNS = 9 * 24 * 3_600
"""The longest time that twenty runs of ``sync-carts``, whose runs deploys kill, can take."""

NEEDED, UNCOUNTED, AVOIDABLE = "needed", "not counted", "avoidable"


@dataclass(frozen=True)
class Judged:
    email: Email
    verdict: str
    cause: str
    is_critical: bool = False


def _find_names(record, email):
    text = f"{email.subject}\n{email.text}"
    return {name for name in record.names if re.search(rf"(?<![\w-]){name}(?![\w-])", text)}


def _is_critical(record, email):
    """Whether the webhook last called the email's incident critical. A summary links to none."""
    for number in map(int, re.findall(r"/incidents/(\d+)", email.text)):
        severities = [
            incident["severity"]
            for at, body in record.webhooks
            for incident in body["data"].get("digest") or [body["data"].get("incident")]
            if incident and incident["number"] == number and at <= email.at + DELIVERY
        ]
        assert severities, f"the webhook has not heard of incident {number}"
        if severities[-1] == "critical":
            return True
    return False


def _warns_of_lost_runs(record, email):
    """Whether it is about a task with check-ins of which two runs in twenty have had no result."""
    losses = [
        event.at for event in record.events if event.cause in LOSSES and event.name in email.subject
    ]
    return any(
        second - first < TWENTY_RUNS and second <= email.at < second + TWENTY_RUNS
        for first, second in pairwise(losses)
    )


def _judge(record, email):
    names = _find_names(record, email)
    for failure in record.failures:
        if failure.name in names and failure.began_at <= email.at <= failure.ended_at + DELIVERY:
            return Judged(email, NEEDED, failure.cause)
    if names and names <= record.unreliable:
        return Judged(email, UNCOUNTED, "Laptop, development machine, flaky cron job")
    if not names and _warns_of_lost_runs(record, email) and not _is_critical(record, email):
        return Judged(email, NEEDED, "Two of twenty runs are lost")
    # The cause only labels the message: the last event that touched what it names, or anything.
    earlier = [event for event in record.events if event.at <= email.at]
    related = [event for event in earlier if event.name in names or not names]
    cause = related[-1].cause if related else "No known cause"
    return Judged(email, AVOIDABLE, cause, _is_critical(record, email))


def judge(record):
    return [_judge(record, email) for email in record.emails]


def list_violations(record):
    judged, violations = judge(record), []
    avoidable = [message for message in judged if message.verdict == AVOIDABLE]
    if len(avoidable) > MAX_AVOIDABLE:
        violations.append(f"{len(avoidable)} messages were avoidable; {MAX_AVOIDABLE} may be")
    if critical := sum(message.is_critical for message in avoidable):
        violations.append(f"{critical} avoidable messages were critical")
    for failure in record.failures:
        limit = failure.certain_at + DELIVERY
        if not any(
            failure.began_at <= email.at <= limit and failure.name in _find_names(record, email)
            for email in record.emails
        ):
            violations.append(f"{failure.name} was not announced by {format_time(limit)}")
    return violations


def format_avoidable(record):
    """List the avoidable messages, grouped by cause."""
    groups = {}
    for message in judge(record):
        if message.verdict == AVOIDABLE:
            email, mark = message.email, " (critical)" * message.is_critical
            line = f"  {format_time(email.at)}  {email.subject}{mark}"
            groups.setdefault(message.cause, []).append(line)
    return "\n".join(
        "\n".join([f"{cause}: {len(lines)}", *lines]) for cause, lines in groups.items()
    )


def format_table(record):
    """Count the messages by cause."""
    judged = judge(record)
    rows = [("Cause", "Messages", "Critical", "Class")]
    for verdict in (NEEDED, AVOIDABLE, UNCOUNTED):
        messages = [message for message in judged if message.verdict == verdict]
        critical = Counter(message.cause for message in messages if message.is_critical)
        causes = Counter(message.cause for message in messages)
        rows += [(cause, count, critical[cause] or "", verdict) for cause, count in causes.items()]
    totals = Counter(message.verdict for message in judged)
    rows.append(("Total", len(judged), "", ", ".join(f"{n} {kind}" for kind, n in totals.items())))
    return "\n".join("{:<46}{:>8}{:>10}  {}".format(*row) for row in rows)
