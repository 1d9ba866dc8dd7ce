"""The store contract for the trigger URLs of jobs."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.hooks.model import Hook
from tocsin.domain.hooks.refusals import FailureCount, Refusal
from tocsin.domain.instant import Millis


class HookStore(Protocol):
    """Storage for trigger URLs. A job has at most one."""

    async def get_hook(self, job_id: str) -> Hook | None:
        """Return a job's hook."""

    async def find_hook(self, token_hash: str) -> Hook | None:
        """Return the hook that has a token, even if its job was deleted."""

    async def put_hook(self, hook: Hook, *, audit: Sequence[AuditEntry] = ()) -> None:
        """Store a job's hook in place of any earlier one."""

    async def delete_hook(self, job_id: str, *, audit: Sequence[AuditEntry] = ()) -> bool:
        """Delete a job's hook; return whether it had one."""

    async def put_refusal(self, refusal: Refusal) -> None:
        """Store a refusal in place of an earlier one with the same job and reason."""

    async def add_failed_deliveries(
        self, by_token_hash: Mapping[str, FailureCount], *, now: Millis
    ) -> Mapping[str, FailureCount]:
        """Add failed deliveries to their jobs' refusals, and return the added counts by job id.

        Ignores unknown tokens and deleted jobs. Works on a follower too.
        """

    async def list_refusals(self) -> Sequence[Refusal]:
        """List the stored refusals, newest first."""

    async def delete_refusals(self, refusals: Sequence[Refusal]) -> None:
        """Delete refusals, but not newer ones that have taken their place."""
