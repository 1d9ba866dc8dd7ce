"""Which fields of a monitor belong to its source, and which to users."""

from collections.abc import Mapping
from typing import Any

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import Monitor, MonitorSpec

_DEFAULTS = monitor_spec_to_json(MonitorSpec())


def default_title(key: str) -> str:
    """Return the title of an entry's monitor, unless the source or a user sets one."""
    return key[:200]


def user_fields(monitor: Monitor) -> dict[str, Any]:
    """Return the fields that differ from their defaults, and that no source has set."""
    fields, defaults = monitor_spec_to_json(monitor.spec), _DEFAULTS
    if entry := monitor.entry:
        defaults = defaults | {name: fields[name] for name in entry.fields}
        defaults["title"] = fields["title"] if "title" in entry.fields else default_title(entry.key)
        fields["tags"] = [tag for tag in fields["tags"] if tag not in entry.tags]
    return {name: value for name, value in fields.items() if value != defaults[name]}


def add_source_fields(monitor: Monitor, data: object) -> object:
    """Complete a user's definition of a monitor with the fields and tags of its source, if any."""
    if (entry := monitor.entry) is None or not isinstance(data, Mapping):
        return data
    stored = monitor_spec_to_json(monitor.spec)
    own = {name: stored[name] for name in entry.fields}
    completed = {"title": default_title(entry.key), **own, **data}
    if isinstance(tags := data.get("tags") or [], list):
        completed["tags"] = [*entry.tags, *(tag for tag in tags if tag not in entry.tags)]
    return completed


def require_source_fields(before: Monitor, after: Monitor) -> None:
    """Raise ``InvalidInput`` for a user's edit that the next inventory would undo."""
    if (entry := before.entry) is None:
        return
    changed = [
        name for name in entry.fields if getattr(before.spec, name) != getattr(after.spec, name)
    ]
    message = f"is set by the source {entry.source}; change it in that scheduler"
    if before.name != after.name:
        changed.insert(0, "name")
    if changed:
        raise InvalidInput(
            [FieldProblem(field=name, message=message, code="read_only") for name in changed]
        )
