"""Data types for discovered cron jobs and systemd timers, and the monitors proposed for them."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from tocsin.domain.errors import InvalidInput
from tocsin.domain.schedule import parse_schedule
from tocsin.importers.errors import SkippedEntry, Untranslatable

UNLIMITED_RUN = "36500d"
"""An effectively unlimited ``longest_run``, for programs that start at boot and never exit."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ScheduledCommand:
    """A command found in a crontab or systemd timer, with the monitor proposed for it."""

    name: str
    """The name of the monitor for this command."""
    location: str
    """The command's position in the crontab, such as ``line 3``."""
    schedule: Mapping[str, str] | None
    """The monitor's schedule; ``None`` if the command does not recur."""
    extra_fields: Mapping[str, str]
    """Monitor fields besides the name and schedule, such as ``grace``."""
    comment: str = ""
    """A note for the user about the command's schedule."""
    warnings: tuple[str, ...] = ()
    """Warnings about anything that could cause a false alert or hide a failure."""
    user: str = ""
    """The user that the command runs as, if the crontab or unit names one."""
    replacement: str | None
    """The rewritten crontab line or unit override; ``None`` if the command already reports."""
    command: str = ""
    """The command as the crontab has it, before it is wrapped in ``tocsin exec``."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """The command's environment variables."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ScanResult:
    """The result of scanning one crontab or systemd timer: its commands and its rewritten text."""

    title: str
    """The display name of the crontab or timer, such as ``/etc/cron.d/backup``."""
    edit: str
    """The file to edit, or the command that edits it."""
    found: tuple[ScheduledCommand, ...]
    skipped: tuple[SkippedEntry, ...] = ()
    warnings: tuple[str, ...] = ()
    settings: str = ""
    """Variable assignments to insert above the replacement lines."""
    text: str
    """The full crontab or drop-in with the replacements applied."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Machine:
    """Properties of the machine whose crontabs and timers are scanned."""

    host: str
    """The prefix of monitor names; may be empty."""
    zone: str | None
    """The time zone that cron and systemd use."""
    program: str
    """The path of the tocsin executable."""
    server: str | None
    """The server URL for reports; ``None`` for the default."""
    now: int


def validate_schedule(schedule: Mapping[str, str], now: int) -> None:
    """Raise ``Untranslatable`` if the server would reject a schedule."""
    try:
        parse_schedule(schedule, now=now)
    except InvalidInput as error:
        raise Untranslatable(f"its schedule {error.problems[0].message}") from None
