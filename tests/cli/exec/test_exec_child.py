"""``tocsin exec``: the command notices nothing, and neither does whoever started it."""

import os
import pty
import signal
import subprocess
from pathlib import Path

import pytest

from tests.cli.exec.lab import PROGRAMS, Lab, make_fifo, python
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tests.unit.cli.fake_api import FakeApi, api_fixture

pytestmark = pytest.mark.slow

api = api_fixture


@pytest.fixture(params=PROGRAMS)
def lab(api: FakeApi, tmp_path: Path, request: pytest.FixtureRequest) -> Lab:
    return Lab(api, tmp_path, request.param)


@pytest.mark.parametrize(
    ("command", "status"),
    [
        (("true",), 0),
        (("sh", "-c", "exit 255"), 255),
        (("sh", "-c", "kill -9 $$"), 128 + 9),
        (("sh", "-c", "kill -TERM $$"), 128 + 15),
        (("no-such-program",), 127),
        (("./notes/x",), 127),
        (("./notes",), 126),
        (("/etc",), 126),
    ],
)
def test_the_exit_status_is_that_of_a_shell(
    lab: Lab, command: tuple[str, ...], status: int, tmp_path: Path
) -> None:
    (tmp_path / "notes").write_text("echo no program\n")
    shell = subprocess.run(["sh", "-c", '"$@"; exit $?', "-", *command], cwd=tmp_path, check=False)
    assert shell.returncode == status
    assert lab.run(*command, cwd=tmp_path).returncode == status
    assert lab.reports[1]["exit_status"] == status
    if command[-1] == "kill -9 $$":
        assert lab.reports[1]["error"] == "exit status 137 (SIGKILL)"
    assert lab.said == ["started", "succeeded" if status == 0 else "failed"]


def test_the_exit_status_is_known_where_ends_of_children_are_ignored(lab: Lab) -> None:
    line = ["sh", "-c", 'trap "" CHLD; exec "$@"', "-", *lab.command("sh", "-c", "exit 3")]
    assert subprocess.run(line, env=lab.environment, check=False).returncode == 3


def test_a_command_that_cannot_start_is_told_and_reported(lab: Lab) -> None:
    assert lab.run("no-such-program").stderr == b"tocsin exec: no-such-program: not found\n"
    assert lab.reports[1]["message"] == "no-such-program: not found"


def test_a_script_without_an_interpreter_runs_as_in_a_shell(lab: Lab, tmp_path: Path) -> None:
    script = tmp_path / "backup"
    script.write_text('echo "$0 $1"\n')
    script.chmod(0o755)
    lab.environment["PATH"] = f"{tmp_path}:{lab.environment['PATH']}"
    assert lab.run("backup", "a b").stdout == f"{script} a b\n".encode()


def redirected(lab, command, redirection, folder):
    line = ["sh", "-c", f'"$@" {redirection}', "-", *command]
    done = subprocess.run(line, env=lab.environment, cwd=folder, capture_output=True, check=False)
    return done.returncode, done.stderr


@pytest.mark.needs("linux")
@pytest.mark.parametrize("redirection", ["> /dev/full", ">> /dev/full 2>&1"])
@pytest.mark.parametrize(
    ("script", "status"),
    [("seq 99 | gzip", "failed"), ("for i in $(seq 99); do echo log; done; true", "succeeded")],
)
def test_a_full_disk_has_the_same_effect_as_without_the_wrapper(
    lab, tmp_path, redirection, script, status
):
    command = ("sh", "-c", script)
    alone = redirected(lab, command, redirection, tmp_path)
    assert redirected(lab, lab.command(*command), redirection, tmp_path) == alone
    assert lab.said == ["started", status]
    assert lab.reports[1].get("message", "") == alone[1].decode()


@pytest.mark.parametrize(
    ("redirection", "written", "reported"),
    [
        ("> file", "rows\n", "note\n"),
        ("> file 2> log", "rows\n", "note\n"),
        pytest.param("| cat > file", "rows\n", "note\n", marks=pytest.mark.needs("linux")),
        (">> file 2>&1", "old\nrows\nnote\n", "rows\nnote\n"),
        ("> /dev/null 2>&1", "old\n", "rows\nnote\n"),
    ],
)
def test_a_log_is_reported_but_a_dump_is_not(lab, tmp_path, redirection, written, reported):
    (tmp_path / "file").write_text("old\n")
    redirected(lab, lab.command("sh", "-c", "echo rows; echo note >&2"), redirection, tmp_path)
    assert ((tmp_path / "file").read_text(), lab.reports[1]["message"]) == (written, reported)


def test_bytes_pass_in_both_directions(lab: Lab) -> None:
    data = os.urandom(3_000_000)
    assert lab.run("cat", input=data).stdout == data


def test_streams_with_one_target_keep_their_order(lab: Lab) -> None:
    program = "for i in $(seq 200); do echo out $i; echo err $i >&2; done"
    done = lab.run("sh", "-c", program, capture_output=False, stdout=-1, stderr=subprocess.STDOUT)
    expected = "".join(f"out {i}\nerr {i}\n" for i in range(1, 201))
    assert done.stdout.decode() == expected
    assert lab.reports[1]["message"] == expected


def test_the_environment_is_that_of_the_caller(lab: Lab) -> None:
    kept = {name: lab.environment[name] for name in ("PATH", "TOCSIN_SERVER", "XDG_STATE_HOME")}
    for more in ({}, {"LC_CTYPE": "C.UTF-8"}, {"LANG": "C"}):
        shown = lab.run("env", env=kept | more).stdout.decode()
        assert dict(line.split("=", 1) for line in shown.splitlines()) == kept | more


STANDING = """
import os, re
status = open("/proc/self/status").read()
for name in ("SigBlk", "SigIgn"):
    # The C library keeps signals 32 and 33 for itself.
    print(name, int(re.search(name + ":\\t(.*)", status)[1], 16) & 0x7FFFFFFF)
print(os.read(7, 100))
"""


@pytest.mark.needs("linux")
def test_signals_and_open_files_are_those_of_the_caller(lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "seven").write_text("seven")
    shown = [
        subprocess.run(
            ["sh", "-c", 'trap "" HUP; exec 7<seven; exec "$@"', "-", *command],
            env=lab.environment,
            cwd=tmp_path,
            capture_output=True,
            check=True,
        ).stdout
        for command in (python(STANDING), lab.command(*python(STANDING)))
    ]
    assert shown[0] == shown[1]
    assert shown[0].endswith(b"seven'\n")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1])
def test_signals_are_passed_on(lab: Lab, number: int) -> None:
    program = (
        "import signal, sys, time\n"
        f"signal.signal({int(number)}, lambda *_: sys.exit(42))\n"
        "print('ready', flush=True)\n"
        # `signal.pause` would miss a signal that comes just before it.
        f"for _ in range({int(WAIT_TIMEOUT * 20)}): time.sleep(0.05)"
    )
    with lab.start(*python(program)) as running:
        assert running.stdout is not None
        running.stdout.readline()
        running.send_signal(number)
        assert running.wait() == 42
    assert lab.reports[1]["exit_status"] == 42


COUNTING = """
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
print("terminal", *(os.isatty(stream) for stream in (0, 1, 2)), flush=True)
signal.sigwait({signal.SIGINT})
print("interrupted, and then", signal.sigtimedwait({signal.SIGINT}, 0.2))
"""


def test_a_command_keeps_its_terminal_and_gets_ctrl_c_once(lab: Lab) -> None:
    child, terminal = pty.fork()
    if child == 0:
        line = lab.command(*python(COUNTING))
        os.execve(line[0], line, lab.environment)
    shown = b""
    while not shown.endswith(b"\n"):
        shown += os.read(terminal, 1_000)
    assert shown == b"terminal True True True\r\n"
    os.write(terminal, b"\x03")
    while not (b"interrupted" in shown and shown.endswith(b"\n")):
        shown += os.read(terminal, 1_000)
    _, status = os.waitpid(child, 0)
    os.close(terminal)
    assert b"interrupted, and then None\r\n" in shown
    assert os.waitstatus_to_exitcode(status) == 0
    assert "message" not in lab.reports[1]


def test_the_command_learns_that_nobody_reads(lab: Lab) -> None:
    with lab.start("yes") as running:
        assert running.stdout is not None
        running.stdout.readline()
        running.stdout.close()
        assert running.wait() == 128 + signal.SIGPIPE


def test_what_a_command_leaves_running_can_go_on_writing(lab: Lab, tmp_path: Path) -> None:
    go = make_fifo(tmp_path / "go")
    with lab.start("sh", "-c", f"(read x < {go}; echo later) & echo now") as running:
        assert running.stdout is not None
        assert running.wait() == 0
        assert lab.said == ["started", "succeeded"]
        go.write_text("go\n")
        assert running.stdout.read() == b"now\nlater\n"


def test_a_reader_that_waits_does_not_delay_the_end(lab: Lab) -> None:
    with lab.start("sh", "-c", "head -c 100000 /dev/zero") as running:
        assert running.stdout is not None
        assert running.wait() == 0
        assert len(running.stdout.read()) == 100_000


OPEN = """
import os, sys
for stream in (0, 1):
    try:
        os.fstat(stream)
    except OSError:
        os.write(2, b"closed ")
"""


def test_closed_streams_stay_closed(lab: Lab) -> None:
    line = ["sh", "-c", '"$@" <&- >&-', "-", *lab.command(*python(OPEN))]
    done = subprocess.run(line, env=lab.environment, capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (0, b"closed closed ")


def test_a_signal_before_the_end_of_the_start_is_not_lost(lab: Lab) -> None:
    """Whoever stops it at once stops the command too."""
    with lab.start("sleep", "1000") as running:
        wait_until(lambda: lab.said, "the first report")
        running.terminate()
        assert running.wait() == 128 + signal.SIGTERM
    assert lab.said == ["started", "failed"]
