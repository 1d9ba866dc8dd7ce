"""Import systemd timers, as ``systemctl cat`` prints them, as command jobs."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

from tocsin.domain.duration import format_duration
from tocsin.importers.commands.unit_commands import convert_commands, expand_specifiers, split_words
from tocsin.importers.discovery.calendar import parse_timespan
from tocsin.importers.discovery.timers import (
    require_foreground_service,
    service_name,
    timer_schedule,
)
from tocsin.importers.discovery.units import (
    Unit,
    get_last_value,
    is_setting_enabled,
    parse_success_statuses,
    parse_unit,
)
from tocsin.importers.errors import InvalidFile, Untranslatable
from tocsin.importers.results import ImportCollector

DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

_HEADER = re.compile(r"^# (/(?:.*/)?)([^/\s]+\.(?:timer|service))(\.d/[^/\n]+)?$", re.MULTILINE)
_COMMANDS = ("ExecStartPre", "ExecStart", "ExecStartPost")
_IMPORTED = re.compile(
    r"Description|Documentation|Unit|Type|User|Group|WorkingDirectory|Environment(File)?"
    r"|ExecStart(Pre|Post)?|SuccessExitStatus|Timeout(Start)?Sec|RuntimeMaxSec|SyslogIdentifier"
    r"|OnCalendar|OnUnit(In)?activeSec|Persistent|RandomizedDelaySec|AccuracySec"
    r"|WantedBy|RequiredBy|Also|X-.*"
)
"""Matches the unit settings that are converted, or that have no meaning outside systemd."""
_ADVISORY = re.compile(
    r"After|Before|Wants|Requires|PartOf|DefaultDependencies|Nice|(IO|CPU)(Scheduling\w+|Weight)"
    r"|Standard(Output|Error)|On(Boot|Startup|Active)Sec|OnFailure|FixedRandomDelay|Restart(Sec)?"
    r"|StartLimit\w+|TimeoutStopSec|OOMScoreAdjust|Slice|WakeSystem|Log\w+"
)
"""Matches unit settings that are safe to ignore. With any other, the job is imported paused."""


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
    stem = name.removesuffix(".timer")
    unit = service_name(units[name], stem)
    text = units.get(unit) or units.get(re.sub(r"@.+\.", "@.", unit))
    if text is None:
        raise Untranslatable(f"{unit} is missing; pass: systemctl cat {name} {unit}")
    if "@." in unit:
        raise Untranslatable("it is a template; pass a copy that is named after an instance")
    timer, service = parse_unit(units[name]), parse_unit(text)
    require_foreground_service(service)
    schedule = timer_schedule(timer, options.zone)
    if schedule is None:
        raise Untranslatable("it does not repeat; leave it in systemd")
    if jitter := parse_timespan(get_last_value(timer, "RandomizedDelaySec") or "0"):
        schedule["jitter"] = format_duration(jitter)
    command = _convert_service(service, _unit_specifiers(unit), is_user_unit=is_user_unit)
    owner = (options.user or options.current_user) if is_user_unit else "root"
    settings = [key for key in {**timer, **service} if not _IMPORTED.fullmatch(key)]
    ignored = [key for key in settings if _ADVISORY.fullmatch(key)]
    missing = [
        key
        for key in settings
        if key not in ignored
        and (key.startswith(("Condition", "Assert")) or is_setting_enabled(timer | service, key))
    ]
    collector.add_command_job(
        name,
        stem,
        command | {"user": command["user"] or owner},
        f"not applied: {', '.join(ignored)}" if ignored else "",
        *_describe_differences(timer, service),
        pause_reason=f"a runner does not apply {', '.join(missing)}" if missing else "",
        description=get_last_value(service, "Description"),
        schedule=schedule,
        target={"timeout": _service_timeout(service)},
        retry={"max_attempts": 1},
        overlap="skip",
        misfire=None if is_setting_enabled(timer, "Persistent") else {"policy": "skip"},
    )


def _unit_specifiers(unit: str) -> dict[str, str]:
    stem = PurePosixPath(unit).stem
    prefix, _, instance = stem.partition("@")
    return {"%": "%", "n": unit, "N": stem, "p": prefix, "i": instance}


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
    files = [expand_specifiers(file, specifiers) for file in service.get("EnvironmentFile", ())]
    lines = [line for name in _COMMANDS for line in service.get(name, ())]
    codes = parse_success_statuses(service)[0]
    return convert_commands(lines, files, specifiers, codes) | {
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
    milliseconds = 0 if limit in {"", "infinity"} else parse_timespan(limit)
    return format_duration(milliseconds) if milliseconds else None


def _describe_differences(timer: Unit, service: Unit) -> Iterator[str]:
    intervals = [name for name in ("OnUnitActiveSec", "OnUnitInactiveSec") if name in timer]
    if unused := intervals[0 if "OnCalendar" in timer else 1 :]:
        yield f"not applied, because a job has one schedule: {', '.join(unused)}"
    elif intervals == ["OnUnitInactiveSec"]:
        yield "the interval counts from start to start, not from the end of a run"
    if "EnvironmentFile" in service:
        yield (
            "EnvironmentFile is read by /bin/sh as the command's user: make it readable, and "
            "quote values that have spaces or $"
        )
    if others := parse_success_statuses(service)[1]:
        yield f"SuccessExitStatus={' '.join(others)} is not imported, so it counts as a failure"
