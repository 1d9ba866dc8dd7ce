"""Import systemd timers, as ``systemctl cat`` prints them, as command jobs."""

import re
import shlex
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

from tocsin.domain.duration import format_duration
from tocsin.importers.commands.timer_conditions import build_condition_checks, list_conditions
from tocsin.importers.commands.unit_commands import (
    convert_commands,
    expand_specifiers,
    split_words,
    template_name,
    unit_specifiers,
)
from tocsin.importers.discovery.timers import require_foreground_service, service_name
from tocsin.importers.discovery.units import (
    Unit,
    get_last_value,
    is_setting_enabled,
    parse_success_statuses,
    parse_unit,
    reading_timespans,
)
from tocsin.importers.errors import InvalidFile, Untranslatable
from tocsin.importers.options import ImportOptions
from tocsin.importers.results import ImportCollector
from tocsin.standalone.timers import convert_schedule, read_random_delay
from tocsin.standalone.timespans import parse_timespan

DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

_HEADER = re.compile(
    r"^# (/(?:.*/)?)([^/\s]+\.(?:timer|service))(\.d/[^/\n]+)?[ \t]*$", re.MULTILINE
)
_COMMANDS = ("ExecStartPre", "ExecStart", "ExecStartPost")
_IMPORTED = re.compile(
    r"Description|Documentation|Unit|Type|User|Group|WorkingDirectory|Environment"
    r"|ExecStart(Pre|Post)?|SuccessExitStatus|Timeout(Start)?Sec|RuntimeMaxSec|SyslogIdentifier"
    r"|OnCalendar|OnUnit(Active|Inactive)Sec|Persistent|RandomizedDelaySec|AccuracySec"
    r"|WantedBy|RequiredBy|Also|X-.*"
)
"""Matches the unit settings that are converted, or that have no meaning outside systemd."""
_ADVISORY_IN_TIMER = re.compile(
    r"After|Before|Wants|Requires|PartOf|Conflicts|DefaultDependencies|On(Boot|Startup|Active)Sec"
    r"|FixedRandomDelay|WakeSystem|RemainAfterElapse|RefuseManual\w+"
)
_ADVISORY_IN_SERVICE = re.compile(
    r"(DefaultDependencies|Nice|(IO|CPU)(Scheduling\w+|Weight)|StartLimit\w+|TimeoutStopSec"
    r"|OOMScoreAdjust|Log\w+)=.*|Standard(Output|Error)=(journal|syslog|null|inherit)(\+console)?"
    r"|(After|Wants|Requires)=((network|local-fs|remote-fs|nss|time)[\w-]*\.target\s*)+"
)
"""Matches the assignments in a service without which its command still does the same."""
_CONDITIONS = ("Condition", "Assert")
_CATCH_UP = "7d"
"""How long the run of a persistent timer waits for its host: the longest ``start_timeout``."""


def read_timers(text: str, collector: ImportCollector) -> None:
    """Import each systemd timer in ``systemctl cat`` output, which must include its service."""
    collector.field_names = {"schedule": "its schedule", "target.timeout": "its time limit"}
    units: dict[str, str] = defaultdict(str)
    user_units: set[str] = set()
    _, *parts = _HEADER.split(text)
    name = ""
    for folder, file, drop_in, body in zip(*[iter(parts)] * 4, strict=True):
        if not drop_in:  # A drop-in follows its unit, and may be named after a template or prefix.
            name, units[file] = file, ""
        units[name] += f"{body}\n"
        if "/systemd/user" in folder:
            user_units.add(name)
    timers = [name for name in units if name.endswith(".timer")]
    if not timers:
        raise InvalidFile(
            "it names no timer",
            hint="Pass the .timer file, or the output of: systemctl cat NAME.timer NAME.service",
        )
    for name in timers:
        with collector.skip_on_error(name):
            _add_job(name, units, collector, is_user_unit=name in user_units)


def _add_job(
    name: str, units: Mapping[str, str], collector: ImportCollector, *, is_user_unit: bool
) -> None:
    options = collector.options
    timer, stem = parse_unit(units[name]), name.removesuffix(".timer")
    if stem.endswith("@"):
        if not options.variables.get("instance"):
            raise Untranslatable("it is a template; pass --set instance=VALUE")
        stem += options.variables["instance"]
    unit = expand_specifiers(service_name(units[name], stem), unit_specifiers(f"{stem}.timer"))
    text = units.get(unit) or units.get(template_name(unit))
    if text is None:
        raise Untranslatable(f"{unit} is missing; pass: systemctl cat {name} {unit}")
    service = parse_unit(text)
    if is_setting_enabled(service, "RemainAfterExit"):
        raise Untranslatable("its service stays active (RemainAfterExit), so it runs only once")
    with reading_timespans():
        schedule = convert_schedule(timer, options.zone, format_duration)
        jitter = read_random_delay(timer)
    if schedule is None:
        raise Untranslatable("it does not repeat; leave it in systemd")
    if jitter:
        schedule["jitter"] = format_duration(jitter)
    command, timeout, comment = _build_command(unit, service, options, is_user_unit=is_user_unit)
    conditions = list_conditions(timer, unit_specifiers(f"{stem}.timer"))
    if "unit" in command:
        command["conditions"] = conditions
    elif checks := build_condition_checks(conditions):
        script = command.get("script") or f"exec {shlex.join(command.pop('argv'))}"
        command["script"] = "\n".join([*checks, script])
    ignored = [key for key in timer if _ADVISORY_IN_TIMER.fullmatch(key)]
    is_persistent = is_setting_enabled(timer, "Persistent") and "OnCalendar" in timer
    collector.add_command_job(
        name,
        stem,
        command,
        comment,
        f"not applied from the timer: {', '.join(ignored)}" if ignored else "",
        "the interval counts from start to start, not from the end of a run"
        if "OnUnitInactiveSec" in timer
        else "",
        f"Persistent: a run waits up to {_CATCH_UP} for a host that is off, with an incident"
        if is_persistent
        else "",
        pause_reason=_find_pause_reason(timer, service),
        description=get_last_value(service, "Description"),
        schedule=schedule,
        target={"timeout": timeout, "start_timeout": _CATCH_UP if is_persistent else None},
        retry={"max_attempts": 1},
        overlap="skip",
        misfire=None if is_persistent else {"policy": "skip"},
    )


def _find_pause_reason(timer: Unit, service: Unit) -> str:
    schedules = [
        *(["OnCalendar"] if "OnCalendar" in timer else []),
        *(key for key in ("OnUnitActiveSec", "OnUnitInactiveSec") for _ in timer.get(key, ())),
    ]
    if len(schedules) > 1:
        return f"a job has one schedule, and the timer has {' and '.join(schedules)}"
    if is_setting_enabled(service, "RefuseManualStart"):
        return "only its timer may start the service; remove RefuseManualStart"
    if (restart := get_last_value(service, "Restart")) in {"always", "on-success"}:
        return f"its service has Restart={restart}, so a run would never end"
    missing = [
        key
        for key in timer
        if not (_IMPORTED.fullmatch(key) or _ADVISORY_IN_TIMER.fullmatch(key))
        and not key.startswith(_CONDITIONS)
        and is_setting_enabled(timer, key)
    ]
    return f"a job does not apply {', '.join(missing)}" if missing else ""


def _build_command(
    unit: str, service: Unit, options: ImportOptions, *, is_user_unit: bool
) -> tuple[dict[str, Any], str | None, str]:
    """Return a service's command, timeout and note; what a runner cannot run, systemd starts."""
    owner = (options.user or options.current_user) if is_user_unit else "root"
    cause = ""
    if not options.keep_services:
        try:
            ignored = _find_ignored_settings(service)
            command = _convert_service(service, unit_specifiers(unit), is_user_unit=is_user_unit)
            return (
                command | {"user": command["user"] or owner},
                _service_timeout(service),
                f"not applied: {', '.join(ignored)}" if ignored else "",
            )
        except Untranslatable as error:
            cause = f", because {error}"
    return (
        {"unit": unit, "user_unit": is_user_unit, "user": owner},
        None,
        f"it starts {unit}{cause}; keep the service, and disable only the timer",
    )


def _find_ignored_settings(service: Unit) -> list[str]:
    """Return the settings that a runner can do without; raise ``Untranslatable`` for any other."""
    require_foreground_service(service)
    ignored, needed = [], ["SuccessExitStatus"] if parse_success_statuses(service)[1] else []
    for key, values in service.items():
        if _IMPORTED.fullmatch(key):
            continue
        if all(_ADVISORY_IN_SERVICE.fullmatch(f"{key}={value}") for value in values):
            ignored.append(key)
        elif key.startswith(_CONDITIONS) or is_setting_enabled(service, key):
            needed.append(key)
    if needed:
        raise Untranslatable(f"a runner does not apply {', '.join(needed)}")
    return ignored


def _convert_service(
    service: Unit, specifiers: Mapping[str, str], *, is_user_unit: bool
) -> dict[str, Any]:
    def get_setting(name: str) -> str:
        return expand_specifiers(get_last_value(service, name), specifiers)

    if "ExecStart" not in service:
        raise Untranslatable("it starts no command")
    environment = {"PATH": DEFAULT_PATH}
    for line in service.get("Environment", ()):
        words = (expand_specifiers(word, specifiers) for word in split_words(line))
        environment.update(word.partition("=")[::2] for word in words if "=" in word)
    lines = [line for name in _COMMANDS for line in service.get(name, ())]
    codes = parse_success_statuses(service)[0]
    return convert_commands(lines, specifiers, codes) | {
        "user": get_setting("User"),
        "group": get_setting("Group"),
        "directory": get_setting("WorkingDirectory").removeprefix("-")
        or ("~" if is_user_unit else "/"),
        "env": environment,
        "success_codes": codes and [0, *codes],
    }


def _service_timeout(service: Unit) -> str | None:
    if get_last_value(service, "Type") == "oneshot":
        limit = get_last_value(service, "TimeoutStartSec") or get_last_value(service, "TimeoutSec")
    else:
        limit = get_last_value(service, "RuntimeMaxSec")
    with reading_timespans():
        milliseconds = 0 if limit in {"", "infinity"} else parse_timespan(limit)
    return format_duration(milliseconds) if milliseconds else None
