"""When reliability digests are queued."""

import pytest

from tests.store.rows import history_at
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, HOUR, MINUTE, NOW, job
from tests.support.engine.engine_lab import ManualClock
from tocsin.domain.resources.kinds import DocumentKind
from tocsin.engine.maintenance.reliability_digests import DigestScheduler
from tocsin.store.port.documents import Document
from tocsin.store.port.maintenance import PendingWork

DUE = NOW + 8 * HOUR
"""When December's digest is sent."""

EDITED = PendingWork(documents=1)


@pytest.fixture
async def scheduler(store):
    await AlertDesk(store).open()
    scheduler = DigestScheduler(store=store, clock=ManualClock())
    assert scheduler.has_work(EDITED, DUE)
    return scheduler


async def add_digest(store, name, created_at=NOW, **fields):
    data = {"every": "month", "tags": [], "title": "Jobs", "channel": "ops"}
    digest = Document(
        kind=DocumentKind.DIGEST,
        namespace="default",
        name=name,
        created_at=created_at,
        updated_at=DUE,
        data=data,
        **fields,
    )
    await store.put_document(digest, if_version=None)
    return digest


@pytest.mark.parametrize(
    ("fields", "queued"),
    [({"created_at": DUE - 1}, True), ({"created_at": DUE}, False), ({"enabled": False}, False)],
)
async def test_each_enabled_digest_that_existed_at_its_time_is_queued(
    store, scheduler, fields, queued
):
    await store.begin_rollups(now=NOW - 90 * DAY)
    digests = await add_digest(store, "a", **fields), await add_digest(store, "b")
    await scheduler.step(DUE)
    assert [await store.last_digest_period(digest) > 0 for digest in digests] == [queued, True]


async def test_digests_are_checked_at_eight_and_after_an_edit(scheduler):
    await scheduler.step(DUE + HOUR)
    assert not scheduler.has_work(EDITED, DUE + DAY - 1)
    assert scheduler.has_work(EDITED, DUE + DAY)
    assert scheduler.has_work(PendingWork(documents=2), DUE + HOUR)


async def test_the_scheduler_also_wakes_at_eight_local_time_and_only_then(store):
    scheduler = DigestScheduler(store=store, clock=ManualClock(), timezone="America/New_York")
    assert scheduler.has_work(EDITED, DUE)
    await scheduler.step(DUE)
    assert not scheduler.has_work(EDITED, DUE + 5 * HOUR - 1)
    assert scheduler.has_work(EDITED, DUE + 5 * HOUR)
    await scheduler.step(DUE + 5 * HOUR)
    assert not scheduler.has_work(EDITED, DUE + DAY - 1)


async def test_an_incomplete_report_is_tried_again_after_a_minute(store, scheduler):
    await history_at(store, job(), NOW - DAY)
    await store.begin_rollups(now=DUE)
    waiting = await add_digest(store, "waiting")
    await add_digest(store, "new", DUE)
    await scheduler.step(DUE)
    assert not await store.last_digest_period(waiting)
    assert not scheduler.has_work(EDITED, DUE + MINUTE - 1)
    assert scheduler.has_work(EDITED, DUE + MINUTE)
