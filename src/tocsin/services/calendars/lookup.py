"""Reading a namespace's calendars for the schedules that name them."""

from collections.abc import Iterator, Mapping
from typing import override

from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays, decode_open_days
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import DocumentKind


class _LazyDays(Mapping[str, OpenDays]):
    """Decodes only the calendars that are used."""

    def __init__(self, encoded: Mapping[str, str]) -> None:
        self._encoded = encoded

    @override
    def __getitem__(self, name: str) -> OpenDays:
        return decode_open_days(self._encoded[name])

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._encoded)

    @override
    def __len__(self) -> int:
        return len(self._encoded)


async def load_calendars(store: DocumentStore, namespace: str) -> Mapping[str, OpenDays]:
    """Return the days of a namespace's calendars by name."""
    stored = await store.index_documents(namespace, DocumentKind.CALENDAR, "open_days")
    return _LazyDays({name: days for (_, name), days in stored.items() if days})


async def with_calendar(
    store: DocumentStore, namespace: str, schedule: Schedule, now: Millis, field: str = "schedule"
) -> Schedule:
    """Apply ``bind_calendar`` to a parsed schedule, reading the store only if that is needed."""
    if not schedule.lacks_calendar_days:
        return schedule
    return bind_calendar(schedule, await load_calendars(store, namespace), now, field)
