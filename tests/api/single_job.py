"""The API on every store, for tests that follow the runs of one job."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS, serving
from tests.support.store.stores import STORES, InMemory, make_store
from tocsin.domain.instant import format_instant

JOB = f"{JOBS}/job"


@pytest.fixture(params=STORES)
async def api(request, tmp_path):
    if request.param == "sqlite":
        store = InMemory()
    else:
        store = make_store(request.param, tmp_path)
        await store.open()
    async with serving(store) as api:
        yield api
    await store.close()


async def outcomes(api):
    found = await api.get(EXECUTIONS, sort="fire_time")
    return [(one["state"], one["reason"]) for one in found["items"]]


def once_at(instant):
    return {"schedule": {"at": format_instant(instant)}}
