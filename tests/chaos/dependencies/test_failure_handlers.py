"""However often nodes are killed, each failed run has exactly one run of its handler."""

import random
import time
from collections import Counter

import pytest

from tests.support.processes.process import now_ms, rfc3339, wait_until

FAILURES = 300

pytestmark = pytest.mark.slow


def add_jobs(node, receiver, overlap):
    handler = {
        "name": "cleanup",
        "schedule": {"on_demand": True},
        "overlap": overlap,
        "params": {"failed_run": {}},
        "target": {"url": receiver.url("/slow?ms=0&of={{ param.failed_run }}")},
    }
    first = now_ms() + 1_000
    calls = [
        {
            "name": f"call-{number}",
            "schedule": {"at": rfc3339(first + 10 * number)},
            "target": {"url": receiver.url("/status?code=400")},
            "retry": {"max_attempts": 1},
            "on_failure": "cleanup",
        }
        for number in range(FAILURES)
    ]
    node.create([*calls, handler])


def kill_repeatedly(nodes, receiver):
    dice = random.Random(0)
    for part in (0.2, 0.7, 1.2):
        receiver.wait_for(round(part * FAILURES))
        time.sleep(dice.uniform(0, 0.05))
        victim = dice.choice(nodes)
        victim.kill()
        victim.start()


def check(rows, receiver):
    wait_until(lambda: not (rows.timers() or rows.unfinished()), "all runs have ended", poll=0.2)
    failed = {row.id for row in rows.executions("job_name <> 'cleanup' AND state = 'failed'")}
    assert len(failed) == FAILURES
    assert len(rows.executions("job_name = 'cleanup' AND state = 'succeeded'")) == FAILURES
    # A call that a kill interrupts is repeated, with the id of its run.
    heard = {
        (arrival.path.rpartition("=")[2], arrival.execution_id)
        for arrival in receiver.arrivals()
        if arrival.job_name == "cleanup"
    }
    assert Counter(failed_run for failed_run, _ in heard) == Counter(failed)


def test_on_sqlite(node, receiver):
    tocsin = node().start()
    add_jobs(tocsin, receiver, "allow")
    kill_repeatedly([tocsin], receiver)
    check(tocsin.rows(), receiver)


@pytest.mark.exhaustive
@pytest.mark.needs("postgres")
def test_on_two_nodes_with_a_handler_that_queues(cluster, receiver):
    nodes = cluster().start(2)
    add_jobs(nodes[0], receiver, "queue")
    kill_repeatedly(nodes, receiver)
    check(nodes[0].postgres_rows(), receiver)
