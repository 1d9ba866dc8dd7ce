"""Behind a lock, another run's quick return hides neither a hang nor a failure."""

import json

import pytest

from tests.support.processes.process import wait_until

pytestmark = [pytest.mark.needs("linux", "redis"), pytest.mark.exhaustive]

BROKEN = {"locked_hangs": "overrun", "silently_locked_hangs": "overrun", "locked_fails": "failed"}


def reports(site, name):
    return site.node.get(f"/monitors/shop.{name}/reports", limit=500)["items"]


@pytest.mark.parametrize("kind", ["cron", "interval", "beat"])
def test_only_broken_jobs_alert_and_their_alerts_last(site, kind):
    healthy = ["locked_healthy", "idle"] + ["once", "once_graceful"] * (kind == "beat")
    entries = " ".join([*BROKEN, *healthy])
    if kind == "beat":
        site.worker("--concurrency", "10")
        site.schedule("beat", entries, GRACE="20s")
    else:
        for _ in range(2):
            site.schedule("apscheduler", entries, GRACE="20s", TRIGGER=kind)
    wait_until(lambda: site.subjects().keys() >= BROKEN.keys(), "three alerts", timeout=90)
    for _ in range(5):
        site.wait_for_runs("silently_locked_hangs", 2)

    assert {name: subject["trouble"] for name, subject in site.subjects().items()} == BROKEN
    assert "incident.closed" not in [json.loads(seen.body)["type"] for seen in site.channel.seen]
    for name in BROKEN:
        history = site.node.get(f"/monitors/shop.{name}/transitions")["items"]
        healths = [change["health"] for change in history]
        assert (healths[0], healths.count("down")) == ("down", 1), name
    reasons = {
        name: {report["skip_reason"] for report in reports(site, name)} - {None} for name in healthy
    }
    assert reasons == dict.fromkeys(healthy, {"locked"}) | {"idle": {"nothing_to_do"}}  # noqa: RUF024
    assert all(
        report["error"] for report in reports(site, "locked_hangs") if report["status"] == "log"
    )
    assert "Tocsin" not in site.log()
