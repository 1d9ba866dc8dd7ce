"""The schedule that a self-registered program sends, and the fields that had no effect.

Clients rely on any field being accepted, so such fields are named instead of being rejected.
"""

import sys
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.schedule import parse_schedule
from tocsin.services.monitors.definitions import find_differing_fields
from tocsin.services.monitors.lenient_parsing import coerce_text


def extract_schedule(fields: Mapping[str, Any], now: Millis) -> tuple[str, dict[str, Any]] | None:
    """Return the name of the field that holds a schedule, and that schedule with its time zone."""
    zone = fields.get("timezone") or None
    for name in ("schedule", "cron_expression", "cron"):
        value = fields.get(name)
        if isinstance(value, dict):
            if zone and not value.get("timezone"):
                with suppress(InvalidInput):  # Version 0.1 accepted any zone beside an object.
                    parse_schedule({**value, "timezone": zone}, now=now)
                    return name, {**value, "timezone": zone}
            return name, value
        if isinstance(value, str) and value.strip():
            return name, {"cron": value, "timezone": zone}
    return None


def find_ignored_fields(
    fields: Mapping[str, Any], monitor: Monitor, now: Millis, *, reported: Collection[str] = ()
) -> tuple[str, ...]:
    """Return the names of the fields that are neither ``reported`` nor true of the monitor."""
    spec = monitor.spec
    stored = {
        "scheduler_id": monitor.scheduler_id,
        "service_name": spec.metadata.get("service_name"),
        "job_name": spec.metadata.get("job_name"),
        "owner_email": spec.owner,
        "alert_user_id": spec.mention,
    }
    applied = {
        name for name in stored if coerce_text(fields.get(name), sys.maxsize) == stored[name]
    }
    applied.update(reported)
    if found := extract_schedule(fields, now):
        source, schedule = found
        if not find_differing_fields(monitor, {"schedule": schedule}, now):
            applied.add(source)
            if schedule.get("timezone") == fields.get("timezone"):
                applied.add("timezone")
    return tuple(name for name in sorted(fields.keys() - applied) if fields[name] is not None)
