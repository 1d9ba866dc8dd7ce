"""Settings, finding the others, and who founds a cluster."""

import asyncio
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import dns.resolver
import pytest
from hypothesis import given
from hypothesis import strategies as st
from structlog.testing import CapturingLogger

from tests.support.processes.daemon import Daemon
from tests.support.processes.process import wait_until
from tocsin.cli.common.failure import CommandFailed
from tocsin.cli.host.settings import effective_settings
from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.etcd.client import require_safe_version
from tocsin.cluster.etcd.process import EtcdProcess
from tocsin.cluster.peers import PeerClient
from tocsin.cluster.wire import PeerConnections
from tocsin.domain.errors import InvalidInput, NotLeader, StoreError
from tocsin.node.listening import listen
from tocsin.node.replication.directory import NodeDirectory
from tocsin.node.replication.joining import ClusterJoiner, PeerInfo, choose_founder
from tocsin.node.replication.peer_api import PeerApi
from tocsin.node.replication.snapshots import SnapshotServer
from tocsin.node.serving import serve_in_background


def test_a_list_is_read_as_people_write_it() -> None:
    listed = PeerDiscovery.parse(
        " n1 = 10.0.0.1, n2=DB.Example.com.:9000,n3=fd00:0::1,n4=[::1]:80,"
    ).listed
    assert {name: str(one) for name, one in listed.items()} == {
        "n1": "10.0.0.1:7380",
        "n2": "db.example.com:9000",
        "n3": "[fd00::1]:7380",
        "n4": "[::1]:80",
    }


@pytest.mark.slow
@given(st.text("n1=.,:[]dsrvf0 -%\n٣", max_size=30))
def test_any_text_is_refused_or_read_the_same_again(text: str) -> None:
    read = []
    with suppress(ValueError):
        read += PeerDiscovery.parse(f"n={text}").listed.values()
    assert [Address.parse(str(one)) for one in read] == read


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"cluster": "10.0.0.1,10.0.0.2"}, "is not NAME=ADDRESS"),
        ({"cluster": "n1=http://a"}, "is not an address"),
        ({"cluster": "n1=a,n1=b"}, "names n1 twice"),
        ({"cluster": "n1=a:1,n2=a:2"}, "each takes three"),
        ({"cluster": "n1=0.0.0.0"}, "give the machine's address"),
        ({"cluster": "n2=a"}, "--node-name is n1, and --cluster lists n2"),
        ({"cluster": "n1=a", "processes": 2}, "leave out --processes"),
        ({"cluster": "n1=a", "database": "postgresql:///x"}, "tocsin database copy"),
        ({"etcd": "https://a"}, "needs --cluster-address"),
        ({"etcd": "a:2379"}, "such as https://"),
        ({"etcd": "https://u:p@a"}, "TOCSIN_ETCD_USER"),
    ],
)
def test_a_wrong_setting_names_the_cure(settings: dict[str, Any], words: str) -> None:
    with pytest.raises(CommandFailed) as refused:
        effective_settings({"node_name": "n1", **settings})
    assert words in " ".join(refused.value.details)


@pytest.mark.needs("dnsmasq")
def test_nodes_are_found_by_srv_records(monkeypatch: pytest.MonkeyPatch) -> None:
    server = Daemon()
    server.command = [
        *("dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts"),
        *("--bind-interfaces", "--listen-address=127.0.0.1", f"--port={server.port}"),
        *("--srv-host=_tocsin._tcp.test,b.test,7380", "--srv-host=_tocsin._tcp.test,a.test,9000"),
    ]
    with server:
        resolver = dns.resolver.Resolver(configure=False)
        resolver.port, resolver.nameservers = server.port, ["127.0.0.1"]
        monkeypatch.setattr(dns.resolver, "default_resolver", resolver)
        found = PeerDiscovery.parse("srv:_tocsin._tcp.test").find_addresses()
    assert found == [Address("a.test", 9000), Address("b.test")]


@pytest.mark.parametrize("version", ["3.3.27", "3.5.0", "3.5.1", "3.5.2", None])
def test_an_etcd_that_is_unsafe_or_missing_is_refused(
    version: str | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if version is not None:
        (tmp_path / "etcd").write_text(f"#!/bin/sh\necho etcd Version: {version}\n")
        (tmp_path / "etcd").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(StoreError, match=version or "apt install etcd-server"):
        etcd_process(tmp_path)


def etcd_process(data, leader_timeout_ms=2_000):
    return EtcdProcess(
        name="n1",
        address=Address("127.0.0.1"),
        data=data,
        quota=1,
        tls=None,
        leader_timeout_ms=leader_timeout_ms,
    )


@pytest.mark.parametrize(
    ("version", "leader_timeout_ms", "expected"),
    [
        ("3.5.26", 2_000, {"--election-timeout=700", "--max-snapshots=2"}),
        ("3.8.0", 10_000, {"--election-timeout=3500"}),
    ],
)
async def test_etcd_flags_follow_its_version_and_the_leader_timeout(
    version, leader_timeout_ms, expected, tmp_path, monkeypatch
):
    (tmp_path / "etcd").write_text(f'#!/bin/sh\necho "$@" >"$0.flags"\necho Version: {version}\n')
    (tmp_path / "etcd").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    process = etcd_process(tmp_path, leader_timeout_ms)
    process.start({}, founds=True)
    wait_until(lambda: not process.is_running, "it has exited")
    flags = (tmp_path / "etcd.flags").read_text().split()
    assert {flag for flag in flags if flag.startswith(("--election", "--max-snap"))} == expected


def test_versions_below_the_recommended_ones_start_with_a_warning(monkeypatch):
    monkeypatch.setattr("tocsin.cluster.etcd.client.log", log := CapturingLogger())
    for version in ("3.4.21", "3.4.22", "3.5.3", "3.5.5", "3.5.6", "3.6.0-rc.1"):
        require_safe_version(version)
    assert [call.kwargs["version"] for call in log.calls] == ["3.4.21", "3.5.3", "3.5.5"]


def new(number: int, *, has_data: bool = False) -> PeerInfo:
    address = f"127.0.0.{number}:7380"
    return PeerInfo(
        name=f"n{number}", address=address, is_member=False, has_data=has_data, cluster=""
    )


def test_the_node_with_data_founds() -> None:
    assert choose_founder([new(2), new(1)]).name == "n1"
    assert choose_founder([new(1), new(2, has_data=True)]).name == "n2"
    with pytest.raises(InvalidInput, match="n1 and n2 each have data"):
        choose_founder([new(1, has_data=True), new(2, has_data=True)])


def test_of_several_copies_the_newest_is_named() -> None:
    copies = [replace(new(n, has_data=True), cluster="c", position=n % 3) for n in (1, 2, 3)]
    with pytest.raises(InvalidInput, match="that of n2 is the newest"):
        choose_founder(copies)
    with pytest.raises(InvalidInput, match=r"move the others away$"):
        choose_founder([*copies, new(4, has_data=True)])


async def test_no_cluster_is_founded_until_all_nodes_answer(tmp_path: Path) -> None:
    answering, started = {new(2).address: new(2)}, []
    reasons: asyncio.Queue[str] = asyncio.Queue()

    async def ask(address: str, *_: Any, timeout: float) -> Any:
        if address not in answering:
            raise NotLeader(f"{address} is away")
        return asdict(answering[address])

    joining = ClusterJoiner(
        process=SimpleNamespace(
            has_data=False, peer_url=str, start=lambda _, **k: started.append(k)
        ),
        peers=SimpleNamespace(call=ask),
        seeds=PeerDiscovery.parse("n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3"),
        size=1,
        home=NodeDirectory(f"sqlite:///{tmp_path}/tocsin.db"),
        own=lambda: new(1),
        waits=reasons.put_nowait,
    )
    starting = asyncio.create_task(joining.start())
    assert "all of its 3 nodes, and has 2; 127.0.0.3:7380 is away" in await reasons.get()
    assert not started
    answering[new(3).address] = new(3)
    await starting
    assert started == [{"founds": True}]


async def test_a_member_that_hangs_is_started_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tocsin.node.replication.joining.HANG_TIMEOUT", 0)
    started = asyncio.Event()

    async def stop() -> None:
        process.is_running = False

    process = SimpleNamespace(
        has_data=True, is_running=True, peer_url=str, last_message="", stop=stop
    )
    process.start = lambda *_, **__: started.set()
    joining = ClusterJoiner(
        process=process,
        peers=None,
        seeds=PeerDiscovery.parse("n1=127.0.0.1"),
        size=1,
        home=NodeDirectory(f"sqlite:///{tmp_path}/tocsin.db"),
        own=lambda: new(1),
        waits=print,
    )
    supervising = asyncio.create_task(joining.supervise(lambda: 0.0))
    await asyncio.wait_for(started.wait(), 60)
    supervising.cancel()


async def test_a_snapshot_that_changes_on_its_way_is_refused(tmp_path: Path) -> None:
    async def write(into: Path) -> None:
        into.write_bytes(b"whole")

    snapshots = SnapshotServer(SimpleNamespace(snapshot=write), tmp_path)

    async def answer(what: str, name: str) -> Any:
        if what != "snapshot":
            return snapshots.start_snapshot() if name is None else await snapshots.is_ready(name)
        (tmp_path / name).write_bytes(b"w-ole")
        return await snapshots.file_response(name)

    listener, wire = listen("127.0.0.1", 0), PeerConnections(None)
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    door = PeerApi(token=lambda: "t", handle_rpc=answer, api=lambda: None)
    async with serve_in_background(door, listener, tls=None, max_connections=10):
        with pytest.raises(StoreError, match="arrived damaged"):
            await PeerClient(wire, lambda: "t").download_snapshot(address, tmp_path / "copy")
        wire.close()
    assert not list(tmp_path.glob("snapshot-*"))
