"""The interface through which the engine calls job targets."""

from collections.abc import Awaitable, Callable
from typing import Protocol, TypeAlias

from msgspec import Struct

from tocsin.domain.executions.model import Attempt
from tocsin.domain.instant import Millis
from tocsin.store.port import Claim


class CallResult(Struct, gc=False):
    """The attempt record of a finished call, with the details needed to decide on a retry."""

    attempt: Attempt
    request_written: bool
    """Whether a single byte of the request may have left this machine."""
    retry_after: Millis | None = None
    """The response's ``Retry-After`` delay."""


class NotStarted(Exception):
    """Raised when a call is not made because this node's lease may have expired."""


class CallHandle(Protocol):
    """A call in progress."""

    def abort(self) -> None:
        """Abort the call without invoking its result callback."""


CallCallback: TypeAlias = Callable[[CallResult | Exception], None]

WaitForSecrets: TypeAlias = Callable[[Claim], Awaitable[None] | None]
"""Returns what to await before a claim's call, if this node is still reading its secrets."""


class Caller(Protocol):
    """The interface for calling the target of a claimed execution."""

    def prepare(self, claim: Claim, at: Millis) -> object:
        """Build the request for an attempt that will start at ``at``, to save time later.

        This never sends or raises. ``begin`` uses the result if it is still valid.
        """

    def begin(
        self, claim: Claim, ended: CallCallback, prepared: object = None
    ) -> CallHandle | None:
        """Start an attempt without an asyncio task; return ``None`` if ``call`` must be used.

        The callback ``ended`` later receives the result or exception, once. Raises ``NotStarted``
        if the node's lease may have expired.
        """

    def has_sent(self, claim: Claim) -> bool:
        """Whether a ``call`` in progress has begun to send a request to a URL."""

    async def call(self, claim: Claim) -> CallResult:
        """Make the next attempt; failures are reported in the result.

        Cancellation aborts the call and propagates. Raises ``NotStarted`` if the lease expired
        while connecting.
        """
