"""A cache for short-lived access tokens, which lets concurrent calls share one renewal."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from math import inf
from typing import ClassVar, TypeAlias

from tocsin.delivery.http import CallFailed, HttpOutcome, HttpRequest
from tocsin.domain.secrets.value_masking import Mask

FETCH_TIMEOUT = 10.0
"""Seconds that a provider has to issue a token."""

FAILURE_PAUSE = 0.5
"""Seconds until a failed token request is repeated, so that a burst does not flood the provider."""

MAX_WAITERS = 250
"""Maximum calls that wait for a token at length. Each holds a slot that other jobs need."""

BRIEF_WAIT = 1.0
"""Seconds that calls wait for a token if ``MAX_WAITERS`` is reached or the provider is down."""

OUTAGE_WINDOW = 60.0
"""Seconds after a failed fetch for which the provider counts as down, unless a fetch succeeds."""

REJECTION_PAUSE = {401: 10.0, 403: 900.0}
"""By status: seconds after a token was replaced for a rejection, in which none is replaced again.

One job that lacks a permission would otherwise request a token for each of its runs.
"""

Send: TypeAlias = Callable[[HttpRequest], Awaitable[HttpOutcome]]
Headers: TypeAlias = Sequence[tuple[str, str]]


@dataclass(frozen=True, kw_only=True, slots=True, repr=False)
class Token:
    """A bearer token, or a set of AWS keys."""

    headers: Callable[[HttpRequest, str | None], Headers]
    """Returns the headers that authenticate a request, given its AWS service if that is known."""
    mask: Mask
    lifetime: float
    """How long the token is valid, in seconds."""


class TokenCache:
    """A cache for one access token, which runs at most one token request at a time."""

    _waiters: ClassVar[int] = 0

    def __init__(self, fetch: Callable[[], Awaitable[Token]], now: Callable[[], float]) -> None:
        """``fetch`` gets a token and raises only ``CallFailed``; ``now`` returns seconds."""
        self._fetch = fetch
        self._now = now
        self._token: Token | None = None
        self._renew_at = self._expires_at = -inf
        self._started_at = self._down_until = -inf
        self._last_error = ""
        self._rejected_at: dict[int, float] = {}
        self._outdated = False
        """Whether calls wait for the running request, although the token has not expired."""
        self.task: asyncio.Task[Token | CallFailed] | None = None
        """The task of the latest token request."""

    @property
    def expired(self) -> bool:
        """Whether the cache has no valid token and is not requesting one."""
        return self._now() >= self._expires_at and (self.task is None or self.task.done())

    def refresh_if_due(self) -> asyncio.Task[Token | CallFailed]:
        """Start a token request if a renewal is due; return the latest request's task."""
        if self.task is None or (self.task.done() and self._now() >= self._renew_at):
            self._started_at = self._now()
            self.task = asyncio.create_task(self._fetch_and_cache(), name="token")
        return self.task

    async def get(self, timeout: float = FETCH_TIMEOUT) -> Token:
        """Return a token; raises ``CallFailed``.

        A call waits if no token is valid. For the replacement of an outdated token it waits at most
        ``timeout`` seconds.
        """
        task = self.refresh_if_due()
        if self._outdated and self._now() < self._expires_at:
            with suppress(CallFailed, TimeoutError):
                async with asyncio.timeout(timeout):
                    await self._wait_for_fetch(task)
        if self._token is not None and self._now() < self._expires_at:
            return self._token
        if not task.done():
            await self._wait_for_fetch(task)
        result = task.result()
        if isinstance(result, CallFailed):
            raise CallFailed(result.kind, result.reason)
        return result

    async def _wait_for_fetch(self, task: asyncio.Task[Token | CallFailed]) -> None:
        down = self._now() < self._down_until
        if down or TokenCache._waiters >= MAX_WAITERS:
            await asyncio.wait([task], timeout=max(0, self._started_at + BRIEF_WAIT - self._now()))
            if not task.done():
                reason = self._last_error if down else "too many calls are waiting for tokens"
                raise CallFailed("connection", reason)
            return
        TokenCache._waiters += 1
        try:
            await asyncio.wait([task])
        finally:
            TokenCache._waiters -= 1

    def report_rejection(self, token: Token, status: int) -> None:
        """Replace a token that a target rejected. It stays in use until the new one arrives."""
        now = self._now()
        pause_ends = self._rejected_at.get(status, -inf) + REJECTION_PAUSE[status]
        if token is self._token and now >= pause_ends:
            self._rejected_at[status], self._renew_at = now, -inf
            # A 403 is usually about one job's permissions, so other calls do not wait.
            self._outdated |= status == 401
            self.refresh_if_due()

    def inherit(self, other: TokenCache) -> None:
        """Use the token of a credential's previous secrets, for as long as no new one arrives."""
        self._token, self._expires_at, self._outdated = other._token, other._expires_at, True

    async def _fetch_and_cache(self) -> Token | CallFailed:
        began = self._now()
        try:
            token = await self._fetch()
        except CallFailed as failure:
            self._renew_at = self._now() + FAILURE_PAUSE
            if failure.kind == "protocol" and self._renew_at < self._expires_at:
                # The provider rejected the client, and no call needs a new token yet.
                self._renew_at = min(self._now() + OUTAGE_WINDOW, self._expires_at)
            self._down_until, self._last_error = self._now() + OUTAGE_WINDOW, failure.reason
            return failure
        finally:
            self._outdated = False
        self._down_until = -inf
        self._token = token
        # Calls keep working in the last quarter of the lifetime, even if the provider is down.
        self._renew_at = began + token.lifetime * 0.75
        # The margin covers clock skew and the time until the target checks the token.
        self._expires_at = began + token.lifetime - min(60, token.lifetime * 0.1)
        return token


def form_request(url: str, form: str, headers: Headers = ()) -> HttpRequest:
    """Build a request to a token endpoint. Redirects are not followed."""
    return HttpRequest(
        method="POST",
        url=url,
        headers=[("Content-Type", "application/x-www-form-urlencoded"), *headers],
        body=form.encode(),
        timeout=FETCH_TIMEOUT,
        excerpt=65_536,
    )


def require_success(outcome: HttpOutcome, reason: str, *, throttled: bool = False) -> None:
    """Raise ``CallFailed`` if a token request failed, as a retryable error if it is temporary."""
    if outcome.error_kind is not None:
        raise CallFailed(outcome.error_kind, f"the token request failed: {outcome.error}")
    status = outcome.status or 0
    if not 200 <= status < 300:
        raise CallFailed(
            "connection" if throttled or status in {408, 429} or status >= 500 else "protocol",
            f"the token endpoint responded with {status}{reason and f': {reason}'}",
        )


@cache
def _thread_pool(cloud: str) -> ThreadPoolExecutor:
    return ThreadPoolExecutor(4, thread_name_prefix=f"tocsin-{cloud}")


async def load_node_identity[T](cloud: str, load: Callable[[], T]) -> T:
    """Run a cloud SDK's blocking lookup of the node's credentials in a dedicated thread pool."""
    try:
        async with asyncio.timeout(FETCH_TIMEOUT):
            return await asyncio.get_running_loop().run_in_executor(_thread_pool(cloud), load)
    except Exception as error:  # noqa: BLE001  # the SDKs' providers share no error type
        reason = f"the node's {cloud} identity is unavailable: {str(error) or 'timed out'}"
        raise CallFailed("connection", reason) from None
