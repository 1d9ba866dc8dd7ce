"""The replicated store for the conformance suite."""

import json
import secrets
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from tests.support.store.consensus import MemoryConsensus
from tests.support.store.copies import first_copy, found, quick_folder, rebuilt, rows_of
from tocsin.domain.executions import after_attempt
from tocsin.store.replicated.replica import Replica
from tocsin.store.replicated.status import ReplicaOptions
from tocsin.store.replicated.store import ReplicatedStore
from tocsin.store.sql.store import SqlStore
from tocsin.store.sqlite import InlineRunner


class ComparedStore(ReplicatedStore):
    """A leader. When it is closed, a copy that is rebuilt from its log must equal its file.

    What a follower would pass on takes that way, through JSON; the rest is the leader's own.
    Leases go by the caller's clock, and no time passes for the replica.
    """

    def __init__(self) -> None:
        self._held = ExitStack()
        self._path: Path = self._held.enter_context(quick_folder()) / "leader.db"
        self._path.write_bytes(first_copy())
        self._consensus = MemoryConsensus()
        nobody: Any = None
        replica = Replica(
            self._path,
            consensus=self._consensus,
            peers=nobody,
            runner=InlineRunner(),
            options=ReplicaOptions(name="n1", address="n1"),
            monotonic=lambda: 0.0,
            new_secret=secrets.token_hex,
        )
        super().__init__(replica, peers=nobody, now=lambda: None)

    async def open(self) -> None:
        await found(self._consensus)
        await super().open()
        await self._status.wait_until(lambda: self._status.is_leader)

    async def close(self) -> None:
        with self._held:
            await super().close()
            if self._path.exists():
                assert rebuilt(self._consensus, self._path.parent) == rows_of(self._path)

    async def record(self, *given: Any, now: int, cancel_check: Any) -> Any:
        """Only the engine's ``void`` can be passed on."""
        kind = ReplicatedStore if cancel_check is after_attempt.cancellation_reason else SqlStore
        return await kind.record(self, *given, now=now, cancel_check=cancel_check)

    async def defer_attempts(self, incarnation: str, attempts: Any, requests: Any = ()) -> Any:
        """Only a leader has requests of runners."""
        kind = SqlStore if requests else ReplicatedStore
        return await kind.defer_attempts(self, incarnation, attempts, requests)

    async def _run_on_leader(
        self, here: Any, what: str, given: Any, read: Any = lambda said: said
    ) -> Any:
        said = await self.handle_rpc(what, json.loads(json.dumps(given())))
        return read(json.loads(json.dumps(said)))
