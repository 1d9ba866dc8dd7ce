"""Detection of the fields of a healthchecks.io request that had no effect.

Clients send whole responses back and rely on unknown fields being accepted, so such fields are
named in the response instead of being rejected.
"""

from collections.abc import Mapping
from typing import Any

from tocsin.domain.monitors.model import MonitorSpec
from tocsin.services.monitors.healthchecks_fields import KEYWORDS

_NOT_SETTINGS = frozenset({"api_key", "ignored_fields"})


def find_ignored_fields(
    sent: Mapping[str, Any], check: Mapping[str, Any], saved: MonitorSpec | None
) -> list[str]:
    """Return the names of the ``sent`` fields that the resulting ``check`` does not reflect.

    ``saved`` is the definition that the request stored; ``None`` if its route reads no fields.
    """
    applied = {} if saved is None else _check_normalized_fields(sent, saved)
    return sorted(
        name
        for name, value in sent.items()
        if value is not None
        and name not in _NOT_SETTINGS
        and not applied.get(name, value == check.get(name))
    )


def _check_normalized_fields(sent: Mapping[str, Any], saved: MonitorSpec) -> dict[str, bool]:
    """Return whether each field was applied that a response may spell differently or omit."""
    return {
        **dict.fromkeys(("tags", *KEYWORDS), True),
        "schedule": bool(str(sent.get("schedule")).strip()),
        "tz": saved.schedule is not None and saved.schedule.timezone == sent.get("tz"),
        "channels": sent.get("channels") != "" or saved.channels == (),
    }
