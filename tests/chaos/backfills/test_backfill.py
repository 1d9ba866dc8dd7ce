"""Nodes are killed during a backfill. The receiver, which shares no code with Tocsin, counts."""

from collections import Counter
from contextlib import suppress
from datetime import date, timedelta

import httpx
import pytest

from tests.chaos.installations import replicated_cluster
from tests.support.processes.cluster import SHORT_LEASES
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux")

DAYS = [date(2024, 2, 20) + timedelta(days=number) for number in range(16)]
KILL_AFTER = (3, 9)
"""Numbers of calls. The first kill comes during a call, the second after its response."""


def check_backfill(receiver, any_node, kill, record_property):
    job = {
        "name": "load",
        "schedule": {"cron": "0 3 * * *"},
        "target": {"url": receiver.url("/slow?ms=200")},
        "overlap": "skip",
    }
    any_node().post("/jobs", job)
    any_node().post("/jobs/load/pause", expect=200)  # No scheduled run, whatever the time of day.
    any_node().post("/jobs/load/backfills", {"from": str(DAYS[0]), "to": str(DAYS[-1])}, expect=202)

    def progress():
        with suppress(httpx.HTTPError, AssertionError):  # During an election.
            return any_node().get("/jobs/load/backfills")["items"][0]
        return {"state": "running", "succeeded": 0}

    during_call, between_calls = KILL_AFTER
    wait_until(lambda: receiver.count() >= during_call, "calls arrive", poll=0.01, timeout=180)
    kill()
    wait_until(lambda: progress()["succeeded"] >= between_calls, "it goes on", timeout=180)
    kill()
    wait_until(lambda: progress()["state"] != "running", "it ends", poll=0.2, timeout=180)

    done, calls = progress(), receiver.arrivals()
    assert (done["state"], done["succeeded"]) == ("succeeded", len(DAYS))
    runs = dict.fromkeys((one.fire_time, one.execution_id) for one in calls)
    assert [period for period, _ in runs] == [f"{day}T03:00:00Z" for day in DAYS]
    # As with any run, the call of a killed node is repeated under the same id.
    stored = any_node().get("/executions", limit=100)["items"]
    lost = {one["id"] for one in stored if one["attempts"][0]["error_kind"] == "lost"}
    repeated = {
        key for key, count in Counter(one.execution_id for one in calls).items() if count > 1
    }
    assert len(stored) == len(DAYS)
    assert repeated <= lost
    record_property("counts", f"{len(DAYS)} periods, {len(calls)} calls, {len(lost)} lost")


def test_on_sqlite(node, receiver, record_property):
    nodes = [node().start()]

    def kill():
        nodes[-1].kill()
        nodes.append(node().start())

    check_backfill(receiver, lambda: nodes[-1], kill, record_property)


@pytest.mark.alone
@pytest.mark.exhaustive
def test_on_postgres(cluster, receiver, record_property):
    them = cluster(env=SHORT_LEASES)
    them.start(3)

    def kill():
        them.kill(next((one for one in them.living if one.claimed()), them.any))

    check_backfill(receiver, lambda: them.any, kill, record_property)


@pytest.mark.alone
@pytest.mark.exhaustive
@pytest.mark.needs("etcd")
def test_on_a_replicated_cluster(tmp_path, receiver, record_property):
    with replicated_cluster(tmp_path, {}) as cluster:

        def kill():
            cluster.leader().kill()
            cluster.start()

        check_backfill(receiver, lambda: cluster.living[0], kill, record_property)
