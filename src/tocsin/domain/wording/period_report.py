"""The words of the period report."""

from collections.abc import Mapping

from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.domain.period_report.model import Counts, Note, Row, Tally, Why
from tocsin.domain.period_report.summary import Event, EventKind, Report
from tocsin.domain.periods.state import Cause
from tocsin.domain.wording.phrases import count_noun, list_names
from tocsin.domain.wording.runs import RUN_WORDS, round_duration

MAX_NAMED = 3

WHY_WORDS: Mapping[str, str] = {
    **{reason: words.text for reason, words in RUN_WORDS.items()},
    Note.OUTAGE: "outage",
    Note.LATE: "late",
    Note.REPAIRED: "repaired",
    Note.OVERDUE: "overdue, and no node has started it",
    Reason.PAUSED: "paused",
    Reason.REQUESTED: "skipped by a user",
    Reason.RESTORED: "no record since a restore",
    Cause.RUNNING: "running",
    Cause.WAITING: "waits for its parents",
    Cause.BLOCKED: "waits for a parent's undone work",
    Cause.EXPECTED: "no report yet",
    Cause.SUCCEEDED: "succeeded",
    Cause.WINDOW: "left to a later run's window",
    Cause.STANDBY: "left to a standby",
    Cause.UNCONFIRMED: "unconfirmed",
    Cause.FAILED: "failed",
    Cause.MISSED: "no report",
    Cause.CANCELLED: "cancelled",
    Cause.HISTORY_EXPIRED: "no record, since its history has expired",
    Cause.SCHEDULE_CHANGED: "it had another schedule",
    Cause.BEFORE_CREATION: "before its creation",
    Cause.NOT_STARTED: "its first parent has not succeeded",
    Cause.NO_RUN: "no record of a run",
    Cause.PAUSED_BY_RULE: "paused by an alert rule",
    Cause.MARKED: "marked by a user",
    Cause.EXTRA_RUN: "a run by hand may have done it",
    Cause.BACKFILL_CANCELLED: "its repair was cancelled",
    Cause.MOVED: "an edit moved it",
}
"""By the ``kind`` of a ``Why``."""


def describe_why(why: Why, tally: Tally, event: Event | None) -> str:
    """Give a row's reason in a few words, which follow the time of its first period."""
    words, detail = WHY_WORDS[why.kind], tally.example.detail
    if why.kind in {Cause.FAILED, Cause.UNCONFIRMED}:
        return f"{words}: {detail}" if detail else words
    if event is None:
        is_own = why.kind in {Note.LATE, Cause.RUNNING, Reason.NOT_NEEDED}
        return detail if detail and is_own else words
    cause = WHY_WORDS[Reason.RESTORED if event.kind is EventKind.RESTORE else Note.OUTAGE]
    if event.kind is EventKind.PAUSE:
        cause = WHY_WORDS[Cause.PAUSED_BY_RULE if event.by_rule else Reason.PAUSED]
        cause += f': "{event.note}"' if event.note else ""
    return cause if why.kind in {Note.OUTAGE, Reason.PAUSED} else f"{cause}, then {words}"


def name_row(row: Row) -> str:
    """Return the name of a row's job or monitor, or what its one-off jobs have in common."""
    if isinstance(row.subject, Job) and row.subject.status is JobStatus.DELETED:
        return f"{row.name} (deleted)"
    if row.subject is not None:
        return row.name
    return f"one-off: {row.name}" if row.name else "one-off jobs"


def name_subjects(event: Event) -> str:
    """Name the first jobs and monitors that an event has affected."""
    names = sorted({name for own in event.tallies for name in own.names or [own.subject.name]})
    return list_names(names[:MAX_NAMED], len(names[MAX_NAMED:])) if names else ""


def describe_counts(counts: Counts) -> str:
    """Say what did not go as planned, as in ``8 runs not done, 3 late``; empty if all did."""
    parts = [
        (counts.not_done, "not done"),
        (counts.check, "to check"),
        (counts.skipped, "skipped"),
        (counts.late, "late"),
        (counts.in_progress - counts.just_due, "still in progress"),
    ]
    found = [(number, words) for number, words in parts if number]
    return ", ".join(
        f"{f'{number:,}' if position else count_noun(number, 'run')} {words}"
        for position, (number, words) in enumerate(found)
    )


def describe_trouble(report: Report) -> str | None:
    """Say in one clause what went wrong, if anything did. What a person has skipped did not."""
    totals, parts = report.totals, []
    outages = [event for event in report.events if event.kind is not EventKind.PAUSE]
    if down := sum(
        min(own.until or 0, report.until) - max(own.since, report.since) for own in outages
    ):
        parts.append(f"Tocsin was down for {round_duration(down)}")
    tallies = (pair for row in report.rows for pair in row.tallies.items())
    overdue = sum(tally.counts.due for why, tally in tallies if why.kind is Note.OVERDUE)
    stops = (event for event in report.events if event.kind is not EventKind.RESTORE)
    unstarted = sum(
        own.counts.check for event in stops for own in event.tallies if isinstance(own.subject, Job)
    )
    least = "at least " if report.is_partial else ""
    for number, one, many in (
        (totals.not_done, "was not done", "were not done"),
        (unstarted, "did not start", "did not start"),
        (totals.check - totals.no_record - unstarted, "needs a check", "need a check"),
        (overdue, "is overdue", "are overdue"),
        (totals.late, "was late", "were late"),
    ):
        if number:
            parts.append(f"{least}{count_noun(number, 'run')} {one if number == 1 else many}")
    if silent := sum(bool(row.down) and not row.tallies for row in report.rows):
        parts.append(f"{count_noun(silent, 'monitor')} {'was' if silent == 1 else 'were'} down")
    return list_names(parts, 0) if parts else None
