"""Processes, network and disks fail. Each scenario has its own cluster."""

import contextlib
import os
import signal
import sqlite3
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.replicated.disks import restore_snapshot, slow_syncs, take_snapshots
from tests.chaos.replicated.scenario import (
    SETTINGS,
    Scene,
    at_own_addresses,
    status,
    under_load,
    until,
    write,
)
from tests.chaos.replicated.users import BATCH
from tests.support.processes.network import HUB, NETWORK, Host, hosts
from tests.support.processes.process import Receiver, now_ms
from tests.support.processes.replicas import Member, Replicas
from tests.support.scale import sampled

pytestmark = [*ON_REPLICAS]

Hosts = dict[str, Host]
NODES, RAFT, ETCD = 7380, 7381, 7382


@pytest.fixture
def network() -> Iterator[Hosts]:
    with hosts(3) as made:
        yield made


@pytest.fixture
def machines(network: Hosts, tmp_path: Path, request: Any) -> Iterator[Replicas]:
    """Each node has a network and a disk of its own."""
    env = SETTINGS | {"TOCSIN_EGRESS_ALLOW": f"{NETWORK}.0/24", "TOCSIN_CLUSTER_TLS": "off"}
    with contextlib.ExitStack() as disks, Replicas(tmp_path, env=env, network=NETWORK) as cluster:
        at_own_addresses(cluster)
        for node in cluster.nodes:
            disk = node.home / "disk"
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=512m", "tmpfs", disk], check=True)
            disks.callback(subprocess.run, ["umount", "--lazy", disk], check=True)
            node.database, node.network = disk / "tocsin.db", network[node.address].file
        request.node.tocsin_nodes = cluster.nodes
        yield cluster.start()


@contextlib.contextmanager
def _dropping(network: Hosts, *matches: str) -> Iterator[None]:
    try:
        for host in network.values():
            host.drop(*matches)
        yield
    finally:
        for host in network.values():
            host.drop()


def _around(node: Member, port: int | None = None) -> list[str]:
    """The packets from and to a node, or only those of one service."""
    ports = [f"tcp sport {port}", f"tcp dport {port}"] if port else [""]
    return [
        f"iif eth0 ip {end} {node.address} {one}" for end in ("saddr", "daddr") for one in ports
    ]


def _refuses_writes(node: Member) -> None:
    assert write(node).status_code == 503
    until(lambda: not node.is_ready(), f"{node.name} is not ready")


# --- processes


def leader_killed(scene: Scene) -> None:
    scene.kill(node := scene.leader())
    scene.wait_working(scene.but(node))
    scene.wait_revoked(node)


def follower_killed(scene: Scene) -> None:
    scene.kill(node := scene.follower())
    scene.wait_working(scene.but(node))


def member_killed(scene: Scene) -> None:
    node = until(lambda: next(filter(Member.leads_etcd, scene.nodes), None), "a member leads etcd")
    os.kill(node.etcd_pid, signal.SIGKILL)
    until(lambda: scene.events("etcd.started", node), "the node starts its member again")


def all_killed(scene: Scene) -> None:
    scene.kill(*scene.nodes)


def leader_paused(scene: Scene) -> None:
    node = scene.leader()
    with contextlib.ExitStack() as paused:
        for pid in (node.pid, node.etcd_pid):
            os.kill(pid, signal.SIGSTOP)
            paused.callback(os.kill, pid, signal.SIGCONT)
        scene.wait_working(scene.but(node))
        scene.wait_revoked(node)


# --- network


def leader_in_minority(scene: Scene, network: Hosts) -> None:
    with _dropping(network, *_around(node := scene.leader())):
        _refuses_writes(node)
        scene.wait_working(scene.but(node))
        scene.wait_revoked(node)
        scene.wait_said(node, "has no leader")
        scene.wait_said(scene.but(node)[0], f"{node.name} is not responding")


def leader_in_majority(scene: Scene, network: Hosts) -> None:
    with _dropping(network, *_around(node := scene.follower())):
        scene.wait_working(scene.but(node))
        _refuses_writes(node)


def no_majority(scene: Scene, network: Hosts) -> None:
    node = scene.leader()
    with _dropping(network, "iif eth0"):
        _refuses_writes(node)
        for one in scene.nodes:
            scene.wait_said(one, "has no leader")
        until(
            lambda: any(one.client.get("/api/v1/jobs?limit=1").is_success for one in scene.nodes),
            "reads go on",
        )


def one_direction(scene: Scene, network: Hosts) -> None:
    """The leader is heard, and hears nothing."""
    node = scene.leader()
    with _dropping(network, f"iif eth0 ip daddr {node.address}"):
        _refuses_writes(node)
        scene.wait_working(scene.but(node))


def cut_from_etcd(scene: Scene, network: Hosts) -> None:
    """The leader reaches the other nodes, and not its member."""
    node = scene.leader()
    with _dropping(network):
        network[node.address].drop(f"tcp dport {ETCD}", f"tcp sport {ETCD}")
        scene.wait_working(scene.but(node))
        scene.wait_said(node, "etcd")


def cut_between_members(scene: Scene, network: Hosts) -> None:
    with _dropping(network, *_around(node := scene.leader(), RAFT)):
        scene.wait_working(scene.but(node))
        scene.wait_said(node, "does not reach a majority")


def cut_between_nodes(scene: Scene, network: Hosts) -> None:
    """etcd works, so whoever leads goes on; the others cannot pass writes on."""
    with _dropping(network, f"iif eth0 tcp dport {NODES}", f"iif eth0 tcp sport {NODES}"):
        sent = dict(scene.users.sent)
        until(lambda: not scene.follower().is_ready(), "a follower is not ready")
        scene.wait_working(scene.nodes, how=any)
        until(
            lambda: all(scene.users.sent[one] > sent[one] + BATCH for one in scene.nodes),
            "writes are answered, also those on connections from before the cut",
        )


# --- disks


def disk_full(scene: Scene, _: Hosts) -> None:
    node = scene.leader()
    other, path = scene.but(node)[0], node.database.with_name("filler")

    def is_noticed() -> bool:
        with contextlib.suppress(OSError):
            while filler.write(bytes(1 << 20)):
                pass
        # Its files have room within them.
        write(other, kilobytes=400)
        return bool(scene.events("copy.failed", node) or scene.events("etcd.ended", node))

    with path.open("wb", buffering=0) as filler:
        path.unlink()
        until(is_noticed, "the node cannot write")
        until(lambda: is_noticed() and not node.is_ready(), "it is not ready")
        scene.wait_working(scene.but(node))


def quota_full(scene: Scene, _: Hosts) -> None:
    """With what cannot be trimmed, so that it lasts."""
    node = scene.follower()

    def is_noticed() -> bool:
        for _ in range(8):
            node.etcdctl("put", f"filler/{os.urandom(8).hex()}", given=b"x" * 900_000)
        return "etcd is full" in str(scene.events("log.not_trimmed"))

    try:
        until(is_noticed, "trimming does not help")
        until(lambda: is_noticed() and write(node).status_code == 507, "writes get 507")
        scene.wait_said(node, "TOCSIN_ETCD_QUOTA")
    finally:
        until(lambda: node.etcdctl("del", "--prefix", "filler/").strip().isdigit(), "it is gone")


def oversized_batch(scene: Scene, _: Hosts) -> None:
    def is_rejected() -> bool:
        response = write(scene.leader(), kilobytes=20_000)
        assert response.status_code != 201
        return "send smaller batches" in response.text

    until(is_rejected, "a batch larger than the quota is rejected")
    assert not scene.events("log.not_trimmed")


def _survives_slow_disk(scene: Scene, node: Member) -> None:
    healthy = scene.but(node)
    scene.cluster.move_etcd_leader(node)
    with slow_syncs(node, seconds=0.5):
        until(lambda: any(map(Member.leads_etcd, healthy)), "a healthy member leads etcd")
        names = {one.name for one in healthy}
        until(lambda: status(healthy[0])["leader"] in names, "a healthy node leads")
        scene.wait_said(healthy[0], f"{node.name}: its disk is slow")
        scene.wait_working(healthy)
        until(lambda: all(map(Member.is_ready, healthy)), "the healthy nodes are ready")
        unfinished = f"finished_at IS NULL AND fire_time < {now_ms()}"
        until(lambda: not healthy[0].rows().executions(unfinished), "the slow node keeps no fire")


def slow_leader(scene: Scene, _: Hosts) -> None:
    _survives_slow_disk(scene, scene.leader())


def slow_etcd_leader(scene: Scene, _: Hosts) -> None:
    _survives_slow_disk(scene, scene.follower())


def follower_rolled_back(scene: Scene, _: Hosts) -> None:
    """Its member has forgotten entries that it acknowledged."""
    node = scene.follower()
    scene.cluster.move_etcd_leader(scene.but(node)[0])
    take_snapshots(node)
    scene.wait_working(scene.nodes)
    scene.kill(node)
    restore_snapshot(node)
    node.start(ready=False)
    # After an etcd election nobody remembers what it acknowledged, and it just catches up.
    index = until(scene.but(node)[0].etcd_status, "a member responds")["raftIndex"]
    until(
        lambda: not node.alive or node.etcd_status().get("raftIndex", 0) > index,
        "it exits or catches up",
    )
    assert node.alive or (node.wait(), "start it again" in node.log()) == (1, True)


def _is_restored(scene: Scene, node: Member) -> None:
    scene.damaged.add(node)
    until(lambda: scene.events("copy.restored", node), "it has taken a snapshot")


def damaged_while_leading(scene: Scene, _: Hosts) -> None:
    node = scene.leader()
    with node.database.open("r+b") as file, Path(f"{node.database}-wal").open("r+b") as wal:
        for one in (file, wal):
            one.write(bytes(os.fstat(one.fileno()).st_size))
    _is_restored(scene, node)


def damaged_while_down(scene: Scene, _: Hosts) -> None:
    """One page, so that the file opens."""
    scene.kill(node := scene.follower())
    with contextlib.closing(sqlite3.connect(node.database)) as copy:
        [(offset,)] = copy.execute(
            "SELECT (rootpage - 1) * page_size FROM sqlite_master, pragma_page_size "
            "WHERE name = 'executions'"
        )
    with node.database.open("r+b") as file:
        os.pwrite(file.fileno(), b"\xff" * 512, offset)
    scene.cluster.start()
    _is_restored(scene, node)


PROCESS_FAULTS = (leader_killed, follower_killed, member_killed, all_killed, leader_paused)
NETWORK_FAULTS = (
    leader_in_minority,
    leader_in_majority,
    no_majority,
    one_direction,
    cut_from_etcd,
    cut_between_members,
    cut_between_nodes,
)
DISK_FAULTS = (
    damaged_while_leading,
    damaged_while_down,
    follower_rolled_back,
    oversized_batch,
    quota_full,
    disk_full,
)
SLOW_DISKS = (slow_leader, slow_etcd_leader)


@pytest.mark.parametrize("fault", sampled(PROCESS_FAULTS, leader_killed))
def test_nothing_is_lost_when_a_process_fails(
    fault: Callable[[Scene], None], replicas: Replicas, receiver: Receiver, record_property: Any
) -> None:
    with under_load(replicas.start(), receiver, receiver.url("")) as scene:
        fault(scene)
        record_property("counts", str(scene.check()))


@pytest.mark.needs("root", "nftables")
@pytest.mark.parametrize(
    "fault",
    [
        *sampled(NETWORK_FAULTS + DISK_FAULTS, leader_in_minority),
        *(
            pytest.param(one, marks=[pytest.mark.exhaustive, pytest.mark.needs("strace")])
            for one in SLOW_DISKS
        ),
    ],
)
def test_nothing_is_lost_when_a_network_or_disk_fails(
    fault: Callable[[Scene, Hosts], None],
    machines: Replicas,
    network: Hosts,
    tmp_path: Path,
    record_property: Any,
) -> None:
    with (
        contextlib.closing(Receiver(tmp_path, host="0.0.0.0")) as receiver,
        under_load(machines, receiver, receiver.url("", host=HUB)) as scene,
    ):
        fault(scene, network)
        record_property("counts", str(scene.check()))
