"""The monitor's settings that the options of ``tocsin exec`` define."""

from __future__ import annotations

from tocsin.standalone.exec.options import CHECKS
from tocsin.standalone.timezone import lacks_timezone, system_timezone

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from tocsin.standalone.exec.options import ExecOptions


class MonitorSettings:
    """The definition that a run's start carries, and the options that it comes from."""

    def __init__(self, options: ExecOptions) -> None:
        self.definition: dict[str, object] = {}
        self._options: list[tuple[str, str, str]] = []
        """The field, name and value of each option."""
        if schedule := _read_schedule(options.values):
            self.definition["schedule"] = schedule
            self._options += [("schedule", f"--{name}", value) for name, value in schedule.items()]
        if (grace := options.values.get("--grace")) is not None:
            self.definition["grace"] = grace
            self._options.append(("grace", "--grace", grace))
        for name, values in options.checks.items():
            entries = ",".join(values).replace(",", " ").split() if name == "--usual" else values
            self.definition[CHECKS[name]] = [entry for entry in entries if entry]
            self._options += [(CHECKS[name], name, value) for value in values]

    def format_options(self, ignored: Collection[str] | None = None) -> str:
        """Quote the options, or only those of the fields that the server has ``ignored``."""
        return " ".join(
            f"{name} {value!r}"
            for field, name, value in self._options
            if ignored is None or f"monitor.{field}" in ignored
        )


def _read_schedule(values: dict[str, str]) -> dict[str, str]:
    """Return the schedule, with this machine's time zone by default."""
    found = {
        name: values[f"--{name}"]
        for name in ("cron", "oncalendar", "every", "timezone")
        if f"--{name}" in values
    }
    is_local = "cron" in found or lacks_timezone(found.get("oncalendar", ""))
    if is_local and "timezone" not in found and (zone := system_timezone()):
        found["timezone"] = zone
    return found
