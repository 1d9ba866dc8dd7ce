"""The process that retries reports after ``tocsin exec`` has exited."""

import fcntl
import os
import signal
import subprocess
from pathlib import Path

import pytest

from tests.cli.exec.lab import PROGRAMS, REPORTS, Lab, background_senders, ending_senders
from tests.support.processes.process import WAIT_TIMEOUT, now_ms, wait_until
from tests.unit.cli.fake_api import Answer, api_fixture, problem
from tocsin.standalone.exec import background
from tocsin.standalone.exec.send import ReportClient
from tocsin.standalone.exec.spool import Spool

pytestmark = pytest.mark.needs("linux")

api = api_fixture
UP, AWAY = (
    Answer({"health": "up"}, 202),
    problem(503, "No node can store it", code="store_unavailable"),
)
STOPPED = ("sh", "-c", "kill $PPID; exec sleep 1000")
"""A command that is terminated, after which the wrapper waits 2 s instead of 10."""


@pytest.fixture(params=PROGRAMS)
def lab(api, tmp_path, request):
    lab = Lab(api, tmp_path, request.param)
    lab.switches.clear()
    with ending_senders(tmp_path / "state"):
        yield lab


def only_sender(state):
    wait_until(lambda: len(background_senders(state)) == 1, "exactly one background process")
    return background_senders(state)


@pytest.mark.slow
def test_one_detached_process_delivers_the_reports_of_all_runs(lab, api, tmp_path):
    api.on("POST", REPORTS, AWAY)
    del lab.environment["TOCSIN_SERVER"]
    lab.environment["XDG_STATE_HOME"] = "state"
    options = ("--server", api.url, "--key", "other", "--namespace", "billing")
    with (tmp_path / "job.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        more = {"stderr": subprocess.PIPE, "pass_fds": [lock.fileno()], "cwd": tmp_path}
        line = lab.command(*STOPPED, options=options)
        for run in [subprocess.Popen(line, env=lab.environment, **more) for _ in range(3)]:
            _, warning = run.communicate(timeout=WAIT_TIMEOUT)
            assert run.returncode == 128 + signal.SIGTERM
            assert warning.endswith(b"; the report is kept and retried in the background\n")
    only_sender(tmp_path / "state")
    with (tmp_path / "job.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # as `flock -n` before the next run

    api.on("POST", REPORTS, UP)
    wait_until(lambda: not list(lab.kept.iterdir()), "the delivery")
    wait_until(lambda: not background_senders(tmp_path / "state"), "the end of the process")
    assert len({report["run"] for report in lab.reports if report["status"] == "failed"}) == 3
    senders = {(one.headers["authorization"], one.headers["tocsin-namespace"]) for one in api.asked}
    assert senders == {("Bearer other", "billing")}


def test_it_has_its_own_session_and_can_be_terminated(lab, api, tmp_path):
    api.on("POST", REPORTS, AWAY)
    lab.run(*STOPPED)
    (pid,) = only_sender(tmp_path / "state")
    assert (os.getsid(pid), Path(f"/proc/{pid}/cwd").readlink()) == (pid, Path("/"))
    os.kill(pid, signal.SIGTERM)
    wait_until(lambda: not background_senders(tmp_path / "state"), "the end of the process")
    assert len(list(lab.kept.iterdir())) == 2


def test_none_is_started_for_a_rejected_key(lab, api):
    api.on("POST", REPORTS, problem(401, "The key has expired", code="unauthorized"))
    assert lab.run("true").stderr.endswith(b"; the report is kept for the next run\n")


@pytest.fixture
def spool(api, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    spool = Spool(api.url, "")
    for at, status in enumerate(("started", "succeeded"), now_ms() - 1):
        spool.save("nightly", at, {"status": status})
    return spool


def send(api, spool, monkeypatch):
    """Run the sender on a virtual clock, and return its waits."""
    waits, began = [], now_ms()

    class Clock:
        sleep = waits.append

        @staticmethod
        def time_ns():
            return began * 10**6 + round(sum(waits) * 1e9)

    monkeypatch.setattr(background, "time", Clock)
    monkeypatch.setattr("tocsin.standalone.exec.spool.time", Clock)
    background.send_until_delivered(ReportClient({"--server": api.url, "--key": "k"}), spool)
    return waits


@pytest.mark.parametrize(
    ("responses", "sent", "left"),
    [
        ([AWAY, Answer("Bad Gateway", 502), UP], "started started started succeeded", 0),
        ([problem(500, "Broken", code="internal"), UP], "started succeeded started", 0),
        ([problem(404, "Not found", code="not_found")], "started succeeded", 0),
        ([AWAY, problem(401, "The key has expired", code="unauthorized")], "started started", 2),
    ],
)
def test_it_retries_while_that_can_help(api, spool, monkeypatch, responses, sent, left):
    api.on("POST", REPORTS, *responses)
    send(api, spool, monkeypatch)
    assert [one.body["status"] for one in api.asked] == sent.split()
    assert spool.count() == left


def test_it_gives_up_and_leaves_the_reports_to_the_next_run(api, spool, monkeypatch):
    monkeypatch.setattr(background, "RETRY_FOR", 300_000)
    api.on("POST", REPORTS, AWAY)
    waits = send(api, spool, monkeypatch)
    assert max(waits) == 15
    assert sum(waits) <= 315
    assert spool.count() == 2


def test_it_leaves_the_work_to_a_process_that_already_does_it(api, spool, monkeypatch):
    with spool.lock_sender():
        assert send(api, spool, monkeypatch) == []
    assert not api.asked
