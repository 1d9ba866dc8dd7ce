"""A run starts once and its result arrives, whichever process or response is lost."""

import resource
import signal
from contextlib import closing
from pathlib import Path

import pytest

from tests.integration.standalone.fake_node import GONE, UNAVAILABLE, FakeNode
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import AWAIT_GATE, STUBBORN, Host, fill, small_disk

pytestmark = pytest.mark.needs("linux", "python39")

ONCE = [("run-0", 1)]


@pytest.fixture
def host(host, node):
    host.define(
        gated=f"echo before; {AWAIT_GATE}; echo after hunter2; exit 7",
        quick="echo done",
        stubborn={"script": STUBBORN, "kill_after": "200ms"},
    )
    return host.start([node.url], node.key)


def power_cut(host):
    host.kill()
    wait_until(lambda: not host.kill_supervisors(), "the supervisors are gone")


def change_boot_id(host):
    journal = host.state / "journal"
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()
    journal.write_bytes(journal.read_bytes().replace(boot_id, b"0" * len(boot_id)))


@pytest.mark.slow(except_for=["9"])
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_a_run_ends_and_reports_without_its_runner(host, node, number):
    run = node.offer("gated")
    run.wait_for_output("before")
    assert host.kill(number) == (-9 if number == signal.SIGKILL else 0)
    host.open_gate()
    assert run.wait()["exit_code"] == 7
    assert host.ledger() == ONCE


def test_a_new_runner_counts_the_runs_of_the_old_one_and_leaves_them_alone(host, node):
    run = node.offer("gated")
    run.wait_for_output("before")
    supervisors = host.supervisor_pids()
    host.kill()
    host.restart()
    node.wait_for("poll", 3)
    assert (node.polls[-1]["capacity"], host.supervisor_pids()) == (63, supervisors)
    host.open_gate()
    assert run.wait()["exit_code"] == 7
    wait_until(lambda: node.polls[-1]["capacity"] == 64, "the slot is free")


def test_result_and_masked_output_survive_on_disk(host, node):
    run = node.offer("gated", mask=["hunter2"])
    run.wait_for_output("before")
    node.before["*"] = UNAVAILABLE
    host.open_gate()
    host.wait_for_log("run.ended")
    power_cut(host)
    for file in host.state.iterdir():
        assert b"hunter2" not in file.read_bytes() or file.name == "accepted.json"  # the script
        assert file.stat().st_mode & 0o077 == 0
    change_boot_id(host)
    node.before.clear()
    host.restart()
    assert run.wait()["exit_code"] == 7
    assert (run.output, host.ledger()) == ("before\nafter ***\n", ONCE)
    lasting = {"journal", "accepted.json"}
    wait_until(lambda: {one.name for one in host.state.iterdir()} == lasting, "it is removed")


@pytest.mark.slow
def test_a_supervisor_does_not_delay_a_shutdown_for_the_server(host, node):
    node.before["result"] = UNAVAILABLE
    run = node.offer("quick")
    host.wait_for_log("run.report_delayed")
    host.kill(signal.SIGTERM)
    host.kill_supervisors(signal.SIGTERM)
    wait_until(lambda: not host.supervisor_pids(), "the supervisor exits")
    node.before.clear()
    host.restart()
    assert run.wait()["exit_code"] == 0


@pytest.mark.slow(except_for=["False"])
@pytest.mark.parametrize("with_runner", [False, True])
def test_a_killed_supervisor_leaves_no_orphan_and_the_run_is_lost(host, node, with_runner):
    script = STUBBORN.replace("setsid sleep", "sleep")  # one of three traces must remain
    host.define(stubborn={"script": script, "kill_after": "200ms"})
    run = node.offer("stubborn")
    run.wait_for_output("forked")
    if with_runner:
        power_cut(host)
        host.restart()
    else:
        host.kill_supervisors()
    assert run.wait()["stopped"] == "lost"
    assert (host.command_pids(), host.ledger()) == (set(), ONCE)


def test_stopping_orphans_spares_the_commands_of_another_runner(host, node, tmp_path):
    with closing(FakeNode()) as other_node, closing(Host(tmp_path / "other")) as other:
        other.define(gated=f"echo before; {AWAIT_GATE}")
        other.start([other_node.url], other_node.key)
        lost, spared = node.offer("gated"), other_node.offer("gated")
        for run in lost, spared:
            run.wait_for_output("before")
        host.kill_supervisors()
        assert lost.wait()["stopped"] == "lost"
        other.open_gate()
        assert spared.wait()["exit_code"] == 0


@pytest.mark.slow(except_for=["False-None-ledger0"])
@pytest.mark.parametrize(("reboot", "stopped", "ledger"), [(False, None, ONCE), (True, "lost", [])])
def test_a_take_whose_response_was_lost_is_repeated(host, node, reboot, stopped, ledger):
    node.after["take"] = UNAVAILABLE
    run = node.offer("quick")
    wait_until(lambda: run.claim, "it is taken")
    power_cut(host)
    if reboot:
        change_boot_id(host)
    node.after.clear()
    host.restart()
    assert (run.wait()["stopped"], host.ledger()) == (stopped, ledger)


def test_a_run_that_is_withdrawn_does_not_start(host, node):
    node.after["take"] = UNAVAILABLE
    run = node.offer("quick")
    wait_until(lambda: node.actions.count("take") > 1, "the supervisor repeats the take")
    node.after["take"] = GONE
    assert "withdrawn" in run.wait()["error"]
    assert host.ledger() == []
    node.after.clear()
    run.result = run.claim = None
    assert (run.wait()["exit_code"], host.ledger()) == (0, ONCE)


def test_a_server_that_forgot_a_run_gets_the_result_again(host, node):
    run = node.offer("quick")
    first = run.wait()
    run.result = run.claim = None
    assert (run.wait(), host.ledger()) == (first, ONCE)


@pytest.mark.slow
def test_of_two_runners_one_starts_each_run(host, node, tmp_path):
    with closing(Host(tmp_path / "other")) as other:
        other.define(quick="true")
        other.start([f"http://127.0.0.1:{REFUSED}", node.url], node.key)
        other.wait_for_log("runner.connected")
        for run in [node.offer("quick") for _ in range(20)]:
            assert run.wait()["exit_code"] == 0
        offered = [(run.assignment["execution_id"], 1) for run in node.runs.values()]
        assert sorted(host.ledger() + other.ledger()) == sorted(offered)


@pytest.mark.exhaustive
def test_journal_slots_are_used_again(host, node):
    host.define(quick={"argv": ["true"]}, gated=AWAIT_GATE)
    long = node.offer("gated")
    for run in [node.offer("quick") for _ in range(530)]:
        assert run.wait()["exit_code"] == 0
    host.kill()
    host.restart()
    node.wait_for("poll", 2)
    host.open_gate()
    assert (long.wait()["exit_code"], host.ledger()) == (0, ONCE)


@pytest.mark.parametrize("response", [(404, {"code": "not_found"}), (200, "a login page")])
def test_a_response_from_something_else_does_not_lose_the_result(host, node, response):
    node.before["result"] = response
    run = node.offer("quick")
    host.wait_for_log("run.report_delayed")
    node.before.clear()
    assert run.wait()["exit_code"] == 0


def test_output_that_a_firewall_rejects_does_not_hold_back_the_result(host, node):
    node.before["output"] = (403, "blocked")
    assert node.offer("quick").wait()["exit_code"] == 0
    host.wait_for_log("run.output_dropped")


def test_output_waits_while_the_database_is_full(host, node):
    node.before["output"] = (507, {"code": "store_full"})
    run = node.offer("quick")
    wait_until(lambda: run.result or node.actions.count("output") > 5, "the runner keeps trying")
    node.before.clear()
    assert (run.wait()["exit_code"], bool(run.output)) == (0, True)


def test_a_running_command_reports_with_a_rotated_key(host, node):
    host.kill()
    key = host.folder / "key"
    key.write_text("key\n")
    host.start([node.url], "", "--key-file", key)
    run = node.offer("gated")
    run.wait_for_output("before")
    key.write_text("new\n")
    node.key = "new"
    host.open_gate()
    assert run.wait()["exit_code"] == 7
    assert node.offer("quick").wait()["exit_code"] == 0


def test_a_running_command_follows_a_new_runner_to_another_address_and_key(host, node):
    run = node.offer("gated")
    run.wait_for_output("before")
    host.kill()
    with closing(FakeNode()) as moved:
        moved.runs, moved.key = node.runs, "new"
        node.before["*"] = UNAVAILABLE
        host.start([moved.url], moved.key)
        run.cancel = True
        assert (run.wait()["stopped"], host.ledger()) == ("cancel", ONCE)


@pytest.mark.needs("root")
def test_commands_run_and_results_are_saved_on_a_full_disk(node, tmp_path):
    with (
        small_disk(tmp_path / "disk") as disk,
        closing(Host(tmp_path / "full", state=disk / "state")) as host,
    ):
        host.define(quick="echo done; exit 7")
        host.start([node.url], node.key).wait_for_log("runner.connected")
        fill(disk)
        run = node.offer("quick")
        assert (run.wait()["exit_code"], run.output) == (7, "done\n")
        node.before["result"] = UNAVAILABLE
        run = node.offer("quick")
        host.wait_for_log("run.ended", 2)
        power_cut(host)
        node.before.clear()
        host.restart()
        assert (run.wait()["exit_code"], len(host.ledger())) == (7, 2)


def test_a_run_that_cannot_be_recorded_fails_and_says_why(host, node):
    host.wait_for_log("runner.connected")
    assert node.offer("quick").wait()["exit_code"] == 0
    # Room for the log and the first slot only.
    resource.prlimit(host.process.pid, resource.RLIMIT_FSIZE, (4_096, 4_096))
    assert "cannot write to its state directory" in node.offer("quick").wait()["error"]
    assert host.ledger() == ONCE


OUTPUTS = {"outputs": {"v": "V"}, "max_output_bytes": 1_000, "mask": [], "secret_names": []}


def test_the_values_of_outputs_survive_on_disk(host, node):
    host.define(gives='seq 3 >"$V"')
    node.before["result"] = UNAVAILABLE
    run = node.offer("gives", **OUTPUTS)
    host.wait_for_log("run.ended")
    power_cut(host)
    change_boot_id(host)
    node.before.clear()
    host.restart()
    assert (run.wait()["outputs"], host.ledger()) == ({"v": {"text": "1\n2\n3\n"}}, ONCE)
    wait_until(lambda: not list(host.state.glob("*.values")), "they are removed")


def test_a_lost_run_leaves_no_files_of_outputs(host, node):
    host.define(gives={"script": 'echo x >"$V"; echo "$V"; sleep 600', "kill_after": "200ms"})
    run = node.offer("gives", **OUTPUTS)
    run.wait_for_output("\n")
    host.kill_supervisors()
    assert (run.wait()["stopped"], Path(run.output.strip()).parent.exists()) == ("lost", False)


@pytest.mark.slow
def test_values_that_a_proxy_rejects_do_not_hold_back_the_result(host, node):
    host.define(gives='echo x >"$V"')
    node.before["result"] = (413, "too large")
    run = node.offer("gives", **OUTPUTS)
    node.wait_for("result", 6)
    node.before.clear()
    assert "could not be sent" in run.wait()["outputs"]["v"]["problem"]
