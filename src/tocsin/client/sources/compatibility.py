"""Requests for a server of version 0.4, or for one that is still being upgraded from it."""

from collections.abc import Mapping
from typing import Any

_REPORT_FIELDS = frozenset({"environment", "resumes_in", "blocked", "part", "new_parts"})
_SOURCE_FIELDS = frozenset({"environment", "complete", "error"})
_ENTRY_FIELDS = frozenset({"max_wait", "max_duration", "last_run", "former_hash"})


def is_invalid(error: Exception) -> bool:
    """Whether the server refused a request's fields, as it does with those that it lacks."""
    return getattr(error, "status", None) == 422


def older_report(body: Mapping[str, Any]) -> dict[str, Any]:
    """Return a report without the newer fields. There, a part's success must not end an alert."""
    is_part = body.get("part") and body["status"] == "succeeded"
    return _without(body, _REPORT_FIELDS) | ({"status": "log"} if is_part else {})


def older_inventory(body: Mapping[str, Any]) -> dict[str, Any]:
    """Return an inventory without them. Its digest differs, so that an upgrade asks for it anew."""
    older = _without(body, _SOURCE_FIELDS) | {"digest": f"older-{body['digest']}"}
    if "entries" in body:
        older["entries"] = [_without(entry, _ENTRY_FIELDS) for entry in body["entries"]]
    return older


def _without(fields: Mapping[str, Any], names: frozenset[str]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name not in names}
