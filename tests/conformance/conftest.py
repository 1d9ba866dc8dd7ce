"""Each test of the port runs on each store."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.suite.plugin import needs_of
from tests.support.alert_desk import AlertDesk
from tests.support.scale import is_in_sample
from tests.support.stores import STORES, make_store
from tocsin.store.port import Store

DIALECT_SUBJECTS = {"claims", "common", "nodes"}
"""The folders in which the databases differ most, and which `make test` runs whole on both."""


def pytest_itemcollected(item: pytest.Item) -> None:
    """Of the other subjects, `make test` repeats an eighth of the cases on PostgreSQL."""
    is_repeat = item.path.parent.name not in DIALECT_SUBJECTS and "postgres" in needs_of(item)
    if is_repeat and not is_in_sample(item.nodeid, 8):
        item.add_marker(pytest.mark.slow)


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


@pytest.fixture
async def desk(store: Store) -> AlertDesk:
    return await AlertDesk(store).open()
