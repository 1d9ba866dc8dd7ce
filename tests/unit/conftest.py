import pytest

from tests.support.store.stores import InMemory


@pytest.fixture
async def store():
    store = InMemory()
    yield store
    await store.close()
