"""A runner prepares announced runs, and starts them only when the server grants them."""

import signal

import pytest

from tests.integration.standalone.fake_node import GONE, UNAVAILABLE
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux", "python39")

ONCE = [("run-0", 1)]


@pytest.fixture
def host(host, node):
    host.define(quick="echo done; exit 7")
    return host.start([node.url], node.key)


@pytest.fixture
def run(host, node):
    """A run whose supervisor waits for the grant."""
    run = node.offer("quick", due=False)
    wait_until(lambda: "take" in node.actions, "the supervisor asks")
    return run


def test_an_announced_run_starts_when_it_is_granted(host, node, run):
    assert host.ledger() == []
    host.kill()
    run.due = True
    assert (run.wait()["exit_code"], run.output, host.ledger()) == (7, "done\n", ONCE)


def test_a_run_that_is_not_granted_leaves_nothing_and_can_be_offered_later(host, node, run):
    node.withdraw.set()
    wait_until(lambda: not host.supervisor_pids(), "its processes end")
    node.wait_for("poll", 2)
    assert (host.ledger(), node.polls[-1]["capacity"]) == ([], 64)
    assert "result" not in node.actions
    assert "run.ended" not in host.log()
    run.due = True
    assert (run.wait()["exit_code"], host.ledger()) == (7, ONCE)


def test_a_grant_that_was_lost_and_then_withdrawn_is_reported(host, node):
    node.after["take"] = UNAVAILABLE
    run = node.offer("quick", due=False)
    wait_until(lambda: "take" in node.actions, "the supervisor asks")
    run.due = True
    wait_until(lambda: run.claim, "it is granted")
    node.after["take"] = GONE
    assert "withdrawn" in run.wait()["error"]
    assert host.ledger() == []


def test_the_file_decides_at_the_start_and_not_at_the_announcement(host, run):
    host.define(other="true")
    run.due = True
    assert "has no command quick" in run.wait()["error"]
    wait_until(lambda: not host.supervisor_pids(), "its processes end")
    assert host.ledger() == []


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_run_starts_once_although_its_waiting_supervisor_was_stopped(host, run, number):
    host.kill()
    host.kill_supervisors(number)
    wait_until(lambda: not host.supervisor_pids(), "they have ended")
    run.due = True
    host.restart()
    assert (run.wait()["exit_code"], host.ledger()) == (7, ONCE)


def test_half_of_the_slots_stay_free_for_runs_that_are_due(host, node):
    host.kill()
    host.start([node.url], node.key, "--max-runs", "2")
    upcoming = [node.offer("quick", due=False) for _ in range(2)]
    wait_until(lambda: "take" in node.actions, "one is prepared")
    assert node.offer("quick").wait()["exit_code"] == 7
    assert [run.announced for run in upcoming] == [True, False]
