"""Runs that are due together share their statements, whatever features their jobs use."""

import asyncio

import pytest

from tests.simulation.periods.site import story
from tests.support.store.statement_counts import count_statements

RUNS = 40

FEATURES = {
    "overlap": lambda _: {"overlap": "skip"},
    "pools": lambda number: {"pool": f"pool-{number}"},
    "parents": lambda number: {"after": [f"parent-{number}"]},
}


@pytest.mark.slow(except_for=["overlap"])
@pytest.mark.parametrize("feature", FEATURES)
@story
async def test_no_statement_is_repeated_for_each_run(site, feature):
    for number in range(RUNS):
        await site.require("PUT", f"/pools/pool-{number}", {"concurrency": 5})
        await site.add_job(f"parent-{number}", "0 1 * * *")
        await site.add_job(f"job-{number}", "0 1 * * *", **FEATURES[feature](number))
    await site.go("01-12T00:59:58")
    with count_statements(per_row=True) as statements:
        await asyncio.sleep(5)
    assert len(site.received) == 2 * RUNS
    assert not [statement for statement, times in statements.items() if times > RUNS / 4]
