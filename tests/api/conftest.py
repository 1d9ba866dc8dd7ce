"""The API over a store. That all stores are alike is shown in ``tests/store``."""

from collections.abc import AsyncIterator

import pytest

from tests.api.harness import Api, serving
from tests.support.store.stores import InMemory, make_store
from tocsin.store.port import Store


@pytest.fixture
async def store(request: pytest.FixtureRequest) -> AsyncIterator[Store]:
    if getattr(request, "param", "sqlite") == "sqlite":
        made: Store = InMemory()
    else:
        made = make_store(request.param, request.getfixturevalue("tmp_path"))
        await made.open()
    yield made
    await made.close()


@pytest.fixture
async def api(store: Store) -> AsyncIterator[Api]:
    async with serving(store) as made:
        yield made
