import pytest

from tests.api.access.callers import guarded
from tests.api.harness import serving
from tests.growth.store.resources import FullInstallation
from tests.support.store import stores
from tocsin.domain.periods import listing
from tocsin.services.stats import timeline_periods
from tocsin.store.sql.common import scans


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.exhaustive)])
def store_kind(request):
    return request.param


@pytest.fixture(autouse=True)
async def _own_databases(monkeypatch):
    """A reused PostgreSQL database would plan with the statistics of another test's rows."""
    monkeypatch.setattr(stores, "_databases", used := [])
    yield
    for database in used:
        await database.close()


@pytest.fixture
async def api(store_kind, tmp_path):
    store = stores.make_store(store_kind, tmp_path, inline=True)
    await store.open()
    async with serving(store) as made:
        yield made
    await store.close()


@pytest.fixture
async def installation(api, monkeypatch):
    monkeypatch.setattr(scans, "SCAN_LIMIT", 10)
    monkeypatch.setattr(listing, "BATCH", 4)
    monkeypatch.setattr(timeline_periods, "MAX_PAUSE_EVENTS", 10)
    async with guarded(api.store) as server:
        yield await FullInstallation(server.api).open()
