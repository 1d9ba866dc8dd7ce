"""Settings and verbs of ``tocsin monitors`` with a real server."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.processes.process import KEY, Tocsin, wait_until
from tocsin.cli.main import run
from tocsin.client import Client

Say = Callable[..., str]

SETTINGS = {
    "grace": "2m", "longest_run": "3h", "stale_after": "4m", "early": "6m",
    "clock_change_grace": "2h", "outage_after": "15s", "outage_wait": "7m", "reopen_within": "8m",
    "reopen_quiet": "9m", "retention": "90d", "max_reports": 50, "failures": 2, "misses": 3,
}  # fmt: skip


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tocsin]:
    node = Tocsin(tmp_path_factory.mktemp("verbs"))
    try:
        yield node.start()
    finally:
        node.close()


@pytest.fixture
def say(
    server: Tocsin,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
) -> Say:
    """Runs a command, and returns what it printed."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{server.port}")
    monkeypatch.setenv("TOCSIN_KEY", KEY)

    def said(line: str, *, fails: bool = False) -> str:
        code = run(line.split())
        printed = "".join(capfd.readouterr())
        assert bool(code) is fails, printed
        return printed

    return said


@pytest.mark.slow
def test_each_setting_is_an_option_and_survives_an_export(say: Say, server: Tocsin) -> None:
    options = " ".join(f"--{name.replace('_', '-')} {value}" for name, value in SETTINGS.items())
    say(f"monitors create tuned --every 1d {options}")
    server.client.patch("/api/v1/monitors/tuned", json={"channels": []}).raise_for_status()
    Path("all.yaml").write_text(say("export"))
    say("monitors delete tuned")
    say("apply -f all.yaml")
    assert server.get("/monitors/tuned").items() >= (SETTINGS | {"channels": []}).items()
    assert "--outage-after" in say("monitors update tuned --outage-after 1s", fails=True)
    assert json.loads(say("monitors update tuned --early default --json"))["early"] is None


def test_runs_are_cancelled(say: Say, server: Tocsin) -> None:
    with Client() as client:
        client.monitors.create("busy")
        for name in ("a&b", "c", "d"):
            client.monitors.report("busy", "started", run=name)
        client.monitors.cancel("busy", "d")
    (left,) = json.loads(say("monitors cancel busy --run a&b --json"))["runs"]
    assert left["run"] == "c"
    assert say("monitors cancel busy") == "cancelled the live runs of busy\n"
    assert "busy has no live run" in say("monitors cancel busy", fails=True)
    assert server.get("/monitors/busy")["health"] == "up"


def test_a_trigger_reports_only_what_it_is_told(say: Say, server: Tocsin) -> None:
    say("monitors create manual")
    assert "tocsin exec --monitor manual" in say("monitors run manual", fails=True)
    assert "--status" in say("monitors trigger manual --status fine", fails=True)
    assert server.get("/monitors/manual")["health"] == "new"
    down = json.loads(say("monitors trigger manual --status failed -m drill --json"))
    assert (down["health"], down["error"]) == ("down", "drill")


def test_what_was_listed_is_imported_around_bad_lines(say: Say, server: Tocsin) -> None:
    address = json.loads(say("monitors create moved --every 1h --json"))["ping_url"]
    say("monitors pause moved")
    listed = say("monitors list moved --json")
    say("monitors delete moved")
    Path("lines").write_text(f'{{"name": x}}\n\n{listed}7\n', encoding="utf-16")
    for result in ("created", "unchanged"):
        told = say("monitors import lines --keep-addresses --json", fails=True)
        assert [(one["name"], one["result"]) for one in map(json.loads, told.splitlines())] == [
            ("line 1", "failed"), ("moved", result), ("line 4", "failed"),
        ]  # fmt: skip
    moved = server.get("/monitors/moved")
    assert (moved["ping_url"], moved["health"]) == (address, "paused")
    Path("all.yaml").write_text(say("export"))
    assert "monitors apply" in say("monitors import all.yaml", fails=True)


def test_another_kind_of_schedule_keeps_the_zone(say: Say) -> None:
    say("monitors create zoned --every 1h --tz Asia/Jakarta")
    assert "Asia/Jakarta" in say("monitors update zoned --cron @daily")


def test_the_logs_of_a_monitor_are_not_sought_among_executions(say: Say) -> None:
    assert "monitors output" in say("monitors logs", fails=True)


def test_filters_are_set_reset_exported_and_applied(say):
    def filters():
        found = json.loads(say("monitors show filtered --json"))
        return [
            found[name]
            for name in ("success_codes", "failure_keywords", "shortest_run", "unmatched")
        ]

    options = "--success-codes {} --failure-keyword {} --shortest-run {} --unmatched {}"
    say("monitors create filtered --oncalendar daily " + options.format("1,24", "NO", "5s", "fail"))
    assert "failure: 'NO'; unmatched: fail" in say("monitors show filtered")
    Path("all.yaml").write_text(say("export"))
    say("monitors update filtered " + options.format(*["default"] * 4))
    assert filters() == [[], [], None, None]
    say("apply all.yaml")
    assert filters() == [[1, 24], ["NO"], "5s", "fail"]
    assert "0 to 255" in say("monitors update filtered --success-codes 256", fails=True)


@pytest.mark.slow
def test_a_run_that_never_ends_is_shown_as_lost(say: Say, server: Tocsin) -> None:
    say("monitors create export --longest-run 1s")
    for run_id, status in (("killed", "started"), ("next", "started"), ("next", "succeeded")):
        server.client.post(
            "/api/v1/monitors/export/reports", json={"status": status, "run": run_id}
        )
    wait_until(lambda: not server.get("/monitors/export")["runs"], "the run is lost")
    shown = say("monitors show export")
    assert "Running" not in shown
    assert re.search("^Lost +since .*\n +run killed$", shown, re.MULTILINE), shown
