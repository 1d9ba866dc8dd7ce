"""Which versions can share a database, and what a migration does beside running nodes."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.integration.released.databases import execute, restored
from tests.integration.released.releases import FORMATS, LATEST, RELEASES, revision_of
from tests.store.postgres.roles import sql
from tests.support.processes.process import WAIT_TIMEOUT, now_ms, wait_until
from tocsin.cli.main import run
from tocsin.domain.errors import SchemaMismatch, StoreError
from tocsin.domain.formats import FORMAT, PREVIOUS_FORMAT
from tocsin.node import databases
from tocsin.store.migrations import HEAD
from tocsin.store.postgres.database import make_engine, transaction
from tocsin.store.sql.nodes.formats import raise_format

ON_BOTH = pytest.mark.parametrize("kind", ["sqlite", "postgres"])

WAITING = """SELECT pid FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event_type = 'Lock'"""


def registration(number):
    load = f'{{"format": {number}}}'
    return f"INSERT INTO nodes VALUES ('i', 'old', '', '0.x', 0, 0, {2**42}, '{load}')"


@ON_BOTH
@pytest.mark.parametrize("release", RELEASES[-3:])
def test_a_migration_admits_the_previous_release_and_no_older_one(kind, release, tmp_path):
    url = restored(kind, release, tmp_path)
    assert (databases.migrate(url), databases.migrate(url)) == (revision_of(release) != HEAD, False)
    stored = execute(url, "SELECT version_num, format FROM tocsin_version")
    assert stored == [(HEAD, FORMATS[LATEST])] == [(HEAD, PREVIOUS_FORMAT)]
    with pytest.raises((sqlite3.Error, psycopg.Error), match="a newer Tocsin has upgraded it"):
        execute(url, registration(PREVIOUS_FORMAT - 1))
    execute(url, registration(PREVIOUS_FORMAT))


@ON_BOTH
def test_history_before_a_migration_is_not_judged_by_newer_rules(kind, tmp_path):
    url, began = restored(kind, "0037", tmp_path), now_ms()
    databases.migrate(url)
    ((since,),) = execute(url, "SELECT value FROM facts WHERE name = 'format_7_since'")
    assert began <= int(since) <= now_ms()


@ON_BOTH
@pytest.mark.parametrize("release", ["0045", "0054"], ids=["0.9.0", "an unfinished upgrade"])
def test_format_8_is_migrated_only_once_the_nodes_of_0_9_0_have_stopped(kind, release, tmp_path):
    url, began = restored(kind, release, tmp_path), now_ms()
    execute(url, "UPDATE tocsin_version SET format = 8")
    execute(url, registration(8))
    with pytest.raises(SchemaMismatch, match=r"too old to run beside this version: old \(0.x\)"):
        databases.migrate(url)
    assert execute(url, "SELECT version_num, format FROM tocsin_version") == [(release, 8)]

    execute(url, "UPDATE nodes SET lease_until = 1")
    assert databases.migrate(url)
    assert execute(url, "SELECT format FROM tocsin_version") == [(PREVIOUS_FORMAT,)]
    ((since,),) = execute(url, "SELECT value FROM facts WHERE name = 'format_9_since'")
    assert began <= int(since) <= now_ms()


@ON_BOTH
def test_a_database_that_began_with_format_9_gets_no_time_of_an_upgrade_to_it(kind, tmp_path):
    url = restored(kind, "0054", tmp_path)
    databases.migrate(url)
    assert execute(url, "SELECT value FROM facts WHERE name = 'format_9_since'") == []


@ON_BOTH
def test_an_unfinished_upgrade_from_0_5_0_continues_once_its_nodes_have_stopped(kind, tmp_path):
    url = restored(kind, "0042", tmp_path)
    execute(url, "UPDATE tocsin_version SET format = 6")
    execute(url, registration(6))
    with pytest.raises(SchemaMismatch, match="too old to run beside this version"):
        databases.migrate(url)

    execute(url, "DELETE FROM nodes")
    assert databases.migrate(url)


@ON_BOTH
def test_an_unfinished_upgrade_from_0_4_0_continues_once_its_nodes_have_stopped(kind, tmp_path):
    url = restored(kind, "0037", tmp_path)
    unfinished = "version_num = '0032', hidden_revision = '0037', format = 5"
    execute(url, f"UPDATE tocsin_version SET {unfinished}")
    execute(url, registration(5))
    with pytest.raises(SchemaMismatch, match="too old to run beside this version"):
        databases.migrate(url)

    execute(url, "DELETE FROM nodes")
    assert databases.migrate(url)
    assert execute(url, "SELECT * FROM tocsin_version") == [(HEAD, PREVIOUS_FORMAT, None)]
    with pytest.raises((sqlite3.Error, psycopg.Error), match="a newer Tocsin has upgraded it"):
        execute(url, registration(5))


@ON_BOTH
def test_the_next_versions_additions_are_accepted_until_it_raises_the_format(
    kind, tmp_path, capsys
):
    url = restored(kind, LATEST, tmp_path)
    databases.migrate(url)
    execute(url, "CREATE TABLE added (id integer)")
    execute(url, "ALTER TABLE jobs ADD COLUMN added integer")
    newer = f"version_num = '9999', format = {FORMAT}"
    execute(url, f"UPDATE tocsin_version SET {newer}")
    assert (databases.migrate(url), databases.check_database(url)) == (False, [])
    databases.check_schema(url)
    # A copy would lack the additions.
    assert run(["database", "copy", url, f"sqlite:///{tmp_path}/copy.db"]) == 1
    assert "a newer Tocsin has added" in " ".join(capsys.readouterr().err.split())

    execute(url, f"UPDATE tocsin_version SET format = {FORMAT + 1}")
    for attempt in (databases.migrate, databases.check_schema):
        with pytest.raises(SchemaMismatch, match=f"has format {FORMAT + 1}, which this program"):
            attempt(url)


@ON_BOTH
def test_a_version_can_be_skipped_only_once_its_nodes_have_stopped(kind, tmp_path):
    url = restored(kind, "0030", tmp_path)
    execute(url, registration(4))
    with pytest.raises(SchemaMismatch, match=r"too old to run beside this version: old \(0.x\)"):
        databases.migrate(url)
    assert execute(url, "SELECT * FROM tocsin_version") == [("0030",)]

    execute(url, "UPDATE nodes SET lease_until = 1")
    assert databases.migrate(url)
    copy = f"sqlite:///{tmp_path}/copy.db"
    assert run(["database", "copy", url, copy]) == 0
    assert execute(copy, "SELECT format FROM tocsin_version") == [(PREVIOUS_FORMAT,)]


@pytest.mark.slow
@pytest.mark.needs("postgres")
@pytest.mark.parametrize("release", ["0016", "0030"], ids=["daily partitions", "one partition"])
def test_runs_are_written_while_an_index_is_built_and_a_broken_build_is_redone(release, tmp_path):
    url = restored("postgres", release, tmp_path)
    with ThreadPoolExecutor() as threads, psycopg.connect(url) as slow:

        def write_slowly(finding):
            if finding.code == "indexing":  # The build waits for this transaction.
                slow.execute("LOCK executions IN ROW EXCLUSIVE MODE")

        migration = threads.submit(databases.migrate, url, write_slowly)
        ((builder,),) = wait_until(lambda: sql(url, WAITING), "the build has begun")
        sql(url, "SET lock_timeout = 1; UPDATE executions SET state = state")
        sql(url, f"SELECT pg_terminate_backend({builder})")
        assert isinstance(migration.exception(WAIT_TIMEOUT), StoreError)

    assert databases.migrate(url)
    parts = sql(
        url,
        "SELECT relname, indisvalid AND relispartition "
        "FROM pg_index JOIN pg_class ON oid = indexrelid "
        "WHERE relkind = 'i' AND pg_get_expr(indpred, indrelid) ~ 'original_fire_time.*retry_of'",
    )
    assert {(name.endswith("_executions_reruns"), attached) for name, attached in parts} == {
        (True, True)
    }


@pytest.mark.slow
@pytest.mark.needs("postgres")
def test_the_format_does_not_rise_past_an_old_node_that_is_registering(tmp_path):
    url = restored("postgres", LATEST, tmp_path)
    databases.migrate(url)
    sql(url, f"DELETE FROM nodes; UPDATE tocsin_version SET format = {FORMAT - 1}")

    def try_to_raise():
        with make_engine(url).connect() as conn, transaction(conn, "BEGIN"):
            return raise_format(conn, 0)

    with ThreadPoolExecutor() as threads, psycopg.connect(url) as registering:
        registering.execute(registration(FORMAT - 1))
        raising = threads.submit(try_to_raise)
        wait_until(lambda: sql(url, WAITING) or raising.done(), "it waits for the registration")
    assert not raising.result()
