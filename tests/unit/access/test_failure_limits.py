"""The one rule for wrong keys and wrong passwords."""

import pytest

from tocsin.domain.access.failure_limits import WRONG_KEYS, FailureLimit

WINDOW = FailureLimit.per_window(10, 900_000)


def fail(limit, *times):
    failures = None
    for now in times:
        failures = limit.add_failure(failures, now)
    return failures


@pytest.mark.parametrize(("limit", "until"), [(WRONG_KEYS, 6_000), (WINDOW, 900_000)])
def test_the_tenth_failure_blocks_until_an_interval_after_the_first(limit, until):
    assert limit.blocked_until(fail(limit, *range(9)), 9) is None
    failures = fail(limit, *range(10))
    assert [limit.blocked_until(failures, now) for now in (9, until - 1, until)] == [
        until,
        until,
        None,
    ]


def test_a_key_gets_one_more_attempt_after_a_block_and_a_password_all():
    assert WRONG_KEYS.blocked_until(fail(WRONG_KEYS, *[0] * 10, 6_000), 6_000) == 12_000
    assert fail(WINDOW, *[0] * 10, 900_000).count == 1


def test_simultaneous_failures_beyond_the_limit_lengthen_the_block():
    assert WRONG_KEYS.blocked_until(fail(WRONG_KEYS, *[0] * 12), 0) == 18_000


def test_a_long_pause_earns_no_extra_attempts():
    assert WRONG_KEYS.blocked_until(fail(WRONG_KEYS, 0, *[10**9] * 10), 10**9) == 10**9 + 6_000
