"""The API with every dialect switched on, and a client of the one that a module is about."""

from collections.abc import AsyncIterator

import pytest

from tests.api.access.callers import Guarded
from tests.api.compat.client import Client, served
from tests.support.store.stores import InMemory


@pytest.fixture
async def gate(request: pytest.FixtureRequest) -> AsyncIterator[Guarded]:
    store = InMemory()
    made = await served(store, compat=getattr(request, "param", None))
    async with made.api.client:
        yield made
        await made.sign_in.flush_usage()
    await store.close()


@pytest.fixture
async def client(gate: Guarded, request: pytest.FixtureRequest) -> AsyncIterator[Client]:
    async with gate.anonymous as anonymous:
        yield Client(gate.api, anonymous, request.module.BASE)
