"""Nodes are killed while a diamond of jobs runs every second. The receiver counts the calls."""

from collections import Counter, defaultdict

import pytest

from tests.support.processes.cluster import SHORT_LEASES
from tests.support.processes.process import now_ms, rfc3339, wait_until

pytestmark = pytest.mark.alone

PARENTS = {"a": [], "b": ["a"], "c": ["a"], "d": ["b", "c"]}
PERIODS = 8
CALL_MS = 400


def test_no_period_is_missing_or_doubled_and_no_child_is_early(cluster, receiver, record_property):
    them = cluster(env=SHORT_LEASES, detect_stalls=True)
    them.start(3)
    first = now_ms() // 1_000 * 1_000 + 3_000
    periods = range(first, first + PERIODS * 1_000, 1_000)
    schedule = {"cron": "* * * * * *", "starts_at": rfc3339(first), "ends_at": rfc3339(periods[-1])}
    shared = {"target": {"url": receiver.url(f"/slow?ms={CALL_MS}")}, "misfire": {"grace": "1h"}}
    shared["overlap"] = "allow"
    them.any.create(
        [
            {"name": name, **shared}
            | ({"after": of, "wait": "1h"} if of else {"schedule": schedule})
            for name, of in PARENTS.items()
        ]
    )

    in_hands = set()
    for calls in (5, 15):
        receiver.wait_for(calls)
        busy = max(them.living, key=lambda node: len(node.claimed()))
        in_hands.update(them.kill(busy).in_hands)
    done = len(PARENTS) * PERIODS
    wait_until(lambda: them.rows.ended() >= done, "all have ended", timeout=300, poll=0.1)

    assert Counter(row.state for row in them.rows.executions()) == {"succeeded": done}
    arrivals = defaultdict(list)
    for one in wait_until(lambda: receiver.count() >= done and receiver.arrivals(), "the log"):
        arrivals[one.job_name, one.fire_ms].append(one)
    assert arrivals.keys() == {(name, period) for name in PARENTS for period in periods}
    for (name, period), calls in arrivals.items():
        (execution_id,) = {one.execution_id for one in calls}
        assert len(calls) == 1 or execution_id in in_hands or them.detector.stalled_nodes
        for parent in PARENTS[name]:
            answered_ns = arrivals[parent, period][0].at_ns + (CALL_MS - 5) * 1_000_000
            assert calls[0].at_ns > answered_ns, (name, period)
    assert not them.rows.query("SELECT 1 FROM parent_waits")
    repeated = sum(len(calls) - 1 for calls in arrivals.values())
    record_property(
        "counts", f"{done} runs, {len(in_hands)} held by killed nodes, {repeated} repeated"
    )
