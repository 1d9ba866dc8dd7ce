"""Periods are derived from executions, so an ordinary fire writes nothing for them."""

import re

from tests.support.build import MINUTE

WRITE = re.compile(r"\b(?:INSERT(?: OR \w+)? INTO|(?<!DO )UPDATE|DELETE FROM) (\w+)")
TABLES = ["executions", "timers", "executions", "tallies", "reliability_journal", "health"]
"""What a claim and its result wrote before there were periods."""


async def test_an_ordinary_fire_writes_nothing_for_its_period(api):
    await api.create(name="job", schedule={"every": "1m"})
    api.clock.now += MINUTE
    await api.run()
    statements = []
    driver = await api.store._db.read(lambda conn: conn.connection.driver_connection)
    driver.set_trace_callback(statements.append)
    api.clock.now += MINUTE
    (run,) = await api.run()
    assert WRITE.findall("\n".join(statements)) == TABLES
    assert (await api.store.get_execution(run.id)).context is None
