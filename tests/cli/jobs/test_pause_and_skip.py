"""Timed pauses, skips and skipped triggers in the CLI, in ``apply`` and in the client library."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.support.processes.process import KEY, wait_until
from tocsin.cli.main import run
from tocsin.client import Client


@pytest.mark.slow
def test_a_skip_and_a_timed_pause_are_shown_and_outlast_apply(shell):
    shell.write("jobs:\n  - {name: backup, schedule: {every: 30d}, target: {log: hi}}\n")
    shell.apply()
    assert "\nskips " in shell.run("jobs", "skip", "backup")
    assert "\nresumes " in shell.run("jobs", "pause", "backup", "--until", "in 2h")
    assert "(in 2h 59m)" in shell.run("jobs", "pause", "backup", "--until", "3h")
    shell.write(shell.run("export").replace("log: hi", "log: ho"))
    assert "1 updated" in shell.apply()
    shown = shell.run("jobs", "show", "backup")
    assert "Resumes" in shown
    assert "Skips" in shown
    assert "\nskips " not in shell.run("jobs", "unskip", "backup")


def test_a_trigger_that_is_skipped_fails(shell):
    shell.run("pools", "set", "db", "--concurrency", "0")
    job = ("backup", "--every", "30d", "--log", "hi", "--pool", "db", "--overlap", "skip")
    shell.run("jobs", "create", *job)
    assert shell.run("jobs", "trigger", "backup").startswith("triggered backup")
    shell.run("jobs", "trigger", "backup", status=1)


@pytest.mark.exhaustive
def test_the_client_skips_and_a_node_ends_the_pause(server):
    with Client(f"127.0.0.1:{server.port}", key=KEY, namespace="holds") as client:
        first = client.jobs.create(name="backup", every="30d", log="hi").next_fire_at
        assert client.jobs.skip("backup").skipped_fire_at == first
        assert client.jobs.unskip("backup").next_fire_at == first
        until = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=3)
        assert client.jobs.pause("backup", until).paused_until == until
        wait_until(lambda: client.jobs.get("backup").status == "active", "it resumes")


@pytest.mark.parametrize(
    ("track", "options", "says"),
    [
        ("every", [], True),
        ("every", ["--json"], True),
        ("every", ["--times", "skipped"], False),
        ("every", ["--until", "1h"], False),
        ("latest", [], False),
    ],
)
def test_a_pause_in_a_script_says_on_standard_error_that_times_are_owed(
    shell, capfd, track, options, says
):
    shell.run("jobs", "create", "pay", "--every", "30d", "--log", "hi", "--track", track)
    assert run(["jobs", "pause", "pay", *options]) == 0
    out, err = capfd.readouterr()
    assert ("will list the times of pay in this pause" in err) is says
    assert "owes" not in out


@pytest.mark.parametrize(
    ("first", "longer", "says"),
    [
        ([], ["--until", "70d"], True),
        ([], [], True),
        ([], ["--until", "2h"], False),
        ([], ["--until", "70d", "--times", "skipped"], False),
        (["--times", "skipped"], ["--until", "70d"], False),
    ],
)
def test_a_longer_pause_says_on_standard_error_that_it_makes_times_owed(
    shell, capfd, first, longer, says
):
    shell.run("jobs", "create", "pay", "--every", "30d", "--log", "hi", "--track", "every")
    shell.run("jobs", "pause", "pay", "--until", "1h", *first)
    assert run(["jobs", "pause", "pay", *longer]) == 0
    out, err = capfd.readouterr()
    assert ("the times that this adds to the pause of pay" in err) is says
    assert "owes" not in out
