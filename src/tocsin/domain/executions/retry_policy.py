"""Retry policies: which failed attempts are retried, and after what delay."""

import hashlib
import sys
from functools import lru_cache

from tocsin.domain.calls.status_codes import StatusCodeSet
from tocsin.domain.duration import Duration
from tocsin.domain.instant import Millis
from tocsin.domain.value import Value

RETRY_AFTER_BOUND: Millis = 3_600_000
"""The longest delay that a ``Retry-After`` header can request."""

EXIT_STATUS = "exit_status"
"""Another name for the entry ``exit``."""

COMMAND_TIMEOUT = "command_timeout"
"""Retries a command that its runner has stopped. ``timeout`` does not, as default jobs store it."""

NETWORK_KINDS = frozenset(
    {"blocked", "connection", "dns", "exit", "keyword", "tls", "timeout", "protocol", "too_large"}
    | {EXIT_STATUS, COMMAND_TIMEOUT}
)
"""The entries that ``retry.on`` accepts, besides HTTP statuses."""


@lru_cache(maxsize=1_024)  # Millions of jobs share a handful.
def _parse_retry_conditions(on: tuple[str, ...]) -> tuple[frozenset[str], StatusCodeSet]:
    """Split ``retry.on`` into error kinds and HTTP status codes, accepting unknown error kinds."""
    kinds = frozenset(filter(str.isidentifier, on))
    return kinds, StatusCodeSet(word for word in on if word not in kinds)


class RetryPolicy(Value, frozen=True, kw_only=True):
    """Exponential backoff: retry n waits ``initial * factor ** (n - 1)``, up to ``max``."""

    max_attempts: int = 3
    """The maximum number of attempts (1 to 100), excluding those whose node died."""
    initial: Duration = 1_000
    factor: float = 2.0
    max: Duration = 300_000
    jitter: float = 0.1
    """The random variation of the delay, as a fraction: 0.1 is up to 10 % shorter or longer."""
    on: tuple[str, ...] = ("connection", "dns", "timeout", "408", "425", "429", "5xx")

    def __post_init__(self) -> None:
        _parse_retry_conditions(self.on)  # Raises ValueError for an invalid status rule.

    def retries(self, error_kind: str, status: int | None) -> bool:
        """Whether this error kind or status is retried."""
        kinds, codes = _parse_retry_conditions(self.on)
        if error_kind == "exit" and EXIT_STATUS in kinds:
            return True
        return status in codes if error_kind == "http_status" else error_kind in kinds

    @property
    def retries_command_timeout(self) -> bool:
        """Whether a command is retried after its runner has stopped it at its timeout."""
        return COMMAND_TIMEOUT in self.on

    def delay(self, retry: int, *, execution_id: str, retry_after: Millis | None = None) -> Millis:
        """Return the delay in milliseconds before retry number ``retry``, counted from 1.

        Jitter is derived from the execution id and retry number, so all nodes compute the same
        delay. ``Retry-After`` can only lengthen the delay, up to ``RETRY_AFTER_BOUND``.
        """
        try:
            growth = self.factor ** (retry - 1)
        except OverflowError:
            growth = sys.float_info.max
        plain = min(self.initial * growth, float(self.max))
        if self.jitter:
            hashed = hashlib.blake2b(f"{execution_id}/{retry}".encode(), digest_size=8).digest()
            unit = int.from_bytes(hashed, "big") / 2**64
            plain *= 1 + self.jitter * (2 * unit - 1)
        wait = min(round(plain), self.max)
        if retry_after is not None:
            wait = max(wait, min(retry_after, RETRY_AFTER_BOUND))
        return wait
