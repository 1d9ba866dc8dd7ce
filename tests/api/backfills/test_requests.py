"""What a request for a backfill stores, and which jobs it affects."""

import pytest

from tests.support.build import NOW
from tocsin.domain.errors import Conflict, InvalidInput
from tocsin.domain.instant import DAY, format_instant

LAST_DAYS = {"from": format_instant(NOW - 2 * DAY), "all": True}
NIGHTLY = {"cron": "7 3 * * *", "timezone": "Asia/Tokyo"}


@pytest.fixture
async def backfills(api):
    await api.create(name="load", schedule=NIGHTLY)
    return api.context.services.backfills


async def test_one_idempotency_key_starts_a_backfill_of_each_job(api, backfills):
    await api.create(name="other", schedule=NIGHTLY)
    started = [
        await backfills.start(name, LAST_DAYS, key="k") for name in ("load", "other", "load")
    ]
    assert [request.replayed for request in started] == [False, False, True]


async def test_a_backfill_records_its_range_and_options(backfills):
    await backfills.start("load", LAST_DAYS | {"repeat_uncertain": True})
    [stored] = [view.backfill for view in await backfills.list_newest("load")]
    assert (stored.last - stored.first, stored.timezone) == (DAY, "Asia/Tokyo")
    assert (stored.all, stored.repeat_uncertain, stored.repair) == (True, True, False)


async def test_a_refusal_names_the_descendant_that_is_busy(api, backfills):
    await api.create(name="report", schedule=NIGHTLY, after=[{"job": "load"}])
    await backfills.start("report", LAST_DAYS)
    with pytest.raises(Conflict, match="'report' has a running backfill"):
        await backfills.start("load", LAST_DAYS | {"downstream": True})
    assert await backfills.list_newest("load") == []


async def test_a_job_with_two_parents_follows_the_backfill_of_each(api, backfills):
    for name, parents in (("eu", ["load"]), ("us", ["load"]), ("report", ["eu", "us"])):
        await api.create(name=name, schedule=NIGHTLY, after=[{"job": job} for job in parents])
    started = await backfills.start("load", LAST_DAYS | {"downstream": True})
    assert {job.name: child.downstream for job, child in started.view.children} == {
        "eu": ("report",),
        "us": ("report",),
        "report": (),
    }


async def test_selected_periods_exclude_either_end_of_a_range(backfills):
    for end in ("from", "to"):
        with pytest.raises(InvalidInput, match="cannot be combined"):
            await backfills.repair("load", {end: "2025-12-01", "periods": []})
