"""Each test of the port runs on each store."""

import zlib
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.support.stores import STORES, make_store
from tocsin.store.port import Store


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """`make test` runs a quarter of the cases on the replicated store, which has SQLite's SQL."""
    for item in items:
        params = item.callspec.params if hasattr(item, "callspec") else {}
        is_sampled = params.get("store_kind") == "replicated" and "store" in item.fixturenames
        if is_sampled and zlib.crc32(item.nodeid.encode()) % 4:
            item.add_marker(pytest.mark.exhaustive)


@pytest.fixture(params=STORES)
def store_kind(request: pytest.FixtureRequest) -> str:
    """The name of the store under test."""
    return str(request.param)


@pytest.fixture
async def store(store_kind: str, tmp_path: Path) -> AsyncIterator[Store]:
    """An empty store."""
    made = make_store(store_kind, tmp_path)
    await made.open()
    yield made
    await made.close()
