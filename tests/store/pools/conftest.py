import pytest

from tests.support.store import drive


@pytest.fixture(autouse=True)
async def _nodes(store):
    await drive.join(store, "inc-a", "inc-b")
