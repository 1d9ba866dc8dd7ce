"""The questions of ``jobs pause`` and ``jobs resume`` at a terminal."""

import json

import pytest

from tests.cli.jobs.questions import answer
from tests.support.processes.process import wait_until
from tests.unit.cli.fake_api import serving_fake


@pytest.fixture
def target(shell, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    with serving_fake() as fake:
        fake.on("POST", "/bill", {})
        shell.run(
            "jobs",
            "create",
            "bill",
            "--every",
            "1s",
            "--track",
            "every",
            "--overlap",
            "allow",
            "--url",
            f"{fake.url}/bill",
        )
        yield fake
        shell.run("jobs", "delete", "bill", "--yes")


def list_periods(shell, *states):
    options = [word for state in states for word in ("--state", state)]
    return list(
        map(json.loads, shell.run("jobs", "periods", "bill", *options, "--json").splitlines())
    )


@pytest.mark.parametrize(("reply", "verb"), [("run", "repairing"), ("skip", "skipped")])
def test_a_pause_asks_about_its_times_and_resuming_settles_them(
    shell, target, monkeypatch, reply, verb
):
    left = answer(monkeypatch, "what?", "l", reply)
    assert "Every run of bill matters" in shell.run("jobs", "pause", "bill")
    wait_until(lambda: len(list_periods(shell, "check")) > 1, "two times pass")
    output = shell.run("jobs", "resume", "bill")
    assert (output.count("The job was paused for"), left) == (1, [])
    assert f"\n{verb} " in output
    # The server warns if a time has passed since its last sweep. Standard error is never wrapped.
    printed = [line for line in output.splitlines() if not line.startswith("warning: ")]
    assert max(map(len, printed)) <= 80
    wait_until(lambda: not list_periods(shell, "check"), "the times are settled")
