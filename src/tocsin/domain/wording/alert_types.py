"""The words for each type of alert, and for the reasons why an incident closes."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from tocsin.domain.alerts.incident import AlertType, Closing
from tocsin.domain.instant import Millis
from tocsin.domain.wording.phrases import At, Phrase, insert_time


@dataclass(frozen=True, kw_only=True, slots=True)
class AlertWords:
    """What has happened to a job or monitor. A component's problem has a title instead."""

    label: str
    """For titles and lists: "Failed: backup"."""
    predicate: str
    """For the headline, after one or more names: "backup is failing"."""
    since: str
    """With the time at which it began."""
    streak: str = ""
    """Replaces ``since`` after several in a row, if they are counted."""
    reason: str = ""
    """Stands beside the health, if ``label`` would not be clear there."""
    event: str = ""
    """Stands in a monitor's history, if ``label`` would not be clear there."""
    hint: str | None = None
    """What to check, for an alert that has no hint of its own."""


ALERT_WORDS: Final[Mapping[str, AlertWords]] = {
    AlertType.FAILED: AlertWords(
        label="failed",
        predicate="{be} failing",
        since="failed {}",
        streak="failing since {}, {count} in a row",
        reason="the last run failed",
        event="a run failed",
    ),
    AlertType.MISSED: AlertWords(
        label="missed",
        predicate="missed a run",
        since="missed the run of {}",
        streak="missing since {}, {count} runs in a row",
        reason="missed a run",
        event="a run was missed",
    ),
    AlertType.LATE: AlertWords(label="late", predicate="{be} late", since="late since {}"),
    AlertType.OVERRUN: AlertWords(
        label="running too long",
        predicate="{be} running too long",
        since="running too long since {}",
        event="a run took too long",
    ),
    AlertType.STALE: AlertWords(
        label="no heartbeat",
        predicate="stopped sending heartbeats",
        since="heartbeat overdue since {}",
        event="heartbeats stopped",
        hint="A run has started, and then stopped reporting. Check whether its process has died or "
        "hangs.",
    ),
    AlertType.NEVER_REPORTED: AlertWords(
        label="never reported",
        predicate="never reported",
        since="never reported, expected since {}",
        hint="This monitor is new, so its setup may be unfinished. Check that the job runs at that "
        "time, and that it reports to Tocsin. The monitor's page shows how.",
    ),
    AlertType.SILENT: AlertWords(
        label="no report while Tocsin was down",
        predicate="{have} not reported since an outage",
        since="no report since {}, after an outage of Tocsin",
    ),
    AlertType.UNPROVEN: AlertWords(
        label="no proven success",
        predicate="{have} no proven success",
        since="no proven success since {}",
    ),
    AlertType.UNAVAILABLE: AlertWords(
        label="not working", predicate="{be} down", since="not working since {}"
    ),
    AlertType.DEGRADED: AlertWords(
        label="too many runs fail",
        predicate="{be} failing too often",
        since="too many runs fail since {}",
    ),
}

_LONGER_THAN_USUAL = AlertWords(
    label="longer than usual",
    predicate="{be} taking longer than usual",
    since="no result since {}, when the run started",
)
"""An overrun whose limit Tocsin has only learned from earlier runs, so the run may be in order."""


class ClosingWords(NamedTuple):
    """Why an incident closed."""

    title: str
    """Begins a message: "Closed, paused: backup"."""
    label: str
    """Precedes the downtime: "closed on pause after 5m"."""


CLOSING_WORDS: Final[Mapping[Closing, ClosingWords]] = {
    Closing.RECOVERED: ClosingWords("Recovered", "recovered"),
    Closing.BY_HAND: ClosingWords("Closed manually", "closed manually"),
    Closing.MARKED: ClosingWords("Marked as done", "marked as done"),
    Closing.DELETED: ClosingWords("Closed, deleted", "closed on deletion"),
    Closing.PAUSED: ClosingWords("Closed, paused", "closed on pause"),
    Closing.EXPIRED: ClosingWords("Closed, expired", "expired"),
    Closing.RESCHEDULED: ClosingWords("Closed, schedule changed", "closed on a schedule change"),
    Closing.CLOCK_RESET: ClosingWords("Closed, clock corrected", "closed on a clock correction"),
    Closing.ACCEPTED: ClosingWords(
        "Closed, unproven results accepted", "unproven results accepted"
    ),
    Closing.SUPERSEDED: ClosingWords(
        "Continued in a newer incident", "continued in a newer incident"
    ),
}

STOPPED_WORDS = ALERT_WORDS[AlertType.MISSED]
"""The words for a subject that has failed, and has missed every run since."""

NO_LONGER_CHECKED = ClosingWords("Closed, no longer checked", "no longer checked")
"""Replaces the words of ``Closing.PAUSED`` for a component, which nobody can pause."""


def get_alert_words(alert_type: str, *, is_longer_than_usual: bool = False) -> AlertWords:
    """Return the words of an alert type, which may be that of a newer server."""
    if is_longer_than_usual:
        return _LONGER_THAN_USUAL
    if words := ALERT_WORDS.get(alert_type):
        return words
    label = alert_type.replace("_", " ")
    return AlertWords(label=label, predicate="{be} down", since=f"{label} since {{}}")


def describe_problem(
    words: AlertWords, since: Millis, count: int = 1, missed_since: Millis | None = None
) -> Phrase:
    """Say since when a problem lasts: ``failing since Thu 01:30, 2 in a row``."""
    template = words.streak if count > 1 and words.streak else words.since
    problem = insert_time(template.replace("{count}", str(count)), since)
    return problem if missed_since is None else add_missed_runs(problem, missed_since)


def add_missed_runs(failure: Phrase, first_missed: Millis) -> Phrase:
    """Put before a failure's description that the runs after it were missed."""
    return ("missed every run since ", At(first_missed), "; before that, ", *failure)
