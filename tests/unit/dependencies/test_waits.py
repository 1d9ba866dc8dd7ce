"""How long a run waits for its parents, and which edits of a monitor shorten a standby's wait."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every, execution, job
from tests.support.monitors.monitors import monitor, outage
from tests.support.tables import table
from tests.unit.periods import facts
from tocsin.domain.dependencies.standbys import hastens_miss, keep_timing
from tocsin.domain.dependencies.waits import decide, find_wait_end
from tocsin.domain.jobs.model import JobStatus, Track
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


EACH_MINUTE, EACH_FIFTH = cron("* * * * *"), cron("*/5 * * * *")
TRACKED = {"track": Track.EVERY}


@table(
    ("parent", "ending", "child", "outcome"),
    {
        "the child follows a skip for overlap": (EACH_MINUTE, "overlap", {}, "FOLLOW_SKIP"),
        "the child follows a misfire": (EACH_MINUTE, "misfired", {}, "FOLLOW_SKIP"),
        "the skip travels down the chain": (EACH_MINUTE, "parent_skipped", {}, "FOLLOW_SKIP"),
        "a failure blocks": (EACH_MINUTE, "failed", {}, "WAIT"),
        "a person's skip blocks": (EACH_MINUTE, "skipped", {}, "WAIT"),
        "a full queue blocks": (EACH_MINUTE, "queue_full", {}, "WAIT"),
        "a slower parent's skip is followed if it runs again within the hour": (
            EACH_FIFTH,
            "overlap",
            {},
            "FOLLOW_SKIP",
        ),
        "an hourly parent's skip blocks, as its next run is too far away": (
            facts.HOURLY,
            "overlap",
            {},
            "WAIT",
        ),
        "an hourly child waits, as its next run is too far away": (
            EACH_MINUTE,
            "overlap",
            {"own": facts.HOURLY},
            "WAIT",
        ),
        "a one-off child waits, as no run would make up for it": (
            EACH_MINUTE,
            "overlap",
            {"own": at(facts.T)},
            "WAIT",
        ),
        "a retry is for that very time": (EACH_MINUTE, "overlap", {"run": facts.retried}, "WAIT"),
    },
)
def test_a_frequent_child_follows_a_tracked_parents_skip(parent, ending, child, outcome):
    own = facts.job(child.get("own", EACH_MINUTE), name="mail", **facts.AFTER_PAY)
    reader = facts.Facts(own, facts.job(parent, facts.ran(ending), **TRACKED), now=facts.T + 2_000)
    decision = decide(reader, child.get("run", facts.ran)("waiting", facts.T), reader.job)
    assert decision.outcome.name == outcome
    assert outcome == "WAIT" or decision.wait.blocked_at is None  # That would alert as late.


@table(
    ("endings", "parent", "child", "outcome"),
    {
        "the parent is running": (["running"], TRACKED, {}, "WAIT"),
        "a stated wait holds": (["running"], TRACKED, {"wait": MINUTE}, "GIVE_UP"),
        "a tracked parent has failed": (["failed", "running"], TRACKED, {}, "GIVE_UP"),
        "a poll's next run has yet to start": (["failed"], {}, {}, "WAIT"),
        "a poll's next run has yet to end": (["overlap", "overlap", "running"], {}, {}, "WAIT"),
        "a stated wait holds for that too": (["failed"], {}, {"wait": MINUTE}, "GIVE_UP"),
        "a poll's next run has failed too": (["failed", "failed", "running"], {}, {}, "GIVE_UP"),
        "a paused poll has no next run": (["failed"], {"status": JobStatus.PAUSED}, {}, "GIVE_UP"),
    },
)
def test_after_its_deadline_a_run_waits_only_for_work_under_way(endings, parent, child, outcome):
    runs = (facts.ran(ending, facts.T + count * MINUTE) for count, ending in enumerate(endings))
    own, now = facts.job(EACH_MINUTE, name="mail", **facts.AFTER_PAY, **child), facts.T + 9 * MINUTE
    reader = facts.Facts(own, facts.job(EACH_MINUTE, *runs, **parent), now=now)
    decision = decide(reader, facts.ran("waiting"), reader.job)
    assert decision.outcome.name == outcome
    assert (decision.wait.until > now) == (outcome == "WAIT")  # Otherwise it alerts as missed.
