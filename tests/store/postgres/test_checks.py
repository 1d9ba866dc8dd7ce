"""Databases that differ from ours: encodings, other roles, other applications and other schemas."""

import asyncio
import json
import os
from dataclasses import replace

import pytest

from tests.integration.released.databases import restored
from tests.integration.released.releases import LAST_WITH_ALEMBIC_TABLE
from tests.store.postgres.partitions import daily_partition
from tests.store.postgres.roles import GRANTS, _numbers, as_new_role, sql
from tests.support.build import NO_LIMITS, NOW, at, claim_request, fail, job, new_job, node
from tests.support.engine.engine_lab import INCARNATION, Bench
from tests.support.postgres.postgres import shared_server
from tests.support.processes.process import WAIT_TIMEOUT
from tocsin.cli.main import run
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.errors import SchemaMismatch
from tocsin.domain.instant import DAY
from tocsin.node import databases
from tocsin.store import migrations
from tocsin.store.postgres import PostgresNotifications, PostgresStore, schema

pytestmark = pytest.mark.needs("postgres")

TABLES = "SELECT schemaname || '.' || tablename FROM pg_tables WHERE schemaname !~ '^pg_|^info'"
OTHER_APPLICATION = """
    CREATE TABLE alembic_version (version_num varchar(32) PRIMARY KEY);
    INSERT INTO alembic_version VALUES ('0012')"""


def encoded(encoding):
    name = f"encoded{os.getpid()}_{next(_numbers)}"
    shared_server().execute(
        f"CREATE DATABASE {name} TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'"
    )
    return shared_server().url(name)


def warnings(url):
    """Start on a database, and return the warnings, which the on-demand check must repeat."""
    found = []
    databases.migrate(url, found.append)
    assert found == databases.check_database(url)
    return found


def with_table(name):
    url = shared_server().create()
    sql(url, f"CREATE TABLE {name} (id int)")
    return url


@pytest.mark.slow
@pytest.mark.parametrize(
    ("make", "words"),
    [
        (lambda: encoded("LATIN1"), "encoding LATIN1.*CREATE DATABASE .* ENCODING 'UTF8'"),
        (lambda: encoded("SQL_ASCII"), "encoding SQL_ASCII"),
        (lambda: with_table("sessions"), "needs: sessions; .*CREATE SCHEMA"),
        (lambda: with_table("jobs_name"), "needs: jobs_name"),
        (lambda: f"{with_table('x')}?options=-csearch_path%3Dnone", "no schema of the search path"),
        (
            lambda: as_new_role(with_table("x"), "REVOKE CREATE ON SCHEMA public FROM PUBLIC"),
            "may not create tables.*GRANT CREATE ON SCHEMA public",
        ),
    ],
)
def test_an_unsuitable_new_database_is_refused_and_unchanged(make, words):
    url = make()
    before = sql(url, TABLES)
    with pytest.raises(SchemaMismatch, match=words) as caught:
        databases.migrate(url)
    assert [str(finding) for finding in databases.check_database(url)] == [str(caught.value)]
    assert sql(url, TABLES) == before


def test_an_unsuitable_database_is_no_target_of_a_copy(url, capsys):
    assert run(["database", "copy", url, encoded("LATIN1")]) == 1
    assert "LATIN1" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("in_own_schema", [False, pytest.param(True, marks=pytest.mark.exhaustive)])
def test_another_applications_revision_is_neither_read_nor_changed(in_own_schema):
    url = shared_server().create()
    sql(url, OTHER_APPLICATION)
    if in_own_schema:
        sql(url, "CREATE SCHEMA tocsin; CREATE TABLE jobs (id int)")
        url += "?options=-csearch_path%3Dtocsin,public"
    assert warnings(url) == warnings(url) == []
    assert sql(url, "SELECT * FROM alembic_version") == [("0012",)]
    assert sql(url, "SELECT version_num FROM tocsin_version") == [(migrations.HEAD,)]


def test_a_replaced_table_is_reported(url):
    assert warnings(url) == []
    sql(url, "DROP TABLE sessions; CREATE TABLE sessions (id int)")
    (finding,) = warnings(url)
    assert (finding.code, finding.problem.endswith(": sessions")) == ("foreign_tables", True)


async def record_failures(store, errors):
    """Store a failed run for each error, in one batch of the recorder; return the stored errors."""
    bench = Bench()
    bench.begin()
    await store.register(node(INCARNATION))
    jobs = [new_job(job(f"job-{number}", schedule=at(NOW))) for number in range(len(errors))]
    await store.create_jobs(jobs, limits=NO_LIMITS)
    claims = (await store.claim(claim_request(NOW), plan_fires)).claims
    recorder = bench.make_recorder(store)
    stored = {}
    for claim, error in zip(claims, errors, strict=True):
        result = fail(claim, NOW)
        bench.queue.put(replace(result, attempts=(replace(result.attempts[-1], error=error),)))
        stored[result.id] = None
    running = asyncio.create_task(recorder.run())
    await asyncio.wait_for(recorder.flush(), WAIT_TIMEOUT)
    running.cancel()
    return [(await store.get_execution(one)).attempts[-1].error for one in stored]


def installed_with(encoding, monkeypatch):
    url = encoded(encoding)
    with monkeypatch.context() as patched:
        patched.setattr(schema, "run_checks", lambda *_: [])
        databases.migrate(url)
    (finding,) = warnings(url)
    assert "tocsin database copy" in finding.remedy
    return url


@pytest.mark.slow
async def test_an_installation_in_latin_1_is_refused_and_can_be_copied(monkeypatch):
    url, copy = installed_with("LATIN1", monkeypatch), shared_server().create()
    sql(url, "INSERT INTO facts VALUES ('greeting', 'Grüße')")
    with pytest.raises(SchemaMismatch, match=r"encoding LATIN1.*tocsin database copy"):
        await PostgresStore(url).open()
    assert run(["database", "copy", url, copy]) == 0
    assert sql(copy, "SELECT value FROM facts WHERE name = 'greeting'") == [("Grüße",)]


@pytest.mark.slow
async def test_an_installation_without_an_encoding_warns_and_stores_all_results(monkeypatch):
    url = installed_with("SQL_ASCII", monkeypatch)
    store = PostgresStore(url)
    await store.open()
    try:
        errors = ["é", "✓", 'ж\\😀"', "c"]
        assert await record_failures(store, errors) == errors
        # New jobs are written as arrays, unlike results.
        described = job("described", description="".join(errors))
        await store.create_jobs([new_job(described)], limits=NO_LIMITS)
        ((spec,),) = sql(url, "SELECT spec FROM jobs WHERE name = 'described'")
        assert json.loads(spec)["description"] == "".join(errors)
    finally:
        await store.close()


@pytest.mark.slow
async def test_a_role_that_owns_nothing_warns_starts_and_deletes_history(url, store):
    day = NOW - NOW % DAY
    sql(url, daily_partition(day))
    await record_failures(store, ["expired"])
    sql(url, "UPDATE executions SET state = 'failed', finished_at = fire_time")
    limited = as_new_role(url, GRANTS)
    (finding,) = warnings(limited)
    assert (finding.code, finding.remedy[:19]) == ("ownership", "connect as postgres")
    other = PostgresStore(limited)
    await other.open()
    try:
        assert await other.delete_history(before=day + DAY, limit=10) == 1
    finally:
        await other.close()


@pytest.mark.slow
def test_a_role_that_owns_nothing_is_told_who_can_migrate(tmp_path):
    url = as_new_role(restored("postgres", LAST_WITH_ALEMBIC_TABLE, tmp_path), GRANTS)
    with pytest.raises(SchemaMismatch, match=r"a migration is due, but .* connect as postgres"):
        databases.migrate(url)


async def test_two_schemas_do_not_share_events(url):
    sql(url, "CREATE SCHEMA a; CREATE TABLE a.timers (); CREATE SCHEMA b; CREATE TABLE b.timers ()")
    heard = {name: [] for name in ("public", "a", "b")}
    ends = {name: PostgresNotifications(f"{url}?options=-csearch_path%3D{name}") for name in heard}
    for name, end in ends.items():
        await end.start(heard[name].append, missed=lambda: None)
    try:
        async with asyncio.timeout(WAIT_TIMEOUT):
            for word in ("first", "second"):  # In the second round all are listening.
                for name, end in ends.items():
                    while f"{name} {word}".encode() not in heard[name]:
                        await end.send(f"{name} {word}".encode())
                        await asyncio.sleep(0.01)
    finally:
        for end in ends.values():
            await end.stop()
    for name, messages in heard.items():
        assert {message.split()[0].decode() for message in messages} == {name}
