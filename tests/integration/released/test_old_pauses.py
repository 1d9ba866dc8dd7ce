"""Version 0.10.0 has not recorded which pauses were bulk pauses."""

import pytest

from tests.api.harness import JOBS, serving
from tests.integration.released.releases import read
from tests.support.tables import table
from tocsin.domain.instant import DAY, HOUR
from tocsin.store.sqlite import SqliteStore, migrate

PAUSED_AT = 1_799_548_191_122
"""When the recorded job ``paused`` was paused."""


@pytest.fixture
async def api(tmp_path):
    (tmp_path / "tocsin.db").write_bytes(read("0054", "sqlite.db"))
    migrate(str(tmp_path / "tocsin.db"))
    store = SqliteStore(tmp_path / "tocsin.db")
    await store.open()
    async with serving(store) as api:
        yield api
    await store.close()


@table(
    ("upgraded", "resumed", "status"),
    {
        "the upgrade was the maintenance": (HOUR, 2 * HOUR, 200),
        "however long it goes on": (DAY, 9 * DAY, 200),
        "or while older nodes still run": (None, HOUR, 200),
        "an older pause has another reason": (DAY + 1, DAY + HOUR, 409),
    },
)
async def test_a_pause_of_the_day_before_the_upgrade_counts_as_a_bulk_pause(
    api, upgraded, resumed, status
):
    if upgraded:
        assert await api.store.raise_format(PAUSED_AT + upgraded)
    api.clock.now = PAUSED_AT + resumed
    await api.store.review_undone(now=api.clock.now)
    response = await api.ask("POST", f"{JOBS}:resume", json={"jobs": ["paused"]})
    assert response.json()["items"][0]["status"] == status
