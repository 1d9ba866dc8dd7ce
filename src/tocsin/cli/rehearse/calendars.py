"""The calendars that ``tocsin rehearse`` needs, from the server or from files."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeAlias

from tocsin.cli.apply.desired import DesiredState
from tocsin.cli.common.failure import validation_error
from tocsin.cli.common.times import now_ms
from tocsin.cli.remote.api import resource_path
from tocsin.domain.calendars.binding import bind_calendar
from tocsin.domain.calendars.model import WEEKDAYS
from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.model import Job
from tocsin.domain.schedule.day_parsing import parse_date
from tocsin.domain.schedule.open_days import OpenDays, open_days_from_states

if TYPE_CHECKING:
    from tocsin.cli.remote.client import Client

CALENDARS = "calendars"

Calendars: TypeAlias = Mapping[str, OpenDays]


def fetch_calendars(
    client: Client, desired: DesiredState, jobs: Iterable[Mapping[str, Any]]
) -> tuple[Calendars, Calendars]:
    """Return the server's calendars before and after the files are applied, if jobs use any."""
    if not any((job.get("schedule") or {}).get("calendar") for job in jobs):
        return {}, {}
    before = {
        calendar["name"]: _open_days(calendar) for calendar in client.get("/calendars")["items"]
    }
    after = dict(before)
    for calendar in desired.definitions[CALENDARS]:
        path = resource_path(CALENDARS, calendar["name"], "rehearse")
        after[calendar["name"]] = _open_days(
            client.call("POST", path, body=_writable(calendar))["calendar"]
        )
    return before, after


def read_calendars(desired: DesiredState) -> Calendars:
    """Return the calendars in files, with this machine's holidays."""
    from tocsin.services.calendars.definitions import read_calendar

    found = {}
    for calendar in desired.definitions[CALENDARS]:
        try:
            found[calendar["name"]] = read_calendar(_writable(calendar), now=now_ms()).open_days
        except InvalidInput as error:
            raise validation_error(f"the calendar {calendar['name']} is not valid", error) from None
    return found


def with_calendar(job: Job, calendars: Calendars) -> Job:
    """Give a job the days of its calendar; raises ``CommandFailed`` if that is missing."""
    if job.spec.schedule.calendar is None:
        return job
    try:
        schedule = bind_calendar(job.spec.schedule, calendars, now_ms())
    except InvalidInput as error:
        raise validation_error(f"the definition of {job.name} is not valid", error) from None
    return replace(job, spec=replace(job.spec, schedule=schedule))


def _writable(definition: Mapping[str, Any]) -> dict[str, Any]:
    from tocsin.services.calendars.schemas import READ_ONLY

    return {field: value for field, value in definition.items() if field not in READ_ONLY}


def _open_days(calendar: Mapping[str, Any]) -> OpenDays:
    weekend = frozenset(map(WEEKDAYS.index, calendar["closed_weekdays"]))
    return open_days_from_states(
        weekend, ((parse_date(day["date"]), day["open"]) for day in calendar["days"])
    )
