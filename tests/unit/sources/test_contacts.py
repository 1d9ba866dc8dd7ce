"""Which instance of a source leads, and which deadlines its contact releases."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, MINUTE, NOW, SECOND
from tests.support.monitors.monitors import outage
from tests.support.tables import table
from tocsin.domain.sources.contacts import (
    MAX_INSTANCES,
    confirm,
    is_leading,
    needs_entries,
    record_contact,
)
from tocsin.domain.sources.deadlines import hold_standby
from tocsin.domain.sources.environments import describe_conflict, is_refused, record_environment
from tocsin.domain.sources.model import Instance, Inventory, Source

SOURCE = Source(namespace="default", name="shop", kind="celery", owner="a", created_at=NOW)


@pytest.mark.parametrize(("silence", "leads"), [(HOUR, False), (HOUR + 1, True)])
def test_an_instance_that_returns_after_over_an_hour_counts_as_new(silence, leads):
    instances = Instance(id="old", seen_at=NOW - silence), Instance(id="new", seen_at=NOW)
    assert (
        is_leading(record_contact(replace(SOURCE, instances=instances), "old", NOW), "old", NOW)
        is leads
    )


def test_the_instance_that_was_silent_for_longest_makes_room():
    instances = tuple(Instance(id=str(age), seen_at=NOW - age) for age in range(MAX_INSTANCES))
    source = record_contact(replace(SOURCE, instances=instances), "new", NOW)
    assert source.instances == (*instances[:-1], Instance(id="new", seen_at=NOW))


def test_an_inventory_without_a_digest_is_always_needed():
    assert needs_entries(replace(SOURCE, inventory=Inventory(size=1)), None, NOW)


@pytest.mark.parametrize(
    ("gap", "instance", "released"),
    [(45, "a", 0), (5, "a", -10), (1, "a", -12), (46, "a", -12), (15, "b", -12), (-99, "a", -99)],
)
def test_a_steady_contact_releases_deadlines_up_to_the_previous_one(gap, instance, released):
    source = replace(SOURCE, confirmed_at=NOW, confirmed_by="a", deadlines_until=NOW - 12 * SECOND)
    assert confirm(source, instance, NOW + gap * SECOND).deadlines_until == NOW + released * SECOND


@pytest.mark.parametrize(
    ("confirmed_at", "after", "status"),
    [
        (None, 180, "new"),
        (None, 181, "offline"),
        (NOW, 45, "online"),
        (NOW, 46, "silent"),
        (NOW, 180, "silent"),
        (NOW, 181, "offline"),
    ],
)
def test_a_source_is_silent_after_three_intervals_and_offline_after_twelve(
    confirmed_at, after, status
):
    source = record_contact(replace(SOURCE, confirmed_at=confirmed_at), "a", NOW)
    assert source.status(NOW + after * SECOND) == status
    assert source.is_silent(NOW + after * SECOND) is (status in {"silent", "offline"})


@table(
    ("cursor", "outages", "after", "held"),
    {
        "a short silence proves nothing": (None, [], 180, True),
        "a long silence means that it has stopped": (None, [], 181, False),
        "a silent watcher says nothing of its scheduler": ("7", [], 999, True),
        "Tocsin's own outage is no silence": (None, [outage(NOW, NOW + SECOND)], 181, True),
    },
)
def test_a_standby_is_held_until_its_scheduler_has_certainly_stopped(cursor, outages, after, held):
    assert (
        hold_standby(replace(SOURCE, cursor=cursor), NOW, outages, NOW + after * SECOND) > NOW
    ) is held


@table(
    ("broker", "key", "minutes", "conflict"),
    {
        "a deploy may overlap briefly": ("staging", "a", 5, False),
        "a longer overlap is a conflict": ("staging", "a", 6, True),
        "another key conflicts too": ("live", "b", 6, True),
        "an unnamed broker may be the same": ("", "a", 6, False),
    },
)
def test_two_brokers_or_keys_conflict_after_twenty_intervals(broker, key, minutes, conflict):
    source = SOURCE
    for minute in range(minutes + 1):
        now = NOW + minute * MINUTE
        source = record_environment(source, "live", "a", now, refused=False)
        source = record_environment(source, broker, key, now, refused=False)
    assert bool(describe_conflict(source, now)) is conflict
    assert describe_conflict(source, now + HOUR) is None


def test_refused_keys_do_not_displace_the_owners_environment():
    source = record_environment(SOURCE, "live", "a", NOW, refused=False)
    for number in range(12):
        source = record_environment(source, "live", f"key-{number}", NOW, refused=True)
    assert (len(source.environments), is_refused(source, "live")) == (11, False)
