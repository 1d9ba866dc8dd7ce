"""Reads a check-in. Only its slug and its status must be valid, so that no mistake costs a run."""

import re
from contextlib import suppress
from typing import Any

from tocsin.domain.duration import MAX_DURATION
from tocsin.domain.errors import InvalidInput
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND, Millis
from tocsin.domain.monitors.check_ins import NAMED_UTC
from tocsin.domain.monitors.state import ReportStatus
from tocsin.domain.schedule import parse_schedule
from tocsin.domain.schedule.dialects import read_library_cron
from tocsin.domain.schedule.zone_hints import find_zone
from tocsin.domain.value import Value
from tocsin.services.monitors.json_reports import sanitize_text

_MAX_TEXT = 200
_MAX_CRON = 2_000
_MAX_THRESHOLD = 100
_WEEKDAYS = re.compile(r"(?i)([*?0-7]|sun|mon|tue|wed|thu|fri|sat)[\w#*,/-]*")
_PRODUCTION = frozenset({"", "prod", "production"})
_STATUSES = {
    "in_progress": ReportStatus.STARTED,
    "ok": ReportStatus.SUCCEEDED,
    "error": ReportStatus.FAILED,
}
_UNITS = {
    "second": SECOND,
    "minute": MINUTE,
    "hour": HOUR,
    "day": DAY,
    "week": 7 * DAY,
    "month": 31 * DAY,
    "year": 366 * DAY,
}


class CheckIn(Value, frozen=True, kw_only=True):
    """A task's start or result."""

    slug: str
    environment: str
    """Empty for production."""
    status: ReportStatus
    run: str
    duration: Millis | None
    config: dict[str, Any] | None
    """The monitor's settings, as they were sent."""


def read_check_in(data: object) -> CheckIn:
    """Read a check-in's JSON; raises ``InvalidInput``, which quotes nothing of it."""
    if not isinstance(data, dict) or not (slug := _read_text(data.get("monitor_slug"))):
        raise InvalidInput.of("monitor_slug", "must be the name of the task")
    status = _STATUSES.get(_read_text(data.get("status")).lower())
    if status is None:
        raise InvalidInput.of("status", "must be in_progress, ok or error")
    environment = _read_text(data.get("environment")).lower()
    run = _read_text(data.get("check_in_id"))[:100].replace("-", "").lower()
    config = data.get("monitor_config")
    return CheckIn(
        slug=slug,
        environment="" if environment in _PRODUCTION else environment,
        status=status,
        run=run if run.strip("0") else "",  # An id of zeros stands for the run in progress.
        duration=_read_amount(data.get("duration"), SECOND),
        config=config if config and isinstance(config, dict) else None,
    )


def build_definition(config: dict[str, Any], now: Millis) -> dict[str, Any]:
    """Return the monitor's fields for a check-in's settings."""
    # An SDK does not resend, so even a short restart of Tocsin can lose a check-in.
    definition: dict[str, Any] = {"outage_after": "10s"}
    if config.get("schedule") is not None:
        definition["schedule"] = _build_schedule(config)
        with suppress(InvalidInput):  # Saving the monitor finds this too, and says why.
            if (parse_schedule(definition["schedule"], now=now).shortest_gap() or HOUR) < HOUR:
                definition["misses"] = 2  # A deploy costs a frequent task one run.
    for field, name in ("grace", "checkin_margin"), ("longest_run", "max_runtime"):
        if limit := _read_amount(config.get(name), MINUTE):
            definition[field] = f"{limit}ms"
    if threshold := _read_amount(config.get("failure_issue_threshold"), 1):
        definition["failures"] = definition["misses"] = min(threshold, _MAX_THRESHOLD)
    return definition


def describe_refusal(config: dict[str, Any], now: Millis) -> str | None:
    """Quote a check-in's schedule with the reason, if it has one that cannot be read."""
    if (sent := config.get("schedule")) is None:
        return None
    try:
        parse_schedule(_build_schedule(config), now=now)
    except InvalidInput as error:
        parts = [sent.get("value"), sent.get("unit")] if isinstance(sent, dict) else [sent]
        text = " ".join(str(part) for part in (*parts, config.get("timezone")) if part is not None)
        return f"the application's schedule `{text[:80]}` is refused: {error}"
    return None


def _build_schedule(config: dict[str, Any]) -> dict[str, Any]:
    sent = (
        config["schedule"]
        if isinstance(config["schedule"], dict)
        else {"value": config["schedule"]}
    )
    if sent.get("type") == "interval":
        unit = _UNITS.get(_read_text(sent.get("unit")).lower().removesuffix("s"), 0)
        # The SDK for Sidekiq rounds an interval down to whole minutes, even to none.
        is_short = unit == MINUTE and sent.get("value") == 0
        return {"every": f"{MINUTE if is_short else _read_amount(sent.get('value'), unit) or 0}ms"}
    value, zone = sent.get("value"), _read_text(config.get("timezone") or sent.get("timezone"))
    fields = value[:_MAX_CRON].split() if isinstance(value, str) else []
    # The schedulers for Sidekiq write the zone after the expression, and their SDK takes any sixth
    # field for a zone.
    if len(fields) > 5 and find_zone(fields[-1]):
        zone = fields.pop()
    elif len(fields) == 5 and _WEEKDAYS.fullmatch(zone):
        fields, zone = [*fields, zone], ""
    timezone = NAMED_UTC if zone == "UTC" else find_zone(zone) or zone or "UTC"
    return {"cron": read_library_cron(" ".join(fields)), "timezone": timezone}


def _read_text(value: object) -> str:
    return sanitize_text(value.strip()[:_MAX_TEXT]) if isinstance(value, str) else ""


def _read_amount(value: object, unit: int) -> int | None:
    """Return a number, or the text of one, multiplied by ``unit``; ``None`` if out of range."""
    if isinstance(value, int | float | str):
        with suppress(ValueError, OverflowError):
            amount = round(float(value) * unit)
            return amount if 0 <= amount <= MAX_DURATION else None
    return None
