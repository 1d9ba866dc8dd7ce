"""Startup and shutdown of a replicated node."""

import asyncio
import secrets
import socket
from collections.abc import AsyncIterator, Coroutine
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from dataclasses import asdict, replace
from typing import Any

import structlog

from tocsin.cluster.addresses import Address
from tocsin.cluster.discovery import PeerDiscovery
from tocsin.cluster.etcd.client import EtcdAccessDenied, EtcdClient, require_safe_version
from tocsin.cluster.etcd.process import EtcdProcess
from tocsin.cluster.peers import PeerClient
from tocsin.cluster.wire import IDLE_TIMEOUT, PeerConnections
from tocsin.domain.errors import InvalidInput, SchemaMismatch, StoreError, StoreUnavailable
from tocsin.engine.clock import SystemClock
from tocsin.node import cluster_tls
from tocsin.node.listening import listen
from tocsin.node.replication.compaction import LogCompactor
from tocsin.node.replication.directory import NodeDirectory, build_etcd_config, own_address
from tocsin.node.replication.divergence import DivergenceCheck
from tocsin.node.replication.health import DiskProbe, LeaseProbe
from tocsin.node.replication.joining import ClusterJoiner, PeerInfo
from tocsin.node.replication.members import MembershipManager
from tocsin.node.replication.participant import ClusterParticipant
from tocsin.node.replication.peer_api import PeerApi
from tocsin.node.replication.placeholder_api import not_ready_app
from tocsin.node.replication.shared_key import SharedMasterKey
from tocsin.node.replication.snapshots import KeyFetchingClient, SnapshotServer
from tocsin.node.serving import serve_in_background
from tocsin.node.setting_checks import split_commas
from tocsin.node.settings import Settings
from tocsin.node.tls import ServerTls
from tocsin.store.replicated import session
from tocsin.store.replicated.decisions import usable_replicas
from tocsin.store.replicated.replica import Replica, foreign_data_error
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.status import ReplicaOptions
from tocsin.store.replicated.store import ReplicatedStore
from tocsin.store.sqlite.threads import READERS, ThreadRunner

log = structlog.stdlib.get_logger("tocsin.cluster")

KEEP_ALIVE = round(2 * IDLE_TIMEOUT)
ANNOUNCE_RETRY_DELAY = 1.0

FOUNDER_WAIT = 30.0
"""Seconds that a founder waits for the others' copies before it takes requests."""


@asynccontextmanager
async def join_cluster(
    settings: Settings, listener: socket.socket
) -> AsyncIterator[ClusterParticipant]:
    """Join the cluster for the duration of the context, yielding once the store is open."""
    session.load_library()
    home, seeds = NodeDirectory(settings.database), PeerDiscovery.parse(settings.cluster)
    tls = None
    if settings.tls_cert is not None and settings.tls_key is not None:
        tls = ServerTls(settings.tls_cert, settings.tls_key).context
    async with AsyncExitStack() as stack:
        stack.enter_context(home.locked())
        start = None
        try:
            async with serve_in_background(
                not_ready_app,
                listener.dup(),
                tls=tls,
                keep_alive=KEEP_ALIVE,
                max_connections=settings.max_connections,
            ):
                address = await own_address(settings, seeds, home)
                start = _Startup(settings, home, seeds, address, stack)
                await start.join()
            yield start.participant
        except InvalidInput, SchemaMismatch:
            if start is not None:
                await start.leave_after_failed_start()
            raise
        await start.shut_down()


class _Startup:
    def __init__(
        self,
        settings: Settings,
        home: NodeDirectory,
        seeds: PeerDiscovery,
        address: Address,
        stack: AsyncExitStack,
    ) -> None:
        self._settings, self._home, self._seeds = settings, home, seeds
        self._address, self._stack = address, stack
        self._join_settings = {
            "node_name": settings.node_name,
            "cluster_address": str(address),
            "cluster_tls": settings.cluster_certificates is not None,
            "etcd": bool(settings.etcd),
        }
        home.require_same_settings(**({"etcd": True} if settings.etcd else self._join_settings))
        if home.metadata.get("diverged"):
            if (len(seeds.listed) or settings.cluster_size) == 1:
                raise InvalidInput.of("cluster", "must name all nodes, so that this one can rejoin")
            home.archive_diverged_database()
        self._tls = tls = home.issue_node_certificate(settings, address)
        self._process = None
        if not settings.etcd:
            self._process = EtcdProcess(
                name=settings.node_name,
                address=address,
                data=home.folder / "etcd",
                quota=settings.etcd_quota,
                tls=tls,
                leader_timeout_ms=settings.leader_timeout,
            )
            stack.push_async_callback(self._process.stop)
        self._etcd = EtcdClient(build_etcd_config(settings, address, tls))
        stack.push_async_callback(self._etcd.close)
        self._key = SharedMasterKey(settings, home)
        self._initial_info = self._inspect_database()
        self._tasks: list[asyncio.Task[None]] = []
        self._waited_for = ""
        self._joining: ClusterJoiner | None = None
        self.participant = self._build_participant()
        self._snapshots = SnapshotServer(self._replica.readers, home.folder)

    def _inspect_database(self) -> PeerInfo:
        has_data = False
        with closing(ReplicaFile(self._home.file)) as copy:
            try:
                has_data = copy.load()
            except session.ReplicaUnusable as error:
                if not self._home.metadata:  # A member gets a snapshot.
                    raise InvalidInput.of(
                        "database", f"{copy.path} is damaged; restore a backup, or move it away"
                    ) from error
        return PeerInfo(
            name=self._settings.node_name,
            address=str(self._address),
            is_member=False,
            has_data=has_data,
            cluster=copy.cluster,
            position=0 if copy.rejected else copy.position,
        )

    def _build_participant(self) -> ClusterParticipant:
        settings, clock = self._settings, SystemClock()
        wire = PeerConnections(None if self._tls is None else self._tls.context(server=False))
        self._stack.callback(wire.close)
        peers = self._peers = KeyFetchingClient(wire, self._cluster_token, key=self._key.file)
        replica = self._replica = Replica(
            self._home.file,
            consensus=self._etcd,
            peers=peers,
            runner=ThreadRunner(READERS + 2),  # a snapshot and a hash take long
            options=ReplicaOptions(
                name=settings.node_name,
                address=str(self._address),
                leader_timeout=settings.leader_timeout / 1_000,
                check_interval=settings.copy_check_interval / 1_000,
                max_entry=settings.etcd_quota // 2,
            ),
            monotonic=clock.monotonic,
            new_secret=secrets.token_hex,
        )
        self._compactor = LogCompactor(
            etcd=self._etcd, peers=peers, status=replica.status, quota=settings.etcd_quota
        )
        members = MembershipManager(
            etcd=self._etcd,
            process=self._process,
            peers=peers,
            status=replica.status,
            compactor=self._compactor,
            seeds=self._seeds,
            certified=self._tls is not None,
        )
        last_token = str(self._home.metadata.get("token", ""))
        self._divergence = DivergenceCheck(
            replica=replica,
            consensus=self._etcd,
            # It must reach the others even if this node's member never responds.
            peers=PeerClient(wire, lambda: self._cluster_token() or last_token),
            voters=None if self._process is None else members.voter_addresses,
            raft_log_lost=lambda: self._process is not None and self._process.raft_log_lost,
        )
        store = ReplicatedStore(replica, peers=peers, now=clock.now)
        return ClusterParticipant(
            replica=replica, store=store, members=members, wire=wire, peers=peers
        )

    def _cluster_token(self) -> str:
        return self._replica.roster.identity.token

    def _own_peer_info(self) -> PeerInfo:
        process = self._process
        if process is not None and not (process.is_running or process.has_data):
            return self._initial_info
        return replace(self._initial_info, is_member=True, cluster=self._replica.roster.identity.id)

    async def join(self) -> None:
        """Join the cluster and open the replica; raise on a fatal error."""
        peer_api = PeerApi(
            token=self._cluster_token, handle_rpc=self._handle_rpc, api=self.participant.leader_api
        )
        tls = None if self._tls is None else self._tls.context(server=True)
        await self._stack.enter_async_context(
            serve_in_background(
                peer_api,
                self._listen(),
                tls=tls,
                keep_alive=KEEP_ALIVE,
                max_connections=2 * self._settings.max_connections,
            )
        )
        self._stack.push_async_callback(self.participant.store.close)
        self._stack.push_async_callback(self._cancel_tasks)
        expected = await self._start_or_check_etcd()
        metadata = self._home.metadata
        self._home.update_metadata(**self._join_settings, new=metadata.get("new", not metadata))
        disk = DiskProbe(self._home.folder / "probe")
        for loop in (
            self._compactor.compact_periodically(),
            self._watch_replica(),
            self._watch_divergence(),
            disk.measure_periodically(),
            self.participant.watch_health(disk, LeaseProbe(self._settings.lease_ttl / 1_000)),
        ):
            self._start_critical_task(loop)
        opening = asyncio.create_task(self._open_store(expected))
        self._tasks.append(opening)
        done, _ = await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
        self._tasks.append(asyncio.create_task(self._announce_join()))

    def _listen(self) -> socket.socket:
        address = self._address
        try:
            if self._process is not None:
                for port in (address.etcd_peer.bind_address, address.etcd_client):
                    listen(port.host, port.port).close()
            return listen(address.bind_address.host, address.port)
        except OSError as error:
            setting = "cluster_address" if self._settings.cluster_address else "cluster"
            raise InvalidInput.of(setting, str(error).partition(";")[0]) from error

    async def _start_or_check_etcd(self) -> int:
        """Start the local etcd member, or check the external etcd.

        Returns the number of replicas to wait for, which is 0 unless this node founds the cluster.
        """
        if self._process is None:
            await self._check_external_etcd()
            await self._check_tls()
            return 0
        joining = self._joining = ClusterJoiner(
            process=self._process,
            peers=self._peers,
            seeds=self._seeds,
            size=self._settings.cluster_size,
            home=self._home,
            own=self._own_peer_info,
            waits=self._log_wait_reason,
        )
        await self._check_tls()
        await joining.start()
        self._start_critical_task(joining.supervise(lambda: self._compactor.responded_at))
        self._start_critical_task(self.participant.members.promote_learners())
        return joining.size if joining.founded else 0

    async def _check_tls(self) -> None:
        """Refuse to begin a cluster without TLS by accident, and warn if this one has none."""
        settings, address = self._settings, self._address
        if cluster_tls.lacks_tls_choice(settings, address) and not await self._cluster_exists():
            raise cluster_tls.new_cluster_error(address)
        if cluster_tls.is_unprotected(settings, address):
            finding = cluster_tls.no_tls_finding(address)
            log.warning("cluster.no_tls", meaning=finding.problem, remedy=finding.remedy)

    async def _cluster_exists(self) -> bool:
        if self._home.metadata:
            return True
        if self._joining is None:
            return bool(self._replica.roster.identity.id)
        return await self._joining.finds_cluster()

    async def _check_external_etcd(self) -> None:
        loop = asyncio.get_running_loop()
        give_up_at = loop.time() + self._settings.database_wait / 1_000
        while True:
            try:
                await self._replica.roster.refresh()
                break
            except EtcdAccessDenied as error:
                raise InvalidInput.of("etcd_user", str(error)) from error
            except StoreUnavailable as error:
                if loop.time() >= give_up_at:
                    raise
                self._log_wait_reason(str(error))
                await asyncio.sleep(0.5)
        for at in range(len(split_commas(self._settings.etcd))):
            with suppress(StoreUnavailable):
                require_safe_version((await self._etcd.status(at)).version)
        cluster = self._replica.roster.identity.id
        if cluster and self._initial_info.would_lose_data(cluster):
            raise foreign_data_error(self._home.file)
        if not cluster and self._home.metadata.get("token"):
            raise InvalidInput.of(
                "etcd",
                f"has no cluster under the prefix {self._settings.etcd_prefix}, and this node "
                "belongs to one; check --etcd and --etcd-prefix, or stop all nodes and remove "
                f"{self._home.folder} to start a new cluster",
            )

    async def _open_store(self, expected: int) -> None:
        await self.participant.store.open()
        await self._key.verify(self.participant.store, self._replica.status, self._peers)
        roster = self._replica.roster
        await self._replica.status.wait_until(
            lambda: len(usable_replicas(roster.replicas())) >= expected, FOUNDER_WAIT
        )

    async def _announce_join(self) -> None:
        """After the first join, ask the leader to record this node in the audit log."""
        while self._home.metadata.get("new"):
            try:
                await self.participant.announce_join()
            except StoreError:
                await asyncio.sleep(ANNOUNCE_RETRY_DELAY)
            else:
                with suppress(OSError):
                    self._home.update_metadata(new=False)
                return

    async def _watch_replica(self) -> None:
        replica = self._replica
        await replica.status.wait_until(lambda: self._cluster_token() or replica.fatal_error)
        with suppress(OSError):  # Only commands on this machine need it.
            self._home.update_metadata(token=self._cluster_token())
        await replica.status.wait_until(lambda: replica.fatal_error)
        if replica.fatal_error is not None:
            raise replica.fatal_error

    async def _watch_divergence(self) -> None:
        """Stop the node if its etcd state diverges, so that it cannot spread the state to peers."""
        await self._divergence.run_until_diverged()
        self._home.update_metadata(diverged=True)
        raise StoreError(
            "this node's etcd history differs from the majority's, as after a restore from "
            "snapshots; start it again, and it rejoins with a fresh copy and keeps the present one "
            f"as {self._home.file}.diverged"
        )

    def _log_wait_reason(self, reason: str) -> None:
        if reason != self._waited_for:
            self._waited_for = reason
            log.info("cluster.waiting", reason=reason)

    def _start_critical_task(self, loop: Coroutine[Any, Any, None]) -> None:
        """Start a background task, and stop the node if that task ends."""
        self._tasks.append(asyncio.create_task(loop))
        self._tasks[-1].add_done_callback(lambda _: self.participant.stop())

    async def _cancel_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def leave_after_failed_start(self) -> None:
        """Leave the cluster after a failed first start, so that the others keep their quorum."""
        if self._joining is None or not self._joining.was_admitted:
            return
        await self._cancel_tasks()
        await self.participant.store.close()
        await self.participant.members.transfer_raft_leadership()
        with suppress(StoreError):
            await self.participant.members.remove_member(str(self._address))
        await self._joining.erase_if_removed()

    async def shut_down(self) -> None:
        """Finish shutdown, raising any error that caused it."""
        for task in self._tasks:
            if task.done():
                task.result()
        status = self._replica.status
        status.finished = True
        await status.publish()

        def is_needed() -> bool:
            # If all nodes stop together, the others need a quorum to store their last results.
            copies = status.roster.replicas()
            others = [
                replica
                for replica in usable_replicas(copies)
                if replica.address != str(self._address)
            ]
            draining = any(replica.stopping for replica in others)
            return draining and 2 * len(others) <= len(copies) and status.etcd_error is None

        await status.wait_until(lambda: not is_needed(), self._settings.shutdown_grace / 1_000)
        await self._cancel_tasks()
        await self.participant.store.close()
        if self.participant.dismissed:
            # A member that removes itself may end before it answers.
            with suppress(StoreError):
                await self.participant.members.remove_member(str(self._address))
            self._home.update_metadata(left=True)

    async def _handle_rpc(self, method: str, argument: Any) -> Any:
        match method:
            case "hello":
                return asdict(self._own_peer_info())
            case "join":
                return await self.participant.members.handle_join(argument)
            case "has":
                return await self.participant.members.has_member_url(argument)
            case "fingerprint":
                return await self._divergence.fingerprint()
            case "begin_snapshot":
                return self._snapshots.start_snapshot()
            case "await_snapshot":
                return await self._snapshots.is_ready(argument)
            case "snapshot":
                return await self._snapshots.file_response(argument)
            case "sealed":
                return await self._key.make_test_ciphertext()
            case "master_key":
                return self._key.read_key_file()
            case _:
                return await self.participant.handle_rpc(method, argument)
