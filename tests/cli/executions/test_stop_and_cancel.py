"""``jobs stop`` ends runs, and ``jobs cancel`` asks at a terminal before it ends a schedule."""

import json
import socket
import subprocess
from contextlib import closing

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import WAIT_TIMEOUT, Tocsin


def get_status(shell, name):
    return json.loads(shell.run("jobs", "show", name, "--json"))["status"]


def create(shell, name, *options):
    shell.run("jobs", "create", name, "--log", "hi", *(options or ("--cron", "0 2 1 1 *")))


def test_stop_ends_the_runs_of_each_job_and_says_if_there_were_none(shell):
    shell.run("pools", "set", "db", "--concurrency", "0")
    create(shell, "backup", "--every", "30d", "--pool", "db", "--overlap", "allow")
    create(shell, "idle")
    for _ in range(2):
        shell.run("jobs", "trigger", "backup")
    shown = shell.run("jobs", "stop", "backup", "missing", "idle", status=4)
    assert "stopped 2 runs of backup  Every 30 days\nnext run " in shown
    assert "nothing to stop: idle has no running or waiting run\n" in shown
    result = json.loads(shell.run("jobs", "stop", "backup", "--json"))
    assert (result["job"]["status"], result["stopped"]) == ("active", [])


@pytest.mark.slow
def test_stop_closes_the_connection_of_a_hanging_call(shell, tmp_path, monkeypatch):
    home = tmp_path / "node"
    home.mkdir()
    with socket.create_server(("127.0.0.1", 0)) as target, closing(Tocsin(home).start()) as node:
        monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{node.port}")
        url = f"http://127.0.0.1:{target.getsockname()[1]}/"
        shell.run("jobs", "create", "backup", "--every", "30d", "--url", url, "--timeout", "10m")
        shell.run("jobs", "trigger", "backup")
        target.settimeout(WAIT_TIMEOUT)
        with target.accept()[0] as call:
            assert "stopped 1 run of backup" in shell.run("jobs", "stop", "backup")
            call.settimeout(WAIT_TIMEOUT)
            while call.recv(4_096):
                pass
        assert get_status(shell, "backup") == "active"


def test_the_help_of_cancel_and_mistyped_commands_point_to_stop(shell):
    shown = " ".join(shell.run("jobs", "cancel", "--help").split())
    assert "End the schedule" in shown
    assert "tocsin jobs stop" in shown
    for words in (["stop"], ["jobs", "kill"], ["runs", "stop"]):
        assert "tocsin jobs stop JOB" in shell.run(*words, status=2)


@pytest.mark.slow
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("answer", "code", "status"),
    [("", 1, "active"), ("y", 0, "cancelled")],
    ids=["declined", "yes"],
)
def test_cancel_asks_at_a_terminal(shell, answer, code, status):
    create(shell, "backup")
    found, shown = run_at_terminal("jobs", "cancel", "backup", answer=answer)
    assert "ends the schedule of backup" in shown
    assert "tocsin jobs stop backup" in shown
    assert max(map(len, shown.splitlines())) <= 80
    assert (found, get_status(shell, "backup")) == (code, status)


@pytest.mark.slow
@pytest.mark.needs("linux")
def test_cancel_asks_once_for_the_jobs_that_could_run_again(shell):
    create(shell, "paused")
    shell.run("jobs", "pause", "paused")
    create(shell, "hook", "--on-demand")
    create(shell, "ended")
    shell.run("jobs", "cancel", "ended")
    _, shown = run_at_terminal("jobs", "cancel", "paused", "ended", "missing", "hook")
    assert "ends the schedule of paused, hook." in shown
    assert shown.count("[y/N]") == 1
    assert run_at_terminal("jobs", "cancel", "ended")[0] == 0


@pytest.mark.slow
@pytest.mark.needs("linux")
@pytest.mark.parametrize(
    ("options", "streams"),
    [(["--yes"], {}), ([], {"stdin": subprocess.DEVNULL}), ([], {"stdout": subprocess.DEVNULL})],
)
def test_cancel_asks_nothing_of_a_script(shell, options, streams):
    create(shell, "backup")
    code, shown = run_at_terminal("jobs", "cancel", "backup", *options, **streams)
    assert "[y/N]" not in shown
    assert (code, get_status(shell, "backup")) == (0, "cancelled")
