"""Editing and deleting a calendar beside other calendars."""

import pytest

from tests.support.build import DAY, HOUR, NOW, cron, job
from tests.support.store.drive import add, delete, view
from tocsin.domain.errors import Conflict
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.schedule.open_days import ALWAYS_OPEN, OpenDays
from tocsin.domain.schedule.when_closed_and_repeat import DayFilter
from tocsin.store.port.documents import Document, DocumentKind

CLOSED_TODAY = OpenDays(exceptions=frozenset({NOW // DAY}))
NOON = NOW + 12 * HOUR


async def put(store, name="office", namespace="default", *, days=ALWAYS_OPEN, version=1):
    calendar = Document(
        kind=DocumentKind.CALENDAR,
        namespace=namespace,
        name=name,
        version=version,
        created_at=NOW,
        updated_at=NOW,
        data={"open_days": days.encode()},
    )
    return await store.put_document(calendar, if_version=version - 1 or None)


def user(name=None, calendar="office", **fields):
    return job(name, cron("0 12 * * *", days=DayFilter(calendar=calendar)), **fields)


@pytest.fixture(autouse=True)
async def calendars(store):
    await put(store)
    await put(store, "bank")
    await put(store, namespace="ops")


async def test_an_edit_moves_only_the_fires_of_the_calendars_own_users(store):
    await add(store, *(users := [user(), user(), user(calendar="bank"), user(namespace="ops")]))

    await put(store, days=CLOSED_TODAY, version=2)

    assert [(await view(store, of)).next_fire_at - NOON for of in users] == [DAY, DAY, 0, 0]


async def test_a_paused_job_gets_the_new_days_but_no_fire(store):
    await add(store, of := user(status=JobStatus.PAUSED))

    await put(store, days=CLOSED_TODAY, version=2)

    found = await view(store, of)
    assert (found.job.spec.schedule.days.open_days, found.next_fire_at) == (CLOSED_TODAY, None)


async def test_an_edit_of_another_version_changes_nothing(store):
    await add(store, of := user())

    assert not await put(store, days=CLOSED_TODAY, version=3)
    assert (await view(store, of)).next_fire_at == NOON


@pytest.mark.parametrize(("names", "end"), [("12345", "5;"), ("123456", "5 and 1 more;")])
async def test_a_refused_deletion_names_five_users(store, names, end):
    await add(store, *map(user, names))

    with pytest.raises(Conflict, match=end):
        await store.delete_document(DocumentKind.CALENDAR, "default", "office")


async def test_a_calendar_without_users_of_its_own_is_deleted_once(store):
    await add(store, gone := user(), user(calendar="bank"), user(namespace="ops"))
    await delete(store, gone)

    assert await store.delete_document(DocumentKind.CALENDAR, "default", "office")
    assert not await store.delete_document(DocumentKind.CALENDAR, "default", "office")
