"""A migration merges the daily partitions of releases up to 0.2.0 into one table."""

import pytest

from tests.integration.released.databases import rerun_conversions
from tests.store.postgres.partitions import MERGED, OLD, TABLES, daily_partition, ended, write
from tests.support.build import DAY, job

pytestmark = pytest.mark.needs("postgres")


def test_a_new_database_has_no_daily_partitions(sql):
    assert sql(TABLES) == MERGED


async def test_days_are_merged_also_if_a_node_had_begun_to_move_one(store, sql, url):
    days = [OLD + number * DAY for number in range(3)]
    for day in days:
        sql(daily_partition(day))
    rows = [ended(job("old"), day + number) for day in days for number in range(4)]
    await write(store, *rows)
    (_, (first,), *_) = sql(TABLES)
    moving = first.replace("_p", "_moving_")
    sql(f"ALTER TABLE executions DETACH PARTITION {first}; ALTER TABLE {first} RENAME TO {moving}")
    sql(f"INSERT INTO executions SELECT * FROM {moving} LIMIT 1")
    sql(f"ALTER TABLE {moving} DROP COLUMN context")  # A later migration has added it.
    sql("INSERT INTO facts VALUES ('history_moving_until', '1')")

    rerun_conversions(url)
    assert sql(TABLES) == MERGED
    assert sql("SELECT id::text FROM executions ORDER BY 1") == sorted((run.id,) for run in rows)
    assert sql("SELECT FROM facts WHERE name = 'history_moving_until'") == []
