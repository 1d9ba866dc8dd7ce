"""Reports that ``tocsin exec`` has kept, on an account whose jobs use several keys."""

import pytest

from tests.support.processes.process import now_ms
from tests.unit.cli.fake_api import Answer, api_fixture, problem
from tocsin.standalone.exec.background import send_until_delivered
from tocsin.standalone.exec.reports import send_spooled
from tocsin.standalone.exec.send import ReportClient
from tocsin.standalone.exec.spool import Spool

api = api_fixture
REPORTS = "/monitors/payroll/reports"


@pytest.fixture
def keep(api, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def keep(key, namespace=""):
        spool = Spool(api.url, namespace, lambda: key)
        spool.save("payroll", now_ms() - 1, {"status": "started", "monitor": {"grace": "1h"}})
        spool.save("payroll", now_ms(), {"status": "failed"})
        return spool

    return keep


def serve_teams(api, monitors):
    """Store reports by key in ``monitors``. Settings create the monitor."""

    def respond(asked):
        team = asked.headers["authorization"].removeprefix("Bearer ")
        if team not in monitors and "monitor" not in asked.body:
            return problem(404, "Not found", code="not_found")
        monitors.setdefault(team, []).append(asked.body["status"])
        return Answer({"health": "down"}, 202)

    api.on("POST", REPORTS, respond)
    return monitors


def send(api, key, namespace=""):
    return send_spooled({"--server": api.url, "--key": key, "--namespace": namespace})


def test_another_team_neither_gets_a_kept_failure_nor_drops_it(api, keep, capfd):
    monitors = serve_teams(api, {})
    keep("red")
    assert (send(api, "blue"), monitors) == (1, {})
    assert "another key" in capfd.readouterr().err
    assert (send(api, "red"), monitors) == (0, {"red": ["started", "failed"]})


def test_a_new_key_delivers_what_the_old_key_has_kept(api, keep):
    monitors = serve_teams(api, {"new": []})
    keep("old")
    assert (send(api, "new"), monitors) == (0, {"new": ["started", "failed"]})


def test_in_a_named_namespace_a_new_key_creates_the_monitor_too(api, keep):
    monitors = serve_teams(api, {})
    keep("old", "billing")
    assert (send(api, "new", "billing"), monitors) == (0, {"new": ["started", "failed"]})


def test_the_reports_of_another_key_hold_back_none_of_this_key(api, keep):
    monitors = serve_teams(api, {})
    keep("red")
    Spool(api.url, "", lambda: "blue").save("payroll", 2**42, {"status": "log", "monitor": {}})
    send(api, "blue")
    assert monitors == {"blue": ["log"]}


def test_each_key_has_a_background_sender_because_the_other_may_be_revoked(keep):
    with keep("old").lock_sender(), keep("new").lock_sender():
        assert keep("new").lock_sender() is None


def test_no_end_overtakes_the_start_that_another_process_is_sending(keep):
    spool, overtaking = keep("red"), []

    def send_from_another_process(*_):
        overtaking.append(spool.send(lambda *_: True))
        return True

    assert (spool.send(send_from_another_process), overtaking) == (2, [0, 0])


def test_a_background_sender_stays_for_its_own_reports_only(api, keep):
    serve_teams(api, {})
    keep("red")
    client = ReportClient({"--server": api.url, "--key": "blue"})
    spool = client.open_spool()
    spool.save("payroll", 2**42, {"status": "failed", "monitor": {}})
    send_until_delivered(client, spool)
    assert spool.count() == 2
