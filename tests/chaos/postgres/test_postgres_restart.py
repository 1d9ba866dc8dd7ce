"""All nodes are restarted, one after the other, under steady load."""

import random
from typing import Any

import pytest

from tests.chaos.conftest import FULL
from tests.chaos.engine.cluster_evidence import (
    check_cluster,
    nothing_was_lost,
    wait_ended,
    wait_kept,
)
from tests.chaos.engine.evidence import by_execution, check_gapless
from tests.chaos.engine.random_jobs import create, every_second, shots
from tests.support.processes.cluster import LONG_LEASES, Cluster
from tests.support.processes.fixtures import ClusterFactory
from tests.support.processes.process import Receiver, now_ms
from tests.support.scale import seeds

pytestmark = [pytest.mark.alone, pytest.mark.exhaustive]

PER_SECOND = 200 if FULL else 100
JOBS, SECONDS = (5_000, 30) if FULL else (300, 6)
"""Of all kinds, while the nodes are restarted."""
ROUNDS = 3 if FULL else 1


@pytest.mark.parametrize("seed", seeds(1))
def test_rolling_restart(
    seed: int, cluster: ClusterFactory, receiver: Receiver, record_property: Any
) -> None:
    """Each node hands its claims over as it stops: no call is missing or made twice.

    A claim that it kept would wait for the long lease.
    """
    them: Cluster = cluster(env=LONG_LEASES)
    them.start(3)
    jobs = shots(random.Random(seed), receiver, JOBS, seconds=SECONDS)
    create(them.any, jobs)
    ticking = them.any.create(every_second(receiver, PER_SECOND))
    receiver.wait_for(2 * PER_SECOND)  # until the load is steady
    for _ in range(ROUNDS):
        for node in them.nodes:
            assert node.terminate() == 0
            assert them.is_revoked(node), "it has not ended its lease"
            kept = "state = 'claimed' AND owner NOT IN (SELECT incarnation FROM nodes)"
            assert them.rows.executions(kept) == []
            wait_kept(them, now_ms() + 500)  # The others make the calls that it had claimed.
            node.start()
    until = now_ms()
    receiver.wait_for(receiver.count() + PER_SECOND)
    wait_kept(them, until)
    wait_ended(them, JOBS)
    them.stop()

    counts = check_cluster(them, jobs, receiver)
    nothing_was_lost(counts, them)
    assert counts.rescued == 0, str(counts)
    arrivals = receiver.arrivals()
    heard = by_execution(one for one in arrivals if one.job_name.startswith("tick-"))
    # What had not started at the end was given back.
    rows = them.rows.executions("job_name LIKE 'tick-%' AND state <> 'pending'")
    for row in rows:
        calls = heard.pop(row.id, [])
        assert row.state == "succeeded", row
        assert len(row.attempts) == len(calls) == 1, f"tried twice: {row}, arrivals {calls}"
    assert not heard, f"calls of executions that do not exist: {list(heard)[:3]}"
    by_job = {job["id"]: [row for row in rows if row.job_id == job["id"]] for job in ticking}
    fire_times = sum(check_gapless(mine, step=1_000, until=until) for mine in by_job.values())
    record_property(
        "counts",
        f"restarts {3 * ROUNDS}, fires {len(rows) + len(jobs)}, calls {len(arrivals)}, "
        f"repeats 0, lost attempts 0, fire times of ticking jobs {fire_times}",
    )
