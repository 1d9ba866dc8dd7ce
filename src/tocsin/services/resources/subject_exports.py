"""What the exports of jobs and of monitors have in common."""

from collections.abc import Mapping
from typing import Any

from tocsin.domain.schedule import Schedule


def describe_passed_time(schedule: Schedule | None, now: int) -> str | None:
    """Return why an export omits a subject whose only time has passed, if that is so."""
    passed = schedule is not None and schedule.at is not None and schedule.at < now
    return "is left out: its only scheduled time has passed" if passed else None


def build_export(fields: Mapping[str, Any], *, paused: bool) -> dict[str, Any]:
    """Omit empty fields, except ``channels``, whose default is not empty."""
    return ({"status": "paused"} if paused else {}) | {
        name: value
        for name, value in fields.items()
        if name == "channels" or value not in ("", [], {})
    }
