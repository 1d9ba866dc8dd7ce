"""The store contract for attempts to sign in."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.instant import Millis


class SignInAttemptStore(Protocol):
    """Counters of attempts to sign in, which all nodes share."""

    async def take_attempt(
        self,
        limits: Mapping[str, int],
        *,
        now: Millis,
        window: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> Millis | None:
        """Count an attempt on each named counter, atomically across nodes.

        If one is at its limit, count nothing and return when to try again. A counter is deleted
        ``window`` after its first attempt. ``audit`` is written only if the attempt is counted.
        """

    async def count_attempts(self, counters: Collection[str], *, now: Millis) -> Mapping[str, int]:
        """Return the attempts on each counter. Unknown and expired counters are omitted."""

    async def refund_attempt(self, counters: Collection[str]) -> None:
        """Take back an attempt that succeeded. A counter without attempts is deleted."""
