import pytest

from tests.support.stores import InMemory


@pytest.fixture
async def store():
    store = InMemory()
    yield store
    await store.close()
