"""A follower repeats a delivery whose leader died, but only if that cannot run it twice."""

import asyncio
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from tests.simulation.replicated.cluster import Cluster, scenario
from tocsin.api.server.preset_response import PRESET_RESPONSE
from tocsin.domain.errors import StoreUnavailable
from tocsin.node.replication.routing import LeaderRouter


@pytest.mark.parametrize(
    ("header", "is_repeated", "gets_id"),
    [
        (b"user-agent", True, True),
        (b"webhook-id", True, False),
        (b"stripe-signature", False, False),
    ],
)
@scenario
async def test_all_tries_of_a_delivery_have_one_id(
    cluster: Cluster, header: bytes, is_repeated: bool, gets_id: bool
) -> None:
    _, follower, _ = await cluster.gather()
    ids, statuses = [], []

    @asynccontextmanager
    async def lose_response(_leader, _method, _target, headers):
        ids.append(dict(headers).get(b"idempotency-key"))
        raise StoreUnavailable("the connection broke")
        yield

    async def app(scope, *_):
        statuses.append(scope[PRESET_RESPONSE].status_code)

    wire = SimpleNamespace(request=lose_response)
    router = LeaderRouter(
        app, replica=follower.replica, wire=wire, peers=None, serves=lambda: False, forget_keys=None
    )
    scope = {"method": "POST", "scheme": "http", "path": "/hooks/x", "raw_path": b"/hooks/x"}
    await router(scope | {"query_string": b"", "headers": [(header, b"1")]}, asyncio.Future, None)
    (sent_id,) = set(ids)
    assert (len(ids) > 1, sent_id is not None, statuses) == (is_repeated, gets_id, [503])
