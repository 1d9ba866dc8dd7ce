"""A pool's defaults and explanations."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, failed_attempt
from tests.support.tables import table
from tocsin.domain.pools.model import (
    Pool,
    PoolLoad,
    TokenBucket,
    WaitReason,
    describe_wait,
    requested_hold,
)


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


@table(
    ("fields", "free", "reason", "ends_at"),
    {
        "an idle pool allows its burst": ({}, 3, "node", None),
        "concurrency can be stricter than the rate": ({"running": 4}, 1, "node", None),
        "a full pool starts nothing": ({"running": 5}, 0, "concurrency", None),
        "an overfull pool has no negative room": ({"running": 6}, 0, "concurrency", None),
        "an ended Retry-After holds nothing": ({"throttled_until": NOW}, 3, "node", None),
        "Retry-After is named before concurrency": (
            {"throttled_until": NOW + 1, "running": 5},
            0,
            "retry_after",
            NOW + 1,
        ),
        "a pause is named first": ({"throttled_until": NOW + 1, "paused": True}, 0, "paused", None),
        "a concurrency of 0 is a pause": ({"pool": Pool(concurrency=0)}, 0, "paused", None),
        "an idle day saves up no more than the burst": (
            {"bucket": TokenBucket(level=0, at=NOW - DAY)},
            3,
            "node",
            None,
        ),
        "a used-up rate waits for its next token": (
            {"bucket": TokenBucket(level=0, at=NOW - 400)},
            0,
            "rate",
            NOW + 600,
        ),
    },
)
def test_the_strictest_limit_of_a_pool_applies(fields, free, reason, ends_at):
    pool = Pool.from_json({"rate": "60/minute", "concurrency": 5, "burst": 3, "max_wait": "1m"})
    load = replace(PoolLoad(pool=pool, running=0, bucket=None, now=NOW), **fields)
    assert (load.free_slots(9), load.wait_reason, load.wait_ends_at) == (free, reason, ends_at)
