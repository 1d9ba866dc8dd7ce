"""The store contract for backfills."""

from collections.abc import Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.backfills.model import Backfill
from tocsin.domain.backfills.selection import PeriodHistory
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import Millis
from tocsin.store.port.idempotency_keys import IdempotentRequest


class BackfillStore(Protocol):
    """Storage for backfills.

    The transaction that ends an execution also applies its result to the job's open backfills.
    """

    async def get_period_history(self, job_id: str, first: Millis, last: Millis) -> PeriodHistory:
        """Return what is known about a job's periods in ``[first, last]``.

        Raises ``Conflict`` while a migration has some of their executions out of sight.
        """

    async def add_backfill(
        self,
        backfill: Backfill,
        *,
        read_at: Millis,
        downstream: Sequence[Backfill] = (),
        request: IdempotentRequest | None = None,
        audit: Sequence[AuditEntry] = (),
    ) -> Backfill:
        """Store a backfill, without the periods that other runs have taken on since ``read_at``.

        Returns the stored backfill. If its job or one of ``downstream`` has a running one, or the
        idempotency key was used, returns that other backfill and changes nothing.
        """

    async def get_backfill(self, backfill_id: str) -> Backfill | None:
        """Return a backfill by id."""

    async def list_backfills(self, job_id: str, limit: int) -> Sequence[Backfill]:
        """List a job's newest backfills, newest first."""

    async def list_open_backfills(self) -> Sequence[Backfill]:
        """List the backfills of all namespaces that are ``open``, newest first."""

    async def list_due_backfills(self, now: Millis) -> Sequence[str]:
        """List the ids of the running backfills whose check is due, or lies too far ahead."""

    async def advance_backfill(self, backfill_id: str, *, now: Millis) -> Execution | None:
        """Check a running backfill, and return the run that this has started.

        The run and the progress are stored together, so nodes may call this concurrently.
        """

    async def cancel_backfills(
        self, job_id: str, *, now: Millis, audit: Sequence[AuditEntry] = ()
    ) -> tuple[Sequence[Backfill], Sequence[Execution]]:
        """Cancel a job's running backfill with its run, or else all that are open; return both."""
