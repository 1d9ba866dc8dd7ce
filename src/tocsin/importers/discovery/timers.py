"""Derive a monitor for a systemd timer, and a unit override that runs it via ``tocsin exec``."""

import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial

from tocsin.domain.duration import format_duration
from tocsin.domain.monitors.due_times import default_grace
from tocsin.domain.schedule.parsing import parse_schedule
from tocsin.importers.discovery.results import (
    Machine,
    ScanResult,
    ScheduledCommand,
    validate_schedule,
)
from tocsin.importers.discovery.rewrite import find_monitor_name
from tocsin.importers.discovery.units import (
    Unit,
    get_last_value,
    is_setting_enabled,
    parse_success_statuses,
    parse_unit,
    reading_timespans,
)
from tocsin.importers.errors import SkippedEntry, Untranslatable
from tocsin.importers.names import NameAllocator
from tocsin.standalone.timers import convert_schedule, find_delays

_PREFIXES = "-:+!|"
_FOREGROUND_TYPES = frozenset({"", "simple", "exec", "oneshot", "idle"})
"""Service types whose process exits when the work is done."""

_NETWORK_SETTINGS = (
    "PrivateNetwork",
    "NetworkNamespacePath",
    "IPAddressDeny",
    "RestrictAddressFamilies",
)
_HOME_SETTINGS = ("ProtectHome", "DynamicUser")
_ROOT_SETTINGS = ("RootDirectory", "RootImage")


@dataclass(frozen=True, kw_only=True, slots=True)
class Timer:
    """A timer unit and its service."""

    unit: str
    """The name of the service that the timer starts."""
    title: str
    edit: str
    timer: str
    """The text of the timer's unit file, followed by its drop-ins."""
    service: str


def service_name(timer: str, stem: str) -> str:
    """Return the name of the service that a systemd timer starts."""
    return get_last_value(parse_unit(timer), "Unit") or f"{stem}.service"


def require_foreground_service(service: Unit) -> None:
    """Raise ``Untranslatable`` unless a service's process exits when its work is done."""
    if (kind := get_last_value(service, "Type")) not in _FOREGROUND_TYPES:
        raise Untranslatable(f"Type={kind} does not exit when its work is done")


def scan_timer(timer: Timer, names: NameAllocator, machine: Machine) -> ScanResult:
    """Return the command that a timer starts, or the reason why it cannot be monitored."""
    result = partial(ScanResult, title=timer.title, edit=timer.edit)
    try:
        command = _convert_timer(timer, names, machine)
    except Untranslatable as error:
        return result(found=(), skipped=(SkippedEntry(timer.unit, str(error)),), text="")
    return result(found=(command,), text=command.replacement or "")


def _convert_timer(timer: Timer, names: NameAllocator, machine: Machine) -> ScheduledCommand:
    service = parse_unit(timer.service)
    schedule, extra_fields, comment = _convert_timer_schedule(parse_unit(timer.timer), machine)
    commands = service.get("ExecStart", [])
    if len(commands) != 1:
        raise Untranslatable(
            f"it has {len(commands)} commands; put them into a script"
            if commands
            else "it starts no command"
        )
    require_foreground_service(service)
    name, replacement = find_monitor_name(commands[0]), None
    if name is None:
        name = names.allocate(timer.unit.partition(".")[0])
        replacement = _render_unit_override(
            commands[0], name, parse_success_statuses(service)[0], machine
        )
    return ScheduledCommand(
        name=name,
        location="",
        schedule=schedule,
        extra_fields=extra_fields,
        comment=comment,
        warnings=tuple(_find_unit_warnings(parse_unit(timer.timer), service)),
        user=get_last_value(service, "User") or ("" if "--user" in timer.edit else "root"),
        replacement=replacement,
    )


def _find_unit_warnings(timer: Unit, service: Unit) -> Iterator[str]:
    """Yield a warning for each systemd setting that can skip a run or block reports to Tocsin."""
    for name, values in {**timer, **service}.items():
        value = " ".join(values)
        if name.startswith(("Condition", "Assert", "ExecCondition")):
            yield (
                f"{name}={value} can skip a run, which the monitor counts as missed; raise "
                "`misses` if that is normal"
            )
        elif not is_setting_enabled(timer | service, name) or (
            name == "RestrictAddressFamilies" and ("AF_INET" in value) != value.startswith("~")
        ):
            continue
        elif name in _NETWORK_SETTINGS:
            yield f"{name}={value} can block the reports; allow the service to reach the server"
        elif name in _HOME_SETTINGS and value != "read-only":
            yield (
                f"{name}={value} hides the key of 'tocsin login'; set TOCSIN_KEY in an "
                "EnvironmentFile"
            )
        elif name in _ROOT_SETTINGS:
            yield f"{name}={value} must contain tocsin and its key"
    if others := parse_success_statuses(service)[1]:
        yield f"SuccessExitStatus={' '.join(others)} is not imported, so it counts as a failure"
    if get_last_value(service, "ExecStart").startswith("-"):
        yield "systemd ignores this command's failures (ExecStart=-), but the monitor reports them"


def _render_unit_override(start: str, name: str, success_codes: list[int], machine: Machine) -> str:
    command = start.lstrip(_PREFIXES)
    prefix = start.removesuffix(command)
    if command.startswith("@"):
        raise Untranslatable("its command overrides argv[0] with @")
    settings = f"Environment=TOCSIN_SERVER={machine.server}\n" if machine.server else ""
    codes = f" --success-codes {','.join(map(str, success_codes))}" if success_codes else ""
    begin = f"{prefix}{shlex.quote(machine.program)} exec --monitor {name}{codes} --"
    return f"[Service]\n{settings}ExecStart=\nExecStart={begin} {command}"


def _convert_timer_schedule(
    timer: Unit, machine: Machine
) -> tuple[dict[str, str] | None, dict[str, str], str]:
    """Convert a systemd timer to a schedule, extra monitor fields and a note for the user."""
    with reading_timespans():
        schedule = convert_schedule(timer, machine.zone, format_duration)
        if schedule is None:
            return None, {}, "it does not repeat, so only its failures count"
        delays = find_delays(timer)
    if delays.jitter:
        schedule["jitter"] = format_duration(delays.jitter)
    validate_schedule(schedule, machine.now)
    if delays.previous_run:
        grace = delays.restart + delays.previous_run
        comment = "it counts from the end of each run; keep the grace longer than a run"
    elif delays.restart:
        parsed = parse_schedule(schedule, now=machine.now)
        grace = delays.restart + default_grace(parsed, machine.now)
        comment = "the grace allows for its first run after a reboot"
    else:
        return schedule, {}, ""
    return schedule, {"grace": format_duration(grace)}, comment
