"""The primary hangs while its host still answers TCP, and its replica is promoted."""

import time
from contextlib import ExitStack

import pytest

from tests.chaos.installations import single_node
from tests.support.postgres.pgbouncer import PgBouncer
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import now_ms, wait_until

pytestmark = [pytest.mark.needs("postgres", "pgbouncer", "linux"), pytest.mark.exhaustive]


@pytest.mark.parametrize("pool_mode", [None, "session", "transaction"])
def test_a_node_moves_to_the_replica_and_reports_what_it_refused(tmp_path, pool_mode):
    with ExitStack() as stack:
        primary = PostgresServer().start()
        stack.callback(primary.remove)
        replica = PostgresServer(standby_of=primary.port).start()
        stack.callback(replica.remove)
        hosts = f"127.0.0.1:{primary.port},127.0.0.1:{replica.port}"
        url = f"postgresql://postgres@{hosts}/postgres?target_session_attrs=read-write"
        if pool_mode:
            pooler = stack.enter_context(PgBouncer(primary.port, pool_mode))
            url = primary.url(port=pooler.port)
        env = {"TOCSIN_DATABASE_PREPARE": "true"} if pool_mode == "session" else {}
        node = stack.enter_context(single_node(tmp_path, env, url))
        node.post("/jobs", {"name": "tick", "schedule": {"every": "1s"}, "target": {"log": "x"}})
        hook = node.post("/jobs/tick/hook")["url"]

        def has_run_after(instant):
            query = f"SELECT 1 FROM executions WHERE state = 'succeeded' AND fire_time > {instant}"
            return replica.execute(query)

        created = now_ms()
        wait_until(lambda: has_run_after(created), "the replica has a run", poll=0.2)
        primary.freeze()
        frozen = now_ms()
        assert node.client.post(hook).status_code == 503
        replica.execute("SELECT pg_promote()")
        if pool_mode:
            pooler.switch_to(replica.port)
        wait_until(lambda: has_run_after(frozen), "a job runs again", poll=0.2)
        print(f"jobs ran again {time.time() - frozen / 1_000:.1f} s after the freeze")

        assert list(node.events("store.connections_dropped"))
        (problem,) = wait_until(lambda: node.get("/alerting")["problems"], "an incident", poll=0.5)
        assert "refused 1 delivery" in problem["cause"]
        assert node.client.post(hook).status_code == 202
