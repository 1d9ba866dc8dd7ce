"""``tocsin monitors import-healthchecks``: what is taken over, and what is said of the rest."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.support.build import NOW
from tests.unit.cli.fake_api import Answer, Asked, FakeApi, api_fixture
from tocsin.cli.monitors.healthchecks import KEY_VARIABLE
from tocsin.importers.formats.healthchecks_checks import convert_check

api = api_fixture
Captured = pytest.CaptureFixture[str]

FIRST, SECOND = "31365bce-8da9-4729-8ff3-aaa71d56b712", "803f680d-e89b-492b-82ef-2be7b774a92d"


def listed(uuid: str = FIRST, **more: Any) -> dict[str, Any]:
    """A check as their documents show it."""
    url = f"https://healthchecks.io/api/v3/checks/{uuid}"
    return {
        "name": "Filesystem Backup",
        "slug": "filesystem-backup",
        "tags": "backup fs",
        "desc": "Runs incremental backup every hour",
        "grace": 600,
        "n_pings": 1,
        "status": "up",
        "started": False,
        "last_ping": "2020-03-24T14:02:03+00:00",
        "next_ping": "2020-03-24T15:02:03+00:00",
        "manual_resume": False,
        "methods": "",
        "start_kw": "",
        "success_kw": "",
        "failure_kw": "",
        "filter_subject": False,
        "filter_body": False,
        "ping_url": f"https://hc-ping.com/{uuid}",
        "update_url": url,
        "pause_url": f"{url}/pause",
        "resume_url": f"{url}/resume",
        "channels": "",
        "timeout": 3600,
        **more,
    }


def in_cron(expression: str, **more: Any) -> dict[str, Any]:
    """The same with a schedule."""
    check = listed(SECOND, schedule=expression, tz="Europe/Riga", **more)
    del check["timeout"]
    return check


def definition(check: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """The monitor that is made of a check, and what is lost."""
    read = convert_check(check, NOW)
    return read.definition, read.dropped


def test_everything_that_a_monitor_can_have_is_taken_over() -> None:
    read = convert_check(listed(methods="POST"), NOW)
    assert (read.ping_id, read.label, read.paused, read.dropped) == (
        FIRST,
        "Filesystem Backup",
        False,
        [],
    )
    assert read.definition == {
        "title": "Filesystem Backup",
        "slug": "filesystem-backup",
        "tags": ["backup", "fs"],
        "description": "Runs incremental backup every hour",
        "schedule": {"every": "3600s"},
        "grace": "600s",
        "longest_run": "600s",
        "resume_on_report": True,
        "post_only": True,
    }


@pytest.mark.parametrize(
    ("expression", "kind"),
    [
        ("15 5 * * *", "cron"),
        ("*-*~1 12:00", "oncalendar"),
        ("2027-01-01 12:00", "oncalendar"),
        ("Mon *-*-* 08:00\n*-*-* 20:00", "oncalendar"),
    ],
)
def test_a_schedule_may_be_one_of_systemd(expression: str, kind: str) -> None:
    found, lost = definition(in_cron(expression))
    assert (found["schedule"], lost) == ({kind: expression, "timezone": "Europe/Riga"}, [])


@pytest.mark.parametrize("on", [True, False])
def test_keywords_are_imported(on):
    found, lost = definition(listed(failure_kw="ERROR, disk full", filter_http_body=on))
    assert (found["failure_keywords"], lost) == (["ERROR", "disk full"], [])
    assert (found["ignore_keywords"], found["unmatched"]) == (not on, "ignore")


@pytest.mark.parametrize(
    ("check", "field", "lost"),
    [
        (in_cron("0 0 31 2 *"), "schedule", "its schedule, which"),
        (listed(success_kw="DONE", filter_subject=True), None, "its email filters"),
        (listed(desc="x" * 2_001), None, "its description after 2,000 characters"),
        (listed(tags=f"a {'b' * 51}"), None, f"its tag '{'b' * 51}'"),
    ],
)
def test_what_cannot_be_taken_over_is_named(
    check: dict[str, Any], field: str | None, lost: str
) -> None:
    found, (said,) = definition(check)
    assert said.startswith(lost)
    assert field not in found


class Monitors:
    """What a server has, for the routes of the fake one."""

    def __init__(self, api: FakeApi) -> None:
        self.items: list[dict[str, Any]] = []
        api.on("GET", "/monitors", lambda _: self.page())
        api.on("POST", "/monitors", self.add, status=201)
        api.on("POST", "/monitors/filesystem-backup-2/pause", {})

    def page(self) -> Answer:
        return Answer({"items": self.items, "next_cursor": None})

    def add(self, asked: Asked) -> Answer:
        address = f"https://tocsin.example.com/ping/{asked.body['ping_id']}"
        self.items.append({**asked.body, "ping_url": address})
        return Answer(self.items[-1], 201)


def test_checks_become_monitors_once(api: FakeApi, tmp_path: Path, capsys: Captured) -> None:
    monitors = Monitors(api)
    file = tmp_path / "checks.json"
    checks = [listed(), in_cron("0 0 31 2 *", status="paused", channels="1bdea468")]
    file.write_text(json.dumps({"checks": checks}))
    command = ("monitors", "import-healthchecks", str(file))
    assert api.tocsin(*command, "--dry-run") == 0
    assert monitors.items == []
    capsys.readouterr()
    assert api.tocsin(*command) == 0
    told = capsys.readouterr()
    assert told.out.splitlines() == [
        "created    filesystem-backup",
        "created    filesystem-backup-2",
        "2 created",
    ]
    assert "filesystem-backup-2: without its schedule" in told.err
    assert "integrations are not imported" in told.err
    assert [one["ping_id"] for one in monitors.items] == [FIRST, SECOND]
    assert "POST /monitors/filesystem-backup-2/pause" in api.calls()
    before = json.dumps(monitors.items)
    assert api.tocsin(*command) == 0
    assert capsys.readouterr().out.splitlines()[-1] == "2 unchanged"
    assert json.dumps(monitors.items) == before


def test_checks_are_read_from_an_old_server_too(
    api: FakeApi, monkeypatch: pytest.MonkeyPatch, capsys: Captured
) -> None:
    monitors = Monitors(api)
    api.on("GET", "/checks/", {"checks": [listed()]})
    monkeypatch.setenv(KEY_VARIABLE, "their-key")
    assert api.tocsin("monitors", "import-healthchecks", api.url, "--json") == 0
    assert json.loads(capsys.readouterr().out) == {
        "name": "filesystem-backup",
        "kind": "monitor",
        "result": "created",
        "check": "Filesystem Backup",
        "not_taken_over": [],
    }
    asked = [one for one in api.asked if one.path.endswith("/checks/")]
    assert [one.path for one in asked] == ["/api/v3/checks/", "/api/v2/checks/", "/checks/"]
    assert {one.headers["x-api-key"] for one in asked} == {"their-key"}
    assert all(one.headers.get("x-api-key") is None for one in api.asked if one not in asked)
    assert len(monitors.items) == 1


def test_monitors_may_wait_for_their_first_ping(api: FakeApi, capsys, tmp_path: Path) -> None:
    Monitors(api)
    api.on("POST", "/monitors/filesystem-backup/pause", {})
    file = tmp_path / "checks.json"
    file.write_text(
        json.dumps(
            [listed(), in_cron("0 2 * * *", manual_resume=True), listed("0" * 32, status="down")]
        )
    )
    assert api.tocsin("monitors", "import-healthchecks", str(file), "--paused") == 0
    assert [call for call in api.calls() if call.endswith("/pause")] == [
        "POST /monitors/filesystem-backup/pause"
    ]
    notes = capsys.readouterr().err
    assert "backup-2: not paused: it has manual_resume" in notes
    assert "backup-3: not paused: it is down" in notes


def test_errors_say_what_to_do(
    api: FakeApi, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured
) -> None:
    Monitors(api)
    monkeypatch.delenv(KEY_VARIABLE, raising=False)
    command = ("monitors", "import-healthchecks")
    assert api.tocsin(*command, api.url) == 6
    assert KEY_VARIABLE in capsys.readouterr().err
    file = tmp_path / "checks.json"
    for text, said in (
        ("{}", '{"checks": […]}'),
        (json.dumps([listed(ping_url=None, unique_key="a6c7")]), "read-only"),
        (json.dumps([listed(ping_url="https://hc-ping.com/")]), "UUID"),
    ):
        file.write_text(text)
        assert api.tocsin(*command, str(file)) == 2
        assert said in capsys.readouterr().err
    assert "POST /monitors" not in api.calls()
