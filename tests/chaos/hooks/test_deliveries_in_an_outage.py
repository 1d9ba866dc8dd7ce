"""Deliveries to a trigger URL while PostgreSQL is stopped, or a SQLite file is locked."""

import sqlite3
from contextlib import closing

import httpx
import pytest

from tests.chaos.installations import single_node
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.exhaustive


def add_hook(node):
    node.post("/jobs", {"name": "deploy", "target": {"log": "x"}})
    return node.post("/jobs/deploy/hook")["url"]


def wait_for_incident(node, words):
    wait_until(lambda: words in str(node.get("/incidents")), f"an incident says {words}", poll=0.5)


def test_a_delivery_to_a_locked_file_is_reported(tmp_path):
    with single_node(tmp_path, {}) as node:
        url = add_hook(node)
        with closing(sqlite3.connect(node.database)) as other_program:
            other_program.execute("BEGIN IMMEDIATE")
            assert node.client.post(url).status_code == 503
        wait_for_incident(node, "refused 1 delivery at")


@pytest.mark.needs("postgres")
def test_a_sender_that_gives_up_waiting_is_counted_too(tmp_path, request):
    server = PostgresServer().start()
    request.addfinalizer(server.remove)
    with single_node(tmp_path, {}, server.url()) as node:
        url = add_hook(node)
        server.stop()
        assert node.client.post(url).status_code == 503
        with pytest.raises(httpx.ReadTimeout):
            node.client.post(url, json={}, timeout=2)
        server.start()
        wait_for_incident(node, "refused 2 deliveries from")
        assert node.get("/executions")["items"] == []
