"""Per-address rate limiting of failed authentication."""

import math
import time
from collections import OrderedDict
from collections.abc import Callable

from tocsin.api.auth.addresses import client_network
from tocsin.api.auth.rate_limit_counters import RateCounters

FREE_FAILURES = 10
"""Consecutive failures allowed before throttling."""

REFILL_INTERVAL = 6.0
"""Seconds until one more failure is allowed."""

MAX_ADDRESSES = 10_000


class AuthFailureLimiter:
    """A leaky-bucket limiter of authentication failures per IPv4 address or IPv6 /64.

    Failures are counted per process, and also cluster-wide if given a ``shared`` counter.
    """

    def __init__(
        self,
        *,
        monotonic: Callable[[], float] = time.monotonic,
        shared: RateCounters | None = None,
    ) -> None:
        self._monotonic = monotonic
        self._shared = shared
        self._full_until: OrderedDict[str, float] = OrderedDict()

    def may_be_limited(self, address: str) -> bool:
        """Return whether an address might be throttled, without querying the shared counter."""
        return self._shared is not None or normalize_address(address) in self._full_until

    async def retry_after(self, address: str) -> int:
        """Return the whole seconds until an address may try another key, or 0 if it may now."""
        network = normalize_address(address)
        full = self._full_until.get(network)
        if full is not None:
            here = math.ceil(full - self._monotonic() - (FREE_FAILURES - 1) * REFILL_INTERVAL)
            if here > 0:
                return here
        return 0 if self._shared is None else await self._shared.retry_after(network)

    async def record_failure(self, address: str) -> None:
        """Count a failed authentication."""
        network, now = normalize_address(address), self._monotonic()
        self._full_until[network] = max(now, self._full_until.pop(network, now)) + REFILL_INTERVAL
        # Evict the oldest first, so forcing an eviction takes that many addresses.
        while len(self._full_until) > MAX_ADDRESSES:
            self._full_until.popitem(last=False)
        if self._shared is not None:
            await self._shared.record_failure(network)


def normalize_address(address: str) -> str:
    """Return the network whose failures count together."""
    try:
        return client_network(address)
    except ValueError:
        return address  # a non-IP value from a trusted proxy
