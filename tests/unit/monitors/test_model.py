"""What follows from a monitor's definition and state, how it is stored, and in which order."""

import json
from dataclasses import replace

import pytest

from tests.support.build import MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import ADAPTER, hourly, monitor_state
from tocsin.domain.monitors.codec import monitor_spec_text, monitor_spec_to_json
from tocsin.domain.monitors.model import MonitorOrigin, MonitorSpec
from tocsin.domain.monitors.saving_order import order_by_parent
from tocsin.domain.monitors.state import Outage
from tocsin.domain.sources.names import source_tag


@pytest.mark.parametrize(
    ("fields", "line", "has_adapter"),
    [
        ({}, "web1.backup", False),
        (ADAPTER, ".backup", True),
        ({"origin": MonitorOrigin.REPORT}, "web1.backup", False),
        ({"origin": MonitorOrigin.REPORT, "tags": (source_tag("web1"),)}, ".backup", True),
        ({"tags": (source_tag("web1"),)}, "web1.backup", False),
    ],
)
def test_a_monitor_has_an_adapter_by_its_entry_or_by_a_sources_report(fields, line, has_adapter):
    assert_fields(hourly(name="web1.backup", **fields), {"line": line, "has_adapter": has_adapter})


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, True),
        ({"enabled": False}, False),
        ({"removed_at": NOW}, False),
    ],
)
def test_an_entry_is_active_while_enabled_and_listed(fields, expected):
    assert replace(ADAPTER["entry"], **fields).is_active is expected


@pytest.mark.parametrize(
    ("state", "health"),
    [
        ({"due_at": NOW - 1}, "late"),
        ({"due_at": NOW}, "up"),
        ({"due_at": NOW + 1}, "up"),
        ({}, "up"),
        ({"health": "new", "due_at": NOW - 1}, "new"),
    ],
)
def test_only_a_healthy_monitor_is_late_after_its_due_time(state, health):
    assert monitor_state(**state).health_at(NOW) == health


@pytest.mark.parametrize(
    ("trouble", "is_estimate", "expected"),
    [
        ("overrun", True, True),
        ("overrun", False, False),
        ("overrun", None, False),
        ("failed", True, False),
    ],
)
def test_only_an_estimated_overrun_is_longer_than_usual(trouble, is_estimate, expected):
    assert monitor_state("down", trouble, is_estimate=is_estimate).is_longer_than_usual is expected


@pytest.mark.parametrize(
    ("spec", "length", "expected"),
    [
        (None, 30_000, False),
        (None, 30_001, True),
        (MonitorSpec(), 30_001, True),
        (MonitorSpec(outage_after=MINUTE), MINUTE, False),
        (MonitorSpec(outage_after=MINUTE), MINUTE + 1, True),
    ],
)
def test_an_outage_excuses_only_if_it_is_longer_than_the_threshold(spec, length, expected):
    assert Outage(start=NOW, end=NOW + length).exceeds_threshold(spec) is expected


def test_the_limits_of_a_source_are_stored_but_are_no_part_of_the_definition():
    monitor = hourly(max_wait=MINUTE, **ADAPTER)
    stored = json.loads(monitor_spec_text(monitor))
    assert stored["max_wait"] == "1m"
    assert stored["entry"]["source"] == "web1"
    assert "max_duration" not in stored
    assert "max_wait" not in monitor_spec_to_json(monitor.spec)


@pytest.mark.parametrize(
    ("parents", "order"),
    [
        ({"b": None, "a": None}, "ba"),
        ({"c": "b", "b": "a", "a": None}, "abc"),
        ({"b": "other", "a": "b"}, "ba"),
        ({"a": "a"}, "a"),
    ],
)
def test_a_monitor_is_saved_after_its_parent(parents, order):
    assert order_by_parent(parents) == list(order)


def test_an_edited_definition_keeps_the_limits_of_its_source():
    edited = MonitorSpec(title="Backup").with_limits_of(MonitorSpec(max_wait=MINUTE))
    assert_fields(edited, {"title": "Backup", "max_wait": MINUTE})
