"""Operations on calendars."""

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol, Self, override

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.calendars.binding import outlasts_dates
from tocsin.domain.calendars.imports import ImportedDates
from tocsin.domain.calendars.lost_work import warn_of_merged_runs
from tocsin.domain.calendars.model import (
    Calendar,
    calendar_definition,
    calendar_from_json,
    calendar_to_json,
    format_day,
)
from tocsin.domain.calendars.warnings import find_new_warnings
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.rehearsal import Rehearsal
from tocsin.domain.rehearsal.calendars import rehearse_calendar
from tocsin.domain.resources.kinds import JOB
from tocsin.domain.resources.references import Reference
from tocsin.domain.secrets.redaction import mask_sensitive
from tocsin.services.calendars.definitions import read_calendar_and_import
from tocsin.services.calendars.schemas import READ_ONLY
from tocsin.services.common.documents import ConfigurationStore, DocumentContent, DocumentService
from tocsin.services.common.if_match import VersionCondition
from tocsin.services.common.nesting import MAX_DEPTH, require_depth
from tocsin.services.common.validation import require_name, require_object
from tocsin.services.jobs.indirect_changes import IndirectChanges, IndirectChangeStore
from tocsin.services.jobs.namespace_limits import LimitCache
from tocsin.services.workers.pool import Offload
from tocsin.store.port.documents import Document, DocumentKind, ResourceUser

_SLOW_FIELDS = ("country", "market", "import_text")


class _Store(ConfigurationStore, IndirectChangeStore, Protocol): ...


@dataclass(frozen=True, kw_only=True, slots=True)
class CalendarChange:
    """A calendar after an edit, and the edit's effect on the runs of the coming year."""

    before: Calendar | None
    after: Calendar
    rehearsal: Rehearsal
    warnings: Sequence[str]
    left_out: Sequence[str]
    """The names of the entries in an imported file that close no day."""


class CalendarService(DocumentService[_Store]):
    """Validates and stores calendars. The store passes each edit on to the schedules."""

    kind = DocumentKind.CALENDAR
    response_fields = READ_ONLY

    def __init__(
        self,
        *,
        store: _Store,
        now: Callable[[], Millis],
        new_id: Callable[[], str],
        offload: Offload,
        limits: LimitCache,
    ) -> None:
        super().__init__(store=store, now=now, new_id=new_id)
        self._limits = limits
        self._keeps_holidays = True
        self._checks_users = True
        self._offload = offload

    def with_offload(self, offload: Offload) -> Self:
        """Return a copy that reads files and looks up holidays elsewhere."""
        service = copy(self)
        service._offload = offload
        return service

    @override
    async def validate(self, name: str, data: object, before: Document | None) -> DocumentContent:
        calendar, _ = await self._read(name, data, before)
        return DocumentContent(data=calendar_to_json(calendar))

    @override
    async def _review_users(self, before: Document, after: Document) -> Sequence[AuditEntry]:
        if before.data["open_days"] == after.data["open_days"]:
            return []
        days = calendar_from_json(after.data).open_days
        return await IndirectChanges.of(self).review_days(after.name, days, self._limits)

    @override
    def find_warnings(self, before: Document | None, after: Document) -> Sequence[str]:
        old = None if before is None else calendar_from_json(before.data)
        return find_new_warnings(old, calendar_from_json(after.data))

    @override
    async def warn_of_effects(self, before: Document | None, after: Document) -> Sequence[str]:
        if before is None or before.data["open_days"] == after.data["open_days"]:
            return ()
        users = await self._store.find_users(self._scope.namespace, self.kind, after.name)
        days = calendar_from_json(after.data).open_days
        return warn_of_merged_runs(await self._load_jobs(users), days, self._now())

    async def _load_jobs(self, users: Sequence[ResourceUser]) -> list[Job]:
        names = [user.name for user in users if user.kind == JOB]
        found = await self._store.find_jobs(self._scope.namespace, names)
        return [job for _, job in sorted(found.items())]

    async def rehearse(self, name: str, data: object) -> CalendarChange:
        """Return what saving would change, or raise its errors. This is work for a worker."""
        require_name(name, "name")
        before = await self.find(name)
        after, imported = await self._read(name, data, before)
        users = await self._store.find_users(self._scope.namespace, self.kind, name)
        jobs = await self._load_jobs(users)
        others = {
            str(user): schedule
            for user in users
            if user.kind != JOB and (schedule := user.reference.schedule)
        }
        rehearsal = rehearse_calendar(jobs, others, after.open_days, self._now())
        old = None if before is None else calendar_from_json(before.data)
        merged = warn_of_merged_runs(jobs, after.open_days, self._now())
        return CalendarChange(
            before=old,
            after=after,
            rehearsal=rehearsal,
            warnings=[*find_new_warnings(old, after), *merged],
            left_out=imported.left_out,
        )

    async def rehearse_refresh(self, name: str) -> CalendarChange:
        """Return what ``refresh`` would change. This is work for a worker."""
        service, before = await self._for_refresh(name)
        return await service.rehearse(name, self.definition(before))

    async def refresh(self, name: str) -> None:
        """Store the holidays of a calendar's country or market anew, from this node's library."""
        service, before = await self._for_refresh(name)
        match = VersionCondition(versions=frozenset({before.version}))
        await service.put(name, self.definition(before), match=match)

    async def _for_refresh(self, name: str) -> tuple[Self, Document]:
        before = await self.get(name)
        if before.data["holidays"] is None:
            raise Conflict(
                f"the calendar {name} has no country or market to look up; "
                "add dates to `closed`, or import its file again",
                code="not_supported",
            )
        service = copy(self)
        service._keeps_holidays = False
        return service, before

    def for_plan(self) -> Self:
        """Return a copy that does not check stored schedules, which a file may change too."""
        service = copy(self)
        service._checks_users = False
        return service

    def leaves_no_runs(self, weekend: frozenset[int], reference: Reference) -> bool:
        """Whether a weekend takes all regular runs from the schedule that has a reference."""
        schedule = reference.schedule
        return schedule is not None and not outlasts_dates(schedule, weekend, self._now() // DAY)

    async def _read(
        self, name: str, data: object, before: Document | None
    ) -> tuple[Calendar, ImportedDates]:
        old = None if before is None else calendar_from_json(before.data)
        previous = old if self._keeps_holidays else None
        read = partial(read_calendar_and_import, data, now=self._now(), previous=previous)
        if any(map(require_object(data).get, _SLOW_FIELDS)):
            for field, value in require_object(data).items():  # A deep one cannot be pickled.
                require_depth(value, MAX_DEPTH, field[:100])
            calendar, imported = await self._offload(self._scope, read)
        else:
            calendar, imported = read()
        weekend = calendar.open_days.weekend
        if self._checks_users and old is not None and not weekend <= old.open_days.weekend:
            for user in await self._store.find_users(self._scope.namespace, self.kind, name):
                if self.leaves_no_runs(weekend, user.reference):
                    message = f"would leave the {user} without runs; change its schedule first"
                    raise InvalidInput.of("weekend", message, "never_fires")
        return calendar, imported

    @override
    def definition(self, document: Document) -> dict[str, Any]:
        return calendar_definition(calendar_from_json(document.data))

    @override
    def audit_fields(self, document: Document) -> dict[str, Any]:
        calendar = calendar_from_json(document.data)
        fields = {
            name: list(map(mask_sensitive, value))
            if isinstance(value, list)
            else mask_sensitive(value)
            for name, value in calendar_definition(calendar).items()
        }
        if holidays := calendar.holidays:
            fields |= {"known_until": format_day(holidays.until), "library": holidays.library}
        return fields
