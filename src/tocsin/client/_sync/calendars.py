"""API operations on calendars."""

from collections.abc import Iterator
from urllib.parse import quote

from typing_extensions import Unpack

from ..definitions import CalendarFields, plain
from ..models import Calendar
from .transport import Transport


class Calendars:
    """Operations on calendars, which define business days for schedules."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def put(self, name: str, **fields: Unpack[CalendarFields]) -> Calendar:
        """Create or replace a calendar. The schedules that use it follow at once."""
        return Calendar.of(self._transport.call("PUT", _path(name), body=plain(fields)))

    def get(self, name: str) -> Calendar:
        """Return a calendar; raise ``NotFound`` if it does not exist."""
        return Calendar.of(self._transport.call("GET", _path(name)))

    def list(self) -> Iterator[Calendar]:
        """Yield all calendars, sorted by name."""
        for item in (self._transport.call("GET", "/calendars"))["items"]:
            yield Calendar.of(item)

    def refresh(self, name: str) -> Calendar:
        """Look up the holidays of a calendar's country or market again, for five years ahead."""
        self._transport.call("POST", f"{_path(name)}/refresh")
        return self.get(name)

    def delete(self, name: str) -> None:
        """Delete a calendar; raise ``Conflict`` while a schedule uses it."""
        self._transport.call("DELETE", _path(name))


def _path(name: str) -> str:
    return f"/calendars/{quote(name, safe='')}"
