"""A job can be changed while claims keep moving its timer: in a catch-up, or on a slow store."""

import itertools

import pytest

from tests.chaos.engine.evidence import check_gapless
from tests.support.build import NO_LIMITS, NOW, SECOND
from tests.support.store import drive
from tocsin.cluster.bus import Bus
from tocsin.services.common.ids import Uuid7
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.jobs.service import JobService

LATER = NOW + 100 * SECOND


@pytest.fixture
async def jobs(store, monkeypatch):
    """A service whose job is 100 fires behind, and which loses every race against a claim."""
    now = NOW
    service = JobService(
        store=store,
        bus=Bus(),
        now=lambda: now,
        new_id=Uuid7(lambda: now),
        limits=NO_LIMITS,
        defaults=JobDefaults(),
    )
    misfire = {"policy": "all", "max": 500}
    await service.put(
        "busy",
        {
            "schedule": {"every": "1s"},
            "target": {"log": "x"},
            "misfire": misfire,
            "overlap": "allow",
        },
    )
    now = LATER
    await drive.join(store, now=now)
    change_job = store.change_job
    progress = itertools.count(NOW + 2 * SECOND, 2 * SECOND)

    async def claim_first(*args, **kwargs):
        assert (await drive.claim(store, next(progress), ahead=0)).claims
        return await change_job(*args, **kwargs)

    monkeypatch.setattr(store, "change_job", claim_first)
    return service


@pytest.mark.slow(except_for=["sqlite-reschedule", "postgres-delete"])
@pytest.mark.parametrize("action", ["pause", "cancel", "delete", "reschedule"])
async def test_the_backlog_is_skipped_from_where_the_claims_left_it(store, jobs, action):
    if action == "reschedule":
        await jobs.patch("busy", {"schedule": {"every": "1h"}})
    else:
        await getattr(jobs, action)("busy")
    assert not (await drive.claim(store, LATER + SECOND)).claims
    assert check_gapless(await drive.executions(store), step=SECOND, until=LATER) == 100


async def test_an_edit_keeps_the_rest_of_the_backlog(store, jobs):
    view = await jobs.patch("busy", {"description": "edited"})
    assert view.next_fire_at == (await jobs.get("busy")).next_fire_at == NOW + 3 * SECOND


async def test_a_new_schedule_starts_after_a_fire_that_was_claimed_meanwhile(
    store, jobs, monkeypatch
):
    monkeypatch.undo()
    change_job = store.change_job

    async def claim_ahead_first(*args, **kwargs):
        await drive.claim_all(store, LATER, ahead=2 * SECOND)
        return await change_job(*args, **kwargs)

    monkeypatch.setattr(store, "change_job", claim_ahead_first)
    view = await jobs.patch("busy", {"schedule": {"every": "2s"}})
    assert view.next_fire_at == LATER + 4 * SECOND
