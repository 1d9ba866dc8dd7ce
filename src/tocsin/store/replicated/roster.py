"""Cluster state shared through etcd: the leader and the state of each replica.

A node counts as alive while its etcd key keeps changing, so no clocks need to be compared.
"""

import asyncio
import json
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, fields, replace

from tocsin.domain.errors import StoreError
from tocsin.store.port.replication import Consensus, KeyValue, ReplicaInfo
from tocsin.store.replicated.log import RETRY_DELAY

STATE = "state/"
CLUSTER = "state/cluster"
LEADER = "state/leader"
HEARTBEAT = "state/beat"
"""The key for the leader's position, written several times per leader timeout."""
REPLICAS = "state/copies/"

SILENCE_TIMEOUT = 5.0
"""Seconds without an update after which a node counts as gone."""

READ_EVERY = 2.0
"""Seconds between full reads of the state, because a watch may miss an election."""


@dataclass(frozen=True, kw_only=True, slots=True)
class ClusterIdentity:
    """A cluster's id and the token that authenticates its nodes."""

    id: str = ""
    token: str = ""


@dataclass(frozen=True, kw_only=True, slots=True)
class Leader:
    """The elected leader; an empty address means there is none."""

    term: int = 0
    name: str = ""
    address: str = ""
    instance: str = ""
    """A random id per process start."""
    head: int = 0
    """The last position of the log at the time of the election."""


def encode_record[R: (ClusterIdentity, Leader, ReplicaInfo)](record: R) -> bytes:
    """Serialize a record for etcd."""
    return json.dumps(asdict(record)).encode()


def _decode_record[R: (ClusterIdentity, Leader, ReplicaInfo)](kind: type[R], data: bytes) -> R:
    decoded = json.loads(data or b"{}")
    # Ignore fields added by newer versions.
    return kind(
        **{field.name: decoded[field.name] for field in fields(kind) if field.name in decoded}
    )


class Roster:
    """This node's view of the cluster state in etcd."""

    def __init__(
        self, consensus: Consensus, *, monotonic: Callable[[], float], changed: Callable[[], None]
    ) -> None:
        self._consensus = consensus
        self._monotonic = monotonic
        self._changed = changed
        self._seen: dict[str, tuple[int, float]] = {}
        self._replicas: dict[str, ReplicaInfo] = {}
        self.identity = ClusterIdentity()
        self.leader = Leader()
        self.head = 0
        """The log position in the leader's last heartbeat."""

    async def run(self) -> None:
        """Keep the roster up to date, retrying after etcd errors."""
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
                    self.apply_key_updates(values)
            except StoreError:
                pass  # Writers detect and report the error.
            await asyncio.sleep(2 * RETRY_DELAY)

    async def refresh(self) -> int:
        """Reload the cluster state from etcd, and return the etcd revision."""
        response = await self._consensus.read(STATE)
        removed = self._replicas.keys() - {value.key for value in response.found}
        self.apply_key_updates(
            KeyValue(key=key, data=b"", revision=response.revision) for key in removed
        )
        self.apply_key_updates(response.found)
        return response.revision

    def apply_key_updates(self, values: Iterable[KeyValue]) -> None:
        """Update the cluster state from changed etcd keys, ignoring outdated revisions."""
        for value in values:
            if value.revision <= self.revision(value.key):
                continue
            self._seen[value.key] = value.revision, self._monotonic()
            if value.key == CLUSTER:
                self.identity = _decode_record(ClusterIdentity, value.data)
            elif value.key == LEADER:
                self.leader = _decode_record(Leader, value.data)
            elif value.key == HEARTBEAT:
                self.head = int(value.data or 0)
            elif not value.data:
                self._replicas.pop(value.key, None)
            elif value.key.startswith(REPLICAS):
                self._replicas[value.key] = _decode_record(ReplicaInfo, value.data)
            self._changed()

    def revision(self, key: str) -> int:
        """Return a key's latest revision, or 0 if it was never written."""
        return self._seen[key][0] if key in self._seen else 0

    def age(self, key: str) -> float:
        """Return the seconds since a key was last seen to change."""
        return self._monotonic() - self._seen[key][1] if key in self._seen else float("inf")

    @property
    def heartbeat_age(self) -> float:
        """Seconds since the leader's last heartbeat, or since the last election if later."""
        return min(self.age(HEARTBEAT), self.age(LEADER))

    def is_replica_stopped(self, address: str) -> bool:
        """Return whether a replica's last published role is ``stopped``."""
        return self._replicas[REPLICAS + address].role == "stopped"

    def replicas(self, *, silent: float = SILENCE_TIMEOUT) -> list[ReplicaInfo]:
        """List replicas by name; any not updated for ``silent`` seconds get the role "silent"."""
        return [
            copy
            if (age := self.age(key)) < silent
            else replace(copy, role="silent", lag_ms=copy.lag_ms + round(1_000 * age), problem="")
            for key, copy in sorted(self._replicas.items(), key=lambda pair: pair[1].name)
        ]
