"""Daily partitions, and old executions to fill them."""

import time

from tests.support.build import DAY, NOW, execution
from tocsin.domain.executions.model import Execution, State, close_execution
from tocsin.domain.jobs.model import Job
from tocsin.store.sql.common.ids import min_id_at_time

OLD = NOW - 40 * DAY
TABLES = "SELECT tablename FROM pg_tables WHERE tablename ~ '^executions_' ORDER BY 1"
MERGED = [("executions_default",)]


def daily_partition(at):
    """The statement that creates a day's partition as releases up to 0.2.0 did."""
    day = at - at % DAY
    name = time.strftime("executions_p%Y%m%d", time.gmtime(day / 1_000))
    bounds = f"FROM ('{min_id_at_time(day)}') TO ('{min_id_at_time(day + DAY)}')"
    return f"CREATE TABLE {name} PARTITION OF executions FOR VALUES {bounds}"


def ended(of: Job, fire_time: int, salt: str = "") -> Execution:
    return close_execution(execution(of, fire_time, salt=salt), State.FAILED, None, fire_time + 1)


def succeeded(of: Job, fire_time: int, **fields) -> Execution:
    return close_execution(execution(of, fire_time, **fields), State.SUCCEEDED, None, fire_time + 1)


async def write(store, *rows):
    await store._database.write(lambda conn: store._statements.insert_executions(conn, rows))
