import pytest

from tests.api.harness import serving
from tests.unit.periods.ledger import Ledger


@pytest.fixture
async def ledger(store):
    async with serving(store) as api:
        yield Ledger(api)
