"""A function of an embedded node follows a calendar of its database."""

from datetime import date

import pytest

from tocsin import Node, scheduled
from tocsin.client import Refused


@pytest.fixture
async def office(database):
    async with Node(database=database) as node:
        await node.client.calendars.put("office")


@pytest.mark.slow
async def test_a_restart_keeps_what_an_edit_of_the_calendar_did(database, office):
    repeat = {"days": 1, "from": date(2100, 1, 4)}
    scheduled("pay", cron="0 7 * * *", calendar="office", repeat=repeat)(lambda: None)
    async with Node(database=database) as node:
        await node.client.calendars.put("office", closed=[date(2100, 1, 4)])
        edited = (await node.client.jobs.get("pay")).data
    assert edited["next_fire_at"] == "2100-01-05T07:00:00Z"
    async with Node(database=database) as node:
        assert (await node.client.jobs.get("pay")).data == edited


async def test_a_schedule_of_closed_days_is_a_mistake_and_not_an_expired_one(database, office):
    scheduled("pay", cron="0 7 * * SAT", calendar="office")(lambda: None)
    with pytest.raises(Refused, match="no regular run"):
        async with Node(database=database):
            pass
