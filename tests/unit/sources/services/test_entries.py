"""The monitor that an entry defines."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant
from tocsin.services.sources.entries import hash_entry, read_entry, read_last_run

HOURLY = {"schedule": {"every": "1h"}}


def read(**fields):
    return read_entry("shop", {"key": "load", **fields}, None, {}, NOW)


@pytest.mark.parametrize("field", ["name", "slug", "ping_id"])
def test_an_entry_cannot_set_the_identity_of_its_monitor(field):
    definition = read(**{field: "other"})
    assert (definition.warnings, definition.ignored_fields) == ([f"{field} cannot be set"], [field])


def test_only_the_invalid_fields_are_dropped():
    definition = read(schedule={"cron": "never"}, longest_run="long", grace="7m")
    assert definition.ignored_fields == ["schedule", "longest_run"]
    assert definition.spec.grace == 7 * MINUTE


@pytest.mark.parametrize(
    ("fields", "owned"),
    [
        ({}, True),
        ({"problem": "solar"}, False),
        ({"problem": "solar", "schedule": {"cron": "never"}}, True),
    ],
)
def test_the_source_owns_the_schedule_unless_it_could_not_translate_one(fields, owned):
    assert ("schedule" in read(**fields).entry.fields) is owned


@pytest.mark.parametrize("fields", [{"problem": "solar"}, {"grace": "soon"}, {"max_wait": "soon"}])
def test_an_entry_with_a_warning_never_counts_as_unchanged(fields):
    assert read(**fields).entry.digest == ""


def test_a_null_field_counts_as_omitted():
    entry = read(enabled=None, grace=None).entry
    assert (entry.enabled, entry.fields) == (True, ("schedule",))


def test_a_new_last_run_is_no_change_of_the_entry():
    assert hash_entry(HOURLY | {"last_run": {"status": "idle"}}) == hash_entry(HOURLY)


@pytest.mark.parametrize(("sent", "stored"), [(NOW - HOUR, NOW - HOUR), (NOW + HOUR, NOW)])
def test_a_last_run_is_never_in_the_future(sent, stored):
    last = {"status": "failed", "at": format_instant(sent)}
    assert read_last_run({"last_run": last}, NOW).at == stored
