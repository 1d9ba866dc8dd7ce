"""The replication log, stored as successive revisions of a single etcd key.

Each revision holds one chunk of an entry: the previous chunk's revision, the leader's term, the
chunk index, the chunk count and the data. An entry is a line with its kind and schema version,
followed by the body, all compressed.
"""

import asyncio
import struct
import zlib
from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from typing import Self

from tocsin.domain.errors import StoreUnavailable
from tocsin.store.port.replication import Consensus, KeyValue, LogTrimmed
from tocsin.store.replicated.session import ReplicaUnusable

LOG = "log"

CHUNK_BYTES = 1_000_000
"""Bytes of data in one value; etcd takes requests of 1.5 MiB by default."""

HEADER = struct.Struct("<QQII")

RETRY_DELAY = 0.05
"""Seconds before an etcd request is retried."""

WATCH_IDLE_TIMEOUT = 1.5
"""Idle seconds before a watch restarts; a dropped last entry would block elections."""


class EntryKind(StrEnum):
    """The type of a log entry."""

    ROWS = "rows"
    """Apply a changeset."""
    SCHEMA = "schema"
    """Run the statements of a migration, a list in JSON."""
    CHECK = "check"
    """Publish the hash of all rows at this position."""


@dataclass(frozen=True, kw_only=True, slots=True)
class LogEntry:
    """An entry in the replication log."""

    kind: EntryKind
    schema: str
    """The schema revision that the entry applies to."""
    body: bytes = b""

    def pack(self) -> bytes:
        """Serialize and compress the entry."""
        return zlib.compress(f"{self.kind} {self.schema}\n".encode() + self.body, 1)

    @classmethod
    def unpack(cls, data: bytes) -> Self:
        """Decompress and decode a log entry; raises ``ReplicaUnusable`` if it is malformed."""
        try:
            head, _, body = zlib.decompress(data).partition(b"\n")
            kind, schema = head.decode().split(" ")
            return cls(kind=EntryKind(kind), schema=schema, body=body)
        except (zlib.error, ValueError) as error:
            raise ReplicaUnusable(f"it cannot read an entry of the log ({error})") from error


@dataclass(frozen=True, kw_only=True, slots=True)
class LogRecord:
    """A position in the replication log; it has data only where a log entry is complete."""

    revision: int
    data: bytes = b""


async def read_log(consensus: Consensus, after: int) -> AsyncIterator[LogRecord]:
    """Yield the log after a position without gaps or duplicates, across etcd outages.

    Raises ``ReplicaUnusable`` if the log does not continue from that position.
    """
    chunks: list[bytes] = []
    timeout = WATCH_IDLE_TIMEOUT
    while True:
        try:
            async for value in _watch_chunks(consensus, after, timeout):
                _, _, number, count = HEADER.unpack_from(value.data)
                # A new entry discards a deposed leader's incomplete entry.
                chunks[number:] = [value.data[HEADER.size :]]
                after, timeout = value.revision, WATCH_IDLE_TIMEOUT
                yield LogRecord(
                    revision=after, data=b"".join(chunks) if len(chunks) == count else b""
                )
        except TimeoutError:
            with suppress(StoreUnavailable):
                if any(last.revision > after for last in (await consensus.read(LOG)).found):
                    timeout *= 2  # A large response may need longer.
        except StoreUnavailable:
            pass
        await asyncio.sleep(RETRY_DELAY)


async def _watch_chunks(
    consensus: Consensus, after: int, timeout: float
) -> AsyncIterator[KeyValue]:
    """Yield log chunks in order, until the etcd watch fails or misses a chunk."""
    start = after + 1
    while True:
        try:
            watch = consensus.watch(LOG, start=start)
            while (values := await _next_batch(watch, timeout)) is not None:
                for value in values:
                    if value.revision <= after:
                        continue
                    if _previous_revision(value) < after:
                        raise ReplicaUnusable("it has entries that the log does not have")
                    if _previous_revision(value) > after:
                        return
                    after = value.revision
                    yield value
        except LogTrimmed as trimmed:
            # Other keys also use revisions, so the log may still be complete.
            oldest: Sequence[KeyValue] = (await consensus.read(LOG, at=trimmed.revision)).found
            if oldest and oldest[0].revision > after:
                if _previous_revision(oldest[0]) != after:
                    raise ReplicaUnusable("it is further behind than the log reaches") from None
                after = oldest[0].revision
                yield oldest[0]
            start = trimmed.revision + 1
        else:
            return


async def _next_batch(
    watch: AsyncIterator[Sequence[KeyValue]], timeout: float
) -> Sequence[KeyValue] | None:
    async with asyncio.timeout(timeout):
        return await anext(watch, None)


def _previous_revision(value: KeyValue) -> int:
    return int(HEADER.unpack_from(value.data)[0])
