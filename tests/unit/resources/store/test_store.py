"""Documents of the same name, and the users of a document."""

from functools import partial

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import (
    NOW,
    job,
    triggered,
)
from tests.support.store.drive import (
    add,
    trigger,
    user_names,
)
from tests.support.store.pools import put_pool
from tocsin.domain.jobs.model import JobStatus
from tocsin.store.port.documents import DocumentKind

POOL = DocumentKind.POOL


async def test_a_document_is_identified_by_kind_namespace_and_name(store):
    await put_pool(store, "db")
    await put_pool(store, "db", "ops", max_wait="1m")
    await put_pool(store, "web")
    await AlertDesk(store).channel("db")

    assert await store.delete_document(POOL, "default", "db")

    assert await store.get_document("default", POOL, "db") is None
    assert await store.get_document("default", DocumentKind.CHANNEL, "db")
    assert await store.index_documents("ops", POOL, "max_wait") == {("ops", "db"): "1m"}
    assert list(await store.index_documents(None, POOL)) == [("default", "web"), ("ops", "db")]


async def test_a_deleted_pool_takes_only_its_own_pause_along(store):
    for namespace, name in [("default", "db"), ("default", "web"), ("ops", "db")]:
        await put_pool(store, name, namespace)
        await store.set_pool_paused(namespace, name, paused=True, now=NOW)

    await store.delete_document(POOL, "default", "db")

    assert list(await store.pool_usage("default", now=NOW)) == ["web"]
    assert (await store.pool_usage("ops", now=NOW))["db"].paused


async def test_a_pool_is_used_by_the_jobs_that_can_still_run(store):
    await put_pool(store)
    await add(
        store,
        *(
            job(status.value, status=status, pool="db")
            for status in JobStatus
            if status is not JobStatus.DELETED
        ),
        rerun := job("rerun", status=JobStatus.COMPLETED, pool="db"),
        job("foreign", namespace="ops", pool="db"),
        job("other", pool="web", metadata={"pool": "db"}),
    )
    await trigger(store, triggered(rerun))

    assert await user_names(store, "default", POOL, "db") == ["active", "paused", "rerun"]
    assert await user_names(store, "default", POOL, limit=2) == ["active", "other"]


async def test_a_channel_is_used_by_jobs_and_then_monitors_that_name_it_anywhere(store):
    desk = AlertDesk(store)
    await desk.job("z", notify_output=("mail", "ops"))
    await desk.monitor("b", channels=("mail", "ops"))
    await desk.monitor("a", channels=("ops",))
    await desk.monitor("other", channels=("mail",))
    await desk.monitor("foreign", channels=("ops",), namespace="shop")
    find = partial(user_names, store, "default", DocumentKind.CHANNEL, "ops")

    assert (await find(), await find(limit=2)) == (["z", "a", "b"], ["z", "a"])


async def test_a_monitor_or_a_document_alone_makes_a_namespace(store):
    await AlertDesk(store).monitor("sync", namespace="shop")
    await put_pool(store, namespace="ops")

    assert await store.namespaces() == ["ops", "shop"]
