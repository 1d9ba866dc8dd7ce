"""From a caller's transaction to an entry of the log, and what the caller is told."""

import asyncio
import random
import threading
from pathlib import Path

import pytest

from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import Cluster, scenario
from tests.simulation.replicated.faults import ToEtcd
from tests.support import build
from tests.support.build import job
from tests.support.store import drive
from tests.support.store.consensus import MemoryConsensus
from tests.support.store.copies import IDENTITY, entries, first_copy
from tocsin.domain.errors import (
    NotLeader,
    StoreError,
    StoreFull,
    StoreUnavailable,
)
from tocsin.store.replicated import log
from tocsin.store.replicated.election import Term
from tocsin.store.replicated.follower import COMMIT_INTERVAL
from tocsin.store.replicated.log import LOG
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.writer import MAX_GROUP_SIZE, GroupWriter
from tocsin.store.sqlite.threads import ThreadRunner

LARGE = random.Random(0).randbytes(500).hex()


@scenario
async def test_waiting_transactions_become_one_entry(cluster: Cluster) -> None:
    leader, *_ = await cluster.gather()
    await asyncio.gather(*(write(leader, fact(str(n))) for n in range(MAX_GROUP_SIZE + 1)))
    assert len(entries(cluster.etcd)) == 2
    assert len(facts(await cluster.agreed())) == MAX_GROUP_SIZE + 1


@scenario
async def test_a_follower_gathers_entries_unless_a_reader_waits(cluster: Cluster) -> None:
    leader, follower, _ = await cluster.gather()
    ahead, behind = leader.replica, follower.replica
    await write(leader, fact("a"))
    assert await behind.status.wait_for_position(ahead.copy.position, 1)
    await write(leader, fact("b"))
    await asyncio.sleep(COMMIT_INTERVAL / 4)
    assert behind.copy.position < ahead.copy.position
    assert await behind.status.wait_for_position(ahead.copy.position, COMMIT_INTERVAL / 4)


@pytest.mark.parametrize("failing", "abc")
@scenario
async def test_a_transaction_that_fails_leaves_its_group_alone(
    cluster: Cluster, failing: str
) -> None:
    leader, *_ = await cluster.gather()
    count, bad = "SELECT count(*) FROM facts", "INSERT INTO facts VALUES ('x', NULL)"
    writes = {one: write(leader, fact(one), bad if one == failing else count) for one in "abc"}
    with pytest.raises(StoreError, match="NOT NULL"):
        await writes.pop(failing)
    assert await asyncio.gather(*writes.values()) == [[(1,)], [(2,)]]
    assert facts(await cluster.agreed()) == set(writes)
    assert len(entries(cluster.etcd)) == 1


@scenario
async def test_an_oversized_transaction_is_rejected_and_its_group_is_committed(cluster):
    leader, *_ = await cluster.gather(max_entry=3_000)
    sizes = {"a": 2_000, "b": 2_000, "oversized": 4_000, "c": 10}
    writes = {
        name: write(leader, fact(name, cluster.rng.randbytes(size).hex()))
        for name, size in sizes.items()
    }
    with pytest.raises(StoreFull, match="nothing was changed; send smaller batches"):
        await writes.pop("oversized")
    await asyncio.gather(*writes.values())
    assert facts(await cluster.agreed()) == {"a", "b", "c"}
    assert cluster.seen["leader.elected"] == 1


@scenario
async def test_a_write_that_changes_nothing_makes_no_entry(cluster: Cluster) -> None:
    leader, *_ = await cluster.gather()
    await write(leader, fact("a"), "DELETE FROM facts")
    assert entries(cluster.etcd) == []


@scenario
async def test_rows_and_position_appear_together_once_the_log_has_them(cluster: Cluster) -> None:
    leader, *_ = await cluster.gather()
    before = leader.rows
    cluster.cuts.add(("n1", ToEtcd))
    writing = write(leader, fact("a"))
    await asyncio.sleep(0.3)
    assert not writing.done()
    cluster.cuts.clear()
    await cluster.until(lambda: leader.rows != before)
    (entry,) = entries(cluster.etcd)
    assert (facts(leader.rows), leader.rows["replica"]) == ({"a"}, {(IDENTITY.id, entry.revision)})


@pytest.mark.parametrize("fault", ["lost request", "late request", "lost answer", "full log"])
@scenario
async def test_an_append_of_unknown_outcome_is_repeated_and_made_once(
    cluster: Cluster, fault: str
) -> None:
    leader, *_ = await cluster.gather()
    cluster.planned += [(fault, "n1", LOG)] * 2
    await write(leader, fact("a"))
    await asyncio.sleep(6)
    assert (cluster.seen[fault], len(entries(cluster.etcd))) == (2, 1)
    assert cluster.seen["leader.elected"] == 1
    assert facts(await cluster.agreed()) == {"a"}


@scenario
async def test_an_append_that_arrives_after_the_next_election_is_refused(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    cluster.planned.append(("late request", "n1", LOG))
    write(old, fact("late"))
    await cluster.until(lambda: not cluster.planned)
    cluster.start("n1")
    await asyncio.sleep(6)
    assert entries(cluster.etcd) == []


@scenario
async def test_a_deposed_leader_rolls_back_and_follows(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    cluster.cuts.add(("n1", ToEtcd))
    begun = write(old, fact("begun"))
    await cluster.until(lambda: len(cluster.leaders) == 2)
    waiting = write(old, fact("waiting"))
    cluster.cuts.clear()
    told = await asyncio.gather(begun, waiting, return_exceptions=True)
    assert list(map(type, told)) == [StoreUnavailable, NotLeader]
    await write(await cluster.leader(), fact("new"))
    assert facts(await cluster.agreed()) == {"new"}
    assert not cluster.taken_out


@scenario
async def test_a_deposed_leader_gives_no_answer_from_its_old_copy(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    cluster.cuts.add(("n1", ToEtcd))
    await cluster.until(lambda: len(cluster.leaders) == 2)
    await write(cluster.leaders[1], fact("new"))
    asked = write(old, "DELETE FROM facts"), old.store.handle_rpc("position", None)
    told = await asyncio.gather(*asked, return_exceptions=True)
    assert list(map(type, told)) == [StoreUnavailable] * 2


@pytest.mark.parametrize("fault", ["failed commit", "failed commit that is in the file"])
@scenario
async def test_a_leader_whose_commit_fails_steps_down_and_applies_the_entry(
    cluster: Cluster, fault: str
) -> None:
    old, *_ = await cluster.gather()
    cluster.planned.append((fault, "n1", ""))
    with pytest.raises(StoreUnavailable):
        await write(old, fact("a"))
    assert facts(await cluster.agreed()) == {"a"}
    assert await cluster.leader() is not old
    assert not cluster.taken_out


@scenario
async def test_a_job_of_a_group_that_was_rolled_back_is_forgotten(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    first = job()
    await drive.add(old.store, first)
    await drive.join(old.store)
    cluster.cuts.add(("n1", ToEtcd))
    change = drive.change(old.store, first, description="lost", timer=build.timer(first))
    # The claim reads the changed job within the same group.
    group = asyncio.gather(change, drive.claim(old.store, exact_limit=0), return_exceptions=True)
    await asyncio.sleep(0.1)
    assert old.store._cache._young[first.id].spec.description == "lost"
    await group
    cluster.cuts.clear()
    kept = await drive.change((await cluster.leader()).store, first, description="kept")
    await cluster.agreed()
    assert (await drive.view(old.store, first)).job == kept


@scenario
async def test_a_large_entry_is_cut_into_pieces_that_etcd_takes(cluster: Cluster) -> None:
    leader, _ = await cluster.gather(2)
    await write(leader, fact("large", cluster.rng.randbytes(1_600_000).hex()))
    assert max(len(one.data) for one in cluster.etcd.values(LOG)) < 1.4 * 2**20
    assert facts(await cluster.agreed()) == {"large"}


@scenario
async def test_the_pieces_of_an_unfinished_entry_are_dropped(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(log, "CHUNK_BYTES", 50)
    old, *_ = await cluster.gather()
    write(old, fact("unfinished", LARGE))
    await cluster.until(lambda: len(cluster.etcd.values(LOG)) > 2)
    cluster.start("n1")
    await write(await cluster.leader(), fact("whole", LARGE))
    assert facts(await cluster.agreed()) == {"whole"}
    assert not cluster.taken_out


async def test_a_stop_in_the_middle_of_a_group_answers_every_caller(tmp_path: Path) -> None:
    copy, runner = ReplicaFile(tmp_path / "copy.db"), ThreadRunner()
    copy.path.write_bytes(first_copy())
    runner.open()
    writer = GroupWriter(copy, runner, max_entry=1 << 20, on_rollback=lambda: None)
    meeting = threading.Barrier(2, timeout=60)
    callers = [writer.add(lambda _: (meeting.wait(), meeting.wait()), first=False) for _ in "abc"]
    term = Term(MemoryConsensus(), fence=0, head=0, timeout=2, monotonic=float)
    step = asyncio.create_task(writer.commit_group(term))
    await asyncio.to_thread(meeting.wait)
    step.cancel()
    await asyncio.wait([step])
    for _ in range(2):  # The thread goes on to the second.
        await asyncio.to_thread(meeting.wait)
    writer.reject_pending("stopping")
    await asyncio.to_thread(meeting.wait)
    await runner.close(copy.close)
    assert [type(one.exception()) for one in callers] == [StoreUnavailable, NotLeader, NotLeader]
