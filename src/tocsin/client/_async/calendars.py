"""API operations on calendars."""

from collections.abc import AsyncIterator
from urllib.parse import quote

from typing_extensions import Unpack

from ..definitions import CalendarFields, plain
from ..models import Calendar
from .transport import AsyncTransport


class AsyncCalendars:
    """Operations on calendars, which define business days for schedules."""

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport

    async def put(self, name: str, **fields: Unpack[CalendarFields]) -> Calendar:
        """Create or replace a calendar. The schedules that use it follow at once."""
        return Calendar.of(await self._transport.call("PUT", _path(name), body=plain(fields)))

    async def get(self, name: str) -> Calendar:
        """Return a calendar; raise ``NotFound`` if it does not exist."""
        return Calendar.of(await self._transport.call("GET", _path(name)))

    async def list(self) -> AsyncIterator[Calendar]:
        """Yield all calendars, sorted by name."""
        for item in (await self._transport.call("GET", "/calendars"))["items"]:
            yield Calendar.of(item)

    async def refresh(self, name: str) -> Calendar:
        """Look up the holidays of a calendar's country or market again, for five years ahead."""
        await self._transport.call("POST", f"{_path(name)}/refresh")
        return await self.get(name)

    async def delete(self, name: str) -> None:
        """Delete a calendar; raise ``Conflict`` while a schedule uses it."""
        await self._transport.call("DELETE", _path(name))


def _path(name: str) -> str:
    return f"/calendars/{quote(name, safe='')}"
