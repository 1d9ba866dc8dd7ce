"""How long a run waits for its parents, and which edits of a monitor shorten a standby's wait."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, every, execution, job
from tests.support.monitors.monitors import monitor, outage
from tocsin.domain.dependencies.standbys import hastens_miss, keep_timing
from tocsin.domain.dependencies.waits import find_wait_end
from tocsin.domain.monitors.deadlines import miss_deadline


@pytest.mark.parametrize(
    ("fields", "delay", "end"),
    [
        ({"wait": HOUR}, 5_000, HOUR),
        ({"wait": HOUR}, 5_001, HOUR + 5_001),
        ({}, 0, MINUTE),
        ({}, HOUR, HOUR + MINUTE),
        ({"schedule": at(NOW)}, 0, DAY),
    ],
)
def test_a_wait_counts_from_the_due_time_unless_the_run_was_created_late(fields, delay, end):
    child = job(**fields)
    assert find_wait_end(execution(child), child.spec, NOW + delay) == NOW + end


@pytest.mark.parametrize(
    "field",
    [
        "grace",
        "early",
        "clock_change_grace",
        "outage_wait",
        "longest_run",
        "stale_after",
        "max_wait",
        "max_duration",
    ],
)
def test_only_a_shorter_allowance_hastens_a_standby(field):
    long, short = (monitor("feed", every(DAY), **{field: value}) for value in (HOUR, MINUTE))
    assert (hastens_miss(long, short), hastens_miss(short, long)) == (True, False)
    assert keep_timing(long.spec, short.spec) == long.spec


def test_excusing_fewer_outages_hastens_a_standby():
    few, many = (monitor("feed", every(DAY), outage_after=value) for value in (HOUR, MINUTE))
    assert (hastens_miss(many, few), hastens_miss(few, many)) == (True, False)


@pytest.mark.parametrize(
    ("fields", "end"),
    [({}, 65), ({"outage_wait": 0}, 62), ({"outage_wait": HOUR}, 120), ({"outage_after": DAY}, 2)],
)
def test_after_an_outage_a_standby_waits_as_its_monitor_says(fields, end):
    outages = [outage(NOW - HOUR, NOW), outage(NOW + MINUTE, NOW + HOUR)]
    feed = monitor("feed", every(DAY), grace=2 * MINUTE, **fields)
    assert miss_deadline(feed.spec, NOW, outages) == NOW + end * MINUTE
