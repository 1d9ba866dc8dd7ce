"""Nodes that stand still, a database that is away, and a bad network in between."""

import random
import signal
import time
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from tests.chaos.conftest import FULL
from tests.chaos.engine.cluster_evidence import check_cluster, nothing_was_lost, wait_ended
from tests.chaos.engine.random_jobs import create, first, last, shots, sleep_until
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.cluster import LONG_LEASES, SHORT_LEASES, Cluster
from tests.support.processes.fixtures import ClusterFactory
from tests.support.processes.process import WAIT_TIMEOUT, Receiver, WaitTimeout, wait_until
from tests.support.processes.proxy import Proxy
from tests.support.scale import scaled, seeds

JOBS, SECONDS = (20_000, 20) if FULL else (scaled(2_000), 4)


@pytest.mark.alone
@pytest.mark.parametrize("seed", seeds(1))
def test_node_is_frozen_past_its_lease(
    seed: int, cluster: ClusterFactory, receiver: Receiver, record_property: Any
) -> None:
    """SIGSTOP under load, SIGCONT after others have taken over: it joins again."""
    dice = random.Random(seed)
    them: Cluster = cluster(env=SHORT_LEASES, detect_stalls=True)
    them.start(3)
    jobs = shots(dice, receiver, JOBS, seconds=SECONDS)
    create(them.any, jobs)
    at = first(jobs) + dice.uniform(0.1, 0.5)
    times = 0
    while at < last(jobs):
        sleep_until(at)
        them.wait_ready()
        victim = dice.choice([one for one in them.living if one.claimed()] or them.living)
        with them.disturbed("frozen", victim):
            victim.send(signal.SIGSTOP)
            them.wait_revoked(victim)
            time.sleep(dice.uniform(0, 1))
            victim.send(signal.SIGCONT)
        times += 1
        at += 6
    wait_ended(them, JOBS)
    them.wait_ready()
    them.stop()

    counts = check_cluster(them, jobs, receiver)
    assert len(them.rows.lives()) == 3 + counts.revoked, "a node joined without a revocation"
    # The detector also sees each freeze.
    assert times <= counts.revoked <= max(times, len(them.detector.stalls)), str(counts)
    counts.others["stops"] = times
    record_property("counts", str(counts))


@pytest.mark.exhaustive
@pytest.mark.needs("linux")
@pytest.mark.alone
@pytest.mark.parametrize("seed", seeds(1))
def test_database_goes_away(
    seed: int,
    cluster: ClusterFactory,
    postgres: PostgresServer,
    receiver: Receiver,
    record_property: Any,
) -> None:
    """Its sessions are ended again and again, whatever they are doing; then it is killed, once for
    a moment and once for longer than a lease: nobody is taken for dead for that, and no call is
    made twice."""
    dice = random.Random(seed)
    them: Cluster = cluster(env=SHORT_LEASES, detect_stalls=True)
    them.start(3)
    jobs = shots(dice, receiver, JOBS, seconds=SECONDS)
    create(them.any, jobs)
    outages = (0.0, 4.5, *((0.5, 6.0) if FULL else ()))
    sleep_until(first(jobs))
    cut = 0
    for outage in outages:
        cut += _cut_connections(them, dice, 2.0 if FULL else 0.7)
        time.sleep(dice.uniform(0.1, 0.5))
        postgres.kill()
        time.sleep(outage)
        postgres.start()
    wait_ended(them, JOBS)
    them.wait_ready()
    them.stop()
    counts = check_cluster(them, jobs, receiver)
    nothing_was_lost(counts, them)
    counts.others |= {"outages": len(outages), "connections cut": cut}
    record_property("counts", str(counts))


def test_failover_to_a_server_that_is_read_only_at_first(
    cluster: ClusterFactory, postgres: PostgresServer, receiver: Receiver
) -> None:
    """The sessions that were opened meanwhile cannot write, for as long as they are kept: the node
    goes on without anybody's help all the same."""
    them: Cluster = cluster(env=LONG_LEASES)
    node = them.add()
    node.create([{"schedule": {"every": "1s"}, "target": {"url": receiver.url("/ok")}}])
    receiver.wait_for(1)
    database = them.url.rpartition("/")[2]
    postgres.execute(f'ALTER DATABASE "{database}" SET default_transaction_read_only = on')
    postgres.execute(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{database}'"
    )
    wait_until(
        lambda: "is read-only" in node.client.get("/readyz").text, "/readyz tells what is wrong"
    )
    postgres.execute(f'ALTER DATABASE "{database}" RESET default_transaction_read_only')
    wait_until(node.is_ready, "it is ready without help")
    receiver.wait_for(receiver.count() + 2)


def _cut_connections(them: Cluster, dice: random.Random, seconds: float) -> int:
    """End sessions of nodes, some at a time, for so long and at least six; returns how many."""
    cut = 0
    began = time.monotonic()
    with psycopg.connect(them.url, application_name="evidence", autocommit=True) as conn:
        while (elapsed := time.monotonic() - began) < seconds or cut < 6:
            if elapsed > WAIT_TIMEOUT:
                raise WaitTimeout("the nodes do not connect again")
            ended = conn.execute(
                "SELECT count(*) FILTER (WHERE pg_terminate_backend(pid)) FROM pg_stat_activity "
                "WHERE application_name LIKE 'node-%%' AND random() < %s",
                (dice.choice((0.2, 0.5, 1.0)),),
            ).fetchone()
            assert ended is not None
            cut += ended[0]
            time.sleep(dice.uniform(0.05, 0.4))
    return cut


@pytest.fixture
def proxy(postgres: PostgresServer) -> Iterator[Proxy]:
    """A bad network before the database."""
    made = Proxy(postgres.port)
    yield made
    made.close()


@pytest.mark.alone
@pytest.mark.parametrize("seed", seeds(1))
@pytest.mark.exhaustive
def test_bad_network(
    seed: int, cluster: ClusterFactory, proxy: Proxy, receiver: Receiver, record_property: Any
) -> None:
    """Between one of three nodes and the database packets are slow and get lost, connections are
    reset, and twice nothing gets through: first for a moment, then for longer than a lease."""
    dice = random.Random(seed)
    them: Cluster = cluster(env=SHORT_LEASES, detect_stalls=True)
    alone = them.add(port=proxy.port, ready=False)
    them.start(2)
    them.wait_ready()
    jobs = shots(dice, receiver, JOBS, seconds=SECONDS)
    create(them.any, jobs)
    sleep_until(first(jobs))
    for _ in range(3 if FULL else 1):
        with them.disturbed("cut off", alone):
            proxy.worsen(delay=0.01, jitter=0.02, loss=0.02)
            time.sleep(dice.uniform(0.5, 1))
            proxy.reset()
            time.sleep(dice.uniform(0.2, 0.5))
            proxy.hold()
            time.sleep(0.6)
            _mend(proxy, dice)
            time.sleep(0.5)
            proxy.hold()
            # On a slow machine it may have been revoked already, and not have joined again.
            them.wait_revoked(alone)
            _mend(proxy, dice)
            time.sleep(0.5)
            proxy.worsen()
    wait_ended(them, JOBS)
    them.wait_ready()
    them.stop()
    counts = check_cluster(them, jobs, receiver)
    counts.others["connections through the proxy"] = proxy.connections
    record_property("counts", str(counts))


def _mend(proxy: Proxy, dice: random.Random) -> None:
    """Let everything through again; or what was on its way never arrives."""
    if dice.random() < 0.5:
        proxy.reset()
    proxy.release()
