"""Nodes go and come back: one after the other, and after a week."""

import signal
import subprocess
import sys
from typing import Any

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.engine.evidence import check_once
from tests.chaos.replicated.scenario import (
    under_load,
    until,
    write,
)
from tests.support.processes.cluster import SKEWED_CLOCK
from tests.support.processes.process import Receiver, now_ms, rfc3339
from tests.support.processes.replicas import Replicas

pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]

WEEK = 7 * 86_400

# More entries than etcd keeps for a member that is away.
_MANY_ENTRIES = """
import asyncio, sys
from tocsin.cluster.etcd.client import EtcdConfig, EtcdClient

async def main():
    etcd = EtcdClient(EtcdConfig(endpoints=sys.argv[1:], prefix="other/"))
    for _ in range(64):
        puts = [etcd.compare_and_set({"key": b"1"}, when={}, timeout=5) for _ in range(100)]
        await asyncio.gather(*puts, return_exceptions=True)
    await etcd.close()

asyncio.run(main())
"""


def test_rolling_restart(replicas: Replicas, receiver: Receiver, record_property: Any) -> None:
    """Calls that are under way as a leader hands over are recorded through the next one."""
    for node in replicas.nodes:
        node.env["TOCSIN_LEASE_TTL"] = "60s"  # A busy machine must not be the cause of a repeat.
    with under_load(replicas.start(), receiver, receiver.url("")) as scene:
        waiting = list(scene.nodes)
        while waiting:
            node = leader if (leader := scene.leader()) in waiting else waiting[0]
            waiting.remove(node)
            slow = {"url": receiver.url("/slow?ms=1500")}
            job = scene.create(node.name, {"schedule": {"at": rfc3339(now_ms())}, "target": slow})
            until(lambda: job in {one.job_id for one in receiver.arrivals()}, "it is called")  # noqa: B023
            assert node.terminate() == 0
            scene.recover()
        counts = scene.check()
    assert (counts.repeats, counts.lost_attempts, counts.rejected) == (0, 0, 0), str(counts)
    rows = scene.nodes[0].rows().executions(f"job_name LIKE '{scene.stem}-n_'")
    assert [(row.state, len(row.attempts)) for row in rows] == [("succeeded", 1)] * 3
    check_once(rows, [one for one in receiver.arrivals() if "once" not in one.job_name])
    record_property("counts", str(counts))


def test_back_after_a_week(replicas: Replicas, receiver: Receiver, record_property: Any) -> None:
    """Its file says that it leads and has claims; neither log reaches back to it."""
    for node in replicas.nodes:
        node.env |= {"PYTHONPATH": str(SKEWED_CLOCK), "SKEWED_CLOCK_BY": str(-WEEK)}
    with under_load(replicas.start(), receiver, receiver.url(""), every=60) as scene:
        scene.kill(away := scene.leader())
        others = scene.but(away)
        scene.wait_working(others)
        [(position,)] = others[0].rows().query("SELECT position FROM replica")
        subprocess.run([sys.executable, "-c", _MANY_ENTRIES, others[0].etcd], check=True)

        def is_trimmed() -> bool:
            write(others[0], kilobytes=1_000)
            return "compacted" in others[0].etcdctl("get", "none", f"--rev={position + 100}")

        scene.wait_said(others[0], f"{away.name} is not responding")
        until(is_trimmed, "the log is no longer kept for it")
        for node in others:
            node.send(signal.SIGTERM)
        assert [node.wait() for node in others] == [0, 0]
        for node in scene.nodes:
            del node.env["SKEWED_CLOCK_BY"]
        record_property("counts", str(scene.check()))
        assert scene.events("copy.restored", away)
