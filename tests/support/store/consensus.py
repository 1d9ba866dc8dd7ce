"""``Consensus`` in memory: what etcd promises, and nothing that goes wrong."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence

from tocsin.store.port.replication import ConsensusResponse, KeyValue, LogTrimmed


class MemoryConsensus:
    """Keys with all their history; what is trimmed is kept for the checks."""

    def __init__(self) -> None:
        self.history: list[list[KeyValue]] = [[], []]
        """What each revision wrote; etcd's first change has the number 2."""
        self.trimmed = 0
        self._keys: dict[str, KeyValue] = {}
        self._watching: dict[str, asyncio.Event] = {}

    @property
    def revision(self) -> int:
        return len(self.history) - 1

    def revision_of(self, key: str) -> int:
        value = self._keys.get(key)
        return value.revision if value and value.data else 0

    def values(self, prefix: str, start: int = 0) -> list[KeyValue]:
        """All changes of some keys from a revision on."""
        return [one for some in self.history[start:] for one in some if one.key.startswith(prefix)]

    def snapshot(self) -> MemoryConsensus:
        """Return an independent copy."""
        copy = MemoryConsensus()
        copy.history, copy._keys = list(self.history), dict(self._keys)
        return copy

    def trim(self, revision: int) -> None:
        self.trimmed = max(self.trimmed, revision)

    async def compare_and_set(
        self,
        put: Mapping[str, bytes],
        *,
        when: Mapping[str, int],
        otherwise: str | None = None,
        timeout: float = 0,
    ) -> ConsensusResponse:
        if any(self.revision_of(key) != revision for key, revision in when.items()):
            found = () if otherwise is None else (await self.read(otherwise)).found
            return ConsensusResponse(revision=self.revision, done=False, found=found)
        new = {key: KeyValue(key=key, data=put[key], revision=self.revision + 1) for key in put}
        self.history.append(list(new.values()))
        self._keys.update(new)
        for prefix in list(self._watching):
            if any(key.startswith(prefix) for key in put):
                self._watching.pop(prefix).set()
        return ConsensusResponse(revision=self.revision)

    async def read(self, prefix: str, *, at: int = 0) -> ConsensusResponse:
        if 0 < at < self.trimmed:
            raise LogTrimmed(self.trimmed)
        keys = self._keys
        if at:
            keys = {one.key: one for one in self.values(prefix) if one.revision <= at}
        found = [keys[key] for key in sorted(keys) if key.startswith(prefix) and keys[key].data]
        return ConsensusResponse(revision=self.revision, found=found)

    async def watch(self, prefix: str, *, start: int) -> AsyncIterator[Sequence[KeyValue]]:
        while True:
            if start < self.trimmed:
                raise LogTrimmed(self.trimmed)
            values, start = self.values(prefix, start), max(start, self.revision + 1)
            if values:
                yield values
            else:
                await self._watching.setdefault(prefix, asyncio.Event()).wait()
