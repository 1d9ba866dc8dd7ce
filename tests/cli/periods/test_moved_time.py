"""At a terminal, an edit that repeats today's run asks about it. A script is only warned."""

import json
from datetime import UTC, datetime

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import wait_until
from tocsin.cli.main import run

ZONE = f"Etc/GMT{datetime.now(UTC).hour - 12:+}"
"""A zone where it is about noon."""
LATER = "0 22 * * *"
URL = "https://shop.example.com/bill"


def bill_today(shell, *options):
    """Create a job whose run of this morning is done."""
    schedule = "--cron=0 2 * * *", f"--timezone={ZONE}"
    shell.run("jobs", "create", "bill", *schedule, f"--url={URL}", "--tag=money", *options)
    shell.run("jobs", "mark", "bill", "done", "latest")


def show(shell):
    return json.loads(shell.run("jobs", "show", "bill", "--json"))


@pytest.mark.slow
@pytest.mark.parametrize("way", ["update", "tag", "apply", "jobs apply"])
def test_a_tracked_job_skips_the_repeat_by_default(shell, tmp_path, way):
    bill_today(shell, "--track=every")
    job = {"name": "bill", "schedule": {"cron": LATER, "timezone": ZONE}, "track": "every"}
    (file := tmp_path / "jobs.json").write_text(
        json.dumps({"jobs": [job | {"target": {"url": URL}}]})
    )
    words = {
        "update": ("jobs", "update", "bill", f"--cron={LATER}"),
        "tag": ("jobs", "update", "--tag=money", f"--cron={LATER}"),
        "apply": ("apply", str(file)),
        "jobs apply": ("jobs", "apply", "-f", str(file)),
    }[way]
    status, shown = run_at_terminal(*words, answer="y\n" * (way == "tag"))
    assert (status, "Skip it" in shown, bool(show(shell).get("skipped_fire_at"))) == (0, True, True)


@pytest.mark.slow(except_for=["--delivery=at-most-once"])
@pytest.mark.parametrize("option", ["--delivery=at-most-once", "--track=every"])
def test_a_no_lets_the_repeat_start(shell, option):
    bill_today(shell, option)
    status, shown = run_at_terminal("jobs", "update", "bill", f"--cron={LATER}", answer="n")
    assert (status, "Skip it" in shown, show(shell).get("skipped_fire_at")) == (0, True, None)


@pytest.mark.slow
def test_a_job_that_is_not_tracked_asks_nothing(shell):
    bill_today(shell)
    status, shown = run_at_terminal("jobs", "update", "bill", f"--cron={LATER}")
    assert (status, "Skip it" in shown, show(shell).get("skipped_fire_at")) == (0, False, None)


@pytest.mark.parametrize(
    ("option", "warning", "is_held"),
    [("--track=every", "runs again at", False), ("--delivery=at-most-once", "will not run", True)],
)
def test_a_script_is_warned_and_only_a_job_that_must_not_repeat_is_held(
    shell, option, warning, is_held
):
    bill_today(shell, option)
    assert warning in " ".join(shell.run("jobs", "update", "bill", f"--cron={LATER}").split())
    assert bool(show(shell).get("skipped_fire_at")) is is_held


@pytest.mark.slow
def test_the_commands_for_doing_a_refund_now(shell, capfd):
    for name in ("r1", "r2"):
        shell.run("jobs", "create", name, "--at=in 20m", "--log=paid", "--delivery=at-most-once")
    assert run(["jobs", "trigger", "r1"]) == 0
    assert "`tocsin jobs mark r1 skipped next`" in " ".join(capfd.readouterr().err.split())
    shell.run("jobs", "mark", "r1", "skipped", "next")
    shell.run("jobs", "update", "r2", "--at=now")
    wait_until(lambda: "completed" in shell.run("jobs", "show", "r2"), "it has run")
