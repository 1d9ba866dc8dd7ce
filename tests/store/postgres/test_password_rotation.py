"""A node follows a password that changes in PostgreSQL and in ``TOCSIN_DATABASE_FILE``."""

import os
from contextlib import closing

import pytest
from structlog.testing import capture_logs

from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import Tocsin, wait_until
from tocsin.domain.errors import StoreUnavailable
from tocsin.node.processes.launch import child_command
from tocsin.node.settings import Settings
from tocsin.node.start import _child_settings
from tocsin.store.postgres import PostgresNotifications, check_database
from tocsin.store.postgres.database import make_engine

pytestmark = [pytest.mark.needs("postgres"), pytest.mark.slow]

OLD, NEW = "hunter2-old", "hunter2-new"


@pytest.fixture(scope="module")
def server():
    """A server that asks all roles but ``postgres`` for a password."""
    made = PostgresServer()
    rules = "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
    (made._data / "pg_hba.conf").write_text(rules)
    made.start().execute(f"CREATE ROLE app LOGIN; CREATE ROLE twin LOGIN PASSWORD '{NEW}'")
    made.execute("CREATE DATABASE app OWNER app")
    made.execute("CREATE DATABASE twin OWNER twin")
    yield made
    made.remove()


def url_of(server, password, *, user="app", database="app"):
    return f"postgresql://{user}:{password}@127.0.0.1:{server.port}/{database}"


@pytest.fixture
def file(server, tmp_path, monkeypatch):
    server.execute(f"ALTER ROLE app PASSWORD '{OLD}'")
    (path := tmp_path / "database-url").write_text(url_of(server, OLD))
    monkeypatch.setenv("TOCSIN_DATABASE_FILE", str(path))
    return path


def rotate(server):
    server.execute(f"ALTER ROLE app PASSWORD '{NEW}'")
    server.execute(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'app'"
    )


def identify(url):
    with make_engine(url).connect() as conn:
        return tuple(conn.exec_driver_sql("SELECT current_user, current_database()").one())


class TocsinWithoutDatabaseOption(Tocsin):
    def command(self):
        return [
            word for word in super().command() if word not in {"--database", self.database_url()}
        ]


@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.exhaustive)])
def test_a_node_runs_jobs_and_listens_again_after_a_rotation(server, file, tmp_path, processes):
    env = {"TOCSIN_DATABASE_FILE": str(file), "TOCSIN_PROCESSES": str(processes)}
    listeners = "SELECT 1 FROM pg_stat_activity WHERE query ~ '^(LISTEN|SHOW transaction_read)'"
    with closing(TocsinWithoutDatabaseOption(tmp_path, env=env)) as node:
        node.start().create([{"schedule": {"every": "1s"}, "target": {"log": "tick"}}])
        file.write_text("")
        rotate(server)
        wait_until(lambda: "is empty" in node.log(), "the node reports the empty file")
        file.write_text(url_of(server, NEW))

        def count_runs():
            return node.get("/stats")["executions"]["succeeded"]

        before = count_runs()
        wait_until(lambda: count_runs() > before, "a job runs")
        wait_until(lambda: len(server.execute(listeners)) == processes, "each process listens")
        checks = {check["name"]: check for check in node.post("/doctor", expect=200)["checks"]}
        assert checks["database"]["status"] == "ok", checks
        assert node.terminate() == 0
    assert "hunter2" not in node.log()


async def test_notifications_read_the_file_by_themselves(server, file):
    notifications = PostgresNotifications(Settings().database)
    file.write_text(url_of(server, NEW))
    rotate(server)
    await notifications.send(b"hello")
    await notifications.stop()


@pytest.mark.parametrize(
    "content",
    [
        None,
        "",
        "postgre",
        "postgresql://app:hunter2-n",
        "postgresql://app:hunter2%4@db/app",
        "postgresql://app:hunter2%ff@db/app",
        "postgresql://app@db/app?password=hunter2-n",
        "sqlite:///hunter2.db",
    ],
)
def test_an_unusable_file_is_an_outage_that_ends_when_it_is_complete(server, file, content):
    url = Settings().database
    rotate(server)
    file.unlink()
    if content is not None:
        file.write_text(content)
    with pytest.raises(StoreUnavailable, match="password authentication failed") as caught:
        check_database(url)
    assert "hunter2" not in str(caught.value)
    file.write_text(url_of(server, NEW))
    assert identify(url) == ("app", "app")
    file.unlink()
    assert identify(url) == ("app", "app")


def test_a_pipe_is_not_read_again_because_that_could_block(server, file):
    url = Settings().database
    rotate(server)
    file.unlink()
    os.mkfifo(file)
    with pytest.raises(StoreUnavailable, match="password authentication failed"):
        check_database(url)


def test_only_the_credentials_are_taken_from_a_file_that_names_another_database(server, file):
    url = Settings().database
    rotate(server)
    file.write_text(url_of(server, NEW, user="twin", database="twin"))
    with capture_logs() as logs:
        assert identify(url) == ("twin", "app")
    assert [entry["ignored"] for entry in logs if entry["log_level"] == "warning"] == [["dbname"]]
    assert "hunter2" not in str(logs)


def test_the_user_stays_if_it_selects_the_database(server, file):
    file.write_text(url_of(server, OLD, database=""))
    url = Settings().database
    rotate(server)
    file.write_text(url_of(server, NEW, user="twin", database=""))
    assert identify(url) == ("app", "app")


def test_a_url_from_an_option_takes_nothing_from_the_file(server, file):
    url = Settings(database=url_of(server, OLD)).database
    rotate(server)
    file.write_text(url_of(server, NEW))
    with pytest.raises(StoreUnavailable, match="password authentication failed"):
        check_database(url)


def test_a_restarted_child_gets_the_database_of_its_siblings_and_the_new_password(
    server, file, monkeypatch
):
    parent = Settings()
    rotate(server)
    file.write_text(url_of(server, NEW, database="twin"))
    _, environment = child_command(_child_settings(parent, 1))
    monkeypatch.setattr(os, "environ", environment)
    assert identify(Settings().database) == ("app", "app")
