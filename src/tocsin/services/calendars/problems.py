"""The check of calendars and the schedules that use them."""

from collections.abc import Sequence

from tocsin.domain.calendars.model import calendar_from_json
from tocsin.domain.components.calendars import check_calendar, check_weekend
from tocsin.domain.components.problem import Problem
from tocsin.domain.instant import Millis
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.store.port import DocumentStore


class CalendarCheck:
    """Finds the problems of all calendars."""

    def __init__(self, store: DocumentStore) -> None:
        self._store = store
        self._checked: dict[tuple[str, str], Millis] = {}
        """Each calendar's last edit that stopped no schedule. Only another edit can stop one."""

    async def __call__(self, _known: Sequence[Problem], now: Millis) -> list[Problem]:
        """Return the present problems."""
        found: list[Problem] = []
        for namespace, name in await self._store.index_documents(None, DocumentKind.CALENDAR):
            document = await self._store.get_document(namespace, DocumentKind.CALENDAR, name)
            if document is None:
                continue
            calendar = calendar_from_json(document.data)
            found += check_calendar(name, calendar, now, namespace=namespace)
            if document.version == 1 or self._checked.get((namespace, name)) == document.updated_at:
                continue
            users = await self._store.find_users(namespace, document.kind, name)
            schedules = {str(user): user.reference.schedule for user in users}
            if problem := check_weekend(name, calendar, schedules, now, namespace=namespace):
                found.append(problem)
            else:
                self._checked[namespace, name] = document.updated_at
        return found
