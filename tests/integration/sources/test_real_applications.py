"""Celery as applications use it: with workflows, limits, tracers and several environments."""

import json
import signal
import socket
import sys

import pytest

from tests.integration.sources.site import APPLICATIONS
from tests.support.channels.service import Answer, answering
from tests.support.processes.installing import UV, run
from tests.support.processes.process import wait_until
from tests.support.suite.needs import ROOT, TOOLS

pytestmark = pytest.mark.needs("linux", "redis")
exhaustive = pytest.mark.exhaustive

IN_CHILD = "disk full (in fails)"
BROKEN = {
    "exhausted": "still busy",
    "gives_up": "no rows",
    **dict.fromkeys(["link_fails", "replaces_chain_fails", "replaces_task_fails"], IN_CHILD),
}
HEALTHY = ["retries", "link_healthy", "replaces_chord_healthy", "starts_chain_fails"]

TRACERS = (
    *("sentry-sdk", "ddtrace", "opentelemetry-instrumentation-celery", "opentelemetry-sdk"),
    "opentelemetry-exporter-otlp-proto-http",
)
VERSIONS = {
    "oldest": (TOOLS / "python310", "celery[redis]==5.2.*", "httpx==0.27.0"),
    "newest": (sys.executable, "celery[redis]"),
}


def test_the_last_task_of_a_workflow_decides(site):
    # A monitor is `late` while its reports lag by more than an interval, as on a busy machine.
    site.start("beat", " ".join([*BROKEN, *HEALTHY]), EVERY=10)
    site.wait_for_causes(BROKEN, HEALTHY)


@exhaustive
@pytest.mark.parametrize(
    ("kind", "causes"),
    [
        ("beat", {"unawaited": "never awaited", "retries_quietly": "still busy"}),
        ("apscheduler", {"unawaited": "never awaited"}),
    ],
)
def test_returning_before_the_work_is_done_is_no_success(site, kind, causes):
    def history(name):
        return site.node.get(f"/monitors/shop.{name}/transitions")["items"]

    site.start(kind, " ".join(causes))
    wait_until(lambda: site.monitors().keys() == causes.keys(), "the inventory", poll=0.2)
    wait_until(lambda: all(map(history, causes)), "results", poll=0.2)
    assert [name for name in causes for each in history(name) if each["health"] == "up"] == []
    site.wait_for_causes(causes, [])


@exhaustive
def test_an_attempt_that_ends_after_its_retry_leaves_no_run_open(site):
    site.worker("--pool", "threads", "--concurrency", "4")
    beat = site.schedule("beat", "outlasts_retry")
    site.wait_for_runs("outlasts_retry", 3)
    site.kill(beat)
    wait_until(lambda: not site.monitors()["outlasts_retry"]["runs"], "all runs end", poll=0.2)
    site.assert_no_alert()


@pytest.fixture(scope="module", params=VERSIONS)
def interpreter(request, tmp_path_factory):
    folder, (python, *packages) = tmp_path_factory.mktemp("application"), VERSIONS[request.param]
    run(UV, "venv", "--python", python, "venv", cwd=folder)
    run(UV, "build", "--wheel", "--python", python, "--out-dir", ".", ROOT / "client", cwd=folder)
    packages += [*TRACERS, *folder.glob("*.whl")]
    run(UV, "pip", "install", "--python", "venv", *packages, cwd=folder)
    run("venv/bin/python", "-Ic", "from tocsin_client import *", cwd=folder)
    return folder / "venv/bin/python"


@exhaustive
@pytest.mark.alone  # Beside other tests, its reports can pile up faster than they are sent.
@pytest.mark.needs("python310")
@pytest.mark.parametrize("tracer", ["none", "sentry", "datadog", "opentelemetry"])
def test_a_tracer_changes_no_result(site, interpreter, tracer):
    received = []
    with (
        answering(lambda request: received.append(request) or Answer(200, {})) as receiver,
        socket.socket(type=socket.SOCK_DGRAM) as statsd,
    ):
        statsd.bind(("127.0.0.1", 0))
        site.interpreter = interpreter
        site.env |= {"TRACER": tracer, "RECEIVER": receiver.url, "NO_PROXY": "127.0.0.1"}
        site.env["STATSD"] = f"udp://127.0.0.1:{statsd.getsockname()[1]}"
        worker = site.worker("--loglevel", "info")
        beat = site.schedule("beat", " ".join([*BROKEN, *HEALTHY]))
        try:
            site.wait_for_causes(BROKEN, HEALTHY)
            wait_until(lambda: received or tracer == "none", "the tracer sends")
        finally:
            site.kill(beat)
            site.kill(worker)
    log = (site.home / "application.log").read_text()
    assert [text for text in ("/api/v1", "not reported") if text in log] == []


@exhaustive
def test_an_option_follows_the_tasks_that_a_task_starts(site):
    broken = {f"starts_{shape}_fails": IN_CHILD for shape in ("task", "chain", "chord")}
    healthy = [name.replace("fails", "healthy") for name in broken]
    site.start("beat", " ".join([*broken, *healthy]), WATCH=json.dumps({"follow_children": True}))
    site.wait_for_causes(broken, healthy)


@exhaustive
def test_a_retry_may_outlast_the_deadline_but_a_lost_link_or_a_rate_limit_alerts(site):
    site.start("beat", "waits link_unserved limited", GRACE="10s")
    site.wait_for_health(waits="up", link_unserved="down", limited="down")
    alerts = site.wait_for_alerts("link_unserved", "limited")
    assert alerts["link_unserved"]["trouble"] == "overrun"
    assert "rate limit of 1/h" in alerts["limited"]["error"]


@exhaustive
@pytest.mark.parametrize("kind", ["beat", "django", "redbeat"])
def test_an_inventory_has_limits_but_no_arguments_and_no_excluded_entries(site, kind):
    options = json.dumps({"exclude": ["moon*", "fails"]})
    site.start(kind, "mail delayed unnamed fails" + " moonrise" * (kind == "beat"), WATCH=options)
    site.wait_for_runs("fails", 3)
    (unnamed,) = site.monitors().keys() - {"mail", "delayed"}
    site.wait_for_health(**{unnamed: "up"})
    monitors = site.monitors()
    assert "hunter2" not in json.dumps(monitors)
    assert monitors["mail"]["entry"]["max_wait"] == "9m"
    if kind != "django":  # It drops a countdown.
        assert monitors["delayed"]["entry"]["max_wait"] == "2m"
    assert site.node.get("/sources/shop")["warnings"] == []


@exhaustive
def test_an_excluded_job_of_apscheduler_has_no_monitor(site):
    site.start("apscheduler", "healthy fails", WATCH=json.dumps({"exclude": ["fails"]}))
    site.wait_for_runs("fails", 2)
    site.wait_for_health(healthy="up")
    assert list(site.monitors()) == ["healthy"]


@exhaustive
def test_staging_does_not_keep_a_dead_production_green(site):
    worker = site.worker()
    site.schedule("beat", "healthy", GRACE="10s")
    site.wait_for_health(healthy="up")
    key = site.node.post("/keys", {"name": "staging", "role": "editor", "actions": ["ping"]})
    site.env["TOCSIN_KEY"] = key["key"]
    del site.redis  # Staging has a broker of its own.
    site.start("beat", "healthy", GRACE="10s")
    wait_until(lambda: "runs are not reported" in site.log(), "staging runs the task")
    site.kill(worker)
    site.wait_for_health(healthy="down")
    assert "with the key staging" in site.node.get("/sources/shop")["error"]


@exhaustive
def test_a_task_that_a_cold_shutdown_redelivers_does_not_alert(site):
    worker, beat = site.worker(), site.schedule("beat", "redelivered")
    wait_until(lambda: site.monitors().get("redelivered", {}).get("runs"), "a run has started")
    site.kill(beat)
    worker.send_signal(signal.SIGQUIT)
    worker.wait(60)
    site.worker()
    wait_until(lambda: not site.monitors()["redelivered"]["runs"], "it has ended", poll=0.2)
    site.assert_no_alert()


@exhaustive
def test_a_scheduler_with_a_model_of_its_own_is_listed(tmp_path):
    (entry,) = json.loads(run(sys.executable, APPLICATIONS / "own_model.py", cwd=tmp_path))
    assert (entry["key"], entry["schedule"]["oncalendar"]) == ("backup", "*-*-* 02:00:00")
