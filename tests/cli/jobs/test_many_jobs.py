"""``jobs mark`` and ``jobs repair`` for many jobs, against a receiver that keeps a ledger."""

import json
import os
import signal
import subprocess

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import clean_environment, tocsin_command, wait_until
from tocsin.client import Client


class Bank:
    """Refuses the first call for each refund, and pays for every later one."""

    def __init__(self):
        self.refused, self.paid = set(), []

    def respond(self, request):
        name = request.path.strip("/")
        if name in self.refused:
            self.paid.append(name)
            return Answer(200, "paid")
        self.refused.add(name)
        return Answer(504 if name.startswith("unsure") else 500, "down")


@pytest.fixture
def bank(shell):
    bank = Bank()
    with answering(bank.respond) as service, Client() as client:

        def fail(*names):
            for name in names:
                job = {"on_demand": True, "track": "every", "retry": {"max_attempts": 1}}
                client.jobs.create(name=name, url=f"{service.url}/{name}", tags=["pay"], **job)
                client.jobs.trigger(name)
            wait_until(lambda: count_undone(shell) == len(names), "they have failed")

        bank.fail = fail
        yield bank


def count_undone(shell):
    return len(shell.run("undone", "--all", "--json").splitlines())


def test_a_script_gets_a_preview_and_needs_yes(shell, bank):
    bank.fail("refund-1", "refund-2", "unsure-1")
    for words in (("mark", "done"), ("repair",)):
        assert "--yes: is required" in shell.run("jobs", *words, "--tag", "pay", status=2)
    shown = shell.run("jobs", "repair", "--tag", "pay", "--dry-run")
    assert "would repair 2 periods of 2 jobs, one run every 1s\n" in shown
    assert "left out: 1 period of 1 job\n" in shown
    assert "--repeat-uncertain" in shown
    assert (count_undone(shell), bank.paid) == (3, [])

    marked = json.loads(shell.run("jobs", "mark", "skipped", "--name", "*-1", "--yes", "--json"))
    assert {item["job_name"]: item["check"] for item in marked["items"]} == {
        "refund-1": 0,
        "unsure-1": 1,
    }
    assert "repairing 1 period of 1 job" in shell.run("jobs", "repair", "-t", "pay", "--yes")
    wait_until(lambda: count_undone(shell) == 0, "the list is empty")
    assert bank.paid == ["refund-2"]
    assert shell.run("jobs", "mark", "done", "--tag", "pay") == "no undone work matches\n"


@pytest.mark.parametrize("selection", [("unsure-1",), ("--tag", "pay", "--yes")])
def test_a_repair_that_waits_fails_while_it_leaves_a_check(shell, bank, selection):
    bank.fail("unsure-1")
    repair = ("jobs", "repair", *selection, "--wait")
    shown = shell.run(*repair, status=1)
    assert ("tocsin runs retry " if len(selection) == 1 else "--repeat-uncertain") in shown
    shell.run(*repair[:-1])
    assert bank.paid == []
    for _ in range(2):
        shell.run(*repair, "--repeat-uncertain")
    assert (count_undone(shell), bank.paid) == (0, ["unsure-1"])


def test_a_repair_of_many_jobs_that_waits_names_those_that_fail_again(shell, bank):
    bank.fail("refund-1", "refund-2")
    bank.refused.remove("refund-2")
    repair = ("jobs", "repair", "--tag", "pay", "--yes", "--wait", "--interval", "0s")
    shown = shell.run(*repair, status=1)
    assert "1 of 2 jobs repaired" in shown
    assert "refund-2  0 of 1 period succeeded, 1 failed" in shown
    (item,) = json.loads(shell.run(*repair, "--json"))["items"]
    assert (item["backfill"]["state"], bank.paid) == ("succeeded", ["refund-1", "refund-2"])


@pytest.mark.parametrize(
    "words",
    [
        "mark done",
        "mark bill done",
        "mark bill done latest --tag pay",
        "mark finished --tag pay",
        "repair",
        "repair bill --tag pay",
        "repair bill --interval 1s",
        "repair --tag pay --period latest",
        "repair --tag pay --wait --dry-run",
    ],
)
def test_one_job_and_many_cannot_be_mixed_up(shell, words):
    shell.run("jobs", *words.split(), status=2)


@pytest.mark.slow
def test_a_terminal_is_asked_after_the_preview(shell, bank):
    bank.fail(*(f"refund-{number}" for number in range(7)))
    assert "repair --tag TAG" in shell.run("undone")
    for answer, code, left in (("n", 1, 7), ("y", 0, 0)):
        ended, shown = run_at_terminal("jobs", "mark", "done", "--tag", "pay", answer=answer)
        assert shown.index("would mark 7 periods of 7 jobs as done") < shown.index("Mark as done?")
        assert (ended, count_undone(shell)) == (code, left)


@pytest.mark.slow
def test_an_interrupted_repair_is_continued_by_the_same_command(shell, bank):
    names = sorted(f"{kind}-{number}" for kind in ("refund", "unsure") for number in range(7))
    bank.fail(*names)
    words = ["jobs", "repair", "--tag", "pay", "--repeat-uncertain", "--yes"]
    settings = {name: value for name, value in os.environ.items() if name.startswith("TOCSIN_")}
    with subprocess.Popen(
        [*tocsin_command(), *words],
        env=clean_environment(settings),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
    ) as command:
        assert command.stderr.readline() == "10 of 14\n"
        command.send_signal(signal.SIGINT)
        assert "the same command continues" in command.stderr.read()
    assert "repairing 4 periods" in shell.run(*words)
    wait_until(lambda: count_undone(shell) == 0, "the list is empty")
    assert sorted(bank.paid) == names
