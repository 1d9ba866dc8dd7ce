"""The conversion of systemd timers. tests/project/hosts/test_timers.py runs them under systemd."""

import pytest

from tests.cli.importers.importing import (  # noqa: F401
    convert_fixture,
    execute,
    move_fixture,
    runner_file_fixture,
    units,
)
from tocsin.cli.main import run


@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("StandardOutput=truncate:/backup/app.sql", "does not apply StandardOutput"),
        ("Requires=export.service", "does not apply Requires"),
        ("ProtectSystem=strict\nPrivateTmp=no", "does not apply ProtectSystem;"),
        ("ConditionACPower=false", "does not apply ConditionACPower"),
        ("EnvironmentFile=/etc/app", "does not apply EnvironmentFile"),
        ("Type=forking", "Type=forking"),
        ("ExecStart=/bin/ls %h", "specifier %h"),
        ("ExecStartPre=+/bin/ls", "prefix +"),
    ],
)
def test_a_service_that_a_runner_cannot_reproduce_is_kept(move, setting, reason):
    result = move(units(f"User=app\nExecStart=/bin/true\n{setting}"))
    assert "status" not in result.jobs[0]
    assert reason in result.text
    assert result.commands["sync"]["user"] == "root"
    assert "it starts sync.service" in result.text


@pytest.mark.needs("systemd-analyze")
@pytest.mark.parametrize(
    ("condition", "status", "runs"),
    [
        ("ConditionPathExists=/%I", 0, True),
        ("ConditionPathExists=!/%I", 0, False),
        ("AssertPathExists=!/%I", 1, False),
    ],
)
def test_the_conditions_of_the_timer_itself_are_checked(move, condition, status, runs):
    text = units("ExecStart=echo ran for %i", f"OnCalendar=daily\n{condition}", "dump@")
    done = execute(move(text, "--set", "instance=usr-bin").commands["dump-usr-bin"])
    assert (done.returncode, "ran for usr-bin" in done.stdout) == (status, runs)


def test_an_interval_and_a_wait_for_the_network_need_no_systemd(move):
    service = "ExecStart=/opt/sync\nAfter=network-online.target\nStandardOutput=journal"
    result = move(units(service, "OnBootSec=5min\nOnUnitActiveSec=15min"))
    (job,) = result.jobs
    assert (job["schedule"], job.get("status")) == ({"every": "15m"}, None)
    assert "start_timeout" not in job["target"]
    assert result.commands["sync"]["argv"] == ["/opt/sync"]


@pytest.mark.parametrize(
    ("timer", "reason"),
    [("OnUnitActiveSec=1h", "a job has one schedule"), ("OnClockChange=yes", "OnClockChange")],
)
def test_a_timer_that_fires_at_other_times_too_is_paused(move, timer, reason):
    result = move(units("ExecStart=/opt/sync", f"OnCalendar=daily\n{timer}"))
    assert (result.jobs[0]["status"], reason in result.text) == ("paused", True)


def test_a_service_that_restarts_after_a_success_is_paused(move):
    assert move(units("ExecStart=/opt/sync\nRestart=always")).jobs[0]["status"] == "paused"


def test_an_empty_assignment_resets_what_it_resets_in_systemd(move):
    timer = "OnCalendar=daily\nOnBootSec=\nOnUnitActiveSec=1h\nConditionHost=a\nConditionUser="
    result = move(units("ExecStart=/opt/sync\nRequires=db.service\nRequires=", timer))
    assert (result.jobs[0]["schedule"], result.jobs[0].get("status")) == ({"every": "1h"}, None)
    assert result.commands["sync"] == {"unit": "sync.service", "user": "root"}
    assert "does not apply Requires" in result.text


DAILY = "[Timer]\nOnCalendar=daily\n"


def write_files(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def test_a_packaged_timer_is_read_with_its_overrides_and_refused_if_masked(move, tmp_path, capfd):
    etc, packaged = tmp_path / "etc/systemd/system", "lib/systemd/system/purge@.timer"
    write_files(tmp_path, {"lib/systemd/system/purge@.service": "ExecStart=/opt/purge 7"})
    overrides = {
        "purge@.timer.d/override.conf": "OnCalendar=\nOnCalendar=Sun 05:00",
        "purge@a.service.d/override.conf": "User=nobody\nExecStart=\nExecStart=/opt/purge 365",
    }
    write_files(etc, overrides)
    result = move(DAILY, "--set", "instance=a", name=packaged)
    command = result.commands["purge-a"]
    assert result.jobs[0]["schedule"]["oncalendar"] == "Sun 05:00"
    assert (command["user"], command["argv"]) == ("nobody", ["/opt/purge", "365"])
    assert "Warning" not in result.text
    assert run(["discover", str(tmp_path / packaged)]) == 0
    assert "Sun 05:00" in capfd.readouterr().out

    (etc / "purge@.service").symlink_to("/dev/null")
    result = move(DAILY, "--set", "instance=a", name=packaged)
    assert (result.status, "purge@a.service is masked" in result.text) == (2, True)


def test_a_timer_outside_the_directories_of_systemd_gets_a_warning(move, tmp_path):
    write_files(tmp_path, {"purge.service": "ExecStart=/opt/purge"})
    assert "systemctl cat purge.timer purge.service" in move(DAILY, name="purge.timer").text


def test_a_timer_in_a_home_directory_runs_as_its_user(move, tmp_path):
    folder = "home/alice/.config/systemd/user"
    write_files(tmp_path / folder, {"sync.service": "ExecStart=/opt/sync"})
    assert move(DAILY, name=f"{folder}/sync.timer").commands["sync"]["user"] == "alice"
