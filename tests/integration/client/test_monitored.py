"""Functions that report what they do to a real server, with a key that may do nothing else."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import httpx
import pytest

from tests.support.processes.process import KEY, WAIT_TIMEOUT, Tocsin, wait_until
from tocsin import Client, monitored
from tocsin.client import backlog, reporting


@pytest.fixture(scope="module", autouse=True)
def _environment(node: Tocsin) -> Iterator[None]:
    key = node.post("/keys", {"name": "reports", "role": "operator", "actions": ["ping"]})["key"]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TOCSIN_SERVER", f"127.0.0.1:{node.port}")
        patch.setenv("TOCSIN_KEY", key)
        patch.setattr("tocsin.client.reporting.REPORT_TIMEOUT", 60)
        yield


def reports(node: Tocsin, name: str) -> list[dict[str, Any]]:
    return list(reversed(node.get(f"/monitors/{name}/reports")["items"]))


@pytest.mark.slow
def test_a_function_reports_its_start_and_its_end(node: Tocsin, admin: Client) -> None:
    assert monitored("import", cron="0 2 * * *")(abs)(-2) == 2
    start, end = reports(node, "import")
    assert (start["status"], end["status"]) == ("started", "succeeded")
    assert start["run"] == end["run"] != ""
    assert end["duration_ms"] is not None
    monitored("import")(abs)(-2)
    assert admin.monitors.get("import").data["schedule"]["cron"] == "0 2 * * *"


def test_the_numbers_of_a_returned_dict_are_checked_and_nothing_else_is_sent(
    node: Tocsin, admin: Client
) -> None:
    returned = {"rows": 0, "total": Decimal("1.5"), "token": "hunter2", "ok": True, 7: 7}
    assert monitored("load", expect=["rows>=1"])(lambda: returned)() is returned
    assert admin.monitors.get("load").error == "rows is 0, expected at least 1"
    body = f"/api/v1/monitors/load/reports/{reports(node, 'load')[-1]['id']}/body"
    assert node.client.get(body).json() == {"rows": 0, "total": 1.5}


async def test_a_failure_is_reported_whatever_it_quotes(node: Tocsin, admin: Client) -> None:
    @monitored("fails")
    async def run() -> None:
        raise ValueError("no disk\n\0\udcff" + "x" * 20_000)

    with pytest.raises(ValueError, match="no disk"):
        await run()
    monitor = admin.monitors.get("fails")
    assert monitor.health == "down"
    assert monitor.error.startswith("ValueError: no disk")
    body = f"/api/v1/monitors/fails/reports/{reports(node, 'fails')[-1]['id']}/body"
    assert node.client.get(body).text.startswith("Traceback")


@pytest.mark.parametrize(("status", "health"), [(0, "up"), (3, "down")])
def test_an_exit_counts_by_its_status(admin: Client, status: int, health: str) -> None:
    with pytest.raises(SystemExit):
        monitored(f"exit-{status}")(sys.exit)(status)
    assert admin.monitors.get(f"exit-{status}").health == health


@pytest.mark.slow
def test_a_forked_worker_that_ends_at_once_has_reported(node: Tocsin) -> None:
    program = """
import os, tocsin.client.reporting
tocsin.client.reporting.REPORT_TIMEOUT = 60
work = tocsin.monitored("forked")(lambda: None)
work()
if os.fork() == 0:
    work()
    os._exit(0)
os.wait()
"""
    subprocess.run([sys.executable, "-c", program], check=True)
    assert [one["status"] for one in reports(node, "forked")] == ["started", "succeeded"] * 2


def test_a_server_that_is_slow_and_refuses_stops_nothing(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("WARNING", "tocsin.client")
    ran = threading.Event()

    def refuse(_: httpx.Request) -> httpx.Response:
        wait_until(ran.is_set, "the function has run")
        return httpx.Response(422, json={"code": "invalid_input", "detail": "no such field"})

    with httpx.Client(transport=httpx.MockTransport(refuse)) as http:
        monitored("import", client=Client(http=http))(ran.set)()
    assert "succeeded was not reported to the monitor import: no such field" in caplog.text


def test_what_would_report_nothing_true_is_refused() -> None:
    with pytest.raises(TypeError, match="name the monitor"):
        monitored(abs)
    with pytest.raises(TypeError, match="generator"):
        monitored("rows")(lambda: (yield))


async def test_a_plain_decorator_does_not_turn_into_a_success(admin: Client) -> None:
    def rows() -> Iterator[int]:
        yield 1

    async def fail() -> None:
        raise ValueError("no disk")

    assert list(monitored("hidden-generator")(lambda: rows())()) == [1]  # noqa: PLW0108
    assert "rows is a generator" in admin.monitors.get("hidden-generator").error
    with pytest.raises(ValueError, match="no disk"):
        await monitored("hidden-coroutine")(lambda: fail())()  # noqa: PLW0108
    assert admin.monitors.get("hidden-coroutine").error == "ValueError: no disk"


def test_reports_are_retried_after_a_bad_gateway():
    statuses, sent = iter([202, 502, 202]), []

    def respond(request):
        sent.append(json.loads(request.content)["status"])
        monitor = {
            "id": "1",
            "name": "a",
            "health": "up",
            "since": request.headers["tocsin-sent-at"],
        }
        return httpx.Response(next(statuses), json=monitor, headers={"Retry-After": "0"})

    with httpx.Client(transport=httpx.MockTransport(respond)) as http:
        monitored("a", client=Client("http://tocsin.test", key="k", http=http))(lambda: None)()
    assert sent == ["started", "succeeded", "succeeded"]


def test_a_schedule_that_the_server_ignores_is_logged_once(node, caplog):
    node.post("/monitors", {"name": "edited", "schedule": {"cron": "0 3 * * *"}})
    for _ in range(2):
        monitored("edited", cron="0 2 * * *")(abs)(-2)
    assert [one.getMessage() for one in caplog.records if one.name == "tocsin.client"] == [
        "the server ignored monitor.schedule in POST /monitors/edited/reports"
    ]


@pytest.mark.slow
def test_a_script_without_logging_prints_an_ignored_schedule_on_its_first_run_only(node, tmp_path):
    node.post("/monitors", {"name": "script", "schedule": {"cron": "0 3 * * *"}})
    program = """
import tocsin.client.reporting
tocsin.client.reporting.REPORT_TIMEOUT = 60
tocsin.monitored("script", cron="0 2 * * *")(print)("done")
"""
    line, env = [sys.executable, "-c", program], os.environ | {"XDG_STATE_HOME": str(tmp_path)}
    runs = [subprocess.run(line, env=env, capture_output=True, check=True) for _ in range(2)]
    assert [(run.stdout, run.stderr) for run in runs] == [
        (b"done\n", b"the server ignored monitor.schedule in POST /monitors/script/reports\n"),
        (b"done\n", b""),
    ]


@pytest.mark.parametrize(
    ("name", "cron", "reason"),
    [("invalid", "0 2 *", "monitor.schedule.cron: "), ("foreign", "0 2 * * *", "another key")],
)
def test_rejected_settings_do_not_cost_the_report(node, admin, caplog, name, cron, reason):
    admin.monitors.report(name, "log", monitor={})
    with pytest.raises(ZeroDivisionError):
        monitored(name, cron=cron)(divmod)(1, 0)
    assert [one["status"] for one in reports(node, name)] == ["log", "started", "failed"]
    (warning,) = [one.getMessage() for one in caplog.records if one.name == "tocsin.client"]
    assert warning.startswith("the server ignored ")
    assert reason in warning


class Network(httpx.HTTPTransport):
    """A route to the node that is down until the test says otherwise."""

    up = False

    def handle_request(self, request):
        if not self.up:
            raise httpx.ConnectError("no route")
        return super().handle_request(request)


@pytest.fixture
def outage(node, monkeypatch):
    monkeypatch.setattr("tocsin.client._sync.transport.Transport.max_attempts", 1)
    monkeypatch.setattr(backlog, "MAX_BACKOFF", backlog.FIRST_BACKOFF)
    network = Network()
    with httpx.Client(transport=network) as http:
        yield network, Client(f"127.0.0.1:{node.port}", key=KEY, http=http)


def results(node, name):
    found = node.client.get(f"/api/v1/monitors/{name}/reports").json().get("items", [])
    return [one for one in reversed(found) if one["status"] != "started"]


async def test_results_of_an_outage_arrive_in_order_with_their_times(node, outage, caplog):
    network, client = outage

    @monitored("outage", client=client)
    async def divide(by):
        return 1 / by

    assert await divide(1) == 1
    with pytest.raises(ZeroDivisionError):
        await divide(0)
    queued = "failed is not reported to the monitor outage yet, and will be retried: earlier"
    assert queued in caplog.text, "the second call does not wait for the server"
    ended = datetime.now(UTC)
    network.up = True
    wait_until(lambda: len(results(node, "outage")) == 2, "both results")
    success, failure = results(node, "outage")
    assert (success["status"], failure["status"]) == ("succeeded", "failed")
    assert datetime.fromisoformat(failure["told_at"]) <= ended
    assert node.get("/monitors/outage")["health"] == "down"


def test_a_full_backlog_drops_failures_last(node, outage, monkeypatch, caplog):
    network, client = outage
    monkeypatch.setattr(backlog, "MAX_REPORTS", 1)
    divide = monitored("full", client=client)(divmod)
    with pytest.raises(ZeroDivisionError):
        divide(1, 0)
    divide(1, 1)
    assert "succeeded was not reported to the monitor full: more than 1 reports" in caplog.text
    network.up = True
    wait_until(lambda: results(node, "full"), "the failure")
    assert [one["status"] for one in results(node, "full")] == ["failed"]


def test_a_full_backlog_keeps_a_run_of_each_monitor(node, outage, monkeypatch):
    network, client = outage
    monkeypatch.setattr(backlog, "MAX_REPORTS", 2)
    monitored("rare", client=client)(abs)(1)
    frequent = monitored("frequent", client=client)(abs)
    for _ in range(5):
        frequent(1)
    network.up = True
    wait_until(lambda: results(node, "frequent"), "the last run")
    assert [len(results(node, name)) for name in ("rare", "frequent")] == [1, 1]


def test_a_full_backlog_drops_from_the_monitor_with_the_most_reports(node, outage, monkeypatch):
    network, client = outage
    monkeypatch.setattr(backlog, "MAX_REPORTS", 8)
    for name, runs in (("crowding", 8), ("modest", 2)):
        for _ in range(runs):
            monitored(name, client=client)(abs)(1)
    network.up = True
    wait_until(lambda: not backlog.backlog._reports, "an empty backlog")
    assert len(results(node, "modest")) == 2


def test_an_old_report_is_dropped_with_a_warning(outage, monkeypatch, caplog):
    monkeypatch.setattr(backlog, "MAX_AGE", -1)
    monitored("old", client=outage[1])(abs)(1)
    wait_until(lambda: "succeeded was not reported to the monitor old" in caplog.text, "a warning")


@pytest.mark.slow
@pytest.mark.parametrize("recovers", [True, False])
def test_at_exit_only_the_parent_delivers_or_logs_its_backlog(node, recovers):
    name = f"at-exit-{int(recovers)}"
    program = f"""
import os, sys, httpx, tocsin.client.reporting
from tocsin.client import backlog
tocsin.client.reporting.REPORT_TIMEOUT = 60
backlog.EXIT_TIMEOUT = {60 if recovers else 0}
up = False

class Network(httpx.HTTPTransport):
    def handle_request(self, request):
        if up:
            return super().handle_request(request)
        return httpx.Response(502, headers={{"Retry-After": "0"}})

client = tocsin.Client(http=httpx.Client(transport=Network()))
try:
    tocsin.monitored("{name}", client=client)(divmod)(1, 0)
except ZeroDivisionError:
    if os.fork() == 0:
        sys.exit()
os.wait()
up = {recovers}
"""
    line = [sys.executable, "-c", program]
    done = subprocess.run(line, capture_output=True, text=True, check=True, timeout=WAIT_TIMEOUT)
    lost = done.stderr.count(f"failed was not reported to the monitor {name}: the program exits")
    assert (len(results(node, name)), lost) == ((1, 0) if recovers else (0, 1))


@pytest.mark.slow
def test_a_rejected_key_is_rarely_retried_and_does_not_delay_the_exit():
    program = """
import httpx, time, tocsin
from tocsin.client import backlog
backlog.EXIT_TIMEOUT, backlog.REJECTED_KEY_BACKOFF = 600, 600
backlog.FIRST_BACKOFF = backlog.MAX_BACKOFF = 0.01
rounds, send_round = [], backlog.backlog._send_round
backlog.backlog._send_round = lambda *args: rounds.append(send_round(*args))

def refuse(request):
    print("request")
    return httpx.Response(401, json={"code": "unauthorized", "detail": "the key is revoked"})

client = tocsin.Client(http=httpx.Client(transport=httpx.MockTransport(refuse)))
tocsin.monitored("revoked", client=client)(abs)(1)
while len(rounds) < 10:
    time.sleep(0.01)
"""
    line = [sys.executable, "-c", program]
    done = subprocess.run(line, capture_output=True, text=True, check=True, timeout=WAIT_TIMEOUT)
    assert done.stdout.count("request") <= 5, "two for each report, and one at the exit"
    assert "succeeded was not reported to the monitor revoked: the key is revoked; " in done.stderr


def test_the_function_runs_if_no_thread_can_start(monkeypatch, caplog):
    def refuse(_):
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Thread, "start", refuse)
    assert monitored("crowded")(abs)(-2) == 2
    assert "nothing is reported to the monitor crowded" in caplog.text


def test_a_long_function_sends_heartbeats(node, monkeypatch):
    monkeypatch.setattr("tocsin.client.reporting.HEARTBEAT_INTERVAL", 0.01, raising=False)

    def statuses():
        found = node.client.get("/api/v1/monitors/long/reports").json().get("items", [])
        return [report["status"] for report in reversed(found)]

    monitored("long", stale_after="70s")(wait_until)(lambda: len(statuses()) > 2, "heartbeats")
    start, *heartbeats, end = statuses()
    assert (start, set(heartbeats), end) == ("started", {"heartbeat"}, "succeeded")


@pytest.mark.parametrize(
    ("stale_after", "seconds"),
    [(None, 60), ("70s", 35), ("1m30s", 45), (10, 5), ("20", 10), ("1h", 60), ("x", 60), (0, 5)],
)
def test_heartbeats_come_twice_within_a_short_stale_after(stale_after, seconds):
    assert reporting.heartbeat_interval(stale_after) == seconds


def test_a_refused_schedule_still_creates_the_monitor(admin, caplog):
    with pytest.raises(ZeroDivisionError):
        monitored("weekly", cron="0 0 * * saturday")(divmod)(1, 0)
    assert admin.monitors.get("weekly").health == "down"
    (warning,) = [record for record in caplog.records if record.name == "tocsin.client"]
    assert "write 0 0 * * SAT" in warning.getMessage()


@pytest.mark.parametrize(
    ("name", "monitor"), [("shop.tasks.SendMail", "shop.tasks.sendmail"), ("shop/a", "shop-a")]
)
def test_an_invalid_name_is_logged_at_once_and_keeps_its_runs(admin, caplog, name, monitor):
    divide = monitored(name)(divmod)
    assert f"{name!r} is not a valid name" in caplog.text
    with pytest.raises(ZeroDivisionError):
        divide(1, 0)
    assert admin.monitors.get(monitor).health == "down"
