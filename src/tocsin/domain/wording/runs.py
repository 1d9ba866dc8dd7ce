"""The words for why a run did not take place, ended without a result, or waits for a retry."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from tocsin.domain.duration import format_duration
from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import MINUTE, SECOND, Millis
from tocsin.domain.monitors.state import Outage


class RunWords(NamedTuple):
    """A reason, as a label for lists and as a clause that follows "Skipped: "."""

    label: str
    text: str


RUN_WORDS: Final[Mapping[str, RunWords]] = {
    Reason.MISFIRE: RunWords("too late", "the scheduled time was noticed too late"),
    Reason.OVERLAP: RunWords("still running", "the previous run was still in progress"),
    Reason.QUEUE_FULL: RunWords("queue full", "the queue was full"),
    Reason.PAUSED: RunWords("job paused", "the job was paused"),
    Reason.DELETED: RunWords("job deleted", "the job was deleted"),
    Reason.RETIRED: RunWords("job retired", "the job was no longer declared"),
    Reason.CHANGED: RunWords("job changed", "the job was changed"),
    Reason.REPLACED: RunWords("replaced", "a newer run replaced it"),
    Reason.REQUESTED: RunWords("by user", "requested by a user"),
    Reason.PURGED: RunWords("purged", "a user purged the backlog of its pool"),
    Reason.EXPIRED: RunWords("expired", "it waited too long for its pool"),
    Reason.LOST: RunWords("node lost", "the node was lost during the call"),
    Reason.UPSTREAM: RunWords("no result from parents", "its parents did not succeed in time"),
    Reason.PARENT_SKIPPED: RunWords("parent skipped", "a parent skipped this time"),
    Reason.NOT_NEEDED: RunWords("not needed", "the monitor did not miss this run"),
    Reason.SUPERSEDED: RunWords(
        "superseded", "a user marked its work, or started another run for it"
    ),
    Reason.RESTORED: RunWords(
        "lost in a restore", "Tocsin was restored from a backup, after which this may have run"
    ),
    Reason.UNKNOWN_OUTCOME: RunWords("held back", "the failed run may have done its work"),
}


def round_duration(duration: Millis) -> str:
    """Format a duration to the minute, or to the second if it is shorter."""
    unit = MINUTE if duration >= MINUTE else SECOND
    return format_duration(max(unit, round(duration / unit) * unit))


def describe_outage(outage: Outage) -> str:
    """Give an outage as the reason why a run did not start when it was due."""
    return f"Tocsin was down for {round_duration(outage.end - outage.start)} at this time"


def describe_next_attempt(number: int, limit: int | None) -> str:
    """Name a retry. After a crash or an edit of the job, its number can exceed the limit."""
    return f"attempt {number} of {limit}" if limit and number <= limit else f"attempt {number}"


_HANDLER_SKIPS: Final[Mapping[str, str]] = {
    Reason.PAUSED: "it was paused",
    Reason.DELETED: "it no longer exists",
    Reason.CHANGED: "one of its parameters had no valid value",
    Reason.REQUESTED: "a user had cancelled it",
}


def describe_handler_skip(reason: str) -> str:
    """Say why a failed run's handler did not start."""
    words = RUN_WORDS.get(reason)
    return _HANDLER_SKIPS.get(reason) or (words.text if words else reason)
