"""A migration behind another session's locks."""

import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.integration.released.databases import restored
from tests.integration.released.releases import LAST_WITH_ALEMBIC_TABLE, MASTER_KEY
from tests.store.postgres.roles import GRANTS, as_new_role, sql
from tests.store.postgres.waiting import QUEUED
from tests.support.processes.process import (
    WAIT_TIMEOUT,
    Tocsin,
    clean_environment,
    tocsin_command,
    wait_until,
)
from tocsin.node import databases
from tocsin.store.migrations import HEAD
from tocsin.store.postgres import blockers

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]


@pytest.fixture
def old_url(tmp_path):
    return restored("postgres", LAST_WITH_ALEMBIC_TABLE, tmp_path)


@pytest.fixture
def reader(old_url):
    with psycopg.connect(old_url, application_name="report") as conn:
        conn.execute("SELECT * FROM jobs")
        yield conn


@pytest.fixture(autouse=True)
def _short_transactions_block(monkeypatch):
    monkeypatch.setattr(blockers, "LONG_TRANSACTION", 0.01)


def test_a_migration_names_its_blocker_and_waits_without_locks(old_url, reader):
    found = []
    with ThreadPoolExecutor() as threads:
        migration = threads.submit(databases.migrate, old_url, found.append)
        try:
            wait_until(lambda: found, "the blocker is reported")
            sql(old_url, "SET lock_timeout = 1; UPDATE jobs SET size = size; DELETE FROM audit")
            assert not migration.done()
        finally:
            reader.rollback()
        assert migration.result(WAIT_TIMEOUT)
    assert f"session {reader.info.backend_pid} (report, user postgres" in found[0].problem
    assert found[0].problem.endswith("holds locks on jobs")
    databases.check_schema(old_url)


def test_a_migration_does_not_hold_the_audit_log_while_it_waits_for_jobs(old_url, reader):
    """A request changes a job and then adds an audit entry, so on a busy node it never got both."""
    found = []
    with ThreadPoolExecutor() as threads:
        migration = threads.submit(databases.migrate, old_url, found.append)
        try:
            wait_until(lambda: found, "the blocker is reported")
            assert sql(old_url, "SELECT 1 FROM pg_indexes WHERE indexname = 'audit_subject_id'")
            # An older node could still start.
            assert sql(old_url, "SELECT version_num FROM alembic_version") == [
                (LAST_WITH_ALEMBIC_TABLE,)
            ]
        finally:
            reader.rollback()
        assert migration.result(WAIT_TIMEOUT)
    assert sql(old_url, "SELECT version_num FROM tocsin_version") == [(HEAD,)]


def test_blockers_of_other_roles_are_listed(url):
    limited = as_new_role(url, GRANTS)
    assert databases.list_blockers(limited) == []
    with psycopg.connect(url) as conn:
        conn.execute("SELECT * FROM executions")
        (blocker,) = databases.list_blockers(limited)
        assert blocker.problem.endswith("holds locks on executions")
        assert blocker.remedy.endswith(f"pg_terminate_backend({conn.info.backend_pid})")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("reader")
def test_a_killed_migration_leaves_the_lock_queue(old_url):
    command = [*tocsin_command(), "migrate", "--database", old_url]
    with subprocess.Popen(command, env=clean_environment()) as process:
        try:
            wait_until(lambda: sql(old_url, QUEUED), "it waits for a lock", poll=0.01)
        finally:
            process.kill()
    wait_until(lambda: not sql(old_url, QUEUED), "the queue is empty")


@pytest.mark.exhaustive
def test_a_starting_node_logs_its_blocker_and_can_be_interrupted(old_url, reader, tmp_path):
    node = Tocsin(tmp_path, options=("--database", old_url), env={"TOCSIN_SECRET_KEY": MASTER_KEY})
    try:
        node.start(ready=False)
        wait_until(lambda: list(node.events("database.blocker")), "the blocker is logged")
        node.send(signal.SIGINT)
        assert node.wait() == 128 + signal.SIGINT
        reader.rollback()
        node.start()
    finally:
        node.close()
