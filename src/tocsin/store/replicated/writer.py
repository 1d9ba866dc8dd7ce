"""Group commit on the leader: many transactions share one consensus round."""

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from threading import Lock
from typing import Any

from sqlalchemy import Connection

from tocsin.domain.errors import (
    NotLeader,
    StoreCorrupt,
    StoreError,
    StoreFull,
    StoreUnavailable,
)
from tocsin.store.replicated.election import Term
from tocsin.store.replicated.replica_file import ReplicaFile
from tocsin.store.sqlite.errors import translate_error
from tocsin.store.sqlite.statements import raw_connection
from tocsin.store.sqlite.threads import BlockingRunner

MAX_GROUP_SIZE = 200
GROUP_ROWS = 1_500
"""Limits on transactions and changed rows per group, to bound latency."""


@dataclass(slots=True)
class _PendingWrite:
    work: Callable[[Connection], Any]
    caller: asyncio.Future[Any]
    result: Any = None
    error: Exception | None = None
    alone: bool = False


class GroupWriter:
    """Runs queued writes in one SQLite transaction, and commits after etcd stores the changes."""

    def __init__(
        self,
        copy: ReplicaFile,
        runner: BlockingRunner,
        *,
        max_entry: int,
        on_rollback: Callable[[], None],
    ) -> None:
        self._max_entry = max_entry
        self._on_rollback = on_rollback
        self._copy = copy
        self._runner = runner
        self._first: deque[_PendingWrite] = deque()
        self._others: deque[_PendingWrite] = deque()
        self._taking = Lock()
        """Guards the queues: a cancelled commit's thread keeps dequeuing."""
        self._group: list[_PendingWrite] = []

    @property
    def has_queued_writes(self) -> bool:
        """Whether any writes are queued."""
        return bool(self._first or self._others)

    def add[T](self, work: Callable[[Connection], T], *, first: bool) -> asyncio.Future[T]:
        """Queue a write for the next group commit, and return a future for its result."""
        pending = _PendingWrite(work, asyncio.get_running_loop().create_future())
        (self._first if first else self._others).append(pending)
        return pending.caller

    def reject_pending(self, reason: str) -> None:
        """Fail all pending writes with ``NotLeader``."""
        with self._taking:
            left = [*self._group, *self._first, *self._others]
            self._first.clear()
            self._others.clear()
        for pending in left:
            if not pending.caller.done():
                pending.caller.set_exception(NotLeader(reason))

    async def commit_group(self, term: Term) -> bool:
        """Commit a group of queued writes, and return whether any row changed.

        If this raises, the caller must end the leadership term.
        """
        copy, run = self._copy, self._runner.write
        group = self._group = []
        entry = b""
        try:
            entry = await run(lambda: copy.begin(self._run_queued_writes))
            if len(entry) > self._max_entry:
                await run(copy.close)
                self._on_rollback()
                self._handle_oversized_group(len(entry))
                return False
            if entry:
                position = await term.append(entry)
                await run(lambda: copy.commit(position))
            else:
                # Even a no-op result could be stale on a deposed leader.
                await term.confirm_leadership(copy.position)
        except BaseException as error:
            # Also fail rejected writes: their error may stem from a rolled-back change.
            kind = StoreFull if isinstance(error, StoreFull) and not entry else StoreUnavailable
            for pending in group:
                _resolve_write(pending, kind(str(error) or "the node is stopping"))
            raise
        for pending in group:
            _resolve_write(pending, pending.error)
        group.clear()
        return bool(entry)

    def _handle_oversized_group(self, size: int) -> None:
        """Requeue the writes of an oversized group individually, or fail a lone oversized write.

        A partly written log entry cannot be trimmed, so an entry that fills etcd would stop all
        nodes.
        """
        group, self._group = self._group, []
        if len(group) > 1:
            self._first.extendleft(
                _PendingWrite(pending.work, pending.caller, alone=True) for pending in group[::-1]
            )
            return
        error = StoreFull(
            f"this change takes {size / 2**20:.1f} MiB in the replication log, and the limit is "
            f"{self._max_entry / 2**20:.1f} MiB; nothing was changed; send smaller batches, or "
            "raise TOCSIN_ETCD_QUOTA"
        )
        _resolve_write(group[0], error)

    def _take_next_write(self) -> _PendingWrite | None:
        with self._taking:
            while self.has_queued_writes and not (self._group and self._group[0].alone):
                pending = (self._first or self._others).popleft()
                if not pending.caller.cancelled():
                    self._group.append(pending)
                    return pending
        return None

    def _run_queued_writes(self, conn: Connection) -> None:
        driver = raw_connection(conn)
        before = driver.total_changes
        while len(self._group) < MAX_GROUP_SIZE and driver.total_changes - before < GROUP_ROWS:
            pending = self._take_next_write()
            if pending is None:
                return
            # A savepoint copies each page that changes; with nothing to keep, none is needed.
            has_changes = driver.total_changes > before
            if has_changes:
                driver.execute("SAVEPOINT turn")
            try:
                pending.result = pending.work(conn)
            except Exception as error:
                translated = translate_error(error, str(self._copy.path))
                if not driver.in_transaction or isinstance(translated, _FILE_ERRORS):
                    raise
                pending.error = translated or error
                for undo in (
                    ("ROLLBACK TO turn",) if has_changes else ("ROLLBACK", "BEGIN IMMEDIATE")
                ):
                    driver.execute(undo)
            if has_changes:
                driver.execute("RELEASE turn")


_FILE_ERRORS: tuple[type[StoreError], ...] = (StoreCorrupt, StoreFull, StoreUnavailable)


def _resolve_write(pending: _PendingWrite, error: Exception | None) -> None:
    if pending.caller.done():
        return
    if error is None:
        pending.caller.set_result(pending.result)
    else:
        pending.caller.set_exception(error)
