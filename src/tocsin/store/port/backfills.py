"""The store contract for backfills."""

from collections.abc import Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.backfills.model import Backfill
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.port.idempotency_keys import IdempotentRequest


class BackfillReader(Protocol):
    """The lookup of backfills."""

    async def get_backfills(self, ids: Sequence[str]) -> Sequence[Backfill]:
        """Return the backfills that exist, in the order of ``ids``."""

    async def list_backfills(self, job_id: str, limit: int) -> Sequence[Backfill]:
        """List a job's newest backfills, newest first."""


class BackfillStore(BackfillReader, Protocol):
    """Storage for backfills.

    The transaction that ends an execution also applies its result to the job's open backfills.
    """

    async def add_backfill(
        self,
        backfill: Backfill,
        *,
        downstream: Sequence[Backfill] = (),
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Backfill:
        """Store a backfill with those that follow it.

        Returns the stored backfill. If its job or one of ``downstream`` has a running one, or the
        idempotency key was used, returns that other backfill and changes nothing.
        """

    async def list_open_backfills(self) -> Sequence[Backfill]:
        """List the backfills of all namespaces that are ``open``, newest first."""

    async def list_due_backfills(self, now: Millis) -> Sequence[str]:
        """List the ids of the running backfills whose check is due, or lies too far ahead."""

    async def advance_backfill(self, backfill_id: str, *, now: Millis) -> Sequence[Execution]:
        """Check a running backfill, and return the executions that this has added.

        Their periods are checked under the job's lock, and they are stored together with the
        progress, so nodes may call this concurrently.
        """

    async def resume_backfill(
        self, job_id: str, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> Backfill | None:
        """Resume a job's backfill that a restore has stopped, and those that follow it.

        Returns it, or ``None`` if the job has no such backfill.
        """

    async def cancel_backfills(
        self, job_id: str, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> tuple[Sequence[Backfill], Sequence[Execution]]:
        """Cancel a job's running backfill with its run, or else all that are open; return both."""
