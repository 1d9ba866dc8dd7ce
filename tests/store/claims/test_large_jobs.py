"""Claims read few large definitions at once, and nothing else about a fire decodes their bodies."""

import json

import pytest
from msgspec.structs import replace

from tests.store.pools.waiters import add_due, started
from tests.support.build import HOUR, NOW, SECOND, at, every, fail, job, triggered
from tests.support.store.drive import claim, join, record, trigger
from tests.support.store.pools import put_pool
from tocsin.delivery.request import CompiledTarget
from tocsin.domain.jobs.model import Misfire, Overlap
from tocsin.domain.targets.http import EncodedBody, HttpTarget
from tocsin.engine.buffer import ClaimBuffer
from tocsin.engine.buffered_payloads import BufferedPayloads
from tocsin.store.port import ClaimScope

BODY = [[]] * 35_000
"""It takes more memory than one claim decodes."""

FULL = {"default": 32 << 20}
KINDS = pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.REPLACE])


@pytest.fixture(autouse=True)
async def _node(store):
    await join(store)


@pytest.fixture
def decoded(monkeypatch):
    """Gets an entry whenever a large job is read."""
    decode, bodies = HttpTarget.from_json, []

    def count(data):
        if data.get("body"):
            bodies.append(data["body"])
        return decode(data)

    monkeypatch.setattr(HttpTarget, "from_json", count)
    return bodies


def large(name, due=NOW, body=BODY, **fields):
    small = job(name, at(due), **fields)
    target = HttpTarget.from_json(small.spec.target.to_json() | {"body": body})
    return replace(small, spec=replace(small.spec, target=target))


@KINDS
async def test_large_jobs_are_claimed_in_turn_and_small_ones_at_once(store, decoded, overlap):
    jobs = [large(f"large-{number}", NOW - 9 + number, overlap=overlap) for number in range(3)]
    await add_due(store, *jobs, job("small", at(NOW), overlap=overlap))
    for names in (["large-0", "small"], ["large-1"], ["large-2"]):
        decoded.clear()
        claimed = await claim(store)
        assert [each.job.name for each in claimed.claims] == names
        assert claimed.claims[0].job.spec.target == jobs[0].spec.target
        assert len(decoded) == 1
        assert claimed.more == (names != ["large-2"])


async def test_a_large_body_is_rendered_with_its_placeholders_and_secrets(store):
    await add_due(store, large("large", body=[*BODY[:300], "é {{ attempt }} {{ secret.KEY }}"]))
    target = (await claim(store)).claims[0].job.spec.target
    assert list(target.secret_refs()) == [("target.body", "KEY")]
    sent = CompiledTarget(target).body({"attempt": "1", "secret.KEY": "k"})
    assert json.loads(sent) == [*BODY[:300], "é 1 k"]


async def test_a_scope_resumes_at_the_large_job_that_was_left(store):
    jobs = [large(name, NOW + HOUR) for name in ("first", "second")]
    await add_due(store, *jobs)
    for due, manual in enumerate(jobs, NOW - 5):
        await trigger(store, triggered(manual, due))
    scope = ClaimScope(skipped_namespaces=frozenset({"busy"}), since=0, ahead_since=0)
    assert (await claim(store, scope=scope)).resume_at == NOW - 4
    assert await started(store) == ["second"]


async def test_a_pool_admits_large_jobs_in_turn(store, decoded):
    await put_pool(store, concurrency=10)
    await add_due(store, *(large(f"large-{ms}", NOW - 9 + ms, pool="db") for ms in range(3)))
    for _ in range(3):
        await claim(store, exact_limit=0)
    names = []
    for _ in range(5):
        decoded.clear()
        names += [each.job.name for each in (await claim(store)).claims]
        assert len(decoded) <= 2
    assert names == ["large-0", "large-1", "large-2"]


async def test_a_namespace_that_holds_its_share_waits_and_another_does_not(store):
    await add_due(store, large("own", NOW - 1), large("other", namespace="quiet"))
    claimed = await claim(store, buffered_bytes=FULL)
    assert [each.job.name for each in claimed.claims] == ["other"]
    assert claimed.wake_at < NOW + SECOND
    assert await started(store, buffered_bytes={"many": 128 << 20}) == []
    assert await started(store) == ["own"]


@KINDS
async def test_large_jobs_without_room_do_not_hide_a_small_one(store, monkeypatch, overlap):
    monkeypatch.setattr("tocsin.store.sql.claims.candidates.EXTRA_CANDIDATES", 1)
    jobs = [large(f"large-{ms}", NOW - 9 + ms, [[]] * 300, overlap=overlap) for ms in range(4)]
    await add_due(store, *jobs, job("small", at(NOW), overlap=overlap))
    limits = {"limit": 1, "exact_limit": 1, "buffered_bytes": FULL}
    assert [name for _ in range(3) for name in await started(store, **limits)] == ["small"]
    later = (await claim(store, NOW + 5 * SECOND)).claims
    assert sorted(each.execution.due - NOW for each in later) == [-9, -8, -7, -6]


async def test_a_definition_is_held_until_its_claim_leaves_and_for_a_second(store):
    await add_due(store, large("large"), job("small", at(NOW)))
    claimed, buffer = await claim(store), ClaimBuffer(many_of_job=10)
    held = BufferedPayloads(buffer)
    for each in claimed.claims:
        buffer.add(each)
    held.add(claimed, 0)
    assert held.by_namespace(60)["default"] > 64 * len(BODY)
    buffer.drop(next(each.execution.id for each in claimed.claims if each.job.name == "large"))
    assert not held.by_namespace(60)
    held.add(claimed, 60)
    assert held.by_namespace(60.5)
    assert not held.by_namespace(61)


async def test_a_definition_counts_although_its_run_only_joins_a_queue(store):
    await put_pool(store, concurrency=0)
    await add_due(store, large("large", pool="db"))
    claimed, held = await claim(store), BufferedPayloads(ClaimBuffer(many_of_job=10))
    held.add(claimed, 0)
    assert not claimed.claims
    assert held.by_namespace(0.5)["default"] > 64 * len(BODY)


async def test_full_namespaces_leave_room_for_one_that_holds_little(store):
    await add_due(store, large("own", NOW - 1), large("other", namespace="quiet"))
    held = dict.fromkeys("abc", 32 << 20) | {"default": 2 << 20}
    assert await started(store, buffered_bytes=held) == ["other"]


async def test_a_claim_takes_one_of_the_runs_that_the_largest_job_catches_up_on(store):
    late = large("large", misfire=Misfire(grace=HOUR))
    await add_due(store, replace(late, spec=replace(late.spec, schedule=every(SECOND))))
    rounds = [(await claim(store, NOW + 2 * SECOND)).claims for _ in range(3)]
    assert [[each.execution.due - NOW for each in part] for part in rounds] == [
        [0],
        [1_000],
        [2_000],
    ]


async def test_the_runs_of_a_large_job_search_its_body_once(store, monkeypatch):
    one = large("large", body=[*BODY[:300], "since {{ attempt }}"], misfire=Misfire(grace=HOUR))
    await add_due(store, replace(one, spec=replace(one.spec, schedule=every(SECOND))))
    search, searches = HttpTarget.placeholders, []
    monkeypatch.setattr(HttpTarget, "placeholders", lambda self: searches.append(1) or search(self))
    assert len((await claim(store, NOW + 20 * SECOND)).claims) >= 20
    assert len(searches) == 1


async def test_the_forecast_results_and_alerts_decode_no_large_body(store, decoded, monkeypatch):
    monkeypatch.delattr(EncodedBody, "decode")
    await add_due(store, large("large"))
    decoded.clear()
    await store.upcoming_fires(
        after=NOW - 1, until=NOW, skip_lanes=frozenset(), per_lane=10, limit=10
    )
    assert not decoded
    for now in (NOW, NOW + HOUR, NOW + 2 * HOUR):
        claims = (await claim(store, now)).claims
        decoded.clear()
        await record(store, *(fail(each, now) for each in claims))
        await store.reconcile_alerts(now, full=True)
        assert all(isinstance(body, EncodedBody) for body in decoded)
