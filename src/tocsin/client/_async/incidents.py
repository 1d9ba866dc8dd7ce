"""API operations on incidents."""

from collections.abc import AsyncIterator, Sequence
from typing import Any
from urllib.parse import quote

from ..definitions import Duration, given
from ..models import Incident, IncidentEvent
from .transport import AsyncTransport


class AsyncIncidents:
    """Operations on incidents, which are addressed by number or id."""

    def __init__(self, transport: AsyncTransport) -> None:
        self._transport = transport

    async def get(self, ref: int | str) -> Incident:
        """Return an incident; raise ``NotFound`` if it does not exist."""
        return Incident.of(await self._transport.get(_path(ref)))

    async def list(self, **filters: Any) -> AsyncIterator[Incident]:
        """Yield incidents newest first, matching API query ``filters`` such as ``open``."""
        async for item in self._transport.pages("/incidents", **filters):
            yield Incident.of(item)

    async def timeline(self, ref: int | str) -> Sequence[IncidentEvent]:
        """Return what happened to an incident and to its jobs and monitors, oldest first."""
        found = await self._transport.get(f"{_path(ref)}/timeline")
        return [IncidentEvent.of(item) for item in found["items"]]

    async def acknowledge(self, ref: int | str, *, note: str | None = None) -> Incident:
        """Suspend an incident's reminders and escalations for a day."""
        return Incident.of(await self._post(ref, "acknowledge", note=note))

    async def close(self, ref: int | str, *, note: str | None = None) -> Incident:
        """Close an incident. Another failure opens a new one."""
        return Incident.of(await self._post(ref, "close", note=note))

    async def accept(self, ref: int | str, *, note: str | None = None) -> int:
        """Set ``accept_unproven`` on the monitors that an incident warns of; return how many.

        A warning about a guarded line's exit status 1 sets ``accept_status_1`` instead.
        Returns 0 if the incident is closed or has no monitor with unproven runs.
        """
        return int((await self._post(ref, "accept", note=note))["accepted"])

    async def silence(
        self, ref: int | str, duration: Duration, *, note: str | None = None
    ) -> Sequence[str]:
        """Silence what is down in an incident, and return the names of the new silences."""
        created = await self._post(ref, "silence", duration=duration, note=note)
        return [item["name"] for item in created["items"]]

    async def _post(self, ref: int | str, action: str, **fields: Any) -> Any:
        return await self._transport.call("POST", f"{_path(ref)}/{action}", body=given(fields))


def _path(ref: int | str) -> str:
    return f"/incidents/{quote(str(ref), safe='')}"
