"""The entries of a host's system timers."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.timespans import read_timespan
from tocsin.standalone.timezone import lacks_timezone, system_timezone
from tocsin.standalone.units import RUN_PROPERTIES, show_units
from tocsin.standalone.watch.entries import MIN_RUN_LIMIT, Entry
from tocsin.standalone.watch.settings import Settings, matches

Unit = Mapping[str, str]

_PROPERTIES = (
    "Unit,FragmentPath,ActiveState,UnitFileState,TimersCalendar,TimersMonotonic,AccuracyUSec,"
    "RandomizedDelayUSec,ConditionResult,ConditionTimestampMonotonic"
)
_HOUR = 3_600_000


def read_timers(settings: Settings) -> Iterator[tuple[Entry, Unit]]:
    """Yield each timer that is meant to run, with its service."""
    timers = list(filter(_is_meant_to_run, show_units(["*.timer"], _PROPERTIES).values()))
    services = show_units({timer["Unit"] for timer in timers}, f"{RUN_PROPERTIES},ExecStart")
    for timer in sorted(timers, key=lambda timer: timer["Id"]):
        name, service, excluded = timer["Id"], services.get(timer["Unit"], {}), ""
        if not service.get("Type"):
            excluded = "it starts no service"
        elif find_monitor_names(service["ExecStart"]):
            excluded = "it reports through tocsin exec"
        fields: dict[str, Any] = {"description": f"See: journalctl -u {timer['Unit']}"}
        is_packaged = timer["FragmentPath"].startswith(("/usr/lib/", "/lib/"))
        if not is_packaged or matches(settings.include, name):
            fields |= convert_schedule(timer, system_timezone())
        yield Entry(name, "systemd", fields, excluded, command=timer["Unit"]), service


def convert_schedule(timer: Unit, zone: str | None) -> dict[str, Any]:
    """Return the fields that say when a timer's runs are expected."""
    spans = {
        name: read_timespan(span) or 0
        for name, span in re.findall(r"(?m)^\{ On(\w+?)U?Sec=(.*?) ;", timer["TimersMonotonic"])
    }
    late = sum(read_timespan(timer[name]) or 0 for name in ("AccuracyUSec", "RandomizedDelayUSec"))
    if calendar := re.findall(r"(?m)^\{ OnCalendar=(.*?) ;", timer["TimersCalendar"]):
        schedule = {"oncalendar": "\n".join(calendar)}
        if zone and any(map(lacks_timezone, calendar)):
            schedule["timezone"] = zone
    elif interval := spans.get("UnitActive") or spans.get("UnitInactive"):
        schedule = {"every": f"{max(1, interval // 1_000)}s"}
        # A reboot begins the count anew, and one that counts from a run's end adds its length.
        late += max(spans.get(name, 0) for name in ("Boot", "Startup", "Active"))
        late += 0 if "UnitActive" in spans else _HOUR
    else:
        return {}
    return {"schedule": schedule, "max_wait": f"{late}ms", "max_duration": MIN_RUN_LIMIT}


def _is_meant_to_run(timer: Unit) -> bool:
    """One that is enabled but stopped misses its runs."""
    if timer["ActiveState"] == "active":
        return timer["UnitFileState"] != "transient"
    is_unwanted = timer["ConditionResult"] == "no" and timer["ConditionTimestampMonotonic"] != "0"
    return timer["UnitFileState"] == "enabled" and not is_unwanted
