"""Every sender of reports follows one rule, here in front of a real node."""

import json
import os
from contextlib import ExitStack
from functools import partial

import pytest

from tests.integration.client.senders import Exec, Host, Kubernetes, Library, serving_proxy
from tests.support.processes.process import Tocsin, wait_until

SOURCES = [Library, Kubernetes, Host]
SENDERS = [Exec, *SOURCES]


def from_tocsin(status, code):
    return status, json.dumps({"title": code, "detail": f"because of {code}", "code": code})


def from_proxy(status):
    return status, "<html>nginx</html>"


# What waits for the refused report: everything, its monitor's later reports, or nothing.
KEPT = {
    "no response": ((0, ""), "everything"),
    "rotated key": (from_tocsin(401, "unauthorized"), "everything"),
    "too many wrong keys": (from_tocsin(429, "too_many_failures"), "everything"),
    "database down": (from_tocsin(503, "store_unavailable"), "everything"),
    "full disk": (from_tocsin(507, "store_full"), "everything"),
    "proxy 200": (from_proxy(200), "everything"),
    "proxy 302": (from_proxy(302), "everything"),
    "proxy 404": (from_proxy(404), "everything"),
    "proxy 404 in JSON": ((404, '{"detail": "Not Found", "code": 5}'), "everything"),
    "proxy 429": (from_proxy(429), "everything"),
    "proxy 502": (from_proxy(502), "everything"),
    "key for other tags": (from_tocsin(403, "forbidden"), "monitor"),
    "too many reports": (from_tocsin(429, "rate_limited"), "monitor"),
    "too many monitors": (from_tocsin(507, "capacity_exceeded"), "monitor"),
    "internal error": (from_tocsin(500, "internal"), "nothing"),
    "proxy 403": (from_proxy(403), "nothing"),
    "proxy 413": (from_proxy(413), "nothing"),
    "proxy 500": (from_proxy(500), "nothing"),
}
LOST = {
    "malformed": (from_tocsin(400, "malformed"), "version"),
    "no such monitor": (from_tocsin(404, "not_found"), "monitor"),
    "too large": (from_tocsin(413, "too_large"), "version"),
    "invalid": (from_tocsin(422, "invalid_input"), "version"),
}


@pytest.fixture
def source():
    return f"source-{os.urandom(4).hex()}"


@pytest.fixture
def proxy(node):
    with serving_proxy(node) as started:
        yield started


@pytest.fixture
def start(proxy, source, monkeypatch, tmp_path):
    with ExitStack() as stack:
        yield lambda kind, url=proxy.url: kind(url, source, monkeypatch, tmp_path, stack)


def list_failures(node, source, key):
    """The runs of an entry whose failure has arrived, in the order of their arrival."""
    items = node.client.get(f"/api/v1/monitors/{source}.{key}/reports").json().get("items", [])
    failures = [item for item in items if item["status"] == "failed"]
    return [item["run"] for item in sorted(failures, key=lambda item: item["id"])]


def step_until(sender, condition, what):
    wait_until(lambda: sender.step() or condition(), what)


def read_error(node, source):
    return str(node.client.get(f"/api/v1/sources/{source}").json().get("error"))


def fail_three_runs(sender):
    for key, run in (("first", "refused"), ("first", "later"), ("second", "other")):
        sender.fail(key, run)


@pytest.mark.slow(except_for=["too many monitors-Exec", "proxy 413-Host", "rotated key-Library"])
@pytest.mark.parametrize("kind", SENDERS)
@pytest.mark.parametrize("case", KEPT)
def test_a_report_is_kept_while_the_cause_can_pass(node, source, proxy, start, kind, case):
    sender, arrived = start(kind), partial(list_failures, node, source)
    proxy.response, waiting = KEPT[case]
    proxy.refusals_left = 2 if waiting == "everything" else 1_000_000
    fail_three_runs(sender)

    step_until(sender, lambda: arrived("second"), "the other monitor's report")
    assert arrived("first") == {
        "everything": ["refused", "later"],
        "monitor": [],
        "nothing": ["later"],
    }[waiting]  # fmt: skip

    proxy.refusals_left = 0
    step_until(sender, lambda: len(arrived("first")) == 2, "both reports")
    assert (arrived("first")[0] == "refused") == (waiting != "nothing")


@pytest.mark.slow(except_for=["invalid-Library"])
@pytest.mark.parametrize("kind", SENDERS)
@pytest.mark.parametrize("case", LOST)
def test_a_report_that_is_never_accepted_holds_back_no_other_and_its_loss_is_reported(
    node, source, proxy, start, capfd, caplog, kind, case
):
    sender, arrived = start(kind), partial(list_failures, node, source)
    (proxy.response, cure), proxy.refusals_left = LOST[case], 1_000_000
    fail_three_runs(sender)

    step_until(sender, lambda: arrived("second"), "the other monitor's report")
    sender.step()
    assert (arrived("first"), proxy.refusals) == (["later"], 1)
    cause = json.loads(proxy.response[1])["detail"]
    told = [capfd.readouterr().err + caplog.text, *[read_error(node, source)] * (kind is not Exec)]
    for text in told:
        line = next(line for line in text.splitlines() if cause in line)
        assert f"{source}.first" in line
        assert (cure if kind is not Exec or case != "no such monitor" else "--cron") in (
            line.partition(cause)[2]
        )


@pytest.mark.slow(except_for=["Kubernetes"])
@pytest.mark.parametrize("kind", SENDERS)
def test_a_report_whose_settings_were_refused_is_neither_repeated_nor_lost(
    node, source, proxy, start, kind
):
    sender = start(kind)
    proxy.response, proxy.refusals_left = from_tocsin(409, "conflict"), 1_000_000
    fail_three_runs(sender)
    step_until(sender, lambda: list_failures(node, source, "second"), "the last report")
    sender.step()
    assert (proxy.refusals, read_error(node, source)) == (1, "None")


@pytest.mark.parametrize("kind", SENDERS)
@pytest.mark.parametrize("status", [403, 413])
def test_a_failure_arrives_although_a_firewall_refuses_its_output(
    node, source, proxy, start, kind, status
):
    sender = start(kind)
    proxy.response, proxy.refused_text = from_proxy(status), b"SELECT"
    sender.fail("first", "long", "SELECT * FROM payments")
    step_until(sender, lambda: list_failures(node, source, "first"), "the failure")
    monitor = node.client.get(f"/api/v1/monitors/{source}.first").json()
    assert monitor["health"] == "down"
    assert f"a proxy refused the run's output with status {status}" in monitor["error"]


@pytest.mark.parametrize("kind", SOURCES)
def test_a_source_shows_that_reports_are_waiting_until_they_arrive(
    node, source, proxy, start, kind
):
    sender = start(kind)
    proxy.response, proxy.refusals_left = from_proxy(413), 1_000_000
    sender.fail("first", "refused")
    step_until(sender, lambda: f"{source}.first" in read_error(node, source), "the problem")
    assert "raise the proxy's limit" in read_error(node, source)
    proxy.refusals_left = 0
    step_until(sender, lambda: read_error(node, source) == "None", "the end of the problem")


def test_a_worker_that_sends_no_inventory_records_the_loss_in_the_monitor(
    node, source, proxy, start
):
    proxy.response, proxy.refusals_left = from_tocsin(422, "invalid_input"), 1
    start(Library).fail("first", "refused")
    path = f"/api/v1/monitors/{source}.first/reports"
    [note] = wait_until(lambda: node.client.get(path).json().get("items"), "the note")
    assert (note["status"], note["run"]) == ("log", "refused")
    assert "because of invalid_input" in note["error"]


def test_a_watcher_holds_its_deadlines_while_a_monitor_catches_up(node, source, proxy, start):
    sender = start(Host)
    proxy.response, proxy.refusals_left = from_tocsin(429, "rate_limited"), 1_000_000
    fail_three_runs(sender)
    sender.step()
    assert list_failures(node, source, "second") == ["other"]
    assert node.client.get(f"/api/v1/sources/{source}").status_code == 404


@pytest.mark.slow
def test_a_host_at_the_limit_of_monitors_reports_a_later_failure_of_an_existing_line(
    source, start, tmp_path
):
    full = Tocsin(tmp_path, env={"TOCSIN_MAX_MONITORS": "2"}).start()
    try:
        host = start(Host, f"http://127.0.0.1:{full.port}")
        host.step()
        host.keys.append("new")
        host.fail("new", "over-the-limit")
        host.fail("first", "later")
        host.step()
        assert full.get(f"/monitors/{source}.first")["health"] == "down"
        assert f"{source}.new" in read_error(full, source)
        assert "TOCSIN_MAX_MONITORS" in read_error(full, source)

        host.restart()
        host.keys.remove("second")
        host.step()
        full.client.delete(f"/api/v1/monitors/{source}.second").raise_for_status()
        host.step()
        assert list_failures(full, source, "new") == ["over-the-limit"]
    finally:
        full.close()
