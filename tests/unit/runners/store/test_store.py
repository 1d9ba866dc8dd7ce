"""A change of a runner affects only that runner, and only the given fields."""

from dataclasses import replace

import pytest

from tests.support.build import (
    HOUR,
    NOW,
)
from tests.support.store.stores import InMemory
from tocsin.domain.runners.model import OFFLINE_AFTER, Runner, RunnerHost

DB = Runner(
    namespace="default",
    name="db",
    labels=("postgres",),
    allow_schedules=True,
    key_hash="db",
    created_at=NOW,
    last_seen_at=NOW,
)
WEB = replace(DB, name="web", key_hash="web")
FOREIGN = replace(DB, namespace="ops", key_hash="foreign")


@pytest.fixture
async def store():
    store = InMemory()
    for runner in (WEB, FOREIGN, DB):
        await store.add_runner(runner)
    yield store
    await store.close()


async def assert_only_change(store, **fields):
    assert await store.list_runners("default") == [replace(DB, **fields), WEB]
    assert await store.list_runners("ops") == [FOREIGN]


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"labels": []}, {"labels": (), "revision": 2}),
        ({"allow_schedules": False}, {"allow_schedules": False}),
        ({"key_hash": "new", "if_revision": 1}, {"key_hash": "new"}),
        ({"key_hash": "new", "if_revision": 0}, {}),
        ({"key_hash": "new", "if_revision": 2}, {}),
    ],
)
async def test_an_edit_sets_the_given_fields_of_the_expected_revision(store, given, expected):
    await store.change_runner("default", "db", **given)

    await assert_only_change(store, **expected)


async def test_ensuring_an_existing_runner_replaces_its_key(store):
    await store.ensure_runner(
        namespace="default", name="db", labels=["x"], key_hash="new", now=NOW + 1
    )

    await assert_only_change(store, key_hash="new")


async def test_a_drained_runner_stays_drained_when_it_is_seen(store):
    await store.set_runner_drained("default", "db", NOW)
    await store.mark_runner_seen("db", NOW + 1, host=(host := RunnerHost(hostname="db1")))

    await assert_only_change(store, drained_at=NOW, last_seen_at=NOW + 1, host=host)


@pytest.mark.parametrize(
    ("polled_at", "expected"),
    [(NOW + 1, NOW + 1), (NOW - 1, NOW), (NOW - OFFLINE_AFTER, NOW), (NOW - HOUR, NOW - HOUR)],
)
async def test_a_poll_is_stored_unless_a_plausible_later_one_is(store, polled_at, expected):
    await store.record_polls({"absent": polled_at, "db": polled_at}, polled_at)

    await assert_only_change(store, last_seen_at=expected)


async def test_a_deletion_spares_the_namesake_in_another_namespace(store):
    await store.delete_runner("default", "db")

    assert await store.list_runners(None, name="db") == [FOREIGN]
    assert await store.count_runners("default") == 1
