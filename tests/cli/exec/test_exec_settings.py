"""``tocsin exec`` with options that a real server does not apply."""

import os
import pty
import subprocess

import pytest

from tests.support.processes.process import KEY, WAIT_TIMEOUT, Tocsin, clean_environment
from tests.support.standalone.single_file import single_file

pytestmark = pytest.mark.needs("python39")

REASON = "a user has set the monitor differently"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    started = Tocsin(tmp_path_factory.mktemp("node")).start()
    yield started
    started.close()


@pytest.fixture
def run(node, tmp_path):
    program = single_file(tmp_path)
    env = {"TOCSIN_SERVER": f"127.0.0.1:{node.port}", "TOCSIN_KEY": KEY}
    env = clean_environment(env | {"XDG_STATE_HOME": str(tmp_path / "state")})

    def run(name, *options, stderr=subprocess.PIPE):
        line = [program, "exec", "--no-background", "--monitor", name, *options]
        line += ["--", "sh", "-c", "echo data; exit 3"]
        more = {"stdout": subprocess.PIPE, "stderr": stderr, "text": True, "timeout": WAIT_TIMEOUT}
        done = subprocess.run(line, env=env, check=False, **more)
        assert (done.returncode, done.stdout) == (3, "data\n")
        return done.stderr

    return run


@pytest.mark.slow
def test_cron_gets_each_warning_once_a_month_and_the_history_always(node, run, tmp_path):
    node.post("/monitors", {"name": "edited", "schedule": {"cron": "0 3 * * *"}, "grace": "5m"})
    options = ("--cron", "0 2 * * *", "--tz", "UTC", "--grace", "300s")
    warning = (
        f"tocsin exec: edited: ignored --cron '0 2 * * *' --timezone 'UTC': {REASON}; "
        "change the monitor or these options\n"
    )
    assert [run("edited", *options) for _ in range(2)] == [warning, ""]
    errors = [one["error"] for one in node.get("/monitors/edited/reports")["items"]]
    assert errors == ["exit status 3: data", f"ignored monitor.schedule: {REASON}"] * 2
    (record,) = (tmp_path / "state/tocsin/warned").iterdir()
    os.utime(record, (0, 0))
    assert [run("edited", *options) for _ in range(2)] == [warning, ""]
    assert "ignored --grace '1m': " in run("edited", "--grace", "1m")


@pytest.mark.slow
def test_a_terminal_always_gets_the_warning(node, run):
    node.post("/monitors", {"name": "by-hand"})
    assert "ignored --every '5m'" in run("by-hand", "--every", "5m")
    screen, terminal = pty.openpty()
    with os.fdopen(screen, "rb") as shown:
        run("by-hand", "--every", "5m", stderr=terminal)
        os.close(terminal)
        assert b"ignored --every '5m'" in shown.readline()


def test_options_that_agree_with_the_monitor_print_nothing(node, run):
    node.post("/monitors", {"name": "same", "schedule": {"cron": "0 3 * * *"}})
    assert run("same", "--cron", "0 3 * * *", "--tz", "Etc/UTC") == ""


@pytest.mark.slow
def test_a_monitor_of_another_key_is_warned_about_once(node, run):
    key = node.post("/keys", {"name": "web1", "role": "operator", "actions": ["ping"]})["key"]
    assert run("foreign", "--every", "1h") == ""
    first, second = (run("foreign", "--every", "5m", "--key", key) for _ in range(2))
    assert "ignored --every '5m'" in first
    assert "another key created it" in first
    assert second == ""


def test_a_warning_that_cannot_be_recorded_is_left_to_the_history(node, run, tmp_path):
    node.post("/monitors", {"name": "homeless"})
    (tmp_path / "state").touch()
    assert run("homeless", "--every", "5m") == ""
    assert REASON in node.get("/monitors/homeless/reports")["items"][-1]["error"]


@pytest.mark.parametrize(
    ("name", "cron", "reason"),
    [("weekly", "0 0 * * saturday", "write 0 0 * * SAT"), ("SendMail", "0 0 * * *", "to sendmail")],
)
def test_a_refused_definition_or_name_is_warned_about_and_keeps_the_run(
    node, run, name, cron, reason
):
    assert reason in run(name, "--cron", cron)
    reports = node.get(f"/monitors/{name.lower()}/reports")["items"]
    assert [report["status"] for report in reports] == ["failed", "started"]
