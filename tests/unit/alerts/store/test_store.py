"""Queries for incidents, their runs and their deliveries."""

from dataclasses import replace

import pytest

from tests.store.rows import ended, history
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import (
    DAY,
    HOUR,
    NOW,
    job,
    triggered,
)
from tests.support.store.drive import (
    change,
    trigger,
)
from tocsin.domain.alerts.incident import Severity
from tocsin.domain.alerts.notification import NotificationType
from tocsin.domain.executions.model import State, TriggerKind
from tocsin.domain.jobs.model import JobStatus
from tocsin.services.common.ids import Uuid7
from tocsin.store.port.alerts import Delivery, IncidentQuery


async def deliver(store, offset, channel="ops", namespace="default", error=None):
    delivery = Delivery(
        id=Uuid7(lambda: NOW + offset)(),
        namespace=namespace,
        channel=channel,
        at=NOW + offset,
        notification_type=NotificationType.OPENED,
        incident_id=None,
        incident_number=None,
        duration=1,
        error=error,
    )
    await store.add_delivery(delivery)
    return delivery


async def subject_names(store, **filters):
    pages = [await store.list_incidents(query := IncidentQuery(limit=1, **filters))]
    while pages[-1].next and len(pages) < 9:
        pages.append(await store.list_incidents(replace(query, before=pages[-1].next[0])))
    return "".join(
        subject.name for page in pages for found in page.items for subject in found.subjects
    )


async def test_the_filters_of_incidents_hold_across_pages_and_scans(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.common.scans.SCAN_LIMIT", 2)
    desk = AlertDesk(store)
    a = await desk.monitor("a", tags=("red",))
    await desk.monitor("b", tags=("blue", "green"))
    foreign = await desk.monitor("x", tags=("red",), namespace="ops")
    for name in "abxcd":
        await desk.fail(name)
    await desk.delete("a")

    for filters, expected in [
        ({}, "dcba"),
        ({"namespace": None}, "dcxba"),
        ({"open": True}, "dcb"),
        ({"open": False}, "a"),
        ({"subject": "a"}, "a"),
        ({"subject": a.id}, "a"),
        ({"subject": a.id, "open": True}, ""),
        ({"subject": foreign.id}, ""),
        ({"subject": a.id, "any_tags": ("blue",)}, ""),
        ({"any_tags": ("red", "green")}, "ba"),
        ({"any_tags": ("c",)}, ""),
        ({"any_tags": ()}, ""),
        ({"number": 2}, "b"),
        ({"number": 1, "open": True}, ""),
        ({"severity": Severity.INFO}, ""),
    ]:
        assert await subject_names(store, **filters) == expected, filters


async def test_tags_hide_the_other_subjects_of_a_shared_incident(store):
    desk = AlertDesk(store)
    for name, tag in {"a": "red", "b": "blue", "c": "green"}.items():
        await desk.job(name, tags=(tag,))
        await desk.job_ends(name, cause="example.com", count=1)
    await desk.job_ends("a")
    tags = "red", "blue"

    (found,) = (await store.list_incidents(IncidentQuery(any_tags=tags))).items

    assert (found.state.subjects, found.state.down) == (2, 1)
    assert await subject_names(store, any_tags=tags, subject="a") == "ba"
    assert await subject_names(store, any_tags=tags, subject="c") == ""


async def test_an_incident_counts_only_in_its_namespace(store):
    desk = AlertDesk(store)
    await desk.fail("a")
    (found,) = await desk.incidents()

    assert [await store.count_open_incidents(name) for name in ("default", "ops", None)] == [
        1,
        0,
        1,
    ]
    assert await store.undeliverable_incidents("ops") == {}
    assert (
        await store.find_incident("ops", "1")
        is await store.find_incident("ops", found.state.id)
        is None
    )


async def test_incidents_are_purged_by_the_time_of_their_closing(store):
    desk = AlertDesk(store)
    for name in "abc":
        await desk.fail(name)
    await desk.delete("c")
    await desk.delete("b")

    assert await store.purge_incidents(before=(await desk.incidents())[0].state.closed_at) == 0
    assert await store.purge_incidents(before=NOW + DAY, limit=1) == 1
    assert await subject_names(store) == "ba"


async def test_old_deliveries_are_purged_from_every_channel(store):
    recent = []
    for place in [("mail", "default"), ("ops", "default"), ("mail", "shop")]:
        await deliver(store, -1, *place)
        recent.append(await deliver(store, 0, *place))

    await store.purge_incidents(before=NOW)

    for delivery in recent:
        assert await store.list_deliveries(delivery.namespace, delivery.channel) == [delivery]


async def test_deliveries_continue_before_their_cursor(store):
    _, second, third = [await deliver(store, offset) for offset in range(3)]

    assert await store.list_deliveries("default", "ops", before=third.id, limit=1) == [second]


async def test_an_enabled_channel_is_failing_if_its_last_delivery_failed(store):
    for name, errors in {"healed": ["503", None], "ops": [None, "404"], "off": ["503"]}.items():
        await AlertDesk(store).channel(name, enabled=name != "off")
        for offset, error in enumerate(errors):
            await deliver(store, offset, name, error=error)

    assert await store.failing_channels(None) == {("default", "ops"): "404"}
    assert await store.failing_channels("shop") == {}


async def test_the_period_of_unsuccessful_runs_includes_both_ends(store):
    of = job()
    runs = [ended(of, NOW + n, State.FAILED, finished_at=NOW + HOUR + n) for n in range(4)]
    await history(store, of, *runs, ended(of, NOW + 9, finished_at=NOW + HOUR + 1))

    found = await store.list_unsuccessful({of.id: (NOW + HOUR + 1, NOW + HOUR + 2)})

    assert sorted(run.fire_time - NOW for run in found) == [1, 2]


async def test_only_unfinished_retries_up_to_a_fire_time_are_counted(store):
    of = job()
    failed = ended(of, NOW, State.FAILED)
    retry = {"retry_of": failed.id, "original_fire_time": NOW}
    await history(store, of, failed, ended(of, NOW + 1, State.FAILED, **retry))
    await trigger(store, triggered(of, NOW + 2, **retry))
    await trigger(store, triggered(of, NOW + 3, original_fire_time=NOW))

    assert await store.count_unfinished_retries([of.id], NOW) == 1
    assert await store.count_unfinished_retries([of.id], NOW - 1) == 0
    assert await store.count_unfinished_retries([job().id], NOW) == 0


@pytest.mark.parametrize("state", [State.FAILED, State.CANCELLED, State.SKIPPED])
async def test_unsuccessful_runs_are_found_across_scans_except_backfills(store, monkeypatch, state):
    monkeypatch.setattr("tocsin.store.sql.common.scans.SCAN_LIMIT", 2)
    of = job()
    backfill = ended(of, NOW + 3, state, trigger=TriggerKind.BACKFILL)
    await history(store, of, backfill, *(ended(of, NOW + n, state) for n in range(3)))

    found = await store.list_unsuccessful({of.id: (NOW, NOW)})

    assert sorted(run.fire_time - NOW for run in found) == [0, 1, 2]


@pytest.mark.parametrize(
    ("status", "down"),
    [
        (JobStatus.PAUSED, []),
        (JobStatus.CANCELLED, []),
        (JobStatus.DELETED, []),
        (JobStatus.RETIRED, ["a"]),
    ],
)
async def test_a_job_that_is_set_aside_leaves_its_incident_unless_it_retires(store, status, down):
    desk = AlertDesk(store)
    of = await desk.job("a")
    await desk.job_ends("a", count=1)

    await change(store, of, now=desk.clock.now(), status=status)

    assert (await desk.down()).get(1, []) == down
