"""Defaults for all the jobs that a program declares."""

import sys
from typing import Any, Final

from tocsin.client.definitions import JobFields, job_of

LOCAL_ZONE: Final = "local"

APSCHEDULER_DEFAULTS: Final[JobFields] = {
    "retry": {"max_attempts": 1},
    "delivery": "at_most_once",
    "overlap": "skip",
    "misfire": {"policy": "skip"},
    "timeout": "1h",
    "timezone": LOCAL_ZONE,
}
"""For ``Node(defaults=…)``: nothing is repeated, overlaps or catches up, and times are local."""

_ALLOWED = (
    *("timezone", "timeout", "retry", "delivery", "overlap", "misfire", "pool", "tags", "owner"),
    *("links", "notify_output", "retention", "success_retention", "track", "metadata"),
)


def read_defaults(defaults: JobFields) -> dict[str, Any]:
    """Convert defaults to a part of a definition; raises ``TypeError`` for an unsuitable field."""
    for name in defaults:
        if name not in _ALLOWED:
            raise TypeError(f"{name} cannot be a default; defaults takes {', '.join(_ALLOWED)}")
    return job_of(defaults)


def apply_defaults(job: dict[str, Any], defaults: dict[str, Any]) -> dict[str, Any]:
    """Return a definition with defaults for what it omits, also within ``retry`` and the like."""
    merged = defaults | job
    for name, default in defaults.items():
        if isinstance(default, dict) and isinstance(merged[name], dict):
            merged[name] = default | merged[name]
    if "schedule" not in job:  # It follows its parent's.
        merged.pop("schedule", None)
    elif merged["schedule"].get("timezone") == LOCAL_ZONE:
        merged["schedule"]["timezone"] = _local_zone()
    return merged


def _local_zone() -> str:
    django = sys.modules.get("django.conf")
    if django is not None and django.settings.configured and django.settings.TIME_ZONE:
        return str(django.settings.TIME_ZONE)
    from tzlocal import get_localzone_name

    return get_localzone_name() or "UTC"
