"""Real schedulers and workers alert once, with the cause, and only when something is wrong."""

import pytest

from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux", "redis")
exhaustive = pytest.mark.exhaustive

CELERY = ["beat", "django", "redbeat"]
ALL = [*CELERY, "apscheduler"]


@pytest.mark.parametrize(
    "kind",
    ["beat", "apscheduler", *(pytest.param(kind, marks=exhaustive) for kind in CELERY[1:])],
)
def test_a_failure_alerts_once_and_a_retry_or_a_disabled_entry_does_not(site, kind):
    healths = {"healthy": "up", "fails": "down", "nightly": "new"}
    if kind in CELERY:
        healths |= {"retries": "up", "ignored": "up"}
    if kind != "beat":
        healths |= {"disabled": "paused"}
    if kind in {"django", "redbeat"}:
        healths |= {"stored": "up"}
    site.start(kind, " ".join(healths))
    site.wait_for_health(**healths)
    wait_until(lambda: site.count("fails") > 1, "a second failure")
    alert = site.wait_for_alerts("fails")["fails"]
    assert (alert["trouble"], alert["error"]) == ("failed", "OSError: disk full")
    assert "shop_tasks.py" in alert["output"]
    monitors = site.monitors()
    assert monitors.keys() == healths.keys()
    assert monitors["nightly"]["schedule"]["oncalendar"] == "*-02-29 03:00:00"
    assert site.count("retries") > 0 or kind not in CELERY
    assert len(site.node.get("/incidents")["items"]) == 1
    assert "Tocsin" not in site.log()


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_a_killed_worker_process_alerts_once(site, kind):
    site.start(kind, "killed")
    site.wait_for_runs("killed", 2)
    alert = site.wait_for_alerts("killed")["killed"]
    assert ("SIGKILL" if kind in CELERY else "terminated abruptly") in alert["error"]


@exhaustive
def test_a_worker_that_is_killed_whole_alerts_once(site):
    worker = site.worker()
    site.schedule("beat", "hangs", GRACE="10s")
    wait_until(lambda: site.monitors().get("hangs", {}).get("runs"), "a run has started")
    site.kill(worker)
    # The run's limit is also the next run's deadline.
    assert site.wait_for_alerts("hangs")["hangs"]["trouble"] in {"overrun", "missed"}


@exhaustive
@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_each_way_to_fail_in_celery_names_its_cause(site, pool):
    causes = {"exhausted": "still busy", "rejected": "malformed", "unknown": "is not registered"}
    if pool != "threads":  # That pool has no time limits.
        causes["overlong"] = "time limit of 1 s"
    causes["exits"] = "SystemExit: 3" if pool == "prefork" else "SystemExit(3)"
    causes["link_fails"] = "disk full"
    site.worker("--pool", pool)
    site.schedule("beat", " ".join(causes))
    site.wait_for_causes(causes, [])


@exhaustive
def test_a_requeued_task_does_not_alert_but_a_terminated_or_expired_one_does(site):
    # The alert quotes the latest note, so the grace must end between two tasks, sent every 2 s.
    site.start("beat", "requeued terminated expired", GRACE="11s")
    site.wait_for_health(requeued="up", terminated="down")
    alerts = site.wait_for_alerts("terminated", "expired")
    assert "revoked" in alerts["terminated"]["error"]
    assert "expired in its queue" in alerts["expired"]["error"]
    assert site.count("killed") == 1


@exhaustive
def test_a_misfire_is_a_failure(site):
    site.start("apscheduler", "misfires")
    assert "misfire_grace_time" in site.wait_for_alerts("misfires")["misfires"]["error"]


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_an_unserved_queue_alerts_once(site, kind):
    site.start(kind, "unserved", GRACE="5s")
    alert = site.wait_for_alerts("unserved")["unserved"]
    if kind in CELERY:
        assert alert["trouble"] == "never_reported"
        assert "the queue reports" in alert["error"]
    else:  # APScheduler does not say when a job leaves its executor's queue.
        assert "max_instances" in alert["error"]


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_an_entry_that_never_ran_alerts_once(site, kind):
    site.schedule(kind, "lost", GRACE="2s")
    alert = site.wait_for_alerts("lost")["lost"]
    assert (alert["trouble"], alert["error"]) == ("never_reported", None)


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_a_hung_scheduler_alerts_once_for_all_its_entries(site, kind):
    site.start(kind, "healthy added", GRACE="10s")
    site.wait_for_health(healthy="up", added="up")
    (site.home / "hang").touch()
    site.wait_for_health(healthy="unknown", added="unknown")
    # The alert takes over a minute, and follows from the silence alone: once per library will do.
    if waits_for_alert := kind in {"beat", "apscheduler"}:
        (alert,) = wait_until(site.alerts, "an alert", timeout=180)
        assert alert["name"] == "source/shop"
        assert "has stopped reporting" in alert["error"]
        assert len(site.node.get("/incidents")["items"]) == 1
    (site.home / "hang").unlink()
    site.wait_for_health(healthy="up", added="up")
    assert len(site.alerts()) == waits_for_alert


@exhaustive
@pytest.mark.parametrize("kind", ["beat", "apscheduler"])
def test_an_untranslatable_schedule_gives_a_monitor_and_a_warning(site, kind):
    site.schedule(kind, "moonrise nightly")
    site.wait_for_health(moonrise="new", nightly="new")
    assert site.monitors()["moonrise"]["schedule"] is None
    wait_until(lambda: "cannot be translated" in site.log(), "the application logs the warning")


@exhaustive
@pytest.mark.parametrize("loop", ["asyncio", "background"])
def test_other_loops_of_apscheduler_report(site, loop):
    site.start("apscheduler", "healthy fails", LOOP=loop)
    site.wait_for_health(healthy="up", fails="down")
    wait_until(lambda: site.monitors()["healthy"]["source"], "the inventory arrives")


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_a_rolling_deploy_and_its_rollback_do_not_alert(site, kind):
    def deploy(previous, entries, added):
        scheduler = site.schedule(kind, entries, GRACE="10s")
        site.wait_for_health(healthy="up", added=added)
        site.wait_for_runs("healthy", 2)
        previous.terminate()
        previous.wait()
        return scheduler

    worker = site.worker() if kind in CELERY else None
    old = site.schedule(kind, "healthy", GRACE="10s")
    site.wait_for_health(healthy="up")
    if worker:
        site.worker()
        worker.terminate()
        worker.wait()
    new = deploy(old, "healthy added", "up")
    # django-celery-beat keeps an entry that has left `beat_schedule`, and goes on running it.
    deploy(new, "healthy", "up" if kind == "django" else "paused")
    site.wait_for_runs("healthy", 16 if kind == "django" else 8)  # Past every deadline.
    site.assert_no_alert()


@exhaustive
@pytest.mark.parametrize("kind", ALL)
def test_a_short_outage_of_tocsin_neither_alerts_nor_stops_tasks(site, kind):
    """Deadlines pass during the outage, which is too short to count as a silence."""
    site.start(kind, "healthy", GRACE="3s", INTERVAL=6)
    site.wait_for_health(healthy="up")
    site.node.kill()
    site.wait_for_runs("healthy", 3)
    site.node.start()

    def successes():
        reports = site.node.get("/monitors/shop.healthy/reports", limit=500)["items"]
        return sum(report["status"] == "succeeded" for report in reports)

    site.wait_for_runs("healthy", 12)  # Until the held deadlines are released.
    runs = site.count("healthy")
    wait_until(lambda: successes() >= runs, "no run is lost", poll=0.5)
    site.wait_for_health(healthy="up")
    site.assert_no_alert()


@exhaustive
@pytest.mark.parametrize("kind", ALL)
@pytest.mark.parametrize("fault", ["down", "slow"])
def test_the_application_starts_and_runs_while_tocsin_is_away(site, kind, fault):
    if fault == "down":
        site.node.kill()
        site.env["TOCSIN_SERVER"] = f"http://127.0.0.1:{site.node.port}"
    else:
        site.proxy.hold()
    site.start(kind, "healthy")
    site.wait_for_runs("healthy", 4)  # One request that blocked them would outlast the wait.
    assert "Traceback" not in site.log()
