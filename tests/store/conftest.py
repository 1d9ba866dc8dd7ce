"""Each test of the port runs on each store."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.scale import is_in_sample
from tests.support.store.stores import STORES, make_store
from tests.support.suite.plugin import needs_of
from tocsin.domain.formats import FORMAT, PREVIOUS_FORMAT
from tocsin.store.port import Store
from tocsin.store.sql.nodes.formats import store_format

UPGRADING = "upgrading"
"""SQLite with the previous format, as during a rolling upgrade. All that it could do must work."""

DURING_UPGRADE = (
    [pytest.param(UPGRADING, marks=pytest.mark.slow)] if FORMAT > PREVIOUS_FORMAT else []
)

DIALECT_SUBJECTS = {"claims", "common", "nodes", "postgres", "replicated"}
"""The folders in which the databases differ most, and which `make test` runs whole on both."""


def pytest_itemcollected(item: pytest.Item) -> None:
    """Of the other subjects, `make test` repeats an eighth of the cases on PostgreSQL."""
    is_repeat = item.path.parent.name not in DIALECT_SUBJECTS and "postgres" in needs_of(item)
    if is_repeat and not is_in_sample(item.name, 8):
        item.add_marker(pytest.mark.slow)


@pytest.fixture(params=[*STORES, *DURING_UPGRADE])
def store_kind(request: pytest.FixtureRequest) -> str:
    """The name of the store under test."""
    return "sqlite" if request.param == UPGRADING else str(request.param)


@pytest.fixture
async def store(
    store_kind: str, tmp_path: Path, request: pytest.FixtureRequest
) -> AsyncIterator[Store]:
    """An empty store."""
    made = make_store(store_kind, tmp_path)
    await made.open()
    if request.node.callspec.params.get("store_kind") == UPGRADING:
        await made._db.write(lambda conn: store_format(conn, PREVIOUS_FORMAT))
    yield made
    await made.close()


@pytest.fixture
async def desk(store: Store) -> AlertDesk:
    return await AlertDesk(store).open()
