"""The entries of a host's system timers."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.timers import TimerSettings, convert_schedule, find_delays
from tocsin.standalone.timezone import system_timezone
from tocsin.standalone.units import RUN_PROPERTIES, show_units
from tocsin.standalone.watch.entries import MIN_RUN_LIMIT, Entry
from tocsin.standalone.watch.settings import Settings, matches

Unit = Mapping[str, str]

_PROPERTIES = (
    "Unit,FragmentPath,ActiveState,UnitFileState,TimersCalendar,TimersMonotonic,AccuracyUSec,"
    "RandomizedDelayUSec,ConditionResult,ConditionTimestampMonotonic"
)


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
            fields |= build_schedule_fields(timer, system_timezone())
        yield Entry(name, "systemd", fields, excluded, command=timer["Unit"]), service


def build_schedule_fields(timer: Unit, zone: str | None) -> dict[str, Any]:
    """Return the fields that say when a timer's runs are expected."""
    settings = _to_unit_settings(timer)
    with suppress(ValueError):  # With a delay of "infinity", no run is ever late.
        if schedule := convert_schedule(settings, zone, lambda ms: f"{max(1, ms // 1_000)}s"):
            max_wait = f"{sum(find_delays(settings))}ms"
            return {"schedule": schedule, "max_wait": max_wait, "max_duration": MIN_RUN_LIMIT}
    return {}


def _to_unit_settings(timer: Unit) -> TimerSettings:
    """Convert what ``systemctl show`` prints to the settings of a unit file."""
    triggers = f"{timer['TimersCalendar']}\n{timer['TimersMonotonic']}"
    delays = [(name, timer[name]) for name in ("AccuracyUSec", "RandomizedDelayUSec")]
    settings: dict[str, list[str]] = {}
    for name, value in (*re.findall(r"(?m)^\{ (On\w+)=(.*?) ;", triggers), *delays):
        settings.setdefault(name.replace("USec", "Sec"), []).append(value or "0")
    return settings


def _is_meant_to_run(timer: Unit) -> bool:
    """One that is enabled but stopped misses its runs."""
    if timer["ActiveState"] == "active":
        return timer["UnitFileState"] != "transient"
    is_unwanted = timer["ConditionResult"] == "no" and timer["ConditionTimestampMonotonic"] != "0"
    return timer["UnitFileState"] == "enabled" and not is_unwanted
