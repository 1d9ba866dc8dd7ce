"""Uncertain periods in the command line and the library, with a real server and an older one."""

import json
import os
import socket

import pytest

from tests.support.channels.service import hanging_once
from tests.support.processes.process import KEY, wait_until
from tocsin.client import Client

DAY = "2024-03-30"
LEFT_OUT = "1 period that may have succeeded; --repeat-uncertain runs it again"


@pytest.fixture
def target(shell):
    """The target of the job ``pay``, whose call for one day has timed out."""
    with hanging_once() as service:
        job = {
            "name": "pay",
            "schedule": {"cron": "0 3 30 3 *"},
            "target": {"url": service.url, "timeout": 1},
            "delivery": "at_most_once",
        }
        shell.write(json.dumps({"jobs": [job]}))
        shell.apply()
        shell.run("jobs", "trigger", "pay", "--for", DAY, "--wait", status=1)
        yield service


@pytest.mark.slow
def test_commands_say_what_they_leave_out_and_how_to_run_it(shell, target):
    listed = wait_until(lambda: shell.run("incidents", "list", "--json"), "an incident opens")
    retry = ("incidents", "retry", str(json.loads(listed)["number"]))
    backfill = ("jobs", "backfill", "pay", "--from", DAY, "--to", DAY)
    for command in ((*retry, "--dry-run"), (*backfill, "--dry-run")):
        assert LEFT_OUT in " ".join(shell.run(*command).split())
    shown = " ".join(shell.run(*backfill, "--wait", status=1).split())
    assert LEFT_OUT in shown
    assert "no period ran" in shown
    assert "retries scheduled: 0" in shell.run(*retry)
    assert "to retry: 1" in shell.run(*retry, "--dry-run", "--repeat-uncertain")
    namespace = os.environ["TOCSIN_NAMESPACE"]
    with Client(f"127.0.0.1:{shell.server.port}", key=KEY, namespace=namespace) as client:
        assert client.backfills.list("pay")[0].uncertain == 1
        for repeat in (False, True):
            preview = client.backfills.preview("pay", DAY, DAY, repeat_uncertain=repeat)
            assert (preview.total, preview.uncertain) == (repeat, not repeat)
    assert len(target.asked) == 1
    assert "1 of 1 period succeeded" in shell.run(*backfill, "--repeat-uncertain", "--wait")


@pytest.mark.slow
def test_a_refused_connection_leaves_its_window_to_the_next_run(shell):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{refusing.getsockname()[1]}/?from={{{{ since }}}}"
        job = {"name": "pay", "target": {"url": url}, "delivery": "at_most_once"}
        shell.write(json.dumps({"jobs": [job | {"retry": {"max_attempts": 1}}]}))
        shell.apply()
        trigger = ("jobs", "trigger", "pay", "--wait", "--json")
        printed = [shell.run(*trigger, status=1) for _ in range(2)]
    # The failed attempt comes first, on standard error.
    first, second = (json.JSONDecoder().raw_decode(text, text.index("{"))[0] for text in printed)
    assert first["since"] == second["since"]
