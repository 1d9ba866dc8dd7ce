"""Schema changes while autovacuum, slowed down so that it never ends, works on their tables."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.store.postgres.roles import sql
from tests.store.postgres.waiting import QUEUED
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tocsin.node import databases
from tocsin.store import migrations
from tocsin.store.postgres import schema

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]


@pytest.fixture
def server():
    started = PostgresServer(settings={"autovacuum_naptime": "1"}).start()
    yield started
    started.remove()


@pytest.fixture
def old_url(server):
    """A database as the manual creates it. Later revisions change ``jobs`` and ``executions``."""
    server.execute("CREATE ROLE tocsin LOGIN")
    server.execute("CREATE DATABASE tocsin OWNER tocsin")
    url = server.url("tocsin").replace("postgres@", "tocsin@")
    with schema._open_connection(url) as conn, schema.transaction(conn, "BEGIN"):
        migrations._run_migrations(conn, None, "0023")
    return url


@pytest.fixture
def url(old_url):
    databases.migrate(old_url)
    return old_url


def start_autovacuum(url, table):
    """Leave dead rows in a table, and wait until autovacuum has locked it."""
    sql(
        url,
        f"""ALTER TABLE {table} SET (fillfactor = 10, autovacuum_vacuum_cost_delay = 100,
        autovacuum_vacuum_cost_limit = 1)""",
    )
    values = {"uuid": "gen_random_uuid()", "bigint": "n", "integer": "n", "smallint": "0"}
    required = sql(
        url,
        f"""SELECT column_name, data_type FROM information_schema.columns
        WHERE table_name = '{table}' AND is_nullable = 'NO' AND column_default IS NULL""",
    )
    row = {name: values.get(kind, "'0'") for name, kind in required}
    sql(
        url,
        f"""BEGIN; INSERT INTO {table} ({", ".join(row)})
        SELECT {", ".join(row.values())} FROM generate_series(1, 5000) n; ROLLBACK""",
    )
    locked = f"SELECT 1 FROM pg_locks WHERE relation = '{table}'::regclass"
    wait_until(lambda: sql(url, locked), f"autovacuum locks {table}", poll=0.1)


def refuse_blocker(finding):
    if finding.code != "indexing":  # That is progress.
        pytest.fail(str(finding))


def test_migration_interrupts_autovacuum(old_url):
    start_autovacuum(old_url, "executions_default")
    assert databases.migrate(old_url, refuse_blocker)


@pytest.mark.exhaustive
def test_writes_continue_while_migration_waits_for_autovacuum(server, old_url):
    server.execute("ALTER ROLE tocsin SET deadlock_timeout = '4s'")
    start_autovacuum(old_url, "executions_default")
    with ThreadPoolExecutor() as threads:
        migration = threads.submit(databases.migrate, old_url, refuse_blocker)
        wait_until(lambda: sql(old_url, QUEUED), "the migration waits")
        sql(old_url, "SET lock_timeout = 1; DELETE FROM executions; DELETE FROM jobs")
        assert migration.result(WAIT_TIMEOUT)


@pytest.mark.exhaustive
def test_uninterruptible_vacuum_of_an_unchanged_table_does_not_block_migration(old_url):
    codes = [""]

    def refuse_wait(finding):
        """The build of an index names every open session, and this one only acts as a vacuum."""
        if codes[-1] != "indexing":
            refuse_blocker(finding)
        codes.append(finding.code)

    with psycopg.connect(old_url) as vacuum:
        vacuum.execute("LOCK TABLE tallies IN SHARE UPDATE EXCLUSIVE MODE")
        assert databases.migrate(old_url, refuse_wait)


@pytest.mark.exhaustive
def test_vacuum_against_wraparound_is_reported_as_autovacuum(old_url):
    sql(old_url, "ALTER TABLE executions_default SET (autovacuum_freeze_max_age = 100000)")
    use_ids = "DO $$ BEGIN FOR n IN 0..100000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$"
    start_autovacuum(old_url, "executions_default")
    sql(old_url, use_ids)
    sql(old_url, "BEGIN; LOCK TABLE executions_default; COMMIT")
    forced = "SELECT 1 FROM pg_stat_activity WHERE query ~ '^autovacuum.*_default .*wraparound'"
    wait_until(lambda: sql(old_url.replace("tocsin@", "postgres@"), forced), "a forced vacuum")
    with pytest.raises(pytest.fail.Exception, match=r"^autovacuum .* on executions; .*wraparound"):
        databases.migrate(old_url, refuse_blocker)


@pytest.mark.exhaustive
def test_doctor_and_a_restart_leave_autovacuum_alone(url):
    start_autovacuum(url, "executions_default")
    workers = "SELECT pid FROM pg_locks WHERE relation = 'executions_default'::regclass"
    before = sql(url, workers)
    assert not databases.migrate(url)
    assert databases.list_blockers(url) == []
    assert sql(url, workers) == before
