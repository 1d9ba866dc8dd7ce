"""How the runner starts and stops commands, on Python 3.9."""

import os
import pwd
import sys
from pathlib import Path

import pytest

from tests.support.delivery.refused import REFUSED
from tests.support.postgres.postgres import PostgresServer
from tests.support.processes.process import resident_bytes, wait_until
from tests.support.standalone.runner_host import AWAIT_GATE, STUBBORN

pytestmark = pytest.mark.needs("linux", "python39")

as_root = pytest.mark.needs("root")


def start(host, node, *options, **commands):
    host.define(**commands)
    host.start([node.url], node.key, *options)


def test_a_command_gets_the_environment_and_directory_of_cron(host, node):
    start(host, node, env={"argv": ["env"], "env": {"A": "ü $HOME"}}, pwd="pwd; cat")
    times = {"fire_time": "2030-01-01T00:00:00Z", "period": "2029-12-31T00:00:00Z"}
    env = node.offer("env", period_key="first-run", runner_name="db-1", **times)
    directory = node.offer("pwd")
    assert (env.wait()["exit_code"], directory.wait()["exit_code"]) == (0, 0)
    user = pwd.getpwuid(os.geteuid())
    assert directory.output == f"{os.path.realpath(user.pw_dir)}\n"
    assert dict(line.split("=", 1) for line in env.output.splitlines()) == {
        "HOME": user.pw_dir,
        "LOGNAME": user.pw_name,
        "USER": user.pw_name,
        "SHELL": "/bin/sh",
        "PATH": "/usr/bin:/bin",
        "A": "ü $HOME",
        "HOST_FOLDER": str(host.folder),
        "TOCSIN_EXECUTION_ID": "run-0",
        "TOCSIN_RUN_ID": env.assignment["id"],
        "TOCSIN_JOB_ID": "j",
        "TOCSIN_JOB_NAME": "job",
        "TOCSIN_RUNNER_NAME": "db-1",
        "TOCSIN_FIRE_TIME": "2030-01-01T00:00:00Z",
        "TOCSIN_PERIOD": "2029-12-31T00:00:00Z",
        "TOCSIN_PERIOD_KEY": "first-run",
        "TOCSIN_ATTEMPT": "1",
    }


def test_a_command_inherits_no_descriptor_or_signal_setting(host, node):
    status = {"argv": ["grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"]}
    start(host, node, files={"argv": ["ls", "/proc/self/fd"]}, status=status)
    files, signals = node.offer("files"), node.offer("status")
    assert files.wait()
    assert signals.wait()
    assert files.output.split() == ["0", "1", "2", "3"]
    reserved_by_libc = 0b11 << 31
    assert [int(mask, 16) & ~reserved_by_libc for mask in signals.output.split()[1::2]] == [0, 0]


def test_shell_input_directory_and_success_codes_come_from_the_file(host, node):
    command = {
        "script": 'echo "${BASH_VERSION:+bash} $SHELL $PWD"; cat; exit 24',
        "shell": "/bin/bash",
        "directory": "/usr",
        "stdin": "x" * 200_000,
        "success_codes": [0, 24],
    }
    start(host, node, copy=command, unread={"script": "true", "stdin": "x" * 200_000})
    run = node.offer("copy")
    assert (run.wait()["exit_code"], run.result["success_codes"]) == (24, [0, 24])
    assert run.output == "bash /bin/bash /usr\n" + "x" * 200_000
    assert node.offer("unread").wait()["exit_code"] == 0


def test_the_file_decides_what_a_job_may_pass(host, node):
    script = 'printf "[%s]" "$@" "$DAY_ONE"; cat'
    allowed = {"allow_args": ["--all", r"\$.*"], "allow_env": ["DAY_*"], "allow_stdin": True}
    start(host, node, closed=script, open={"script": script, **allowed})
    for command, fields, reason in (
        ("missing", {}, "has no command missing"),
        ("id", {"shell": "/bin/sh"}, "--allow-any-command"),
        ("closed", {"args": ["hunter2"]}, "argument 1 matches no pattern in allow_args"),
        ("closed", {"env": {"DAY_ONE": "hunter2"}}, "DAY_ONE is not in allow_env"),
        ("closed", {"stdin": ""}, "allow_stdin"),
        ("open", {"args": ["--all", "--all\n"]}, "argument 2"),
        ("open", {"env": {"LD_PRELOAD": "x"}}, "LD_PRELOAD is not in allow_env"),
        ("open", {"user": "root"}, "cannot change the user"),
        ("open", {"directory": "/"}, "cannot change the directory"),
        ("open", {"args": ["$\0"]}, "not valid text"),
    ):
        error = node.offer(command, **fields).wait()["error"]
        assert reason in error
        assert "hunter2" not in error
    assert host.ledger() == []
    run = node.offer("open", args=["--all", "$(id); 'é"], env={"DAY_ONE": "`id`"}, stdin="in")
    assert run.wait()["exit_code"] == 0
    assert run.output == "[--all][$(id); 'é][`id`]in"


def test_shell_text_runs_with_the_flag(host, node):
    start(host, node, "--allow-any-command")
    fields = {"shell": "/bin/sh", "args": ["a b"], "env": {"X": "y"}, "directory": "/usr"}
    run = node.offer('echo "$0 $1 $X $PWD"', **fields)
    assert run.wait()["exit_code"] == 0
    assert run.output == "job a b y /usr\n"
    assert node.polls[0]["free_form"] is True


@as_root
def test_a_command_runs_as_its_user(host, node):
    argv = ["sh", "-c", "id -un; id -G; pwd; cat /dev/stdin >/dev/stderr"]
    start(host, node, id={"argv": argv, "user": "nobody", "stdin": "input"})
    run = node.offer("id")
    assert run.wait()["exit_code"] == 0
    assert run.output.split() == ["nobody", str(pwd.getpwnam("nobody").pw_gid), "/", "input"]


def test_a_command_that_cannot_start_reports_why(host, node):
    start(
        host,
        node,
        program={"argv": ["/missing"]},
        directory={"script": "true", "directory": "/missing"},
        user={"script": "true", "user": "missing"},
        long={"argv": ["/" + "\1é" * 5_000]},
    )
    assert [node.offer(name).wait()["error"] for name in ("program", "directory", "user")] == [
        "cannot run /missing: no such file or directory",
        "cannot enter the directory /missing: no such file or directory",
        "this host has no user missing",
    ]
    assert node.offer("long").wait()["error"].startswith("cannot run /")


def test_signal_cpu_time_and_memory_include_children(host, node):
    work = "import time\nx = b'x' * 100_000_000\nwhile time.process_time() < 0.3: pass"
    start(host, node, work=f'"{sys.executable}" -c "{work}"; kill -SEGV $$')
    result = node.offer("work").wait()
    assert (result["exit_code"], result["signal"], result["stopped"]) == (None, "SIGSEGV", None)
    assert result["cpu_ms"] >= 290
    assert 100_000_000 < result["peak_memory_bytes"] < 200_000_000


def test_cancel_kills_processes_that_hide_and_ignore_term(host, node):
    start(host, node, stubborn={"script": STUBBORN, "kill_after": "200ms"})
    run = node.offer("stubborn")
    run.wait_for_output("forked")
    wait_until(lambda: len(host.command_pids()) == 4, "all have started")
    run.cancel = True
    assert (run.wait()["stopped"], run.result["signal"]) == ("cancel", "SIGKILL")
    assert host.command_pids() == set()


def test_term_reaches_every_process_first_even_a_stopped_one(host, node):
    child = "trap 'echo child cleans up; exit' TERM; echo ready; kill -STOP \\$\\$"
    script = f"trap 'wait; exit 3' TERM; setsid sh -c \"{child}; sleep 600\" & wait"
    start(host, node, tidy={"script": script, "kill_after": "10m"})
    run = node.offer("tidy")
    run.wait_for_output("ready")
    wait_until(lambda: any(map(is_stopped, host.command_pids())), "the child is stopped")
    run.cancel = True
    assert (run.wait()["stopped"], run.result["exit_code"]) == ("cancel", 3)
    assert "child cleans up" in run.output


@pytest.mark.slow(except_for=["cancel"])
@pytest.mark.parametrize("stopped", ["cancel", "lost"])
def test_a_stopped_script_does_not_go_on_to_its_next_step(host, node, stopped):
    """It would if it saw its step die before it got TERM itself."""
    steps = ["sleep 600", "setsid sleep 600"] * 20
    script = "".join(f'({step}; : >"$HOST_FOLDER/next-step") &\n' for step in steps)
    start(host, node, steps={"script": f"{script}wait", "kill_after": "10m"})
    run = node.offer("steps")
    wait_until(lambda: len(host.sleepers()) == len(steps), "all steps have started")
    if stopped == "cancel":
        run.cancel = True
    else:
        host.kill_supervisors()
    assert run.wait()["stopped"] == stopped
    assert not (host.folder / "next-step").exists()


def is_stopped(pid):
    return ") T " in Path(f"/proc/{pid}/stat").read_text()


def test_the_shorter_timeout_applies(host, node):
    limited = {"script": "sleep 600", "timeout": "200ms"}
    start(host, node, limited=limited, long=limited | {"timeout": "1d"})
    for run in node.offer("limited", timeout_ms=10**8), node.offer("long", timeout_ms=200):
        assert run.wait()["stopped"] == "timeout"
    assert host.command_pids() == set()


@pytest.mark.parametrize(
    ("script", "stopped", "alive"),
    [
        pytest.param("sleep 600 &", "sleep", 0, id="an upload without wait is cut off"),
        pytest.param("nohup sleep 600 &", "sleep", 0, id="nohup stays in the session"),
        pytest.param(
            "bash -c 'set -m; sleep 600 & sleep 600 &'", "sleep", 0, id="so do other groups"
        ),
        pytest.param(
            "setsid sleep 600 & sleep 600 &", "sleep", 1, id="a daemon outlives cut-off work"
        ),
        pytest.param("setsid sleep 600 &", None, 1, id="a daemon has left the session"),
        pytest.param("sleep 600 >/dev/null 2>&1 &", None, 1, id="an idle helper holds no output"),
        pytest.param("sleep 600 >/dev/null &", "sleep", 0, id="standard error is output too"),
        pytest.param(
            "sleep 600 >/dev/null 2>&1 & sleep 600 &", "sleep", 0, id="a failure ends the session"
        ),
        pytest.param(
            "setsid sleep 600 & sleep 600 >/dev/null 2>&1 &", None, 2, id="a helper and a daemon"
        ),
        pytest.param("sleep 0.2 &", None, 0, id="work that ends in two seconds is done"),
        pytest.param("sleep 0.2 & wait", None, 0, id="the advice works"),
    ],
)
@pytest.mark.slow
def test_work_that_is_left_running_fails_the_run_and_daemons_live_on(
    host, node, script, stopped, alive
):
    start(host, node, left=script)
    run = node.offer("left")
    result = run.wait()
    assert ("left running as a daemon: sleep" in run.output) == bool(alive)
    assert (result["exit_code"], result["stopped"], len(host.sleepers())) == (0, None, alive)
    assert result.get("error") == (
        stopped
        and f"the runner stopped what the command left running ({stopped}); "
        "add `wait` to the script, stop it there, or set keep_background"
    )


@pytest.mark.slow
def test_a_failed_script_leaves_no_worker_for_its_retry_to_meet(host, node):
    start(host, node, left="set -e; sleep 600 >/dev/null 2>&1 & false; wait")
    result = node.offer("left").wait()
    assert (result["exit_code"], result.get("error"), host.sleepers()) == (1, None, [])


@pytest.mark.needs("postgres", "root")
def test_a_database_that_a_command_starts_lives_on(host, node):
    database = PostgresServer()
    pg_ctl = f"{database.binaries}/pg_ctl -D {database.data}"
    options = f"-o '-p {database.port} -k {database.data}'"
    as_owner = {"user": "nobody", "directory": "/"}
    start(host, node, up={"script": f"{pg_ctl} {options} start", **as_owner})
    result = node.offer("up").wait()
    assert (result["exit_code"], result.get("error")) == (0, None)
    assert database.execute("select 1") == [(1,)]


def test_a_command_can_keep_its_background_processes(host, node):
    daemon = f'({AWAIT_GATE}; head -c 1000000 /dev/zero && touch "$HOST_FOLDER/wrote") &'
    start(host, node, kept={"script": daemon, "keep_background": True})
    assert node.offer("kept").wait()["exit_code"] == 0
    wait_until(lambda: node.polls[-1]["capacity"] == 64, "the slot is free")
    host.open_gate()
    wait_until((host.folder / "wrote").exists, "the daemon can still write")
    wait_until(lambda: not host.supervisor_pids(), "the supervisor ends")


def test_output_is_live_and_masked_across_writes(host, node):
    start(host, node, talk=f"printf 'key: hun'; {AWAIT_GATE}; printf 'ter2, hun' >&2")
    run = node.offer("talk", mask=["hunter2"])
    run.wait_for_output("key: ")
    host.open_gate()
    assert run.wait()
    assert run.output == "key: ***, hun"


def test_no_more_commands_run_than_allowed(host, node):
    start(host, node, "--max-runs", "2", wait=AWAIT_GATE)
    runs = [node.offer("wait") for _ in range(5)]
    wait_until(lambda: len(host.ledger()) == 2, "two have started")
    node.wait_for("poll", 3)
    assert (len(host.ledger()), node.polls[-1]["capacity"]) == (2, 0)
    host.open_gate()
    assert [run.wait()["exit_code"] for run in runs] == [0] * 5


def test_the_file_is_read_again_and_a_mistake_keeps_the_previous_one(host, node):
    start(host, node, old="true")
    node.wait_for("poll")
    host.define(new="true")
    wait_until(lambda: node.polls and node.polls[-1]["commands"] == ["new"], "it is announced")
    assert "no command old" in node.offer("old").wait()["error"]
    host.define(new={"script": "true", "usr": "x"})
    host.wait_for_log("commands.new.usr: unknown key")
    assert node.offer("new").wait()["exit_code"] == 0


def test_an_idle_runner_takes_under_30_mb(host, node):
    host.define(ok="true")
    host.start([node.url, f"https://127.0.0.1:{REFUSED}"], node.key)
    assert node.offer("ok").wait()
    wait_until(lambda: not host.supervisor_pids(), "the supervisor ends")
    assert resident_bytes(host.process.pid) < 30_000_000
