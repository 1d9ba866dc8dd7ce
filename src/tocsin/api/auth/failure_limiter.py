"""Per-address rate limiting of failed authentication."""

import math
import time
from collections import OrderedDict
from collections.abc import Callable

from tocsin.api.auth.addresses import client_network
from tocsin.api.auth.rate_limit_counters import RateCounters
from tocsin.domain.access.failure_limits import WRONG_KEYS, Failures
from tocsin.domain.instant import SECOND, Millis

MAX_ADDRESSES = 10_000


class AuthFailureLimiter:
    """Counts wrong keys per IPv4 address or IPv6 /64, and applies ``WRONG_KEYS`` to them.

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
        self._failures: OrderedDict[str, Failures] = OrderedDict()

    def may_be_limited(self, address: str) -> bool:
        """Return whether an address might be throttled, without querying the shared counter."""
        return self._shared is not None or normalize_address(address) in self._failures

    async def retry_after(self, address: str) -> int:
        """Return the whole seconds until an address may try another key, or 0 if it may now."""
        network, now = normalize_address(address), self._now()
        if (until := WRONG_KEYS.blocked_until(self._failures.get(network), now)) is not None:
            return math.ceil((until - now) / SECOND)
        return 0 if self._shared is None else await self._shared.retry_after(network)

    async def record_failure(self, address: str) -> None:
        """Count a failed authentication."""
        network = normalize_address(address)
        earlier = self._failures.pop(network, None)
        self._failures[network] = WRONG_KEYS.add_failure(earlier, self._now())
        # Evict the oldest first, so forcing an eviction takes that many addresses.
        while len(self._failures) > MAX_ADDRESSES:
            self._failures.popitem(last=False)
        if self._shared is not None:
            await self._shared.record_failure(network)

    def _now(self) -> Millis:
        return round(self._monotonic() * SECOND)


def normalize_address(address: str) -> str:
    """Return the network whose failures count together."""
    try:
        return client_network(address)
    except ValueError:
        return address  # a non-IP value from a trusted proxy
