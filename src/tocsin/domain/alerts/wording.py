"""The words and times that alerts, the daily summary and the command line share."""

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import Millis, parse_instant

ALERT_LABELS: Final[Mapping[str, str]] = {
    AlertType.FAILED: "failed",
    AlertType.MISSED: "missed",
    AlertType.LATE: "late",
    AlertType.OVERRUN: "running too long",
    AlertType.STALE: "no heartbeat",
    AlertType.NEVER_REPORTED: "never reported",
    AlertType.SILENT: "no report while Tocsin was down",
    AlertType.UNPROVEN: "no proven success",
    AlertType.UNAVAILABLE: "not working",
    AlertType.DEGRADED: "too many runs fail",
}
"""What has happened to a job or monitor. A component's problem has a title instead."""

_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)")


def label_alert_type(alert_type: str) -> str:
    """Return the label of an alert type, which may be that of a newer server."""
    return ALERT_LABELS.get(alert_type, alert_type.replace("_", " "))


def add_missed_runs(failure: str, first_missed: str) -> str:
    """Put before a failure's description that the runs after it were missed."""
    return f"missed every run since {first_missed}; before that, {failure}"


def choose_timezone(own_zones: Iterable[str | None]) -> str | None:
    """Return the zone of an incident's times: that of its subjects, unless they have several."""
    zones = set(filter(None, own_zones))
    return zones.pop() if len(zones) == 1 else None


def localize_times(cause: str, format_time: Callable[[Millis], str]) -> str:
    """Format the RFC 3339 times in Tocsin's own sentences. An error after a colon stays as is."""

    def localize(match: re.Match[str]) -> str:
        try:
            return format_time(parse_instant(match[0]))
        except ValueError:  # A name that only looks like a time must not prevent the alert.
            return match[0]

    own, colon, quoted = cause.partition(": ")
    return _TIMESTAMP.sub(localize, own) + colon + quoted
