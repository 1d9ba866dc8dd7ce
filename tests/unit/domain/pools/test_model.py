"""A pool's defaults and explanations."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, failed_attempt
from tocsin.domain.pools.model import Pool, WaitReason, describe_wait, requested_hold


@pytest.mark.parametrize(("rate", "burst"), [("4/minute", 1), ("50/second", 5), ("1200/minute", 2)])
def test_the_default_burst_is_a_tenth_of_a_second(rate, burst):
    assert (
        Pool.from_json({"rate": rate, "concurrency": None, "burst": None, "max_wait": "1m"}).burst
        == burst
    )


@pytest.mark.parametrize(
    ("status", "retry_after", "until"),
    [(429, MINUTE, NOW + MINUTE), (429, DAY, NOW + HOUR), (429, None, None), (503, MINUTE, None)],
)
def test_a_429_holds_a_pool_as_it_asks_up_to_an_hour(status, retry_after, until):
    assert requested_hold(failed_attempt(http_status=status), retry_after, NOW) == until


@pytest.mark.parametrize(
    ("holders", "named"), [("aabc", "a, b, c"), ("abcd", "a, b, c and others")]
)
def test_a_full_pool_names_three_jobs(holders, named):
    assert describe_wait(WaitReason.CONCURRENCY, list(holders)) == f"its slots are used by {named}"
