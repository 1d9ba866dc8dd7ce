"""The conditions and assertions of a systemd timer."""

import shlex
from collections.abc import Mapping, Sequence

from tocsin.importers.commands.unit_commands import expand_specifiers
from tocsin.importers.discovery.conditions import SKIP_IF_FALSE
from tocsin.importers.discovery.units import Unit


def list_conditions(timer: Unit, specifiers: Mapping[str, str]) -> list[str]:
    """Return a timer's own conditions and assertions."""
    return [
        f"{name}={expand_specifiers(value, specifiers)}"
        for name, values in timer.items()
        for value in values
        if name.startswith(("Condition", "Assert"))
    ]


def build_condition_checks(conditions: Sequence[str]) -> list[str]:
    """Return shell lines that end a script unless these conditions and assertions hold."""
    lines = []
    for prefix, otherwise in (("Condition", SKIP_IF_FALSE), ("Assert", "|| exit")):
        if checks := [text for text in conditions if text.startswith(prefix)]:
            lines.append(f"systemd-analyze condition {shlex.join(checks)} {otherwise}")
    # Before version 243, the unknown verb exits with the status of a false condition.
    probe = "systemd-analyze condition ConditionPathExists=/ >/dev/null 2>&1"
    return lines and [f"{probe} || {{ echo needs systemd 243 or newer; exit 1; }}", *lines]
