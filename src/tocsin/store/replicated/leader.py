"""The leader role: migrating the schema, committing writes and requesting replica checksums."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import structlog

from tocsin.domain.errors import SchemaMismatch, StoreError
from tocsin.store.port.replication import Consensus
from tocsin.store.replicated.checksum_schedule import BackgroundHasher
from tocsin.store.replicated.election import CAMPAIGN_DELAY, Term, resign_leadership
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.replicated.roster import LEADER
from tocsin.store.replicated.session import ReplicaUnusable
from tocsin.store.replicated.status import POLL_INTERVAL, ReplicaStatus
from tocsin.store.replicated.writer import GroupWriter
from tocsin.store.sqlite.threads import BlockingRunner

log = structlog.stdlib.get_logger("tocsin.cluster")


@dataclass(frozen=True, kw_only=True, slots=True)
class LeaderLoop:
    """The loop that commits writes while this node is the leader."""

    copy: ReplicaFile
    status: ReplicaStatus
    hashes: BackgroundHasher
    consensus: Consensus
    runner: BlockingRunner
    monotonic: Callable[[], float]
    writer: GroupWriter

    async def run(self, term: Term, committed: Callable[[float], None]) -> None:
        """Commit writes until the term ends, passing each commit's duration to ``committed``."""
        status, roster = self.status, self.status.roster
        status.term = term
        status.notify_waiters()
        try:
            if self.copy.schema < status.options.knows:
                await self._migrate_schema(term)
            status.notify_waiters()
            log.info("leader.elected", term=roster.leader.term, position=self.copy.position)
            await self._commit_writes(term, committed)
        except StoreError as error:
            if not term.ended or isinstance(error, ReplicaUnusable):
                term.end(str(error))
                raise
        finally:
            term.end("this node is stopping")
            status.term, status.busy_since = None, float("inf")
            status.notify_waiters()
            self.writer.reject_pending(term.ended)
            log.info("leader.resigned", reason=term.ended)
            if roster.revision(LEADER) == term.fence:
                with suppress(StoreError):
                    await resign_leadership(self.consensus, roster)
            await self.runner.write(self.copy.close)

    async def _commit_writes(self, term: Term, committed: Callable[[float], None]) -> None:
        status, writer = self.status, self.writer
        check_at = 0.0
        while not term.ended:
            began = status.busy_since = self.monotonic()
            if began >= check_at or status.unusable:
                check_at = began + POLL_INTERVAL / 2
                await self._run_periodic_checks(term)
            if writer.has_queued_writes and status.is_leader and await writer.commit_group(term):
                committed(self.monotonic() - began)
                status.last_error = None
            status.busy_since = float("inf")
            await status.wait_until(lambda: writer.has_queued_writes or term.ended, POLL_INTERVAL)

    async def _run_periodic_checks(self, term: Term) -> None:
        self.status.require_usable()
        now = self.monotonic()
        if self.status.newest_schema > self.copy.schema and now - term.began > 2 * CAMPAIGN_DELAY:
            term.end("a node with a newer version takes over to migrate")
        elif now >= self.hashes.due_at:
            await self._commit(term, await self.runner.write(self.copy.begin_checksum_request))
            await self.hashes.start(self.copy.position)

    async def _migrate_schema(self, term: Term) -> None:
        try:
            entry = await self.runner.write(self.copy.begin_migration)
        except ReplicaUnusable:
            raise
        except Exception as error:
            # Fatal, or this node would keep taking over to retry the migration.
            raise SchemaMismatch(f"the migration failed, and changed nothing: {error}") from error
        await self._commit(term, entry)
        await self.runner.write(self.copy.load)
        self.hashes.due_at = self.monotonic()
        log.info("cluster.migrated", schema=self.copy.schema)

    async def _commit(self, term: Term, entry: bytes) -> None:
        await self.runner.write(partial(self.copy.commit, await term.append(entry)))
