import pytest

from tests.api.harness import serving
from tests.support.stores import make_store


@pytest.fixture(params=["sqlite", pytest.param("postgres", marks=pytest.mark.exhaustive)])
def store_kind(request):
    return request.param


@pytest.fixture
async def api(store_kind, tmp_path):
    store = make_store(store_kind, tmp_path)
    await store.open()
    async with serving(store) as made:
        yield made
    await store.close()
