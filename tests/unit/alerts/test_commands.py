"""Alerts on the command line: incidents, channels, rules, silences."""

from pathlib import Path

import pytest

from tests.unit.cli.fake_api import FakeApi, api_fixture

api = api_fixture

INCIDENT = {
    "number": 7,
    "severity": "critical",
    "opened_at": "2026-12-18T02:10:00Z",
    "closed_at": None,
    "acknowledged_at": None,
    "acknowledged_until": None,
    "subject_count": 3,
    "title": "Nightly import and 2 more",
    "subjects": [
        {"name": "import", "error": "disk\nfull", "label": "failed", "paused_by_rule": False}
    ],
}


def test_the_incident_list_has_one_line_per_incident(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    api.on("GET", "/incidents", {"items": [INCIDENT], "next_cursor": None})
    assert api.tocsin("incidents", "list") == 0
    head, line = capsys.readouterr().out.splitlines()
    assert head.split() == ["NO.", "SUBJECT", "SINCE", "STATE", "CAUSE"]
    assert "7" in line
    assert "Nightly import and 2 more" in line
    assert "disk full" in line
    assert api.asked[-1].query["open"] == ["true"]


@pytest.mark.parametrize(
    ("until", "state"), [("2026-12-19T03:00:00Z", "acknowledged"), (None, "open")]
)
def test_the_incident_list_shows_only_an_acknowledgement_that_is_in_force(
    api: FakeApi, capsys: pytest.CaptureFixture[str], until: str | None, state: str
) -> None:
    incident = INCIDENT | {"acknowledged_at": "2026-12-18T03:00:00Z", "acknowledged_until": until}
    api.on("GET", "/incidents", {"items": [incident], "next_cursor": None})
    assert api.tocsin("incidents", "list") == 0
    assert state in capsys.readouterr().out.split()


def test_acknowledge_prints_the_acknowledged_incident(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    api.on("POST", "/incidents/7/acknowledge", INCIDENT)
    assert api.tocsin("incidents", "acknowledge", "7") == 0
    assert "acknowledged incident 7: Nightly import and 2 more" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("incidents acknowledge 7", "/incidents/7/acknowledge"),
        ("incidents close 7", "/incidents/7/close"),
        ("jobs pause a b", "/jobs:pause"),
        ("jobs cancel b", "/jobs/b/cancel"),
        ("runs cancel b", "/executions/b/cancel"),
        ("monitors pause b", "/monitors:pause"),
        ("monitors cancel b", "/monitors/b/cancel"),
        ("pools pause b --json", "/pools/b/pause"),
        ("pools purge b --yes --json", "/pools/b/purge"),
    ],
)
def test_a_note_is_sent(api: FakeApi, command: str, path: str) -> None:
    api.on("POST", path, INCIDENT)
    if path.endswith(":pause"):
        api.on_list(path)
    assert api.tocsin(*command.split(), "--note", "Disk swap") == 0
    assert api.asked[-1].path == path
    assert all(one.body["note"] == "Disk swap" for one in api.asked if one.method == "POST")


def test_a_paused_job_says_why(api: FakeApi, capsys: pytest.CaptureFixture[str]) -> None:
    api.on_job({"name": "a", "status": "paused"})
    pause = {"at": "2026-01-01T02:00:00Z", "by": "ana", "note": "Disk swap"}
    api.on("GET", "/jobs/a/pause", {"pause": pause})
    assert api.tocsin("jobs", "show", "a") == 0
    shown = capsys.readouterr().out
    assert (shown.count("by ana"), shown.count('"Disk swap"')) == (1, 1)


def test_an_incident_is_shown_with_its_timeline_and_what_is_left(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    at = "2026-01-01T02:00:00.250Z"
    silence = {"name": "quick-incident-7-ab", "until": at, "quick": True}
    closed = {"closing": "recovered", "closed_at": at, "channels": ["ops"], "subjects": []}
    left = {"unfinished_retries": 5, "silences": [silence]}
    api.on("GET", "/incidents/7", {**INCIDENT, **closed, **left})
    event = {"at": at, "kind": "paused", "summary": "Paused a", "detail": None, "until": None}
    event |= {"by": "ana", "note": "[red]Disk\x1b\nswap"}
    api.on("GET", "/incidents/7/timeline", {"items": [event], "truncated": False})
    assert api.tocsin("incidents", "show", "7") == 0
    shown = capsys.readouterr().out
    assert "5 waiting or running" in shown
    assert "tocsin silences end quick-incident-7-ab" in shown
    api.on("POST", "/silences/quick-incident-7-ab/end", {})
    assert api.tocsin("silences", "end", "quick-incident-7-ab") == 0
    assert shown.splitlines()[-3:] == [
        "Timeline",
        "Thu 2026-01-01 02:00:00 UTC  Paused a, by ana",
        '                             "[red]Disk  swap"',
    ]


def test_a_channel_is_set_up_from_a_file_and_tested(
    api: FakeApi, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "ops.yaml"
    file.write_bytes("\ufeffkind: webhook\r\nsettings: {url: https://hooks.test/a}\r\n".encode())
    api.on("PUT", "/channels/ops", {"name": "ops"}, status=201)
    assert api.tocsin("channels", "set", "ops", str(file)) == 0
    assert api.asked[-1].body == {"kind": "webhook", "settings": {"url": "https://hooks.test/a"}}
    api.on("POST", "/channels/ops/test", {"arrived": False, "error": "the token was revoked"})
    assert api.tocsin("channels", "test", "ops") == 1
    assert "the token was revoked" in capsys.readouterr().err


def test_a_mute_ends_by_itself(api: FakeApi) -> None:
    api.on("PUT", "/silences/deploy", {"name": "deploy"}, status=201)
    assert api.tocsin("silences", "create", "deploy", "--for", "2h", "--tag", "web") == 0
    body = api.asked[-1].body
    assert body["when"] == {"tags": ["web"], "names": []}
    assert body["ends_at"].endswith("Z")
    assert api.tocsin("silences", "create", "deploy", "--for", "soon") == 2
