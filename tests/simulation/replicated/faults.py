"""What lies around a replica and fails: the way to etcd, that to its peers, its threads."""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tocsin.domain.errors import NotLeader, StoreFull, StoreUnavailable
from tocsin.store.port.replication import ConsensusResponse, KeyValue
from tocsin.store.sqlite import InlineRunner

if TYPE_CHECKING:
    from tests.simulation.replicated.cluster import Cluster


HOP = 0.001

FAULTS = (
    "lost request",
    "late request",
    "lost answer",
    "slow answer",
    "full log",
    "late delivery",
    "repeated delivery",
    "left-out delivery",
    "broken watch",
    "slow disk",
    "failed commit",
    "failed commit that is in the file",
)


@dataclass(frozen=True)
class _Link:
    cluster: Cluster
    name: str

    async def _send[T](self, what: str, work: Callable[[], Awaitable[T]], timeout: float) -> T:
        """A request. Once it has left, it needs its sender no more."""
        cluster = self.cluster
        answer: asyncio.Future[T] = cluster.loop.create_future()

        def befalls(fault: str) -> bool:
            return cluster.befalls(fault, self.name, what)

        async def travel() -> None:
            await asyncio.sleep(cluster.rng.uniform(0.5, 5) if befalls("late request") else HOP)
            result: Any
            try:
                result, tell = await work(), answer.set_result
            except Exception as error:
                result, tell = error, answer.set_exception
            if befalls("slow answer"):
                await asyncio.sleep(cluster.rng.uniform(0, 0.4))
            if not (befalls("lost answer") or answer.done()):
                tell(result)

        if not (self._is_cut or befalls("lost request")):
            cluster.outside.spawn(travel())
        try:
            async with asyncio.timeout(timeout):
                return await answer
        except TimeoutError:
            raise StoreUnavailable("no response") from None

    @property
    def _is_cut(self) -> bool:
        return (self.name, type(self)) in self.cluster.cuts


class ToEtcd(_Link):
    """``Consensus`` as one node sees it."""

    @property
    def _member(self) -> Any:
        return self.cluster.members.get(self.name, self.cluster.etcd)

    async def compare_and_set(
        self, put: Mapping[str, bytes], *, timeout: float, **how: Any
    ) -> ConsensusResponse:
        key = next(iter(put))

        async def change() -> ConsensusResponse:
            answer = await self._member.compare_and_set(put, **how)
            self.cluster.note(
                self.name, "puts" if answer.done else "may not put", key, answer.revision
            )
            if self.cluster.befalls("full log", self.name, key):
                raise StoreFull("the log is full")  # etcd makes the change that fills it
            return answer

        return await self._send(key, change, timeout)

    async def read(self, prefix: str, *, at: int = 0) -> ConsensusResponse:
        return await self._send("read", lambda: self._member.read(prefix, at=at), 1)

    async def watch(self, prefix: str, *, start: int) -> AsyncIterator[Sequence[KeyValue]]:
        def befalls(fault: str, key: str = prefix) -> bool:
            return self.cluster.befalls(fault, self.name, key)

        sent: list[KeyValue] = []
        await self._send("watch", lambda: asyncio.sleep(0), 1)
        async for values in self._member.watch(prefix, start=start):
            if befalls("late delivery"):
                await asyncio.sleep(self.cluster.rng.uniform(0, 2))
            if self._is_cut or befalls("broken watch"):
                raise StoreUnavailable("the watch has ended")
            again = sent[-3:] if befalls("repeated delivery") else []
            sent += values
            yield again + [one for one in values if not befalls("left-out delivery", one.key)]


class ToPeers(_Link):
    """``Peers`` as one node sees them."""

    async def call(self, address: str, what: str, given: Any, *, timeout: float) -> Any:
        store, text = self.cluster.nodes[address].store, json.dumps(given)
        said = await self._at(
            address, what, lambda: store.handle_rpc(what, json.loads(text)), timeout
        )
        return json.loads(json.dumps(said))

    async def download_snapshot(self, address: str, into: Path) -> None:
        readers = self.cluster.nodes[address].replica.readers
        made = into.with_name(self.cluster.new_id())
        await self._at(address, "snapshot", lambda: readers.snapshot(made), 2)
        made.rename(into)

    async def _at[T](
        self, address: str, what: str, work: Callable[[], Awaitable[T]], timeout: float
    ) -> T:
        node = self.cluster.nodes[address]
        if not node.alive or self._is_cut or (address, ToPeers) in self.cluster.cuts:
            raise NotLeader(f"no connection to {address}")
        try:
            return await self._send(what, lambda: node.ask(work), timeout)
        except ConnectionResetError:
            raise StoreUnavailable(f"{address} has closed the connection") from None


@dataclass(frozen=True)
class SlowRunner(InlineRunner):
    """Lets other things happen before and after its work, as threads do."""

    cluster: Cluster
    name: str

    async def write[T](self, work: Callable[[], T], *, first: bool = False) -> T:
        return await self.read(work)

    async def read[T](self, work: Callable[[], T]) -> T:
        await self._dawdle()
        result = work()
        await self._dawdle()
        return result

    async def _dawdle(self) -> None:
        if self.cluster.befalls("slow disk", self.name):
            await asyncio.sleep(self.cluster.rng.choice((0, 0.002, 0.02, 0.5)))
