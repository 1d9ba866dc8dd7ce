"""A process keeps naming its live runs, and says why it skips one."""

import json
import threading
from contextlib import ExitStack

import httpx
import pytest

from tests.integration.client.senders import Host, Kubernetes, serving_proxy
from tests.support.processes.process import wait_until
from tocsin import Client, Skipped, monitored
from tocsin.client.naming import Namings
from tocsin.client.resending import Refusal
from tocsin.client.sources.runs import Run


@pytest.mark.parametrize(
    ("response", "times"),
    [
        ({}, [20, 80, 140]),
        (Refusal("unreachable"), [20, 40, 60, 80, 100, 120, 140]),
    ],
)
def test_a_run_is_named_while_it_lives_and_namings_do_not_pile_up(response, times):
    sent = []
    namings = Namings(lambda run: sent.append((run, now)) or response)
    for now in range(300):
        namings.step(["long"] * 2 * (now < 150) + ["short"] * (now < 19), now)
    assert sent == [("long", at) for at in times]


@pytest.fixture
def recorder(monkeypatch):
    """A client whose reports are kept in its attribute `sent`, with fast namings."""
    monkeypatch.setattr("tocsin.client.sources.live_runs.CHECK_INTERVAL", 0.01)
    for name in ("naming.FIRST_NAMING", "naming.NAMING_INTERVAL", "reporting.FIRST_NAMING"):
        monkeypatch.setattr(f"tocsin.client.{name}", 0.01)
    sent = []

    def respond(request):
        body = json.loads(request.content)
        sent.append((body["status"], body["run"]))
        return httpx.Response(202, json={"accept_unproven": False})

    with httpx.Client(transport=httpx.MockTransport(respond)) as http:
        client = Client("http://tocsin.test", http=http)
        client.sent = sent
        yield client


def test_an_adapter_names_only_runs_that_have_not_ended(recorder):
    hung, quick = (Run(recorder, "shop", "a", run, environment="", part="") for run in "hq")
    quick.succeed()
    quick.start()  # APScheduler's job can end before its start is reported.
    hung.start()
    wait_until(lambda: recorder.sent.count(("log", "h")) > 2, "namings")
    hung.succeed()
    wait_until(lambda: "tocsin-source" not in str(threading.enumerate()), "the thread ends")
    wait_until(lambda: ("succeeded", "h") in recorder.sent, "the result")
    assert ("log", "q") not in recorder.sent


def test_a_monitored_function_is_named_before_its_first_heartbeat(recorder):
    monitored("long", client=recorder)(wait_until)(lambda: len(recorder.sent) > 1, "a naming")
    assert [status for status, _ in recorder.sent] == ["started", "log", "succeeded"]


@pytest.mark.needs("linux")
@pytest.mark.parametrize("sender", [Host, Kubernetes])
def test_a_watcher_names_a_hung_run(node, sender, monkeypatch, tmp_path):
    source = sender.__name__.lower()
    with ExitStack() as stack:
        proxy = stack.enter_context(serving_proxy(node))
        watcher = sender(proxy.url, source, monkeypatch, tmp_path, stack)
        watcher.hang("first")
        for _ in range(4 if sender is Host else 25):
            watcher.step()
    start, naming = (body for body in proxy.bodies if "status" in body)
    assert naming == {"status": "log", "run": start["run"]}
    history = node.get(f"/monitors/{source}.first/reports")["items"]
    assert [report["status"] for report in history] == ["started"]


@pytest.mark.parametrize("reason", Skipped)
async def test_a_monitored_function_says_why_it_did_no_work(node, admin, reason):
    name = f"skips-{reason.value}"

    async def work():
        return reason

    assert monitored(name, client=admin)(lambda: reason)() is reason
    assert await monitored(name, client=admin)(work)() is reason
    history = node.get(f"/monitors/{name}/reports")["items"]
    ends = [(report["status"], report["skip_reason"]) for report in history[::2]]
    assert ends == [("skipped", reason.value)] * 2
