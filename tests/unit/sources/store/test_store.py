"""Sources, and the creation of their monitors."""

from dataclasses import replace

import pytest

from tests.support.access.access import build_audit
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import (
    NOW,
)
from tests.support.monitors.monitors import monitor
from tocsin.domain.errors import Conflict
from tocsin.domain.monitors.pauses_and_edits import initial_state
from tocsin.domain.sources.model import Source
from tocsin.store.port.monitors import MonitorWithState
from tocsin.store.port.sources import MonitorBatch

SHOP = Source(namespace="default", name="shop", kind="celery", owner="key", created_at=NOW)


async def create(store, names, limit=9):
    new = [
        (
            MonitorWithState(monitor=made, state=initial_state(made.spec, NOW)),
            build_audit("monitor.create"),
        )
        for made in map(monitor, names)
    ]
    return await store.save_source_monitors(SHOP, MonitorBatch(new=new), now=NOW, limit=limit)


async def test_a_name_belongs_to_the_first_source_of_each_namespace(store):
    foreign = replace(SHOP, namespace="ops")
    for source in (foreign, SHOP, replace(SHOP, owner="rival")):
        await store.add_source(source)

    assert await store.list_sources("default") == [SHOP]
    await store.delete_source(SHOP)
    assert await store.find_source("default", "shop") is None
    assert await store.list_sources(None) == [foreign]


@pytest.mark.parametrize("successors", [[], [replace(SHOP, created_at=NOW + 1)]])
async def test_a_deleted_source_gets_no_monitors_even_if_its_name_is_reused(store, successors):
    for source in successors:
        await store.add_source(source)

    with pytest.raises(Conflict):
        await create(store, "a")


@pytest.mark.parametrize(("limit", "expected"), [(0, ""), (1, ""), (2, "a"), (9, "abd")])
async def test_monitors_that_fit_and_have_a_free_name_are_added_and_audited(store, limit, expected):
    await store.add_source(SHOP)
    await AlertDesk(store).monitor("c", id=monitor().id)

    assert await create(store, "abcd", limit) == list(expected)
    assert store.rows["audit"] == len(expected)
