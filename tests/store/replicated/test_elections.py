"""Who leads when, and what the others pass on to it."""

import asyncio
from dataclasses import replace

import pytest

from tests.simulation.replicated.acts import fact, facts, write
from tests.simulation.replicated.cluster import Cluster, scenario
from tests.support import build
from tests.support.build import HOUR, NOW, job
from tests.support.store import drive
from tocsin.domain.deferred.attempts import new_attempt
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.errors import (
    NotFound,
    NotLeader,
)
from tocsin.domain.targets.http import HttpTarget
from tocsin.store.replicated.log import LOG
from tocsin.store.replicated.roster import LEADER, encode_record
from tocsin.store.replicated.status import WRITE_TIMEOUT


@scenario
async def test_a_dead_leader_is_replaced_after_its_timeout_and_not_before(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    term = old.status.term
    assert term is not None
    old.kill()
    await cluster.until(lambda: cluster.leaders, within=2.2)
    assert not term.is_confirmed


@scenario
async def test_a_leader_that_stops_is_replaced_at_once(cluster: Cluster) -> None:
    old, *_ = await cluster.gather()
    await old.stop()
    await cluster.until(lambda: cluster.leaders, within=0.02)


@scenario
async def test_a_follower_that_stood_still_deposes_nobody(cluster: Cluster) -> None:
    _, follower, _ = await cluster.gather()
    follower.pause()
    await asyncio.sleep(5)
    cluster.planned.append(("late delivery", "n2", "state/"))
    follower.resume()
    await asyncio.sleep(3)
    assert cluster.seen["leader.elected"] == 1


@scenario
async def test_a_last_entry_that_the_watches_left_out_holds_up_no_election(
    cluster: Cluster,
) -> None:
    old, *others = await cluster.gather()
    cluster.planned += [("left-out delivery", one.name, LOG) for one in others] * 2
    await write(old, fact("last"))
    old.kill()
    assert facts((await cluster.leader()).rows) == {"last"}


@scenario
async def test_an_election_that_a_watch_left_out_is_heard_of(cluster: Cluster) -> None:
    old, _, deaf = await cluster.gather()
    cluster.planned += [("left-out delivery", "n3", LEADER)] * 2
    await old.stop()
    await cluster.until(lambda: deaf.status.leader == "n2", within=3)
    assert not cluster.planned


@scenario
async def test_a_node_that_is_elected_late_leads_only_with_the_whole_log(cluster: Cluster) -> None:
    """It has stood for election, and taken an older snapshot since."""
    old, new = await cluster.gather(2)
    cluster.planned.append(("left-out delivery", "n2", LOG))
    await write(old, fact("last"))
    old.kill()
    elected = replace(new.replica._own, head=old.copy.position)
    await cluster.etcd.compare_and_set({LEADER: encode_record(elected)}, when={})
    assert facts((await cluster.leader()).rows) == {"last"}


@scenario
async def test_a_leader_whose_disk_hangs_gives_up(cluster: Cluster) -> None:
    old, new = await cluster.gather(2, check_interval=1)
    object.__setattr__(old.replica._runner, "_dawdle", lambda: asyncio.sleep(1_000))
    await cluster.until(lambda: new.status.is_leader, within=WRITE_TIMEOUT + 5)
    assert await old.store.set_metadata("a", "", if_value=None)
    assert facts(new.rows) == {"a"}


@scenario
async def test_a_former_leader_records_and_gives_back_through_the_new_one(cluster: Cluster) -> None:
    old, new = await cluster.gather(2)
    await drive.add(old.store, job(), job())
    await drive.join(old.store)
    called, unstarted = (await drive.claim(old.store)).claims
    old.status.stopping = True
    old.resign()
    cluster.planned += [("left-out delivery", "n1", LOG)] * 2
    result = build.succeed(called, NOW)
    assert (await drive.record(old.store, result)).stored == [result]
    await old.store.release_claims("inc-a", [unstarted.execution.id], now=NOW)
    assert await old.store.owned_job_versions("inc-a") == {}, "its copy lags, but not its response"
    assert cluster.leaders == [new]
    assert await drive.stored(new.store, called) == result


@scenario
async def test_a_former_leader_hands_over_an_attempt_through_the_new_one(cluster: Cluster) -> None:
    old, new = await cluster.gather(2)
    await drive.add(old.store, job(target=HttpTarget(url=build.URL, deferred=Deferral())))
    await drive.join(old.store)
    claim = await drive.claim_one(old.store, capabilities=frozenset({"deferred"}))
    old.status.stopping = True
    old.resign()
    attempt = new_attempt(claim.execution, claim.job, node="n1", token_hash="a", now=NOW)
    first, other = (attempt, claim.job.version), (replace(attempt, token_hash="b"), 1)
    assert (await old.store.defer_attempts("inc-b", [first])).executions == [None]
    for _ in range(2):
        result = await old.store.defer_attempts("inc-a", [first])
        assert result.executions == [replace(claim.execution, owner=None)]
    assert (await old.store.defer_attempts("inc-a", [other])).executions == [None]
    (ended,) = await old.store.record_response(
        attempt.execution_id, build.attempt(), written=True, retry_after=None, now=NOW
    )
    assert cluster.leaders == [new]
    assert ended == await drive.stored(new.store, claim)
    assert not ended.live


@scenario
async def test_leases_go_by_the_leaders_clock_and_outlast_it(cluster: Cluster) -> None:
    old, new, follower = await cluster.gather()
    cluster.skews["n2"] = HOUR
    follower.status.stopping = True
    await drive.join(follower.store)
    old.pause()
    until = await follower.store.renew("inc-a", now=NOW, ttl=5_000)
    assert until == pytest.approx(new.now() + 5_000, abs=10)


@scenario
async def test_only_a_leader_answers_and_only_what_it_knows(cluster: Cluster) -> None:
    leader, follower = await cluster.gather(2)
    with pytest.raises(NotLeader):
        await follower.store.handle_rpc("time", None)
    with pytest.raises(NotLeader):
        await drive.add(follower.store, job())
    with pytest.raises(NotFound, match="another version"):
        await leader.store.handle_rpc("close", {})


@scenario
async def test_the_leader_accepts_the_rpc_names_that_older_nodes_send(cluster: Cluster) -> None:
    (leader,) = await cluster.gather(1)
    call = leader.store.handle_rpc
    assert await call("set_fact", {"name": "a", "value": "1", "if_value": None})
    assert await call("plan_anew", [[], {"fact": "a", "value": "2", "if_value": "1"}])
    assert await leader.store.get_metadata("a") == "2"
    await call("give_back", {"incarnation": "inc-a", "ids": [], "now": NOW})
    await call("note_key_use", {"used": {}})
