"""The requests and output of ``tocsin monitors`` and ``tocsin apply``, against a fake server."""

import json
from pathlib import Path
from typing import Any

import pytest
from rich.cells import cell_len

from tests.unit.cli.fake_api import Answer, FakeApi, api_fixture, pretend_terminal, problem
from tocsin.cli.main import run

api = api_fixture
Captured = pytest.CaptureFixture[str]

LONG = "a-name-that-somebody-made-up-for-a-monitor-that-watches-really-many-things-at-night"
NO_LOST_RUNS: dict[str, Any] = {"condition": {"lost_runs": []}}


def a_monitor(name: str = "nightly-import", **more: Any) -> dict[str, Any]:
    """A monitor as the API shows it."""
    return {
        "id": "019a0d6e-c2c0-7abc-9def-0123456789ab",
        "name": name,
        "title": "Nightly import",
        "description": "",
        "schedule": {
            "cron": "0 2 * * *",
            "timezone": "Europe/Berlin",
            "starts_at": None,
            "ends_at": None,
            "jitter": "0s",
            "description": "At 02:00 every day, Europe/Berlin",
        },
        "grace": "10m",
        "longest_run": None,
        "stale_after": None,
        "failures": 2,
        "misses": 1,
        "owner": "ops",
        "mention": None,
        "links": [{"title": "Runbook", "url": "https://example.com/r"}],
        "channels": None,
        "parent": None,
        "tags": ["import"],
        "metadata": {},
        "slug": name,
        "status": "active",
        "health": "down",
        "since": "2026-03-01T01:10:00Z",
        "reason": "never_reported",
        "error": "exit status 3: disk \x1b[31mfull",
        "failures_in_a_row": 3,
        "due_at": "2099-01-01T01:00:00Z",
        "deadline_at": "2099-01-01T01:10:00Z",
        "paused_until": None,
        "last_report_at": "2026-03-01T01:00:00Z",
        "last_duration_ms": 61_000,
        "runs": [],
        "ping_url": "https://tocsin.example.com/ping/8d5e47ee-4e75-41f7-a409-e3eb39ed9250",
        "version": 3,
        "created_at": "2026-01-01T00:00:00Z",
        "updated_at": "2026-02-01T00:00:00Z",
    } | more


def test_tables_fit_80_columns(
    api: FakeApi, capsys: Captured, monkeypatch: pytest.MonkeyPatch
) -> None:
    long = LONG[:78]  # A terminal never cuts a name, so it must fit on a line of its own.
    found = [a_monitor(), a_monitor(long, health="up", reason=None, schedule=None)]
    condition = {"label": "Up", "summary": None, "error": None, "warnings": []}
    found = [monitor | {"id": monitor["name"], "condition": condition} for monitor in found]
    api.on("GET", "/monitors", {"items": found, "next_cursor": None})
    report = {"id": "x", "status": "failed", "at": "2026-03-01T01:00:00.123Z", "told_at": None}
    report |= {"duration_ms": 59_990, "size": 100_000, "exit_status": 3, "error": long}
    report |= {"host": long}
    api.on("GET", "/monitors/x/reports", {"items": [report], "next_cursor": None})
    change = {"at": "2026-03-01T01:00:00.123Z", "before": "unknown", "health": "down"}
    change |= {"reason": "never_reported", "detail": long}
    api.on("GET", "/monitors/x/transitions", {"items": [change], "next_cursor": None})
    pretend_terminal(monkeypatch, 80)
    for args in (["list"], ["reports", "x"], ["transitions", "x"]):
        assert api.tocsin("monitors", *args) == 0
        lines = capsys.readouterr().out.splitlines()
        assert long in [line.strip() for line in lines]
        assert max(map(cell_len, lines)) <= 80
        assert "…" not in lines[0]


def test_list_passes_its_filters_on(api: FakeApi, capsys: Captured) -> None:
    api.on("GET", "/monitors", {"items": [], "next_cursor": None})
    options = "-s down -s late -t a --sort health"
    assert api.tocsin("monitor", "ls", "night", *options.split()) == 0
    assert capsys.readouterr() == ("", "there are no such monitors\n")
    assert api.asked[0].query == {
        "text": ["night"],
        "health": ["down", "late"],
        "tag": ["a"],
        "sort": ["health"],
        "limit": ["100"],
    }


def test_show_prints_the_details_of_a_monitor(api: FakeApi, capsys: Captured) -> None:
    run_of = {"run": "x", "started_at": "2026-03-01T01:00:00Z", "heard_at": "2026-03-01T01:01:00Z"}
    api.on("GET", "/monitors/nightly-import", a_monitor(runs=[run_of]), NO_LOST_RUNS)
    assert api.tocsin("monitors", "show", "nightly-import") == 0
    shown = capsys.readouterr().out
    for text in (
        "nightly-import  down (never reported)  since Sun 2026-03-01 01:10:00 UTC (",
        "\nNightly import\n",
        "Error        exit status 3: disk \ufffd[31mfull\n",
        "Failures     3 in a row\n",
        "Schedule     At 02:00 every day, Europe/Berlin\n             0 2 * * * Europe/Berlin\n",
        "             at the latest Thu 2099-01-01 01:10:00 UTC\n",
        "Limits       grace 10m, down after 2 failures\n",
        "Running      since Sun 2026-03-01 01:00:00 UTC (",
        "a run took 1m 1s\n",
        "Links        Runbook: https://example.com/r\n",
    ):
        assert text in shown


def test_show_says_what_a_missing_schedule_means(api, capsys):
    api.on("GET", "/monitors/nightly-import", a_monitor(schedule=None), NO_LOST_RUNS)
    assert api.tocsin("monitors", "show", "nightly-import") == 0
    assert capsys.readouterr().out.count("none: a missed run cannot be noticed") == 1


def test_create_sends_its_options_as_fields(api: FakeApi, capsys: Captured) -> None:
    api.on("POST", "/monitors", a_monitor(), status=201)
    options = (
        "--cron @daily --tz Asia/Tokyo --grace 1m --longest-run 2h --stale-after 5m --failures 2 "
        "--misses 3 --parent db --channel ops --channel dba --owner me --mention U1 --title T "
        "--link Runbook=https://example.com/?a=b --tag a --metadata k=v --description D "
        "--post-only --keep-paused"
    )
    assert api.tocsin("monitors", "create", "nightly-import", *options.split()) == 0
    assert api.asked[-1].body == {
        "name": "nightly-import",
        "schedule": {"cron": "@daily", "timezone": "Asia/Tokyo"},
        "grace": "1m",
        "longest_run": "2h",
        "stale_after": "5m",
        "failures": 2,
        "misses": 3,
        "parent": "db",
        "channels": ["ops", "dba"],
        "owner": "me",
        "mention": "U1",
        "title": "T",
        "links": [{"title": "Runbook", "url": "https://example.com/?a=b"}],
        "tags": ["a"],
        "metadata": {"k": "v"},
        "description": "D",
        "post_only": True,
        "resume_on_report": False,
    }
    shown = capsys.readouterr().out
    assert shown.startswith(
        "created nightly-import  At 02:00 every day, Europe/Berlin\ndue Thu 2099"
    )
    assert "report with   tocsin exec --monitor nightly-import -- COMMAND\n" in shown


@pytest.mark.parametrize("options", [[], ["--every", "1h"]])
def test_create_warns_that_a_monitor_without_a_schedule_can_miss_nothing(api, capsys, options):
    api.on("POST", "/monitors", a_monitor(), status=201)
    assert api.tocsin("monitors", "create", "backup", *options) == 0
    assert ("cannot miss a run" in capsys.readouterr().err) == (not options)


def test_errors_name_the_options(api: FakeApi, capsys: Captured) -> None:
    wrong = ("longest_run", "is odd"), ("schedule.every", "is odd"), ("links.0.url", "is odd")
    api.on("POST", "/monitors", problem(422, "The request is not valid", *wrong))
    assert api.tocsin("monitors", "create", "x") == 2
    assert capsys.readouterr().err == (
        "Error: The request is not valid\n"
        "  --longest-run: is odd\n"
        "  --every: is odd\n"
        "  --link (links.0.url): is odd\n"
    )


def test_update_keeps_the_rest_of_the_schedule(api: FakeApi) -> None:
    api.on("GET", "/monitors/x", a_monitor("x"))
    api.on("PATCH", "/monitors/x", a_monitor("x"))
    assert api.tocsin("monitors", "update", "x", "--tz", "Asia/Tokyo") == 0
    assert api.asked[1].body["schedule"]["cron"] == "0 2 * * *"
    assert api.asked[1].body["schedule"]["timezone"] == "Asia/Tokyo"
    assert api.tocsin("monitors", "update", "x", "--every", "5m", "--grace", "1m") == 0
    schedule = api.asked[3].body["schedule"]
    assert (schedule["every"], schedule["timezone"]) == ("5m", "Europe/Berlin")
    assert "cron" not in schedule
    assert api.tocsin("monitors", "update", "x") == 2


def test_a_similar_name_is_offered(api: FakeApi, capsys: Captured) -> None:
    api.on("GET", "/monitors", {"items": [a_monitor()], "next_cursor": None})
    assert api.tocsin("monitors", "show", "nightly-inport") == 4
    assert capsys.readouterr().err.endswith("\nDid you mean 'nightly-import'?\n")


def test_the_output_of_the_last_run_is_printed(api: FakeApi, capfd: Captured) -> None:
    reports = [{"id": "b", "size": 0}, {"id": "a", "size": 4}]
    api.on("GET", "/monitors/x/reports", {"items": reports, "next_cursor": None})
    api.on("GET", "/monitors/x/reports/a/body", Answer("out\n", kind="text/plain"))
    assert api.tocsin("monitors", "output", "x") == 0
    assert capfd.readouterr().out == "out\n"
    api.on("GET", "/monitors/x/reports", {"items": [], "next_cursor": None})
    assert api.tocsin("monitors", "output", "x") == 4


FILE = """
jobs:
  - {name: backup, schedule: {every: 1h}, target: {log: hi}}
monitors:
  - {name: backup, schedule: {cron: "0 3 * * *", timezone: Europe/Berlin}}
  - {name: new}
  - {name: bad}
"""


@pytest.fixture
def both(api: FakeApi, tmp_path: Path) -> str:
    """A file with jobs and monitors, of which the server knows the first monitor."""
    done = {"items": [{"name": "backup", "status": 200, "result": "created"}]}
    api.on("POST", "/jobs:compare", done)
    api.on("PUT", "/jobs:batch", done)
    changed = {"field": "schedule.cron", "before": "0 2 * * *", "after": "0 3 * * *"}
    odd = {"status": 422, "errors": [{"field": "name", "message": "is odd"}]}
    steps = [
        {"kind": "monitor", "name": "backup", "action": "update", "differences": [changed]},
        {"kind": "monitor", "name": "new", "action": "create"},
        {"kind": "monitor", "name": "bad", "action": "refuse", "error": odd},
    ]
    api.on("POST", "/plan", {"steps": steps})
    api.on("POST", "/apply", {"steps": steps})
    path = tmp_path / "both.yaml"
    path.write_text(FILE)
    return str(path)


def test_a_file_may_hold_jobs_and_monitors(api: FakeApi, both: str, capsys: Captured) -> None:
    assert api.tocsin("jobs", "apply", "-f", both) == 2
    assert capsys.readouterr().out == (
        "created    backup\n"
        "updated    backup  monitor  schedule.cron\n"
        "created    new  monitor\n"
        "failed     bad  monitor\n"
        "           name: is odd\n"
        "2 created, 1 updated, 1 failed\n"
    )


def test_a_dry_run_changes_no_monitor(api: FakeApi, both: str, capsys: Captured) -> None:
    assert api.tocsin("monitors", "apply", "-f", both, "--dry-run", "--json") == 2
    results = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert results[1] == {
        "name": "backup",
        "result": "updated",
        "kind": "monitor",
        "changes": ["schedule.cron"],
    }
    assert api.calls() == ["POST /jobs:compare", "POST /plan"]


def test_an_interrupted_apply_says_that_changes_may_have_been_made(
    api: FakeApi, both: str, capsys: Captured
) -> None:
    api.on("POST", "/plan", Answer({"steps": [], "changes": True, "obsolete": 0, "warnings": []}))
    api.on("POST", "/apply", Answer("<h1>nginx</h1>", 504, "text/html"))
    assert api.tocsin("apply", both) == 3
    assert "Some changes may have been made" in capsys.readouterr().err


def test_help_has_the_verbs_of_jobs(capsys: Captured) -> None:
    assert run(["monitors", "--help"]) == 0
    shown = capsys.readouterr().out
    for verb in ("list", "show", "create", "update", "pause", "resume", "delete"):
        assert f" {verb} " in shown
