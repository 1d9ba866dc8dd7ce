"""The store contract for runners."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.lifecycle import JobChange
from tocsin.domain.runners.model import Runner, RunnerHost


class RunnerReader(Protocol):
    """Store methods that find runners."""

    async def list_runners(
        self, namespace: str | None, *, name: str | None = None
    ) -> Sequence[Runner]:
        """List the runners of one or all namespaces by name, or only the one with ``name``."""

    async def find_runners(self, key_hashes: Collection[str]) -> Mapping[str, Runner]:
        """Look up runners by the hashes of their keys, and return them keyed by hash."""


class RunnerDeletionStore(Protocol):
    """The deletion of a runner together with its jobs."""

    async def delete_runner(
        self,
        namespace: str,
        name: str,
        *,
        deletions: Sequence[JobChange] = (),
        audit: Sequence[AuditEntry] = (),
    ) -> Mapping[str, Sequence[Execution]]:
        """Delete a runner and its jobs; return the executions that this ended, by job id.

        Raises ``Conflict``, and changes nothing, if a job has changed or has another child.
        """


class RunnerStore(RunnerReader, RunnerDeletionStore, Protocol):
    """Storage for registered runners, the programs that execute commands on users' hosts."""

    async def count_runners(self, namespace: str) -> int:
        """Count a namespace's runners."""

    async def add_runner(self, runner: Runner, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Add a runner; return ``False`` if its name is taken."""

    async def ensure_runner(
        self, *, namespace: str, name: str, labels: Sequence[str], key_hash: str, now: Millis
    ) -> None:
        """Add a runner, or replace only its key if it exists; works on a follower node too."""

    async def change_runner(
        self,
        namespace: str,
        name: str,
        *,
        labels: Sequence[str] | None = None,
        allow_schedules: bool | None = None,
        key_hash: str | None = None,
        if_revision: int | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Runner | None:
        """Set the given fields of a runner, and return it. Labels increment its revision.

        Returns ``None`` if the runner is unknown, or if ``if_revision`` is given and differs.
        """

    async def set_runner_drained(
        self, namespace: str, name: str, at: Millis | None, *, audit: Sequence[AuditEntry] = ()
    ) -> Runner | None:
        """Drain a runner as of ``at``, or resume it with ``None``; ``None`` if it is unknown."""

    async def admit_runner(self, key_hash: str, host: RunnerHost, now: Millis) -> Runner | None:
        """Lock a runner, apply ``admit_instance``, and return it; ``None`` for an unknown key.

        If the instance is accepted, this also does the work of ``mark_runner_seen``.
        """

    async def mark_runner_seen(self, key_hash: str, now: Millis, *, host: RunnerHost) -> None:
        """Set ``last_seen_at`` and ``host`` of the runner with this key."""

    async def record_polls(self, polled_at: Mapping[str, Millis], now: Millis) -> None:
        """Set ``last_seen_at`` by key hash, unless a later, plausible time is stored."""
