"""The runner's side of its agreement with the server: runs, identity and clock."""

import shutil
import signal
import subprocess
import time
from contextlib import closing

import pytest

from tests.integration.standalone.fake_node import GONE, FakeNode
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import resident_bytes, wait_until
from tests.support.standalone.runner_host import AWAIT_GATE, Host
from tests.support.standalone.single_file import download, single_file

pytestmark = pytest.mark.needs("linux", "python39")

COMMANDS = {"quick": "exit 7", "gated": f"echo before; {AWAIT_GATE}", "date": "date +%s%3N"}


@pytest.fixture
def host(host):
    host.define(**COMMANDS)
    return host


@pytest.mark.slow
def test_asked_about_its_runs_it_repeats_results_and_reports_unknown_ones_as_lost(host, node):
    host.start([node.url], node.key)
    ended, running = node.offer("quick"), node.offer("gated")
    result = ended.wait()
    running.wait_for_output("before")
    unknown = node.offer("quick", due=False)
    unknown.announced, unknown.claim, ended.result = True, "c" * 32, None
    node.unconfirmed = list(node.runs)
    assert (ended.wait(), unknown.wait()["stopped"]) == (result, "lost")
    assert (running.result, len(host.ledger())) == (None, 2)


def test_a_running_command_that_the_server_forgot_is_claimed_again(host, node):
    host.start([node.url], node.key)
    run = node.offer("gated")
    run.wait_for_output("before")
    claim, run.claim = run.claim, None
    wait_until(lambda: run.claim == claim, "it is claimed again while it runs")
    host.open_gate()
    assert (run.wait()["exit_code"], len(host.ledger())) == (0, 1)


@pytest.mark.slow
def test_a_copy_of_the_state_directory_is_another_instance_and_touches_no_run(host, node, tmp_path):
    host.start([node.url], node.key)
    run = node.offer("gated")
    run.wait_for_output("before")
    instance = node.polls[0]["instance"]
    shutil.copytree(host.state, tmp_path / "copy")
    with closing(FakeNode()) as refusing, closing(Host(tmp_path / "clone")) as clone:
        refusing.runs, clone.state = node.runs, tmp_path / "copy"
        refusing.before["poll"] = (409, {"code": "runner_in_use", "detail": "it is in use"})
        clone.start([refusing.url], refusing.key).wait_for_log("it is in use")
        refusing.wait_for("poll", 2)
        assert (set(refusing.actions), clone.supervisor_pids()) == ({"poll"}, set())
        host.open_gate()
        assert run.wait()["exit_code"] == 0
        refusing.before.clear()
        assert wait_until(lambda: refusing.polls, "it polls")[0]["instance"] != instance
    host.kill(signal.SIGTERM)
    host.restart().wait_for_log("runner.connected", 2)
    assert {poll["instance"] for poll in node.polls} == {instance}


def start_behind(host, node, seconds):
    """Start a runner whose clock, and that of its commands, is behind."""
    line = ["faketime", "-f", "+0", "printenv", "LD_PRELOAD"]
    library = subprocess.run(line, capture_output=True, text=True, check=True).stdout.strip()
    env = {"LD_PRELOAD": library, "FAKETIME": f"-{seconds}", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    host.define(date={"script": COMMANDS["date"], "env": env})
    host.start([node.url], node.key, env=env).wait_for_log("runner.connected")


def offer_now(node):
    return node.offer("date", not_before_ms=time.time_ns() // 1_000_000)


@pytest.mark.needs("faketime")
@pytest.mark.parametrize("seconds", [0.5, pytest.param(3, marks=pytest.mark.exhaustive)])
def test_no_command_sees_a_clock_before_its_fire_time(host, node, seconds):
    start_behind(host, node, seconds)
    for run in [offer_now(node) for _ in range(4)]:
        assert run.wait()["exit_code"] == 0
        assert int(run.output) >= run.assignment["not_before_ms"]
    offset = wait_until(lambda: node.polls[-1]["clock_offset"], "the offset is reported")
    assert -1_000 * seconds - 2 <= offset < 0


@pytest.mark.needs("faketime")
def test_beyond_the_bound_a_command_does_not_start_and_says_why(host, node):
    start_behind(host, node, 3_600)
    assert "before the scheduled time" in offer_now(node).wait()["error"]
    assert host.ledger() == []


@pytest.mark.exhaustive
def test_a_run_that_waits_for_the_clock_can_be_cancelled(host, node):
    host.start([node.url], node.key)
    run = node.offer("date", not_before_ms=time.time_ns() // 1_000_000 + 59_000)
    wait_until(lambda: run.claim, "it is granted")
    node.before["take"] = GONE
    assert ("withdrawn" in run.wait()["error"], host.ledger()) == (True, [])


@pytest.mark.slow
def test_the_single_file_stays_under_500_kb_and_30_mb(host, node):
    single_file(host.folder, download())
    # The second address loads TLS and the certificate authorities, as in production.
    host.start([node.url, f"https://127.0.0.1:{REFUSED}"], node.key)
    node.offer("gated").wait_for_output("before")
    assert (host.folder / "tocsin.pyz").stat().st_size < 500_000
    assert max(map(resident_bytes, {host.process.pid, *host.supervisor_pids()})) < 30_000_000
