"""The schema of a SQLite file: its history, its end, and what does not fit."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from alembic.config import Config
from alembic.script import ScriptDirectory

from tests.support.build import NO_LIMITS, NOW, at, claim_request, job, new_job, node
from tests.support.store.migration_race import race_migrations
from tests.support.store.migrations import upgrade_to
from tests.support.store.one_connection import Within, with_claim_schema
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import SchemaMismatch
from tocsin.domain.formats import FORMAT
from tocsin.domain.jobs.model import JobStatus
from tocsin.store import migrations
from tocsin.store.port import NewJob
from tocsin.store.sqlite import SqliteStore, check_schema, migrate
from tocsin.store.sqlite.engine import connect, transaction
from tocsin.store.sqlite.statements import SqliteStatements


def schema(path: Path) -> dict[str, str | None]:
    """The definition of each table and index by name, whatever its spaces are."""
    conn = sqlite3.connect(path)
    rows = conn.execute(
        "SELECT type || ' ' || name, sql FROM sqlite_master "
        "WHERE tbl_name <> 'tocsin_version' ORDER BY 1"
    ).fetchall()
    conn.close()
    return {name: sql and " ".join(sql.split()) for name, sql in rows}


def dump(path: Path) -> set[str]:
    """The statements that recreate all tables, indexes and rows, with normalized spaces."""
    with closing(sqlite3.connect(path)) as conn:
        return {" ".join(statement.split()) for statement in conn.iterdump()}


def set_format(path: Path, number: int) -> None:
    with closing(sqlite3.connect(path)) as conn, conn:
        conn.execute("UPDATE tocsin_version SET format = ?", (number,))


def test_the_migrated_schema_is_that_of_the_tables(tmp_path: Path) -> None:
    migrated, made = tmp_path / "migrated.db", tmp_path / "made.db"
    upgrade_to("head", migrated)
    set_format(migrated, FORMAT)
    migrate(str(made))
    assert dump(migrated) == dump(made)
    assert len(schema(made)) > 20


def test_the_list_of_revisions_is_that_of_the_files() -> None:
    config = Config()
    config.set_main_option("script_location", str(Path(migrations.__file__).parent))
    scripts = ScriptDirectory.from_config(config)
    newest_first = [script.revision for script in scripts.walk_revisions()]
    assert tuple(reversed(newest_first)) == migrations.REVISIONS
    assert scripts.get_heads() == [migrations.HEAD]


def test_a_second_migration_changes_nothing(tmp_path: Path) -> None:
    path = tmp_path / "tocsin.db"
    assert migrate(str(path))
    before = schema(path)
    assert not migrate(str(path))
    assert schema(path) == before
    check_schema(str(path))


def test_a_path_with_special_characters_is_taken_as_it_is(tmp_path: Path) -> None:
    path = tmp_path / "100%? #ü.db"
    migrate(str(path))
    check_schema(str(path))
    assert path.exists()


def test_a_relative_path_is_relative_to_the_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    migrate("tocsin.db")
    assert (tmp_path / "tocsin.db").exists()


async def test_a_file_without_tables_is_not_opened(tmp_path: Path) -> None:
    path = tmp_path / "tocsin.db"
    sqlite3.connect(path).execute("CREATE TABLE other (x)").connection.close()
    with pytest.raises(SchemaMismatch, match=r"tocsin\.db has no tables yet; run: tocsin migrate"):
        await SqliteStore(path).open()
    with pytest.raises(SchemaMismatch, match="no tables yet"):
        check_schema(str(path))


async def test_a_file_of_a_newer_program_is_left_alone(tmp_path: Path) -> None:
    path = tmp_path / "tocsin.db"
    migrate(str(path))
    set_format(path, FORMAT + 1)
    for attempt in (migrate, check_schema):
        with pytest.raises(SchemaMismatch, match="a newer Tocsin has written it"):
            attempt(str(path))
    with pytest.raises(SchemaMismatch, match="a newer Tocsin has written it"):
        await SqliteStore(path).open()


async def test_a_file_of_an_older_program_requires_a_migration(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "tocsin.db"
    migrate(str(path))
    head = migrations.HEAD
    monkeypatch.setattr(migrations, "REVISIONS", (*migrations.REVISIONS, "9999"))
    monkeypatch.setattr(migrations, "HEAD", "9999")
    with pytest.raises(SchemaMismatch, match=f"is at schema {head}, this program needs 9999"):
        await SqliteStore(path).open()


@pytest.mark.slow
def test_processes_that_start_at_once_migrate_once(tmp_path: Path) -> None:
    path = str(tmp_path / "tocsin.db")
    assert race_migrations("sqlite", path, 4) == [False, False, False, True]
    check_schema(path)


async def test_a_migration_keeps_the_stored_data(tmp_path: Path) -> None:
    """Of before 0005: claims by another index, completed jobs with that in their row."""
    path, fresh = tmp_path / "tocsin.db", tmp_path / "fresh.db"
    migrate(str(fresh))
    upgrade_to("0004", path)
    running, once, done = job("running"), job("once", schedule=at(NOW)), job("done")
    conn = connect(str(path), "rw")
    with transaction(conn, "BEGIN IMMEDIATE"):
        stored = replace(done, status=JobStatus.COMPLETED, version=2)
        new = [new_job(running), new_job(once), NewJob(job=stored, timer=None)]
        with with_claim_schema(conn):  # Today's code looks for an unfinished batch.
            Within(conn, SqliteStatements()).create_jobs(new, limits=NO_LIMITS)
        Within(conn, SqliteStatements()).register(node())
        with with_claim_schema(conn):
            Within(conn, SqliteStatements()).claim(claim_request(NOW), plan_fires)
    conn.close()
    assert migrate(str(path))
    assert schema(path) == schema(fresh)
    store = SqliteStore(path)
    await store.open()
    claimed = {one.job.name for one in await store.owned_claims("inc-a")}
    found = await store.get_jobs([running.id, once.id, done.id])
    await store.close()
    assert claimed == {"running", "once"}
    assert found == {
        running.id: running,
        once.id: replace(once, status=JobStatus.COMPLETED),
        done.id: stored,
    }
    assert found[done.id].version == 2
