"""A staged batch is all or nothing, whenever its leader ends."""

import asyncio
import itertools
from contextlib import suppress

import pytest

from tests.simulation.replicated.cluster import Cluster, scenario
from tests.support import build
from tests.support.store.copies import entries
from tests.support.store.staged_batches import stage_each_job
from tocsin.domain.errors import StoreFull, StoreUnavailable
from tocsin.store.port import StorageLimits
from tocsin.store.replicated.log import LogEntry

LIMITS = StorageLimits(max_jobs=100, max_bytes=1 << 30)
JOBS = 2
ENTRIES = 2 * JOBS + 2
"""Each job is staged and inserted; one entry commits the batch, and one removes its mark."""


@pytest.fixture(autouse=True)
def _small_sections(monkeypatch):
    stage_each_job(monkeypatch)


def create(node, **fields):
    schedule = build.at(build.NOW + build.HOUR)
    batch = [build.new_job(build.job(f"job-{at}", schedule, **fields)) for at in range(JOBS)]
    return node.ask(lambda: node.store.create_jobs(batch, limits=LIMITS))


def after_write(node, number, action):
    """Act when an entry of the batch is in the log, and before the leader commits it."""
    append, numbers = node.status.term.append, itertools.count(1)

    async def observed(data):
        position = await append(data)
        if b"default/" in LogEntry.unpack(data).body and next(numbers) == number:
            action()
            await asyncio.sleep(0.01)
        return position

    node.status.term.append = observed


@pytest.mark.slow(except_for=["2-kill"])
@pytest.mark.parametrize("end", ["kill", "resign"])
@pytest.mark.parametrize("entry", range(1, ENTRIES + 1))
def test_the_next_leader_has_all_jobs_or_none(entry, end):
    is_committed = entry > JOBS

    async def story(cluster):
        leader, follower, _ = await cluster.gather()
        await cluster.until(lambda: all(node.engine for node in cluster.living))
        after_write(leader, entry, getattr(leader, end))
        is_acknowledged = False
        with suppress(ConnectionResetError, StoreUnavailable):
            await create(leader)
            is_acknowledged = True
            assert len(leader.rows["jobs"]) == JOBS
        assert is_acknowledged == (end == "resign" and is_committed)
        await asyncio.sleep(10)
        rows = await cluster.agreed()
        usage = await follower.ask(follower.store.storage_usage)
        assert len(rows["jobs"]) == len(rows["timers"]) == usage.jobs == JOBS * is_committed
        assert not await follower.ask(follower.store.list_operations)

    Cluster(fires=True).run(story)


@scenario
async def test_a_follower_that_needs_all_jobs_has_the_leader_add_them(cluster):
    leader, *_ = await cluster.gather()
    after_write(leader, JOBS + 1, leader.kill)
    with suppress(ConnectionResetError):
        await create(leader)
    successor = await cluster.leader()
    assert not (await cluster.agreed())["jobs"]
    (follower,) = set(cluster.living) - {successor}
    await follower.ask(lambda: follower.store.finish_batch("default"))
    assert len(follower.rows["jobs"]) == JOBS


@scenario
async def test_a_batch_that_is_too_large_for_the_log_is_refused_without_staging(cluster):
    leader, *_ = await cluster.gather(max_entry=3_000)
    before = entries(cluster.etcd)
    with pytest.raises(StoreFull, match="send smaller batches"):
        await create(leader, description=cluster.rng.randbytes(4_000).hex())
    assert entries(cluster.etcd) == before
