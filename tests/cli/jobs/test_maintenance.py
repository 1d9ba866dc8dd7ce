"""``jobs pause`` for a maintenance: its question, ``--times run`` and ``--wait``."""

import json
import threading

import pytest

from tests.cli.jobs.questions import answer
from tests.support.processes.process import wait_until
from tests.unit.cli.fake_api import Answer, serving_fake


@pytest.fixture
def target(shell, monkeypatch):
    """An hourly job and a poll with the tag ``db``, whose calls end once ``may_end`` is set."""
    monkeypatch.setenv("COLUMNS", "80")
    with serving_fake() as fake:
        fake.may_end = threading.Event()
        fake.on("POST", "/work", lambda _: Answer({"ended": fake.may_end.wait(30)}))
        for name, every in (("vacuum", "1h"), ("sync", "10m")):
            url = f"{fake.url}/api/v1/work"
            shell.run("jobs", "create", name, "--every", every, "--url", url, "--tag", "db")
        yield fake
        fake.may_end.set()
        shell.run("jobs", "delete", "vacuum", "sync", "--yes")


def list_states(shell):
    lines = shell.run("runs", "list", "sync", "--json").splitlines()
    return [json.loads(line)["state"] for line in lines if line.startswith("{")]


@pytest.mark.parametrize(("reply", "times"), [("r", "run"), ("skip", "skipped"), ("l", "owed")])
def test_a_pause_with_an_end_names_its_hourly_runs_and_asks(
    shell, target, monkeypatch, reply, times
):
    left = answer(monkeypatch, reply)
    output = shell.run("jobs", "pause", "vacuum", "sync", "--until", "150m")
    named = output.partition("These runs fall into the pause:\n")[2].partition("paused")[0]
    assert (named.split()[0], named.strip().endswith("and 1 more"), left) == ("vacuum", True, [])
    assert "sync" not in named
    entries = shell.server.get("/audit", action="job.pause", limit=2)["items"]
    assert [entry["after"]["times"] for entry in entries] == [times, times]


def test_a_pause_of_over_a_day_does_not_offer_to_run_its_work(shell, target, monkeypatch):
    left = answer(monkeypatch, "run", "later")
    shell.run("jobs", "pause", "vacuum", "--until", "2d")
    assert left == []


def test_a_pause_without_such_a_run_asks_nothing(shell, target, monkeypatch):
    answer(monkeypatch)
    assert "fall into" not in shell.run("jobs", "pause", "vacuum", "sync", "--until", "30m")


@pytest.mark.parametrize("until", [(), ("--until", "25h")])
def test_held_work_needs_an_end_within_a_day(shell, target, until):
    output = shell.run("jobs", "pause", "vacuum", "--times", "run", *until, status=2)
    assert "--until: must be within a day" in " ".join(output.split())
    assert json.loads(shell.run("jobs", "show", "vacuum", "--json"))["status"] == "active"


def test_a_resume_asks_nothing_about_held_work(shell, target, monkeypatch):
    shell.run("jobs", "update", "sync", "--every", "1s", "--track", "every")
    target.may_end.set()
    assert "runs afterwards" in shell.run(
        "jobs", "pause", "sync", "--until", "5m", "--times", "run"
    )
    wait_until(lambda: "check" in shell.run("jobs", "periods", "sync"), "a time passes")
    answer(monkeypatch)
    assert "undone" not in shell.run("jobs", "resume", "sync")
    wait_until(lambda: "none" in shell.run("undone", "sync"), "the held work has run")


@pytest.mark.parametrize("is_repeated", [False, True], ids=["at once", "a second time"])
def test_wait_returns_when_no_job_is_running(shell, target, is_repeated):
    pause = ("jobs", "pause", "--tag", "db", "--yes")
    shell.run("jobs", "trigger", "sync")
    wait_until(lambda: target.asked, "the call has begun")
    if is_repeated:
        shell.run(*pause)
    threading.Timer(2, target.may_end.set).start()
    shell.run(*pause, "--wait")
    assert list_states(shell) == ["succeeded"]
