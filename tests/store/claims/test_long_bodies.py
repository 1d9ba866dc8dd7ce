"""Long bodies of triggers reach their calls whole, and are read for few runs at once."""

import json

import pytest
from sqlalchemy import select

from tests.support.build import HOUR, NOW, SECOND, at, current_node, fail, job, succeed, triggered
from tests.support.store.drive import add, claim, record, trigger
from tests.support.store.pools import put_pool
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Overlap
from tocsin.engine.buffer import ClaimBuffer
from tocsin.engine.buffered_payloads import BufferedPayloads
from tocsin.store.port import ExecutionQuery
from tocsin.store.sql.executions.tables import output_chunks, trigger_bodies

FULL = {"default": 32 << 20}
KINDS = pytest.mark.parametrize("fields", [{}, {"pool": "db"}], ids=["plain", "pool"])


@pytest.fixture(autouse=True)
async def _node_and_pool(store):
    await store.register(current_node())
    await put_pool(store, concurrency=100)


def body(number):
    return json.dumps({"number": number, "text": "é" * 125_000}, ensure_ascii=False)


async def add_triggers(store, count, name="job", **fields):
    """Return the bodies by execution id."""
    target = job(name, at(NOW + HOUR), **fields)
    await add(store, target)
    runs = [triggered(target, NOW - count + n, input=body(n)) for n in range(count)]
    for run in runs:
        await trigger(store, run)
    return {run.id: run.input for run in runs}


def bodies_of(claims):
    return {each.execution.id: each.execution.input for each in claims}


@pytest.mark.slow(except_for=["sqlite-pool"])
@KINDS
async def test_each_run_gets_its_body_and_a_claim_reads_few(store, fields):
    expected, found = await add_triggers(store, 20, **fields), {}
    for _ in range(3):
        claimed = await claim(store)
        assert 0 < len(claimed.claims) < 10
        found |= bodies_of(claimed.claims)
        assert found == expected or claimed.more or claimed.wake_at < NOW + SECOND
    assert found == expected
    assert bodies_of(await store.owned_claims("inc-a")) == expected


async def list_owners(store):
    """Return the ids of the runs with a body in the output, and in the table of bodies."""
    queries = [select(table.c.execution_id) for table in (output_chunks, trigger_bodies)]
    return await store._db.read(lambda conn: [set(conn.scalars(query)) for query in queries])


async def test_bodies_are_sent_and_expire(store):
    new = await add_triggers(store, 10, "new")
    assert await list_owners(store) == [set(), set(new)]
    claims = [each for _ in range(2) for each in (await claim(store)).claims]
    assert bodies_of(claims) == new
    await record(store, *(succeed(each, NOW) for each in claims))
    for left in (3, 0):  # A transaction deletes 2 MB.
        await store.delete_history(before=NOW + HOUR, limit=500)
        assert list(map(len, await list_owners(store))) == [0, left]


async def test_a_queued_run_gets_its_body(store):
    expected, found = await add_triggers(store, 2, overlap=Overlap.QUEUE), {}
    for run_id in expected:
        found |= bodies_of((await claim(store)).claims)
        await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, execution_id=run_id)
    assert found == expected


async def test_a_later_attempt_gets_the_body_again(store):
    expected = await add_triggers(store, 1)
    await record(store, *(fail(each, NOW) for each in (await claim(store)).claims))
    assert bodies_of((await claim(store, NOW + HOUR // 2)).claims) == expected


async def test_a_list_reads_no_body_and_the_output_has_none(store):
    ((run_id, text),) = (await add_triggers(store, 1)).items()
    (listed,) = (await store.list_executions(ExecutionQuery(namespace="default"))).items
    assert listed.is_custom
    assert len(listed.input) < 100
    assert (await store.get_execution(run_id)).input == text
    assert not await store.read_output(run_id, offset=0, limit=10)


@KINDS
async def test_a_namespace_that_holds_its_share_waits_and_another_does_not(store, fields):
    own = await add_triggers(store, 1, **fields)
    other = await add_triggers(store, 1, "other", namespace="quiet")
    claimed = await claim(store, buffered_bytes=FULL)
    assert bodies_of(claimed.claims) == other
    assert claimed.wake_at < NOW + SECOND
    assert bodies_of((await claim(store)).claims) == own


@KINDS
async def test_a_body_of_a_few_kilobytes_does_not_wait_for_room(store, fields):
    target = job("job", at(NOW + HOUR), **fields)
    await add(store, target)
    run = triggered(target, input=json.dumps("x" * 2_000))
    await trigger(store, run)
    assert bodies_of((await claim(store, buffered_bytes=FULL)).claims) == {run.id: run.input}


async def test_the_oldest_run_gets_the_last_room_although_it_is_queued(store):
    plain = await add_triggers(store, 1)
    target = job("queueing", at(NOW + HOUR), overlap=Overlap.QUEUE)
    await add(store, target)
    first, second = (triggered(target, NOW - ago, input=body(0)) for ago in (9, 8))
    for run in (first, second):
        await trigger(store, run)
    await store.cancel_executions(reason=Reason.REQUESTED, now=NOW, execution_id=first.id)
    claimed = await claim(store, buffered_bytes={"default": FULL["default"] - 1})
    assert list(bodies_of(claimed.claims)) == [second.id]
    assert bodies_of((await claim(store)).claims) == plain


async def test_bodies_without_room_do_not_hide_another_run(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.claims.candidates.EXTRA_CANDIDATES", 1)
    expected = await add_triggers(store, 4)
    small = job("small", at(NOW + HOUR))
    await add(store, small)
    await trigger(store, triggered(small, NOW))
    limits = {"limit": 1, "exact_limit": 1, "buffered_bytes": FULL}
    claims = [each for _ in range(3) for each in (await claim(store, **limits)).claims]
    assert [each.job.name for each in claims] == ["small"]
    assert bodies_of((await claim(store, NOW + 5 * SECOND)).claims) == expected


@KINDS
async def test_a_body_counts_while_its_claim_is_held(store, fields):
    ((run_id, text),) = (await add_triggers(store, 1, **fields)).items()
    claimed, buffer = await claim(store), ClaimBuffer(many_of_job=10)
    held = BufferedPayloads(buffer)
    buffer.add(claimed.claims[0])
    held.add(claimed, 0)
    assert held.by_namespace(60) == {"default": len(text.encode())}
    buffer.drop(run_id)
    assert not held.by_namespace(60)
