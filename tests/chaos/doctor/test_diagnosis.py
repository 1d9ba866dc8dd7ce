"""``doctor`` and ``status`` report what they saw of a real PostgreSQL or a replicated cluster."""

import json
import resource
from contextlib import closing

import httpx
import psycopg
import pytest

from tests.chaos.conftest import ON_REPLICAS
from tests.chaos.installations import replicated_cluster, single_node, smtp_server, text_of
from tests.support.delivery.listener import listening
from tests.support.processes.preludes import lower_constants, prelude
from tests.support.processes.process import Tocsin, clean_environment, run_tocsin, wait_until
from tests.support.processes.replicas import command


def findings(node):
    ran = command(node, "doctor", "--json")
    checks = json.loads(ran.stdout)["checks"]
    return {check["name"]: [found["problem"] for found in check["findings"]] for check in checks}


def words(ran):
    return " ".join(ran.stdout.split())


def store_detail(response):
    return next(check for check in response.json()["checks"] if check["name"] == "store")["detail"]


@pytest.mark.needs("linux")
def test_a_server_without_its_database_is_not_called_stopped(tmp_path, postgres):
    with single_node(tmp_path, {}, postgres.create()) as node:
        node.get("/stats")
        postgres.kill()
        try:
            wait_until(lambda: node.client.get("/api/v1/channel-kinds").is_error, "no key works")
            found, status = findings(node), command(node, "status")
            url = f"http://127.0.0.1:{node.port}/readyz"
            known, anonymous = node.client.get("/readyz"), httpx.get(url)
            unknown = httpx.get(url, headers={"Authorization": "Bearer tcs_other"})
        finally:
            postgres.start()
    assert list(found) == ["server"]
    assert found["server"][0].startswith("The server runs, but cannot reach its database")
    assert status.returncode == 1
    assert "The server runs, but cannot reach its database" in words(status)
    assert f":{postgres.port}/" in store_detail(known)
    assert store_detail(anonymous) == ""
    assert "cannot use its database" in store_detail(unknown)
    assert str(postgres.port) not in unknown.text


def test_no_default_file_is_examined_for_a_server_on_another_machine(tmp_path):
    env = clean_environment({"TOCSIN_SERVER": "http://tocsin.invalid", "TOCSIN_KEY": "tcs_any"})
    ran = run_tocsin("doctor", "--json", env=env, cwd=tmp_path)
    assert ran.returncode == 1
    assert [check["name"] for check in json.loads(ran.stdout)["checks"]] == ["server"]


def test_no_default_file_is_examined_behind_a_proxy_that_responds(tmp_path):
    with listening() as proxy:
        env = clean_environment(
            {"TOCSIN_SERVER": f"http://127.0.0.1:{proxy.port}", "TOCSIN_KEY": "tcs_any"}
        )
        ran = run_tocsin("doctor", "--json", env=env, cwd=tmp_path)
    assert [check["name"] for check in json.loads(ran.stdout)["checks"]] == ["server"]


def test_nodes_of_one_format_and_two_versions_are_named(tmp_path, postgres):
    url = postgres.create()
    env = {"TOCSIN_NODE_NAME": "n2", "TOCSIN_SECRET_KEY": "ab" * 32}
    (tmp_path / "n2").mkdir()
    with (
        single_node(tmp_path, {}, url) as node,
        closing(Tocsin(tmp_path / "n2", env=env, options=("--database", url))) as other,
    ):
        other.start()
        assert findings(node)["upgrade"] == []
        with psycopg.connect(url, autocommit=True) as conn:
            conn.execute("UPDATE nodes SET version = '0.1.0' WHERE name = 'n2'")
        (problem,) = findings(node)["upgrade"]
    assert "0.1.0 on n2" in problem


@pytest.mark.slow
def test_the_alert_about_a_full_postgresql_says_so_first(tmp_path, postgres):
    """Small writes, such as the lease's, find room in their pages, while new rows do not."""
    url = postgres.create()
    with (
        smtp_server() as inbox,
        single_node(tmp_path, {"TOCSIN_OUTAGE_ALERT_AFTER": "2s"}, url) as node,
    ):
        node.client.put("/api/v1/channels/ops", json=inbox.channel("ops")).raise_for_status()
        wait_until(
            lambda: any(one["count"] for one in node.events("outage.channels_loaded")), "loaded"
        )
        node.create([{"schedule": {"every": "1s"}, "target": {"log": "tick"}}])
        with psycopg.connect(url, autocommit=True) as conn:
            conn.execute(
                "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS "
                "$$ BEGIN RAISE disk_full; END $$; "
                "CREATE TRIGGER is_full BEFORE INSERT ON executions EXECUTE FUNCTION refuse()"
            )
        (alert,) = inbox.wait_for("Failed: Tocsin on n1 (disk full)")
    assert "The database is out of disk space. This node" in " ".join(text_of(alert).split())


class TestReplicated:
    pytestmark = [*ON_REPLICAS, pytest.mark.slow]  # noqa: RUF012

    def test_a_stopped_member_and_then_a_lost_majority(self, tmp_path):
        with replicated_cluster(tmp_path, {}) as cluster:
            leader, (first, second) = cluster.leader(), cluster.followers()
            assert findings(leader)["cluster"] == []
            first.terminate()
            risk = "only 2 of 3 nodes run, so one more stop halts all jobs"
            wait_until(lambda: findings(second)["cluster"] == [risk], "the warning", poll=0.5)
            assert f"{first.name} is stopped {risk}" in words(command(second, "status"))
            assert leader.get("/alerting")["problems"] == []
            second.kill()
            wait_until(lambda: not leader.is_ready(), "the leader notices")
            wait_until(lambda: "no leader" in leader.client.get("/readyz").text, "it steps down")
            found = findings(leader)
        assert list(found) == ["server"]
        assert found["server"][0].startswith("The server runs, but its cluster has no majority")

    @pytest.mark.exhaustive
    def test_a_member_that_stays_away_after_a_clean_stop_is_reported(self, tmp_path):
        grace = {"tocsin.services.stats.problems.STOPPED_MEMBER_GRACE": 100_000}
        with replicated_cluster(tmp_path, prelude(lower_constants, grace)) as cluster:
            stopped, survivor = cluster.followers()
            stopped.terminate()
            (problem,) = wait_until(
                lambda: survivor.get("/alerting")["problems"], "the alert", timeout=250, poll=1
            )
        assert (problem["kind"], problem["name"]) == ("node_lost", stopped.name)
        assert "was stopped" in problem["cause"]

    @pytest.mark.exhaustive
    def test_the_alert_about_a_full_follower_says_so_first(self, tmp_path):
        env = {"TOCSIN_OUTAGE_ALERT_AFTER": "4s"}
        with smtp_server() as inbox, replicated_cluster(tmp_path, env) as cluster:
            follower = cluster.followers()[0]
            channel = inbox.channel("ops")
            cluster.leader().client.put("/api/v1/channels/ops", json=channel).raise_for_status()
            wait_until(
                lambda: any(one["count"] for one in follower.events("outage.channels_loaded")),
                "loaded",
            )
            resource.prlimit(follower.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
            (alert,) = inbox.wait_for(f"Failed: Tocsin on {follower.name}")
        assert "The database is out of disk space. This node" in " ".join(text_of(alert).split())
