"""The lifecycle of a replica: restoring, following and leading.

One task runs these phases in sequence, so the file has a single writer.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import structlog
from sqlalchemy import Connection

from tocsin.domain.errors import (
    InvalidInput,
    NotLeader,
    SchemaMismatch,
    StoreError,
    StoreUnavailable,
)
from tocsin.listeners import Listeners
from tocsin.store.port.replication import Consensus, Peers
from tocsin.store.replicated.checksum_schedule import BackgroundHasher
from tocsin.store.replicated.decisions import usable_replicas
from tocsin.store.replicated.election import CAMPAIGN_DELAY, resign_leadership
from tocsin.store.replicated.follower import FollowerLoop
from tocsin.store.replicated.leader import LeaderLoop
from tocsin.store.replicated.log import LOG, RETRY_DELAY
from tocsin.store.replicated.readers import ReplicaReaders
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.roster import CLUSTER, ClusterIdentity, Leader, encode_record
from tocsin.store.replicated.session import ReplicaUnusable
from tocsin.store.replicated.status import ReplicaOptions, ReplicaStatus
from tocsin.store.replicated.writer import GroupWriter
from tocsin.store.sql.common.base import OVERTAKING, WriteKind
from tocsin.store.sqlite.threads import BlockingRunner

log = structlog.stdlib.get_logger("tocsin.cluster")


FAILURE_DELAY = 0.5
"""Seconds until the next try after a failure."""

STARTUP_GRACE = 5.0
"""Seconds after startup during which etcd errors are not reported."""


def foreign_data_error(path: Path) -> InvalidInput:
    """Build the error for a database file whose data would be lost by joining the cluster."""
    return InvalidInput.of(
        "database",
        f"{path} holds data that is not of this cluster, and joining would replace it; move the "
        "file away, or name another",
        "foreign_data",
    )


class Replica:
    """A replicated ``Database`` that is writable only while this node leads."""

    def __init__(
        self,
        path: Path,
        *,
        consensus: Consensus,
        peers: Peers,
        runner: BlockingRunner,
        options: ReplicaOptions,
        monotonic: Callable[[], float],
        new_secret: Callable[[], str],
    ) -> None:
        self._consensus = consensus
        self._peers = peers
        self._runner = runner
        self._monotonic = monotonic
        self._new_secret = new_secret
        self._own = Leader(name=options.name, address=options.address, instance=new_secret())
        self._tasks: list[asyncio.Task[None]] = []
        self._has_data = self._has_joined = False
        self.options = options
        self.copy = ReplicaFile(path)
        self.readers = ReplicaReaders(path, runner, self._mark_unusable)
        self.status = ReplicaStatus(self.copy, consensus, options, monotonic)
        self.roster = self.status.roster
        self.rolled_back = Listeners[[]]()
        """Notified when changes may have been undone, so that caches of them are wrong."""
        self.committed = Listeners[[float]]()
        """Notified of the seconds that each of the leader's commits took."""
        self._writer = GroupWriter(
            self.copy, runner, max_entry=options.max_entry, on_rollback=self.rolled_back.notify
        )
        self._hashes = BackgroundHasher(self.readers, self.status, monotonic)
        self._following = FollowerLoop(
            copy=self.copy,
            status=self.status,
            hashes=self._hashes,
            consensus=consensus,
            runner=runner,
            monotonic=monotonic,
            own=self._own,
        )
        self._leading = LeaderLoop(
            copy=self.copy,
            status=self.status,
            hashes=self._hashes,
            consensus=consensus,
            runner=runner,
            monotonic=monotonic,
            writer=self._writer,
        )
        self.fatal_error: Exception | None = None
        """The error that permanently prevents this node from joining."""

    async def open(self) -> None:
        """Join the cluster and wait until the replica is readable, which may need peers."""
        self._runner.open()
        try:
            self._has_data = await self._runner.write(self.copy.load)
        except ReplicaUnusable as error:
            self._mark_unusable(str(error))
        if self.copy.cluster and not (self.status.unusable or self.copy.rejected):
            self.readers.open()
        self._tasks.append(asyncio.create_task(self._run(), name="replica"))
        # Start even without a majority, to serve reads and report the problem.
        await self.status.wait_until(
            lambda: self._has_joined or self.fatal_error, 2 * CAMPAIGN_DELAY
        )
        while not await self.status.wait_until(lambda: self._is_readable or self.fatal_error):
            pass
        if self.fatal_error is not None:
            raise self.fatal_error

    @property
    def _is_readable(self) -> bool:
        return self.readers.is_open and self.copy.schema >= self.options.knows

    async def close(self) -> None:
        """Resign leadership and close the file."""
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._hashes.close()
        if tasks and self.roster.leader.instance == self._own.instance:
            with suppress(StoreError):
                await resign_leadership(self._consensus, self.roster)
        self.readers.interrupt()

        def close_file() -> None:
            self.readers.close()
            self.copy.close()

        await self._runner.close(close_file)

    def ensure_schema(self, conn: Connection) -> None:
        """Do nothing: ``open`` has already waited for the current schema."""

    async def write[T](self, work: Callable[[Connection], T], kind: WriteKind = "user") -> T:
        """Run a write transaction; raises ``NotLeader`` if this node is not the leader."""
        if not self.status.is_leader:
            raise NotLeader("this node does not lead")
        done = self._writer.add(work, first=kind in OVERTAKING)
        self.status.notify_waiters()
        return await done

    async def read[T](self, work: Callable[[Connection], T]) -> T:
        """Run a read transaction on the local replica, which may lag."""
        return await self.readers.read(work)

    async def is_ahead_of_log(self) -> bool:
        """Return whether the local replica has log entries that etcd has lost."""
        if self.status.unusable or self.copy.cluster != self.roster.identity.id:
            return False
        position = self.copy.position
        last = (await self._consensus.read(LOG)).found
        return position > (last[0].revision if last else 0)

    async def _run(self) -> None:
        status = self.status
        started_by = self._monotonic() + STARTUP_GRACE
        while self.fatal_error is None:
            try:
                if not self._has_joined:
                    await self._join_cluster()
                if status.unusable:
                    await self._restore_from_snapshot()
                await self._follow_and_lead()
            except ReplicaUnusable as error:
                self._mark_unusable(str(error))
            except (InvalidInput, SchemaMismatch) as error:
                self.fatal_error = error
            except Exception as error:  # the loop must survive any error
                expected = isinstance(error, StoreError | OSError)
                if expected and not self._has_joined and self._monotonic() < started_by:
                    await asyncio.sleep(2 * RETRY_DELAY)
                    continue
                if str(error) != str(status.last_error):
                    log.error("copy.failed", error=str(error), exc_info=not expected)  # noqa: TRY400
                    store_error = error if isinstance(error, StoreError) else None
                    status.last_error = store_error or StoreUnavailable(str(error))
                await asyncio.sleep(FAILURE_DELAY)
            status.notify_waiters()

    async def _follow_and_lead(self) -> None:
        term = await self._following.run()
        try:
            await self._leading.run(term, self.committed.notify)
        finally:
            self.rolled_back.notify()

    async def _join_cluster(self) -> None:
        """Create a cluster if etcd has none, and check that the local database belongs to it."""
        copy, roster, status = self.copy, self.roster, self.status
        await roster.refresh()
        if not roster.identity.id:
            if status.unusable:
                raise InvalidInput.of("database", f"{copy.path} is damaged; restore a backup")
            # Reuse the id on retries: a timed-out request may still be accepted.
            identity = ClusterIdentity(id=self._own.instance[:16], token=self._new_secret())
            await self._runner.write(lambda: copy.bootstrap(identity.id))
            await self._consensus.compare_and_set(
                {CLUSTER: encode_record(identity)}, when={CLUSTER: 0}, timeout=5
            )
            await roster.refresh()
        if copy.cluster != roster.identity.id:
            if self._has_data:
                raise foreign_data_error(copy.path)
            self.readers.interrupt()
            status.unusable = status.unusable or "the node is new"
        elif copy.rejected:
            self._mark_unusable("it was unusable before this start")
        elif not status.unusable:
            if await self.is_ahead_of_log():
                raise InvalidInput.of(
                    "database",
                    f"{copy.path} is ahead of the log, so etcd has lost data; start a new cluster "
                    "from this file, as after the loss of a majority",
                )
            self.readers.open()
        self._has_joined, status.last_error = True, None
        self._tasks += [asyncio.create_task(component.run()) for component in (roster, status)]
        status.notify_waiters()

    def _mark_unusable(self, reason: str) -> None:
        status = self.status
        if not status.unusable:
            log.error("copy.unusable", reason=reason, remedy="it is restored from another node")
            status.unusable, status.checked = reason, (0, "")
            self.readers.interrupt()
            status.notify_waiters()

    async def _restore_from_snapshot(self) -> None:
        """Replace the local replica with a peer's snapshot, preferably the leader's."""
        status, copy = self.status, self.copy

        def sources() -> list[str]:
            # A leader's problem lasts until its next commit, and its copy may be the only one.
            usable = usable_replicas(self.roster.replicas())
            others = [
                replica for replica in usable if replica.role == "leader" or not replica.problem
            ]
            others.sort(key=lambda replica: (replica.role != "leader", -replica.position))
            return [replica.address for replica in others if replica.address != self._own.address]

        if copy.cluster and not copy.rejected:
            with suppress(StoreError):  # A damaged file may be unwritable.
                await self._runner.write(copy.mark_unusable)
        await status.wait_until(sources, self.options.leader_timeout)
        failure: StoreError = StoreUnavailable(
            "no other node has a usable copy; if none comes back, start a new cluster from a backup"
        )
        incoming = Path(f"{copy.path}.incoming")
        try:
            for address in sources():
                try:
                    await self._peers.download_snapshot(address, incoming)
                    break
                except StoreError as error:
                    failure = error
            else:
                raise failure
            await self._runner.write(self.readers.close)
            await self._runner.write(lambda: copy.replace(incoming))
        finally:
            await self._runner.write(partial(incoming.unlink, missing_ok=True))
        self.rolled_back.notify()
        self.readers.open()
        status.unusable, status.last_error = "", None
        status.notify_waiters()
        log.info("copy.restored", position=copy.position)
