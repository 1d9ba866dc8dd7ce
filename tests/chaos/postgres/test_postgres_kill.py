"""Many nodes on PostgreSQL: whichever dies, the others take over at once, and nothing is lost."""

import random
from typing import Any

import pytest

from tests.chaos.conftest import FULL
from tests.chaos.engine.cluster_evidence import check_cluster, wait_ended
from tests.chaos.engine.random_jobs import create, first, last, shots, sleep_until
from tests.support.processes.cluster import SHORT_LEASES, Cluster
from tests.support.processes.fixtures import ClusterFactory
from tests.support.processes.process import Receiver
from tests.support.scale import scaled, seeds

pytestmark = pytest.mark.alone

JOBS, SECONDS = (20_000, 20) if FULL else (scaled(2_000), 5)


@pytest.mark.parametrize("seed", seeds(2))
def test_nodes_are_killed(
    seed: int, cluster: ClusterFactory, receiver: Receiver, record_property: Any
) -> None:
    """Three nodes under load, each with another wrong clock; every three seconds a random one is
    killed and another one started. Calls leave at the instants of the database."""
    dice = random.Random(seed)
    # Every other seed runs with the settings as they are out of the box.
    them: Cluster = cluster(env={} if seed % 2 else SHORT_LEASES, detect_stalls=True)
    wrong = [600, -420, 3_600]
    for skew in wrong:
        them.add(ready=False, skew=skew)
    them.wait_ready()
    jobs = shots(dice, receiver, JOBS, seconds=SECONDS)
    create(them.any, jobs)
    at = first(jobs) + dice.uniform(0.2, 1.5)
    while at < last(jobs):
        sleep_until(at)
        them.kill(dice.choice(them.living))
        wrong.append(dice.randrange(-3_600, 3_600))
        them.add(skew=wrong[-1])
        at += 3
    wait_ended(them, JOBS)
    them.stop()

    measured = {line["in"]: line["offset_ms"] / 1_000 for line in them.events("clock.skewed")}
    for node, skew in zip(them.nodes, wrong, strict=True):
        assert abs(measured.get(node.name, 0) + skew) < 1, (node.name, skew, measured)
    counts = check_cluster(them, jobs, receiver)
    counts.others["kills"] = len(them.disturbances)
    counts.others["in flight at the kills"] = sum(one.in_flight for one in them.disturbances)
    record_property("counts", str(counts))
