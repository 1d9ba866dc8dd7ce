"""``tocsin serve --demo``: healthy and quiet, until somebody breaks it or removes it."""

import signal
import subprocess
from datetime import datetime

import pytest

from tests.support.processes.process import KEY, clean_environment, now_ms, run_tocsin, wait_until
from tests.support.processes.shifted_clock import ShiftedClock
from tocsin.services.demo.definitions import demo_calendar, demo_jobs

CHAIN = ("demo-import", "demo-billing", "demo-report")
MONITORS = ["demo-backup", "demo-worker"]
DAY = 86_400
OWN = {"target": {"log": "mine"}, "tags": ["demo"]}


def command(server, *words):
    env = {"TOCSIN_KEY": KEY, "TOCSIN_SERVER": f"http://127.0.0.1:{server.port}"}
    return run_tocsin(*words, env=clean_environment(env), stderr=subprocess.PIPE)


def names(server, kind):
    return sorted(item["name"] for item in server.get(f"/{kind}")["items"])


def runs(server, job):
    return server.get("/executions", job=job, limit=100)["items"]


def wait_for_chain(server, successes):
    def is_done():
        return sum(run["state"] == "succeeded" for run in runs(server, CHAIN[-1])) >= successes

    wait_until(is_done, f"the chain has succeeded {successes} times")


def wait_for_monitors(server):
    def are_up():
        return {server.get(f"/monitors/{name}")["health"] for name in MONITORS} == {"up"}

    wait_until(are_up, "the monitors are up")


def incidents(server):
    return server.get("/incidents")["items"]


def restart(server, *options):
    """Start a node again. It gets another port."""
    assert server.terminate() == 0
    server.options = options
    return server.start()


def test_the_chain_fails_on_request_alerts_the_first_channel_and_is_repaired(node, receiver):
    server = node(options=["--demo"]).start()
    wait_for_chain(server, 1)
    wait_for_monitors(server)
    assert server.get("/monitors/demo-backup")["expect"] == ["bytes>=1000000"]
    assert (incidents(server), names(server, "channels"), names(server, "rules")) == ([], [], [])
    assert command(server, "channels", "create", "demo", "--url", receiver.url()).returncode == 0

    for successes in (2, 3):
        assert "tocsin jobs repair demo-import --wait" in command(server, "demo", "fail").stdout
        wait_until(lambda: server.get("/undone")["items"], "the run has failed")
        wait_until(lambda: server.get("/incidents", open="true")["items"], "the incident opens")
        wait_until(receiver.count, "the channel is alerted")
        cause = server.get(f"/incidents/{incidents(server)[0]['number']}")["subjects"][0]
        assert cause["output"].startswith("The order database is down")
        assert not cause["hint"]
        assert [runs(server, job)[0]["state"] for job in CHAIN] == ["failed", "pending", "pending"]
        if successes == 3:
            restart(server, "--demo")
        repaired = command(server, "jobs", "repair", "demo-import", "--wait")
        assert repaired.returncode == 0, repaired.stdout
        wait_for_chain(server, successes)
        wait_until(
            lambda: not server.get("/incidents", open="true")["items"], "the incident closes"
        )
        assert server.get("/undone")["items"] == []

    server.post("/jobs/demo-import/pause", expect=200)
    assert "demo-import is paused" in command(server, "demo", "fail").stderr


@pytest.mark.exhaustive
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("how", "days"),
    [
        ("stopped", 12),
        pytest.param("asleep", 3, marks=pytest.mark.exhaustive),
        pytest.param("stopped", 70, marks=pytest.mark.exhaustive),
    ],
)
def test_it_is_quiet_after_days_without_a_server(node, tmp_path, how, days):
    clock = ShiftedClock(tmp_path)
    clock.advance((45 - now_ms() // 1_000) % 60)  # The chain of orders starts at the full minute.
    server = node(options=["--demo"], env=clock.env).start()
    wait_for_chain(server, 1)
    wait_for_monitors(server)
    # The outage does cost this job its runs, so its warning shows that the checks have run.
    server.post("/jobs", OWN | {"name": "mine", "schedule": {"every": "1h"}})

    def is_in_mid_chain():
        return any(run["state"] == "claimed" for run in runs(server, "orders-export"))

    wait_until(is_in_mid_chain, "orders-export runs, and two jobs wait for it")
    if how == "stopped":
        assert server.terminate() == 0
        clock.advance(days * DAY + 3_600)
        server.start()
    else:
        server.send(signal.SIGSTOP)
        clock.advance(days * DAY + 3_600)
        server.send(signal.SIGCONT)
    wait_for_chain(server, days + 1)
    wait_for_monitors(server)
    woken = now_ms() / 1_000 + days * DAY

    def has_run(job):
        times = (run["finished_at"] for run in runs(server, job) if run["state"] == "succeeded")
        return any(datetime.fromisoformat(time).timestamp() > woken for time in times)

    for job in ("hello-every-5s", "flaky-every-20s", "orders-report"):
        wait_until(lambda job=job: has_run(job), f"{job} runs again")
    warning, *others = wait_until(lambda: incidents(server), "the outage is reported")
    assert not others, str(others)
    assert " runs of mine" in str(warning), warning
    assert server.get("/undone")["items"] == []


def test_a_demonstration_without_a_record_is_completed_and_removed_without_the_users_own(node):
    server = node().start()
    server.post("/calendars", demo_calendar(now_ms()) | {"name": "demo-office"})
    examples = demo_jobs(f"http://127.0.0.1:{server.port}", now_ms())
    server.create([job for job in examples if job["name"] not in {"reminder", "minute-report"}])
    server.post("/jobs", OWN | {"name": "reminder"})
    server.post("/jobs/flaky-every-20s/cancel", expect=200)
    server.post("/monitors", {"name": "demo-worker", "tags": ["demo"]})

    restart(server, "--demo")
    wait_for_chain(server, 1)
    assert f":{server.port}/" in server.get("/jobs/payday")["target"]["url"]
    assert "minute-report" not in names(server, "jobs")
    wait_until(lambda: server.get("/monitors/demo-backup")["health"] == "up", "it has reported")
    assert server.get("/monitors/demo-worker")["health"] == "new"
    assert "tocsin.demo" not in command(server, "export").stdout

    # The user takes two examples over, renames one, replaces one, and builds on another.
    for job, change in {
        "hello-every-5s": {"tags": []},
        "one-shot": {"target": {"url": "http://127.0.0.1:1/mine"}},
        "demo-report": {"name": "renamed"},
    }.items():
        assert server.client.patch(f"/api/v1/jobs/{job}", json=change).status_code == 200
    assert server.client.delete("/api/v1/jobs/payday").is_success
    server.create([job | {"schedule": {"every": "1d"}} for job in examples[-1:]])
    server.post("/jobs", OWN | {"name": "child", "after": ["orders-export"]})

    restart(server)
    assert list(server.events("demo.left"))
    assert "without --demo" in command(server, "demo", "fail").stderr
    blocked = command(server, "demo", "remove")
    assert blocked.returncode == 1
    assert "kept job orders-export" in blocked.stderr
    assert server.client.delete("/api/v1/jobs/child").is_success
    assert command(server, "demo", "remove").stdout == "deleted job orders-export\n"
    assert names(server, "jobs") == ["hello-every-5s", "one-shot", "payday", "reminder"]
    assert (names(server, "monitors"), names(server, "calendars")) == (["demo-worker"], [])


def test_it_takes_no_name_of_the_user_and_never_returns_after_its_removal(node):
    server = node().start()
    server.post("/calendars", {"name": "demo-office", "description": "mine"})
    restart(server, "--demo")
    assert server.get("/calendars/demo-office")["description"] == "mine"
    assert server.get("/demo")["monitors"] == MONITORS
    assert command(server, "demo", "remove").returncode == 0

    restart(server, "--demo")
    assert (names(server, "jobs"), names(server, "monitors")) == ([], [])
    assert names(server, "calendars") == ["demo-office"]
    assert "does not exist here" in command(server, "demo", "fail").stderr
    assert "this namespace has no demonstration" in command(server, "demo", "remove").stdout


def test_a_database_with_jobs_gets_no_demonstration(node):
    server = node().start()
    server.post("/jobs", OWN | {"name": "reminder"})
    restart(server, "--demo")
    assert (names(server, "jobs"), names(server, "monitors")) == (["reminder"], [])
