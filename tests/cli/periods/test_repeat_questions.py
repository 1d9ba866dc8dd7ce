"""At a terminal, a command asks before it may do a period's work twice. A script is warned."""

import json
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import wait_until
from tests.unit.cli.fake_api import Answer, serving_fake
from tocsin import Client
from tocsin.client import Conflict

DAY = "2024-03-30"


@pytest.fixture
def target(shell):
    """The target of ``bill``, whose call for ``DAY`` has ended with a proxy's timeout."""
    with serving_fake() as fake:
        url = f"--url={fake.url}/bill"
        policy = "--track=every", "--max-attempts=1", "--retry-on=504"
        shell.run("jobs", "create", "bill", "--cron=0 3 * 3 *", *policy, url)
        fake.on("POST", "/bill", Answer(status=504), {})
        shell.run("jobs", "trigger", "bill", "--for", DAY, "--wait", status=1)
        yield fake


@pytest.mark.slow
@pytest.mark.parametrize("way", ["trigger", "retry", "backfill", "incident"])
def test_a_no_starts_nothing_and_a_yes_repeats_the_work(shell, target, way):
    def read_first(*words):
        return json.loads(wait_until(lambda: shell.run(*words, "list", "--json"), "it is listed"))

    if way == "retry":
        words = "runs", "retry", read_first("runs")["id"]
    elif way == "incident":
        words = "incidents", "retry", str(read_first("incidents")["number"])
    else:
        options = ("--for", DAY) if way == "trigger" else ("--from", DAY, "--to", DAY)
        words = "jobs", way, "bill", *options
    status, shown = run_at_terminal(*words, answer="n")
    assert (status, "Run it anyway?" in shown, len(target.calls())) == (1, True, 1), shown
    assert run_at_terminal(*words, answer="y")[0] == 0
    wait_until(lambda: len(target.calls()) == 2, "it has run")


def test_a_plain_repair_says_what_it_leaves_out_and_a_script_is_only_warned(shell, target):
    assert "1 period needs your decision" in shell.run("jobs", "repair", "bill")
    assert "which may be done" in shell.run("jobs", "trigger", "bill", "--for", DAY, "--wait")
    assert len(target.calls()) == 2


@pytest.mark.slow
def test_moving_a_refund_that_was_paid_asks_first(shell):
    with serving_fake() as bank:
        bank.on("POST", "/refund", {})
        shell.run(
            "jobs",
            "create",
            "refund",
            "--at=now",
            "--preset=never-twice",
            f"--url={bank.url}/refund",
        )
        wait_until(bank.calls, "it is paid")
        again = "jobs", "update", "refund", "--at=in 1h"
        status, shown = run_at_terminal(*again, answer="n")
        assert (status, "Run it anyway?" in shown) == (1, True), shown
        assert json.loads(shell.run("jobs", "show", "refund", "--json"))["version"] == 1
        assert "may have made its call" in " ".join(shell.run(*again).split())


@pytest.mark.slow
def test_the_client_refuses_a_repeat_only_if_it_is_told_to(shell):
    with serving_fake() as bank, Client() as client:
        bank.on("POST", "/refund", {})
        refund = {"url": f"{bank.url}/refund", "delivery": "at_most_once"}
        client.jobs.put("refund", at=datetime.now(UTC), **refund)
        wait_until(bank.calls, "it is paid")
        later = datetime.now(UTC) + timedelta(hours=1)
        for request in (
            partial(client.jobs.put, at=later, **refund),
            partial(client.jobs.update, at=later),
            client.jobs.trigger,
        ):
            with pytest.raises(Conflict):
                request("refund", refuse_repeat=True)
        assert client.jobs.update("refund", at=later).status == "active"
