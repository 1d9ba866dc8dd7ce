"""Throttling clients that guess keys."""

from tests.api.access.callers import Watch
from tocsin.api.auth.failure_limiter import MAX_ADDRESSES, AuthFailureLimiter
from tocsin.domain.access.failure_limits import WRONG_KEYS


async def test_failures_are_throttled_after_an_initial_allowance() -> None:
    watch = Watch()
    guesses = AuthFailureLimiter(monotonic=watch)
    tries = 0
    while not await guesses.retry_after("a"):
        await guesses.record_failure("a")
        tries += 1
    assert tries == WRONG_KEYS.allowed
    for _ in range(3):
        watch.now += 6
        assert await guesses.retry_after("a") == 0
        await guesses.record_failure("a")
        assert await guesses.retry_after("a") == 6


async def test_guessing_is_limited_to_600_keys_an_hour_and_a_pause_resets_it() -> None:
    watch = Watch()
    guesses = AuthFailureLimiter(monotonic=watch)
    tries = 0
    while watch.now < 3_600:
        if await guesses.retry_after("a") == 0:
            await guesses.record_failure("a")
            tries += 1
        else:
            watch.now += 1
    assert tries <= WRONG_KEYS.allowed + 3_600 / 6
    watch.now += WRONG_KEYS.allowed * 6
    for _ in range(WRONG_KEYS.allowed):
        assert await guesses.retry_after("a") == 0
        await guesses.record_failure("a")
    assert await guesses.retry_after("a") > 0


async def test_addresses_are_counted_separately_and_ipv6_by_network() -> None:
    guesses = AuthFailureLimiter(monotonic=Watch())
    for number in range(WRONG_KEYS.allowed):
        await guesses.record_failure(f"2001:db8::{number:x}")
        await guesses.record_failure("::ffff:192.0.2.1")
    assert await guesses.retry_after("2001:db8::ffff") > 0
    assert await guesses.retry_after("2001:db8:0:1::1") == 0
    assert await guesses.retry_after("192.0.2.1") > 0
    assert await guesses.retry_after("192.0.2.2") == 0
    assert await guesses.retry_after("no address: at all") == 0


async def test_memory_is_bounded() -> None:
    guesses = AuthFailureLimiter(monotonic=Watch())
    for number in range(MAX_ADDRESSES + 10):
        await guesses.record_failure(f"host-{number}")
    assert len(guesses._failures) == MAX_ADDRESSES
