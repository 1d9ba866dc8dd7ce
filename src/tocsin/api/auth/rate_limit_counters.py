"""Rate limit counters, in memory or shared through Redis."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

import structlog
from limits import RateLimitItem, RateLimitItemPerMinute, parse
from limits.aio.storage import MemoryStorage, RedisStorage
from limits.aio.strategies import SlidingWindowCounterRateLimiter

from tocsin.domain.access.failure_limits import WRONG_KEYS
from tocsin.domain.instant import MINUTE

if TYPE_CHECKING:
    from redis.asyncio import ConnectionPool

log = structlog.stdlib.get_logger("tocsin.api")


OFF = "off"

REDIS_TIMEOUT = 0.5
"""Timeout in seconds for a Redis operation."""

REDIS_PAUSE = 5.0
"""Seconds to count locally after a Redis failure."""

READ_FACTOR = 20
"""The read limit as a multiple of the write limit."""

FAILURES = RateLimitItemPerMinute(WRONG_KEYS.forgiven * MINUTE // WRONG_KEYS.interval)
"""The rate of ``WRONG_KEYS``, in the form in which all nodes count it together in Redis."""

SHARDS = 64
"""Number of in-memory counter shards."""

ADDRESS_FACTOR = 10
"""The per-address limit of requests with keys, as a multiple of the per-key limit."""


@dataclass(frozen=True, kw_only=True, slots=True)
class RateLimitResult:
    """Whether a request is within a rate limit, and how many more requests are allowed."""

    allowed: bool
    limit: int
    """The number of requests allowed per window."""
    window: int
    """The window's length in seconds."""
    remaining: int
    reset: int
    """Seconds until more requests are allowed."""


def parse_rate(text: str) -> RateLimitItem | None:
    """Parse a rate such as ``100/minute`` or ``5 per second``; return ``None`` for ``off``.

    Raises ``ValueError`` for any other text.
    """
    normalized = text.strip().lower()
    if normalized == OFF:
        return None
    try:
        item = parse(normalized)
    except ValueError:
        item = None
    if item is None or item.amount < 1 or item.get_expiry() < 1:
        raise ValueError(f"{text!r} is not a rate such as 100/minute, or off")
    return item


class RateCounters:
    """Per-client request counters for rate limiting.

    With Redis, all nodes share the counters. While Redis is down, each process counts locally.
    """

    def __init__(self, *, redis: str | None = None, prefix: str = "tocsin") -> None:
        """``redis`` is a Redis or Redis Sentinel URL."""
        # Sharded because each hit scans its whole storage for expired entries.
        self._local = [SlidingWindowCounterRateLimiter(MemoryStorage()) for _ in range(SHARDS)]
        self._shared: SlidingWindowCounterRateLimiter | None = None
        self._pool: ConnectionPool | None = None
        self._local_until = 0.0
        self._lost = False
        if redis is not None:
            from tocsin.cluster.redis_pool import make_pool  # slow to import, and optional

            self._pool = make_pool(redis, connect_timeout=REDIS_TIMEOUT, read_timeout=REDIS_TIMEOUT)
            storage = RedisStorage(
                "async+redis://",  # The pool has the address.
                implementation="redispy",
                key_prefix=f"{prefix}:rates",
                connection_pool=self._pool,  # type: ignore[arg-type]  # as its documentation says
            )
            self._shared = SlidingWindowCounterRateLimiter(storage)

    @property
    def shared(self) -> bool:
        """Whether Redis is configured."""
        return self._shared is not None

    async def hit(
        self, rate: RateLimitItem, client: str, *, shared: bool = True
    ) -> RateLimitResult:
        """Count a request against a client's rate limit, across all nodes if ``shared``."""
        if shared:
            result = await self._query_redis(
                lambda limiter: _count_against_limit(limiter, rate, client)
            )
            if result is not None:
                return result
        return await _count_against_limit(self._local[hash(client) % SHARDS], rate, client)

    async def record_failure(self, address: str) -> None:
        """Count a failed authentication in Redis, if configured."""
        await self._query_redis(lambda limiter: limiter.hit(FAILURES, f"f:{address}"))

    async def retry_after(self, address: str) -> int:
        """Return the seconds that an address must wait after too many invalid keys on all nodes."""

        async def seconds_to_wait(limiter: SlidingWindowCounterRateLimiter) -> int:
            if await limiter.test(FAILURES, f"f:{address}"):
                return 0
            stats = await limiter.get_window_stats(FAILURES, f"f:{address}")
            return max(1, math.ceil(stats.reset_time - time.time()))

        return await self._query_redis(seconds_to_wait) or 0

    async def _query_redis[T](
        self, operation: Callable[[SlidingWindowCounterRateLimiter], Awaitable[T]]
    ) -> T | None:
        """Run a Redis operation; return ``None`` if Redis is unavailable."""
        if self._shared is None or time.monotonic() < self._local_until:
            return None
        try:
            async with asyncio.timeout(REDIS_TIMEOUT):
                found = await operation(self._shared)
        except Exception as error:  # noqa: BLE001  # whatever it is, Redis is of no use now
            self._local_until = time.monotonic() + REDIS_PAUSE
            if not self._lost:
                log.warning(
                    "redis.lost",
                    what="rate limits",
                    error=str(error) or type(error).__name__,
                    remedy="limits are per process until Redis is back",
                )
            self._lost = True
            return None
        if self._lost:
            log.info("redis.back", what="rate limits")
        self._lost = False
        return found

    async def close(self) -> None:
        """Close the Redis connections."""
        if self._pool is not None:
            await self._pool.aclose()


async def _count_against_limit(
    limiter: SlidingWindowCounterRateLimiter, rate: RateLimitItem, client: str
) -> RateLimitResult:
    allowed = await limiter.hit(rate, client)
    stats = await limiter.get_window_stats(rate, client)
    return RateLimitResult(
        allowed=allowed,
        limit=rate.amount,
        window=rate.get_expiry(),
        remaining=stats.remaining if allowed else 0,
        reset=max(1, math.ceil(stats.reset_time - time.time())),
    )


def scale_rate(rate: RateLimitItem, factor: int) -> RateLimitItem:
    """Multiply a rate by ``factor``."""
    return type(rate)(rate.amount * factor, rate.multiples, rate.namespace)
