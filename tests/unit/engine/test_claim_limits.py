"""How much more a node may claim."""

import pytest

from tests.support.build import job
from tests.support.engine.engine_lab import Bench, claim, ids, many
from tocsin.store.port import ClaimResult


async def test_a_backlog_leaves_an_eighth_of_the_buffer_to_other_namespaces():
    dispatcher = Bench(max_claimed=80).dispatcher
    dispatcher.add_claims(many(job(), 69))
    assert dispatcher.capacity.remaining == 11
    dispatcher.set_yielding(frozenset({"default"}))
    assert dispatcher.capacity.remaining == 1
    assert dispatcher.capacity.favoured_limits(100) == (5, 6)


async def test_a_backlog_leaves_slots_of_its_target_to_other_namespaces():
    bench = Bench(max_in_flight=64, max_per_lane=16, express=True)
    bench.begin()
    bench.dispatcher.set_yielding(frozenset({"bulk"}))
    await bench.hold(*many(job(namespace="bulk"), 20))
    assert not bench.dispatcher.capacity.closed_lanes()
    await bench.hold(*many(job(), 2))
    assert [call.job.namespace for call in bench.caller.calls] == ["bulk"] * 15 + ["default"]
    assert bench.dispatcher.capacity.closed_lanes() == {job().spec.lane}


async def test_a_job_is_left_out_of_claims_only_while_it_is_at_its_limit():
    dispatcher, busy = Bench(max_per_job=2).dispatcher, job()
    claims = many(busy, 3)
    dispatcher.add_claims([*claims, claim(job())])
    dispatcher.drop_claims(ids(claims[:1]))
    assert dispatcher.capacity.busy_jobs() == {busy.id}
    dispatcher.drop_claims(ids(claims[1:2]))
    assert not dispatcher.capacity.busy_jobs()


@pytest.mark.parametrize(
    ("ended", "seconds", "held"), [(0, 1, 120), (1, 1, 100), (2, 1, 0), (2, 0.9, 120)]
)
async def test_a_payload_counts_for_a_second_and_until_its_last_claim_ends(ended, seconds, held):
    dispatcher, large = Bench().dispatcher, job()
    claims = many(large, 2)
    sizes = {large.id: ("default", 100), claims[0].execution.id: ("default", 20)}
    result = ClaimResult(
        claims=claims,
        closed=(),
        completed=(),
        more=False,
        wake_at=None,
        exact_at=None,
        payloads=sizes,
    )
    dispatcher.add_claims(claims)
    dispatcher.capacity.payloads.add(result, 0)
    dispatcher.drop_claims(ids(claims[:ended]))
    assert dispatcher.capacity.payloads.by_namespace(seconds)["default"] == held
