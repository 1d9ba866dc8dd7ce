"""A node whose master key decrypts nothing says so, instead of running without alerts."""

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

import tocsin
from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster
from tests.support.postgres.postgres import new_database
from tests.support.processes.process import Tocsin, free_port, wait_until

OTHER_KEY = {"TOCSIN_SECRET_KEY": "cd" * 32}
LOST = {"TOCSIN_SECRET_KEY_LOST": "true"}


def assert_refuses(node, named):
    ended = node.run_to_end()
    output = " ".join(ended.output.split())
    assert ended.code == 2, output
    assert named in output
    assert "TOCSIN_SECRET_KEY_LOST=true" in output


def test_serve_creates_no_key_and_refuses_until_the_key_is_declared_lost(node, tmp_path):
    first, key = node().start(), tmp_path / "tocsin.db.key"
    first.client.put("/api/v1/secrets/A", json={"value": "a secret"}).raise_for_status()
    first.terminate()
    key.unlink()
    assert_refuses(node(), f"{key} is missing")
    assert not key.exists()
    assert_refuses(node(env=OTHER_KEY), "TOCSIN_SECRET_KEY decrypts none")

    going_on = node(env=LOST).start()
    assert '"master_key"' in going_on.client.post("/api/v1/doctor", json={}).text
    going_on.client.put("/api/v1/secrets/A", json={"value": "a secret"}).raise_for_status()
    going_on.terminate()
    node().start()


@pytest.mark.exhaustive
def test_several_processes_refuse_too(node, tmp_path):
    node(options=("--processes", "3")).start().terminate()
    (key := tmp_path / "tocsin.db.key").unlink()
    ended = node(options=("--processes", "3")).run_to_end()
    assert (ended.code != 0, key.exists()) == (True, False)
    assert "TOCSIN_SECRET_KEY_LOST=true" in " ".join(ended.output.split())


@pytest.mark.exhaustive
@pytest.mark.needs("postgres")
def test_a_node_on_postgresql_refuses_without_the_key_of_the_others(node):
    options = ("--database", new_database())
    node(env=OTHER_KEY, options=options).start()
    assert_refuses(node(options=options), "TOCSIN_SECRET_KEY is missing")


@pytest.mark.exhaustive
async def test_an_embedded_node_starts_and_reports_the_problem(tmp_path):
    database = f"sqlite:///{tmp_path}/app.db"
    async with tocsin.Node(database=database):
        pass
    (tmp_path / "app.db.key").unlink()
    async with tocsin.Node(database=database) as embedded, asyncio.timeout(60):
        while "master_key_missing" not in str(await embedded.client.request("GET", "/alerting")):
            await asyncio.sleep(0.5)


class TestReplicated:
    pytestmark = [*ON_REPLICAS, pytest.mark.exhaustive]  # noqa: RUF012

    def test_a_follower_fetches_its_key_again(self, tmp_path):
        with replicated_cluster(tmp_path, {}) as cluster:
            follower = cluster.followers()[0]
            follower.terminate()
            key = Path(f"{follower.database}.key")
            text = key.read_text()
            key.unlink()
            follower.start()
            wait_until(key.exists, "the key is back")
            assert key.read_text() == text

    def test_a_founder_creates_no_key_for_its_data(self, tmp_path):
        with closing(Tocsin(tmp_path).start()) as single:
            single.terminate()
        (key := tmp_path / "tocsin.db.key").unlink()
        options = ("--node-name", "n1", "--cluster", f"n1=127.0.0.1:{free_port()}")
        with closing(Tocsin(tmp_path, options=options)) as node:
            assert_refuses(node, f"{key} is missing")
        assert not key.exists()
