"""The entries of a host's timers."""

from __future__ import annotations

import pwd
import re
import shutil
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Any

from tocsin.standalone.cron.commands import find_monitor_names
from tocsin.standalone.cron.crontabs import is_packaged
from tocsin.standalone.timers import TimerSettings, convert_schedule, find_delays
from tocsin.standalone.timezone import system_timezone
from tocsin.standalone.units import RUN_PROPERTIES, show_units
from tocsin.standalone.watch.entries import MIN_RUN_LIMIT, Entry
from tocsin.standalone.watch.settings import Settings, matches

Unit = Mapping[str, str]

_PROPERTIES = (
    "Unit,FragmentPath,LoadState,ActiveState,UnitFileState,TimersCalendar,TimersMonotonic,"
    "AccuracyUSec,RandomizedDelayUSec,ConditionResult,ConditionTimestampMonotonic"
)
_REFUSED = frozenset({"bad-setting", "error"})
"""The load states of a unit whose file systemd cannot use."""


def read_timers(
    settings: Settings, schedules: dict[str, dict[str, Any]]
) -> Sequence[tuple[Entry, Unit]]:
    """Return each timer that is meant to run, with its service.

    ``schedules`` has the fields with which each timer's runs were last expected, and is updated.
    Systemd forgets the schedule of a timer that it refuses, and that must not excuse its runs.
    """
    listed = sorted(show_units(["*.timer"], _PROPERTIES).items())
    timers = {
        name: timer
        for name, timer in listed
        if _is_meant_to_run(timer, was_expected=name in schedules)
    }
    units = {name: timer["Unit"] or f"{name[:-6]}.service" for name, timer in timers.items()}
    services = show_units(set(units.values()), f"{RUN_PROPERTIES},ExecStart,LoadState")
    former, found = dict(schedules), []
    schedules.clear()
    for name, timer in timers.items():
        service, fields = services.get(units[name], {}), dict[str, Any]()
        if matches(settings.include, name) or not _is_from_package(timer["FragmentPath"]):
            fields = build_schedule_fields(timer, system_timezone())
            if timer["LoadState"] in _REFUSED:
                fields = former.get(name) or {"problem": _find_obstacle(timer)}
        if "schedule" in fields:
            schedules[name] = fields
        fields = {"description": _describe(timer, units[name], fields), **fields}
        excluded = _find_exclusion(units[name], service)
        is_stopped = timer["ActiveState"] != "active"
        entry = Entry(name, "systemd", fields, excluded, command=units[name], is_stopped=is_stopped)
        found.append((entry, service))
    return found


def list_user_timers() -> Iterator[Entry]:
    """Yield the timers that users have enabled, to say that they are not watched."""
    for user in pwd.getpwall():
        with suppress(OSError):
            wanted = Path(user.pw_dir, ".config/systemd/user").glob("*.wants/*.timer")
            for name in sorted({path.name for path in wanted}):
                yield Entry(name, f"systemd of {user.pw_name}", excluded="it is a user's timer")


def build_schedule_fields(timer: Unit, zone: str | None) -> dict[str, Any]:
    """Return the fields that say when a timer's runs are expected."""
    settings = _to_unit_settings(timer)
    with suppress(ValueError):  # With a delay of "infinity", no run is ever late.
        if schedule := convert_schedule(settings, zone, lambda ms: f"{max(1, ms // 1_000)}s"):
            max_wait = f"{sum(find_delays(settings))}ms"
            return {"schedule": schedule, "max_wait": max_wait, "max_duration": MIN_RUN_LIMIT}
    return {}


def format_schedule(schedule: Mapping[str, str]) -> str:
    """Return the schedule of a line or a timer as one line of text."""
    text = schedule.get("cron") or schedule.get("oncalendar") or f"every {schedule['every']}"
    return text.replace("\n", ", ")


def _describe(timer: Unit, service: str, fields: Mapping[str, Any]) -> str:
    place = timer["FragmentPath"] or timer["Id"]
    if "schedule" in fields:
        place += f', schedule "{format_schedule(fields["schedule"])}"'
    return f"{place}; {_find_obstacle(timer) or f'see journalctl -u {service}'}"


def _find_obstacle(timer: Unit) -> str:
    """Return why a timer cannot start its service, if it cannot."""
    if timer["LoadState"] in _REFUSED:
        return f"systemd refuses the timer; see systemd-analyze verify {timer['Id']}"
    if timer["ActiveState"] == "active":
        return ""
    state = "a condition of the timer is false" if _is_unwanted(timer) else "the timer is stopped"
    return f"{state}; see systemctl status {timer['Id']}"


def _find_exclusion(name: str, service: Unit) -> str:
    if not (name.endswith(".service") and service) or service["LoadState"] == "masked":
        return "it starts no service"
    return "it reports through tocsin exec" if find_monitor_names(service["ExecStart"]) else ""


@lru_cache(maxsize=1_000)
def _is_from_package(path: str) -> bool:
    """Whether a timer is the distribution's, and not the administrator's.

    One in ``/etc`` is always the administrator's, even if their own package installs it there.
    """
    if not path.startswith(("/usr/lib/", "/lib/")):
        return False
    if not (shutil.which("dpkg-query") or shutil.which("rpm")):
        return True
    # Both directories are the same, but dpkg knows a file only by the path that its package uses.
    short = path.removeprefix("/usr")
    return is_packaged(Path(short)) or is_packaged(Path(f"/usr{short}"))


def _to_unit_settings(timer: Unit) -> TimerSettings:
    """Convert what ``systemctl show`` prints to the settings of a unit file."""
    triggers = f"{timer['TimersCalendar']}\n{timer['TimersMonotonic']}"
    delays = [(name, timer[name]) for name in ("AccuracyUSec", "RandomizedDelayUSec")]
    settings: dict[str, list[str]] = {}
    for name, value in (*re.findall(r"(?m)^\{ (On\w+)=(.*?) ;", triggers), *delays):
        settings.setdefault(name.replace("USec", "Sec"), []).append(value or "0")
    return settings


def _is_meant_to_run(timer: Unit, *, was_expected: bool) -> bool:
    """One that is enabled but stopped misses its runs, unless its condition was never true."""
    if timer["ActiveState"] == "active":
        return timer["UnitFileState"] != "transient"
    return timer["UnitFileState"] == "enabled" and (was_expected or not _is_unwanted(timer))


def _is_unwanted(timer: Unit) -> bool:
    return timer["ConditionResult"] == "no" and timer["ConditionTimestampMonotonic"] != "0"
