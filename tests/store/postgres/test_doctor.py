"""The trial write and the search for old snapshots, on a server that no other test uses."""

import psycopg
import pytest

from tests.store.postgres.roles import GRANTS, as_new_role, sql
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import wait_until
from tocsin.node import databases
from tocsin.node.databases import check_snapshots
from tocsin.node.doctor.database import check_database
from tocsin.store.postgres import schema, snapshots

pytestmark = pytest.mark.needs("postgres")

SNAPSHOT = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1"


@pytest.fixture(scope="module")
def server():
    settings = {
        "max_prepared_transactions": "1",
        "synchronous_commit": "local",
        "autovacuum": "off",
    }
    started = PostgresServer(settings=settings).start()
    databases.migrate(started.url("template1"))
    yield started
    started.remove()


@pytest.fixture
def url(server, monkeypatch):
    monkeypatch.setattr(snapshots, "OLD_TRANSACTIONS", 3)
    return server.create()


def pass_transactions(url):
    for _ in range(snapshots.OLD_TRANSACTIONS):
        sql(url, "SELECT txid_current()")


@pytest.mark.slow
def test_read_only_database_is_reported(url):
    assert check_database(url).status == "ok"
    assert sql(url, "SELECT * FROM facts") == []
    (finding,) = check_database(f"{url}?options=-cdefault_transaction_read_only%3Don").findings
    assert finding.code == "unwritable"
    assert "name the primary" in finding.remedy


@pytest.mark.exhaustive
def test_commit_that_waits_for_a_missing_standby_is_reported(server, url, monkeypatch):
    monkeypatch.setattr(schema, "WRITE_TIMEOUT", 1.0)
    server.execute("ALTER SYSTEM SET synchronous_standby_names = 'gone'")
    try:
        server.execute("SELECT pg_reload_conf()")
        (finding,) = wait_until(lambda: check_database(url).findings, "a finding", timeout=20)
    finally:
        server.execute("ALTER SYSTEM RESET ALL")
        server.stop()
        server.start()
    assert "synchronous_standby_names" in finding.remedy


@pytest.mark.slow
def test_oldest_snapshot_is_named_and_needs_attention_once_it_is_old(url, monkeypatch):
    with psycopg.connect(url, autocommit=True, application_name="report") as report:
        report.execute(SNAPSHOT)
        pass_transactions(url)
        session, young = f"session {report.info.backend_pid} (report", check_snapshots(url)
        assert young.status == "ok"
        assert session in young.detail
        monkeypatch.setattr(snapshots, "OLD_SECONDS", 0)
        (finding,) = check_snapshots(url).findings
        assert session in finding.problem
        report.execute("ROLLBACK")
        assert check_snapshots(url).status == "ok"


@pytest.mark.parametrize(
    ("elsewhere", "statement", "is_reported"),
    [
        (False, SNAPSHOT, True),
        (True, SNAPSHOT, False),
        (True, "BEGIN; SELECT txid_current()", True),
    ],
)
def test_session_of_another_role_is_reported_if_it_holds_back_vacuum(
    server, url, elsewhere, statement, is_reported
):
    limited = as_new_role(url, GRANTS)
    with psycopg.connect(server.url() if elsewhere else url, autocommit=True) as other:
        other.execute(statement)
        assert check_snapshots(limited).status == "ok"
        pass_transactions(url)
        findings = check_snapshots(limited).findings
        assert (f"pg_terminate_backend({other.info.backend_pid})" in str(findings)) is is_reported


@pytest.mark.slow
def test_prepared_transaction_is_reported_with_a_remedy_that_works(url, monkeypatch):
    monkeypatch.setattr(snapshots, "OLD_SECONDS", 0)
    sql(url, "BEGIN; PREPARE TRANSACTION 'order-7'")
    (finding,) = check_snapshots(url).findings
    sql(url, finding.remedy.partition(" run ")[2])
    assert check_snapshots(url).status == "ok"


@pytest.mark.exhaustive
def test_slot_of_a_lost_standby_is_reported_with_a_remedy_that_works(server, url):
    server.execute("SELECT pg_create_physical_replication_slot('spare')")
    settings = {"primary_slot_name": "spare", "hot_standby_feedback": "on"}
    settings |= {"max_prepared_transactions": "1", "wal_receiver_status_interval": "1"}
    standby = PostgresServer(standby_of=server.port, settings=settings).start()
    try:
        wait_until(lambda: sql(url, "SELECT xmin FROM pg_replication_slots")[0][0], "feedback")
    finally:
        standby.remove()
    pass_transactions(url)
    (finding,) = check_snapshots(url).findings
    sql(url, finding.remedy.partition(" run ")[2])
    assert check_snapshots(url).status == "ok"
