"""The definition of an entry's monitor: the source's fields, and the rest as users have set it."""

from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import blake2b
from typing import Any

from msgspec.structs import replace

from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.duration import MAX_DURATION
from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.domain.json_text import json_text
from tocsin.domain.monitors.diagnosis import describe_failure
from tocsin.domain.monitors.model import (
    SCHEDULER_LIMITS,
    Monitor,
    MonitorOrigin,
    MonitorSpec,
    SourceEntry,
)
from tocsin.domain.monitors.state import Report, ReportStatus
from tocsin.domain.schedule.open_days import OpenDays
from tocsin.domain.sources.discovery import LastRun
from tocsin.domain.sources.names import monitor_name, source_tag
from tocsin.services.common.durations import read_optional_duration
from tocsin.services.common.instants import require_instant
from tocsin.services.monitors.definitions import read_monitor
from tocsin.services.monitors.json_reports import error_summary, sanitize_text
from tocsin.services.monitors.source_fields import default_title, user_fields
from tocsin.services.sources.schemas import EntryIn

MAX_KEY = 500
"""How much of a key is stored. All of it determines the monitor's name."""

_ENTRY_FIELDS = frozenset(EntryIn.__annotations__)
_RESERVED = ("name", "slug", "ping_id")


@dataclass(frozen=True, kw_only=True, slots=True)
class EntryDefinition:
    """What an entry makes of its monitor."""

    spec: MonitorSpec
    entry: SourceEntry
    warnings: list[str]
    ignored_fields: list[str]


def hash_entry(sent: EntryIn) -> str:
    """Return a fingerprint, with which an unchanged entry needs no validation."""
    lasting = {name: value for name, value in sent.items() if name != "last_run"}
    return blake2b(json_text(lasting).encode(), digest_size=8).hexdigest()


def read_last_run(sent: EntryIn, now: Millis) -> LastRun | None:
    """Read an entry's ``last_run``, with credentials masked; raises ``InvalidInput``."""
    if (last := sent.get("last_run")) is None:
        return None
    at = min(now, require_instant(last["at"], "last_run.at"))
    line, body = error_summary(last.get("error")), sanitize_text(last.get("message") or "").encode()
    error, output = describe_failure(
        Report(id="", status=ReportStatus.LOG, at=at, error=line, body=body)
    )
    return LastRun(status=last["status"], at=at, error=error, output=output)


def read_entry(
    source: str,
    sent: EntryIn,
    before: Monitor | None,
    calendars: Mapping[str, OpenDays],
    now: Millis,
) -> EntryDefinition:
    """Build the definition of an entry's monitor. Invalid fields are dropped with a warning.

    A field or tag has one owner: what a user has set stays theirs until they clear it.
    """
    key, tag = sent["key"], source_tag(source)
    own = _monitor_fields(sent)
    problems: list[FieldProblem] = []
    limits = {
        name: read_optional_duration(sent, name, 0, MAX_DURATION, problems) or 0
        for name in SCHEDULER_LIMITS
    }
    warnings = [f"{problem.field} {problem.message}" for problem in problems]
    warnings += [f"{name} cannot be set" for name in _RESERVED if own.pop(name, None) is not None]
    kept = {} if before is None else user_fields(before)
    # Users can supply a schedule that the adapter cannot translate.
    claimed = () if sent.get("problem") and "schedule" not in own else ("schedule",)
    if claimed:
        kept.pop("schedule", None)
    user_tags = [entry_tag for entry_tag in kept.pop("tags", ()) if entry_tag != tag]
    is_users = before is not None and before.origin is MonitorOrigin.PERSON
    overridden = own.keys() & kept.keys() if is_users else set()
    own = {name: value for name, value in own.items() if name not in overridden}
    kept = {"title": default_title(key)} | kept
    spec = None
    while spec is None:
        data = kept | own | {"name": monitor_name(source, key)}
        if isinstance(tags := own.get("tags", []), list):
            data["tags"] = [
                tag,
                *tags,
                *(entry_tag for entry_tag in user_tags if entry_tag not in tags),
            ]
        try:
            spec = _read_spec(data, before, calendars, now)
        except InvalidInput as error:
            warnings += [f"{problem.field} {problem.message}" for problem in error.problems]
            rejected = {problem.field.partition(".")[0] for problem in error.problems}
            # A user's field can be at fault only in combination with one of the source.
            dropped = (own.keys() & rejected) or (own.keys() - {"schedule"})
            if not dropped:
                raise
            own = {name: value for name, value in own.items() if name not in dropped}
    own_tags = (tag for tag in own.get("tags", ()) if not (is_users and tag in user_tags))
    entry = SourceEntry(
        source=source,
        key=key[:MAX_KEY],
        fields=tuple(sorted({*claimed, *own} - {"tags"})),
        tags=tuple(dict.fromkeys([tag, *own_tags])),
        enabled=sent.get("enabled") is not False,
        user_pause=None if before is None or before.entry is None else before.entry.user_pause,
        digest="" if warnings or overridden or sent.get("problem") else hash_entry(sent),
    )
    ignored = [name for name in _monitor_fields(sent) if name not in own]
    spec = replace(spec, **limits)
    return EntryDefinition(spec=spec, entry=entry, warnings=warnings, ignored_fields=ignored)


def _monitor_fields(sent: EntryIn) -> dict[str, Any]:
    return {
        name: value
        for name, value in sent.items()
        if name not in _ENTRY_FIELDS and value is not None
    }


def _read_spec(
    data: Mapping[str, Any], before: Monitor | None, calendars: Mapping[str, OpenDays], now: Millis
) -> MonitorSpec:
    spec = read_monitor(
        data, now=now, previous=None if before is None else before.spec.schedule
    ).spec
    if spec.schedule is not None and spec.schedule.lacks_calendar_days:
        return replace(spec, schedule=bind_calendar(spec.schedule, calendars, now))
    return spec
