"""What the nodes tell each other beside the log: who leads, and how each copy is.

Nobody compares clocks. A node is alive while its key changes, by the clock of whoever looks.
"""

import asyncio
import json
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, fields, replace
from typing import TypeVar

from tocsin.domain.errors import StoreError
from tocsin.store.port.replication import Consensus, CopyState, Value
from tocsin.store.replicated.log import AGAIN

STATE = "state/"
CLUSTER = "state/cluster"
LEADER = "state/leader"
BEAT = "state/beat"
"""The leader's position, which it writes several times within the time that others wait for it."""
COPIES = "state/copies/"

SILENT = 5.0
"""Seconds after which a node that says nothing counts as gone."""

READ_EVERY = 2.0
"""Seconds between two reads of all keys: a watch may leave out an election."""


@dataclass(frozen=True, kw_only=True, slots=True)
class Identity:
    """A cluster, and the secret by which its nodes know each other."""

    id: str = ""
    token: str = ""


@dataclass(frozen=True, kw_only=True, slots=True)
class Leader:
    """Who was elected; nobody, where the address is empty."""

    term: int = 0
    name: str = ""
    address: str = ""
    instance: str = ""
    """One start of one process."""
    head: int = 0
    """Where the log ended at the election."""


R = TypeVar("R", Identity, Leader, CopyState)


def encode(record: R) -> bytes:
    """A record as it stands in etcd."""
    return json.dumps(asdict(record)).encode()


def _decode(kind: type[R], data: bytes) -> R:
    said = json.loads(data or b"{}")
    # A newer program may say more.
    return kind(**{one.name: said[one.name] for one in fields(kind) if one.name in said})


class Roster:
    """This node's view of these keys."""

    def __init__(
        self, consensus: Consensus, *, monotonic: Callable[[], float], changed: Callable[[], None]
    ) -> None:
        self._consensus = consensus
        self._monotonic = monotonic
        self._changed = changed
        self._seen: dict[str, tuple[int, float]] = {}
        self._copies: dict[str, CopyState] = {}
        self.identity = Identity()
        self.leader = Leader()
        self.head = 0
        """The position that a leader told last."""

    async def run(self) -> None:
        """Keep up, whatever etcd does."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._watch())
            while True:
                await asyncio.sleep(READ_EVERY)
                with suppress(StoreError):
                    await self.refresh()

    async def _watch(self) -> None:
        while True:
            try:
                start = await self.refresh() + 1
                async for values in self._consensus.watch(STATE, start=start):
                    self.take(values)
            except StoreError:
                pass  # Who writes finds out why, and says it.
            await asyncio.sleep(2 * AGAIN)

    async def refresh(self) -> int:
        """Read all keys; returns the revision."""
        answer = await self._consensus.read(STATE)
        gone = self._copies.keys() - {value.key for value in answer.found}
        self.take(Value(key=key, data=b"", revision=answer.revision) for key in gone)
        self.take(answer.found)
        return answer.revision

    def take(self, values: Iterable[Value]) -> None:
        """Note values, unless newer ones are known."""
        for value in values:
            if value.revision <= self.revision(value.key):
                continue
            self._seen[value.key] = value.revision, self._monotonic()
            if value.key == CLUSTER:
                self.identity = _decode(Identity, value.data)
            elif value.key == LEADER:
                self.leader = _decode(Leader, value.data)
            elif value.key == BEAT:
                self.head = int(value.data or 0)
            elif not value.data:
                self._copies.pop(value.key, None)
            elif value.key.startswith(COPIES):
                self._copies[value.key] = _decode(CopyState, value.data)
            self._changed()

    def revision(self, key: str) -> int:
        """That which wrote a key last; 0 where none did."""
        return self._seen[key][0] if key in self._seen else 0

    def age(self, key: str) -> float:
        """Seconds since a key was seen to change."""
        return self._monotonic() - self._seen[key][1] if key in self._seen else float("inf")

    @property
    def silence(self) -> float:
        """Seconds since the leader was heard from, or has resigned."""
        return min(self.age(BEAT), self.age(LEADER))

    def has_stopped(self, address: str) -> bool:
        """Whether the last word of one of the copies was that its node has stopped."""
        return self._copies[COPIES + address].role == "stopped"

    def copies(self, *, silent: float = SILENT) -> list[CopyState]:
        """All copies by name, as ``silent`` those not heard from for so many seconds."""
        return [
            copy
            if (age := self.age(key)) < silent
            else replace(copy, role="silent", lag_ms=copy.lag_ms + round(1_000 * age), problem="")
            for key, copy in sorted(self._copies.items(), key=lambda one: one[1].name)
        ]
