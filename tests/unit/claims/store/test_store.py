"""Which claims a node owns, and which of its results count."""

import pytest

from tests.support.build import NOW, execution, job, succeed
from tests.support.store.drive import add, claim_one, join, record, stored
from tocsin.domain.executions.model import State
from tocsin.store.sql.common.ids import CHUNK


@pytest.fixture
async def claims(store):
    """A claim of ``inc-a``, one that it has finished, and a claim of ``inc-b``."""
    await join(store, "inc-a", "inc-b")
    found = []
    for owner in ("inc-a", "inc-a", "inc-b"):
        await add(store, job())
        found.append(await claim_one(store, incarnation=owner))
    await record(store, succeed(found[1], NOW))
    return found


@pytest.fixture
def ids(claims):
    """The ids of the claims, after a chunk of unknown ones."""
    unknown = [execution(claims[0].job, time).id for time in range(NOW - CHUNK, NOW)]
    return unknown + [claim.execution.id for claim in claims]


async def test_a_node_owns_only_its_unfinished_claims(store, claims, ids):
    own = claims[0].execution.id

    assert await store.still_owned("inc-a", ids) == {own}
    assert await store.owned_job_versions("inc-a") == {own: 1}
    assert [claim.execution.id for claim in await store.owned_claims("inc-a", ids=ids)] == [own]
    assert not await store.owned_claims("inc-a", ids=[])


async def test_a_node_releases_only_its_unfinished_claims(store, claims, ids):
    await store.release_claims("inc-a", ids, now=NOW)

    states = [(await stored(store, claim)).state for claim in claims]
    assert states == [State.PENDING, State.SUCCEEDED, State.CLAIMED]


async def test_only_the_new_result_is_counted_beside_a_resent_and_a_foreign_one(store, claims):
    result = await record(store, *(succeed(claim, NOW) for claim in claims))

    assert (len(result.stored), result.rejected) == (2, [claims[2].execution.id])
    assert (await store.stats(since=NOW, now=NOW)).totals.succeeded == 2
