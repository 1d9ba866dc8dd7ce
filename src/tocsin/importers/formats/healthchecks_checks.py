"""Conversion of healthchecks.io checks to monitor definitions."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from tocsin.domain.errors import FieldProblem, InvalidInput
from tocsin.domain.instant import Millis
from tocsin.services.monitors.definitions import read_monitor
from tocsin.services.monitors.healthchecks_fields import EMAIL_FILTERS, monitor_fields, read_check

_MAX_DESCRIPTION_LENGTH = 2_000


@dataclass(frozen=True, kw_only=True, slots=True)
class ImportedCheck:
    """A healthchecks.io check converted to a monitor definition."""

    label: str
    """The check's name, for messages."""
    ping_id: str
    definition: dict[str, Any]
    """The monitor's definition, without a name."""
    paused: bool
    down: bool
    dropped: list[str] = field(default_factory=list)
    """A description of each setting of the check that could not be imported."""


def convert_check(listed: Mapping[str, Any], now: Millis) -> ImportedCheck:
    """Convert a healthchecks.io check; raise ``InvalidInput`` if invalid or without ping URL."""
    ping_id = _extract_ping_id(listed)
    dropped: list[str] = []
    desc = str(listed.get("desc") or "")
    if len(desc) > _MAX_DESCRIPTION_LENGTH:
        dropped.append(f"its description after {_MAX_DESCRIPTION_LENGTH:,} characters")
    fields = {**listed, "desc": desc[:_MAX_DESCRIPTION_LENGTH], "channels": None, "unique": None}
    definition = monitor_fields(read_check(fields | EMAIL_FILTERS))
    dropped += _drop_invalid_fields(definition, now)
    if any(listed.get(name) for name in EMAIL_FILTERS):
        dropped.append("its email filters: there are no pings by email")
    status = str(listed.get("status")).strip().lower()
    return ImportedCheck(
        label=str(listed.get("name") or listed.get("slug") or ping_id),
        ping_id=ping_id,
        definition=definition,
        paused=status == "paused",
        down=status == "down",
        dropped=dropped,
    )


def _extract_ping_id(listed: Mapping[str, Any]) -> str:
    url = listed.get("ping_url")
    if url is None and "unique_key" in listed:
        message = "is left out, as for all read-only keys; use a key that may also write"
        raise InvalidInput.of("ping_url", message)
    try:
        return str(UUID(str(url).rstrip("/").rpartition("/")[2]))
    except ValueError:
        raise InvalidInput.of("ping_url", "is not a URL that ends with a UUID") from None


def _drop_invalid_fields(definition: dict[str, Any], now: Millis) -> list[str]:
    """Remove invalid fields from a monitor definition, and return a message for each."""
    dropped = []
    while True:
        try:
            read_monitor({**definition, "name": "check"}, now=now)
        except InvalidInput as error:
            problem = error.problems[0]
            dropped.append(_remove_field(definition, problem))
        else:
            return dropped


def _remove_field(definition: dict[str, Any], problem: FieldProblem) -> str:
    name, _, subfield = problem.field.partition(".")
    if name == "tags" and subfield.isdecimal():
        return f"its tag {definition[name].pop(int(subfield))!r}, which {problem.message}"
    definition.pop(name)
    if name == "schedule":
        return f"its schedule, which {problem.message}: only failures count until it has one"
    return f"its {name}, which {problem.message}"
