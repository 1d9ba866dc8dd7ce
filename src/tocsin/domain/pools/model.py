"""Pools: named limits on concurrency and rate, shared by jobs on all nodes."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from http import HTTPStatus
from typing import Any

from tocsin.domain.access.keys import Rate
from tocsin.domain.duration import parse_duration
from tocsin.domain.executions.model import Attempt
from tocsin.domain.executions.retry_policy import RETRY_AFTER_BOUND
from tocsin.domain.instant import MINUTE, SECOND, Millis

DEFAULT_MAX_WAIT: Millis = 15 * MINUTE

TOKEN = 1_000_000
"""The amount of ``TokenBucket.level`` that starting one attempt consumes."""

NAMED_HOLDERS = 3
"""The maximum number of jobs named in the explanation of why a pool is full."""


class WaitReason(StrEnum):
    """Why a pool does not start its next waiting execution."""

    CONCURRENCY = "concurrency"
    RATE = "rate"
    PAUSED = "paused"
    """A user has paused the pool, or its concurrency is 0."""
    RETRY_AFTER = "retry_after"
    MISSING = "missing"
    """The pool does not exist. Running without its limits could do harm."""
    NODE = "node"
    """The pool has room, but no node has taken the execution yet."""


@dataclass(frozen=True, kw_only=True, slots=True)
class TokenBucket:
    """The state of a pool's rate limiter: the number of tokens that it had at a given time."""

    level: int
    at: Millis


@dataclass(frozen=True, kw_only=True, slots=True)
class Pool:
    """A pool's limits; ``None`` means no limit."""

    concurrency: int | None = None
    """Attempts that may run at the same time; 0 pauses the pool."""
    rate: Rate | None = None
    burst: int = 1
    max_wait: Millis = DEFAULT_MAX_WAIT
    expire_after: Millis | None = None

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Pool:
        """Decode a stored pool definition."""
        rate = Rate.parse(data["rate"]) if data["rate"] else None
        # A tenth of a second's worth, because a node cannot claim every millisecond.
        default_burst = max(1, rate.amount // (10 * rate.seconds)) if rate else 1
        expire_after = data.get("expire_after")
        return cls(
            concurrency=data["concurrency"],
            rate=rate,
            burst=data["burst"] or default_burst,
            max_wait=parse_duration(data["max_wait"]),
            expire_after=None if expire_after is None else parse_duration(expire_after),
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class PoolLoad:
    """A pool's limits and state, with its running attempts and tokens at the time ``now``."""

    pool: Pool
    running: int
    bucket: TokenBucket | None
    """The pool's token bucket; ``None`` if no token was ever taken."""
    paused: bool = False
    throttled_until: Millis | None = None
    """The end of the last ``requested_hold``, which may have passed."""
    now: Millis

    def free_slots(self, limit: int) -> int:
        """Return how many attempts may start now, up to ``limit``."""
        if self.paused or self._is_throttled:
            return 0
        if self.pool.concurrency is not None:
            limit = min(limit, max(0, self.pool.concurrency - self.running))
        bucket = self._refilled_bucket()
        return limit if bucket is None else min(limit, bucket.level // TOKEN)

    def with_started_attempts(self, count: int) -> PoolLoad:
        """Return the pool's usage after ``count`` more attempts have started."""
        bucket = self._refilled_bucket()
        if bucket is not None:
            bucket = TokenBucket(level=bucket.level - count * TOKEN, at=bucket.at)
        return replace(self, running=self.running + count, bucket=bucket)

    @property
    def wait_reason(self) -> WaitReason:
        """Why the next execution is waiting."""
        concurrency = self.pool.concurrency
        if self.paused or concurrency == 0:
            return WaitReason.PAUSED
        if self._is_throttled:
            return WaitReason.RETRY_AFTER
        if concurrency is not None and self.running >= concurrency:
            return WaitReason.CONCURRENCY
        return WaitReason.NODE if self.free_slots(1) else WaitReason.RATE

    @property
    def wait_ends_at(self) -> Millis | None:
        """When the current wait reason ends; ``None`` if time alone does not end it."""
        if self.wait_reason is WaitReason.RETRY_AFTER:
            return self.throttled_until
        bucket, rate = self._refilled_bucket(), self.pool.rate
        if bucket is None or rate is None or self.wait_reason is not WaitReason.RATE:
            return None
        return bucket.at - (bucket.level - TOKEN) * rate.seconds * SECOND // (rate.amount * TOKEN)

    @property
    def expiry_cutoff(self) -> Millis | None:
        """Executions that have waited since this time or longer have expired."""
        return None if self.pool.expire_after is None else self.now - self.pool.expire_after

    @property
    def _is_throttled(self) -> bool:
        return self.throttled_until is not None and self.now < self.throttled_until

    def _refilled_bucket(self) -> TokenBucket | None:
        rate, bucket, full = self.pool.rate, self.bucket, self.pool.burst * TOKEN
        if rate is None:
            return None
        if bucket is None:
            return TokenBucket(level=full, at=self.now)
        at = max(self.now, bucket.at)  # Another node's request may have overtaken this one.
        added = (at - bucket.at) * rate.amount * TOKEN // (rate.seconds * SECOND)
        return TokenBucket(level=min(full, bucket.level + added), at=at)


def requested_hold(attempt: Attempt, retry_after: Millis | None, now: Millis) -> Millis | None:
    """Return until when a response holds back its job's pool: a 429 does, for ``Retry-After``."""
    if attempt.http_status != HTTPStatus.TOO_MANY_REQUESTS or not retry_after:
        return None
    return now + min(retry_after, RETRY_AFTER_BOUND)


def describe_wait(reason: WaitReason, holders: Sequence[str]) -> str:
    """Explain why executions wait for a pool; ``holders`` names the jobs that have its slots."""
    names = list(dict.fromkeys(holders))
    others = " and others" if len(names) > NAMED_HOLDERS else ""
    used = f"used by {', '.join(names[:NAMED_HOLDERS])}{others}" if names else "in use"
    return {
        WaitReason.CONCURRENCY: f"its slots are {used}",
        WaitReason.RATE: "it is at its rate limit",
        WaitReason.PAUSED: "it is paused",
        WaitReason.RETRY_AFTER: "a target responded 429 with Retry-After",
        WaitReason.MISSING: "it does not exist",
        WaitReason.NODE: "it has a free slot, but no node has started the run",
    }[reason]
