"""Which instance of a source leads, and which deadlines its contact releases."""

from dataclasses import replace

import pytest

from tests.support.build import HOUR, NOW, SECOND
from tocsin.domain.sources.contacts import (
    MAX_INSTANCES,
    confirm,
    is_leading,
    needs_entries,
    record_contact,
)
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
