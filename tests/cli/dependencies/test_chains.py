"""Running a chain of URLs and passing its values, with the command line and the client library."""

import json
import os
import signal
import subprocess
from functools import partial

import pytest

from tests.support.delivery.listener import listening
from tests.support.delivery.refused import REFUSED
from tests.support.processes.process import KEY, WAIT_TIMEOUT, tocsin_command, wait_until
from tocsin.client import Client, Conflict

ONCE = ("--max-attempts", "1")
BROKEN = f"http://127.0.0.1:{REFUSED}/"
NIGHTLY = ("--cron", "0 2 * * *")


@pytest.fixture
def receiver():
    with listening() as found:
        yield found


@pytest.fixture
def client(shell):
    url = f"http://127.0.0.1:{shell.server.port}"
    with Client(url, key=KEY, namespace=os.environ["TOCSIN_NAMESPACE"]) as opened:
        yield opened


def create_chain(shell, receiver, *options, schedule=NIGHTLY):
    """The receiver echoes the body of `export`, which so returns its date."""
    export = ("--url", receiver.url("/body"), "--body-text", "file={{ fire_date }}.csv\n")
    shell.run("jobs", "create", "export", *schedule, *export, "--output", "file", *ONCE)
    publish = ("--url", receiver.url("/publish/{{ param.file }}"), "--inherit", "file")
    shell.run("jobs", "create", "publish", "--after", "export", *publish, *options)


def published(receiver):
    return [seen.target for seen in receiver.seen if seen.target.startswith("/publish")]


@pytest.mark.parametrize("schedule", [NIGHTLY, ("--on-demand",)], ids=["nightly", "on demand"])
def test_the_status_is_0_only_if_the_last_job_is_done(shell, receiver, client, schedule):
    create_chain(shell, receiver, *ONCE, schedule=schedule)
    trigger = ("jobs", "trigger", "export", "--downstream", "--wait", "--for")
    ended = [line.split() for line in shell.run(*trigger, "2026-11-27").splitlines()[-2:]]
    assert [line[:2] for line in ended] == [["succeeded", "export"], ["succeeded", "publish"]]
    assert published(receiver) == ["/publish/2026-11-27.csv"]
    for *_, run_id in ended:
        assert "file=2026-11-27.csv" in shell.run("runs", "show", run_id)
    assert client.executions.get(ended[0][2]).outputs == {"file": "2026-11-27.csv"}
    assert client.executions.get(ended[1][2]).inherited == {"file": "2026-11-27.csv"}

    shell.run("jobs", "update", "publish", "--url", BROKEN)
    assert "failed     publish" in shell.run(*trigger, "2026-11-28", status=1)


def test_only_repeat_runs_a_job_again_that_must_never_repeat(shell, receiver, client):
    create_chain(shell, receiver, "--delivery", "at_most_once")
    chain = client.jobs.wait_for_chain(client.jobs.trigger_chain("export"), timeout=60)
    assert (chain.done, [job.job_name for job in chain.jobs]) == (True, ["export", "publish"])
    with pytest.raises(Conflict, match="publish"):
        client.jobs.trigger_chain("export")
    trigger = ("jobs", "trigger", "export", "--downstream", "--wait")
    assert "--repeat" in shell.run(*trigger, status=5)
    assert len(receiver.seen) == 2
    shell.run(*trigger, "--repeat")
    assert len(published(receiver)) == 2


def test_a_mark_gives_the_output_that_the_child_gets(shell, receiver):
    create_chain(shell, receiver)
    shell.run("jobs", "mark", "export", "done", "2026-11-27", "--output", "file=by-hand")
    shell.run("jobs", "trigger", "publish", "--for", "2026-11-27", "--wait")
    assert published(receiver) == ["/publish/by-hand"]


def test_an_export_keeps_the_new_fields(shell, receiver):
    create_chain(shell, receiver)
    command = ("--command", "restart", "--runner", "web")
    rolling = ("--all-runners", "--at-once", "2", "--on-demand")
    shell.run("jobs", "create", "restart", *command, *rolling)
    shell.run("jobs", "create", "free", *command, "--after", "export", "--any-runner")
    exported = shell.run("export")
    expected = ("inherit: true", "outputs:", "at_once: 2", "same_runner: false")
    assert [part for part in expected if part not in exported] == []
    shell.run("jobs", "update", "restart", "--at-once", "0")
    assert "at_once" not in json.loads(shell.run("jobs", "show", "restart", "--json"))["target"]


@pytest.mark.slow
def test_the_chain_goes_on_after_ctrl_c(shell, receiver):
    create_chain(shell, receiver)
    shell.run("pools", "set", "db", "--concurrency", "1")
    shell.run("jobs", "update", "export", "--pool", "db")
    shell.run("pools", "pause", "db")
    line = [*tocsin_command(), "jobs", "trigger", "export", "--downstream", "--wait"]
    # A suite that runs in the background would pass on that it ignores the signal.
    restore = partial(signal.signal, signal.SIGINT, signal.SIG_DFL)
    with subprocess.Popen(line, stdout=subprocess.PIPE, text=True, preexec_fn=restore) as waiting:  # noqa: PLW1509
        try:
            assert "triggered export and publish" in waiting.stdout.readline()
            waiting.send_signal(signal.SIGINT)
            assert waiting.wait(WAIT_TIMEOUT) != 0
        finally:
            waiting.kill()
    shell.run("pools", "resume", "db")
    wait_until(lambda: published(receiver), "the child has run")
