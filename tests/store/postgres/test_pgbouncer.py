"""A node behind a real PgBouncer, in each mode that the manual allows."""

import subprocess
from contextlib import closing

import pytest

from tests.store.postgres.roles import as_new_role, sql
from tests.support.postgres.pgbouncer import PgBouncer
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import Tocsin, clean_environment, run_tocsin, wait_until
from tocsin.domain.errors import StoreError
from tocsin.node.doctor.database import check_database
from tocsin.node.settings import Settings
from tocsin.store.postgres import migrate
from tocsin.store.postgres.database import PostgresDatabase
from tocsin.store.postgres.statements import raw_connection

pytestmark = [pytest.mark.needs("postgres", "pgbouncer"), pytest.mark.slow]


def through(pooler, url):
    return url.replace(f":{shared_server().port}/", f":{pooler.port}/")


@pytest.mark.parametrize(
    ("mode", "prepare"),
    [
        ("transaction", ""),
        pytest.param("transaction", "false", marks=pytest.mark.exhaustive),
        pytest.param("session", "true", marks=pytest.mark.exhaustive),
    ],
)
def test_node_migrates_fires_and_passes_doctor(tmp_path, mode, prepare):
    server = shared_server()
    with PgBouncer(server.port, mode) as pooler:
        options = ("--database", through(pooler, server.create()))
        env = {"TOCSIN_DATABASE_PREPARE": prepare}
        with closing(Tocsin(tmp_path, env=env, options=options)) as node:
            node.start().create([{"schedule": {"every": "1s"}, "target": {"log": "tick"}}] * 10)
            wait_until(lambda: node.get("/stats")["executions"]["succeeded"] >= 20, "20 runs")
            checks = {check["name"]: check for check in node.post("/doctor", expect=200)["checks"]}
            assert checks["database"]["status"] == "ok", checks
            assert node.terminate() == 0
    assert "prepared statement" not in node.log()
    assert [event for event in node.events() if event["level"] == "error"] == []


def prepares(conn):
    driver = raw_connection(conn)
    driver.execute("SELECT 'marker'", prepare=True)
    query = "SELECT 1 FROM pg_prepared_statements WHERE statement = 'SELECT ''marker'''"
    return driver.execute(query, prepare=False).fetchone() is not None


@pytest.mark.parametrize(
    ("setting", "is_pooled", "expected"),
    [("", False, True), ("", True, False), ("true", True, True), ("false", False, False)],
)
async def test_only_direct_connections_prepare_unless_the_setting_decides(
    url, monkeypatch, setting, is_pooled, expected
):
    monkeypatch.setenv("TOCSIN_DATABASE_PREPARE", setting)
    with PgBouncer(shared_server().port, "session") as pooler:
        database = PostgresDatabase(
            through(pooler, url) if is_pooled else url, prepare=Settings().database_prepare
        )
        await database.open()
        try:
            assert await database.read(prepares) is expected
        finally:
            await database.close()


async def test_a_statement_that_the_pooler_mixes_up_names_the_setting(url):
    with PgBouncer(shared_server().port, "transaction") as pooler:
        # Both get the pooler's only session, and give their first statement the same name.
        first, second = (PostgresDatabase(through(pooler, url), prepare=True) for _ in range(2))
        await first.open()
        await second.open()
        try:
            await first.read(prepares)
            with pytest.raises(StoreError, match=r"already exists.*TOCSIN_DATABASE_PREPARE=false"):
                await second.read(prepares)
        finally:
            await first.close()
            await second.close()


def test_the_search_path_of_a_role_reaches_its_schema_through_the_pooler():
    url = shared_server().create()
    sql(url, "CREATE TABLE jobs (id int)")
    own = as_new_role(
        url, "CREATE SCHEMA tocsin AUTHORIZATION {role}; ALTER ROLE {role} SET search_path = tocsin"
    )
    role = own.removeprefix("postgresql://").partition("@")[0]
    with PgBouncer(shared_server().port, "transaction", user=role) as pooler:
        assert migrate(through(pooler, own))
    assert sql(url, "SELECT count(*) FROM tocsin.jobs") == [(0,)]


@pytest.mark.parametrize(
    "words",
    [("database", "hold"), ("migrate",), ("doctor",), ("serve",), ("database", "copy")],
    ids=" ".join,
)
def test_after_a_restore_through_the_pooler_each_command_names_the_cause(url, tmp_path, words):
    server, dump = shared_server(), tmp_path / "tocsin.dump"
    subprocess.run([server.binaries / "pg_dump", "--format=custom", "-f", dump, url], check=True)
    with PgBouncer(server.port, "transaction") as pooler:
        pooled = through(pooler, server.create())
        subprocess.run([server.binaries / "pg_restore", "-d", pooled, dump], check=True)
        options = (pooled, "sqlite:///copy.db") if "copy" in words else ("--database", pooled)
        ran = run_tocsin(*words, *options, env=clean_environment(), cwd=tmp_path)
    said = " ".join(ran.stdout.split())
    assert ran.returncode != 0
    assert said.count("restart the pooler") == 1, said
    for wrong in ("no tables", "not created", "CREATE SCHEMA", "tocsin migrate"):
        assert wrong not in said


def test_a_second_installation_may_have_its_own_schema(url):
    sql(url, "CREATE SCHEMA second")
    second = f"{url}?options=-csearch_path%3Dsecond"
    before = check_database(second)
    assert (before.status, before.findings) == ("skipped", [])
    assert "has tables of Tocsin only in the schema public" in before.detail
    assert migrate(second)


def test_the_copy_from_sqlite_names_the_settings_that_postgresql_refuses(tmp_path):
    env, url = clean_environment(), shared_server().create()
    assert run_tocsin("migrate", env=env, cwd=tmp_path).returncode == 0
    said = run_tocsin("database", "copy", "sqlite:///tocsin.db", url, env=env, cwd=tmp_path).stdout
    refused = {
        "backup_dir": "backups",
        "cluster": "a=10.0.0.1:7400",
        "etcd": "http://10.0.0.1:2379",
    }
    for name, value in refused.items():
        assert f"TOCSIN_{name.upper()}" in said
        with pytest.raises(ValueError, match="PostgreSQL"):
            Settings(database=url, **{name: value})
