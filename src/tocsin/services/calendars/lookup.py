"""Reading a namespace's calendars for the schedules that name them."""

from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.instant import Millis
from tocsin.domain.schedule import Schedule
from tocsin.domain.schedule.open_days import OpenDays, decode_open_days
from tocsin.store.port import DocumentStore
from tocsin.store.port.documents import DocumentKind


async def load_calendars(store: DocumentStore, namespace: str) -> dict[str, OpenDays]:
    """Return the days of a namespace's calendars by name."""
    stored = await store.list_documents(namespace, DocumentKind.CALENDAR)
    return {one.name: decode_open_days(str(one.data["open_days"])) for one in stored}


async def with_calendar(
    store: DocumentStore, namespace: str, schedule: Schedule, now: Millis, field: str = "schedule"
) -> Schedule:
    """Apply ``bind_calendar`` to a parsed schedule, reading the store only if that is needed."""
    if not schedule.lacks_calendar_days:
        return schedule
    return bind_calendar(schedule, await load_calendars(store, namespace), now, field)
