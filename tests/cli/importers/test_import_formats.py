"""``tocsin import`` converts a sample of each format."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.cli.importers.import_samples import (
    APP_ENGINE,
    CLOUD_SCHEDULER,
    CRONTAB,
    DKRON,
    EVENTBRIDGE,
    HEALTHCHECKS,
    KUBERNETES,
    TERRAFORM,
    VERCEL,
)
from tests.cli.importers.importing import drop_source
from tocsin.cli.files.definitions import parse_documents
from tocsin.cli.main import run

Captured = pytest.CaptureFixture[str]


class Imported:
    """What was printed for a file."""

    def __init__(self, path: Path, capfd: Captured) -> None:
        self.path = path
        self.capfd = capfd

    def __call__(self, text: str, *words: str) -> dict[str, Any]:
        """The definitions by kind and name, those that were left under ``left``."""
        self.path.write_text(text)
        options = ("--timezone", "UTC", "--base", "https://shop.example")
        assert run(["import", *words, str(self.path), *options]) == 0
        out, err = self.capfd.readouterr()
        (document,) = parse_documents(out, "it")
        left = [
            line.removeprefix("Not imported: ")
            for line in err.splitlines()
            if not line.startswith("All missing")
        ]
        for line in left:
            assert f"# - {line}\n" in out
        for one in document.get("jobs", []) + document.get("monitors", []):
            drop_source(one)
        return {kind: {one["name"]: one for one in some} for kind, some in document.items()} | {
            "left": left
        }


@pytest.fixture
def imported(tmp_path: Path, capfd: Captured) -> Imported:
    """Imports a text as a file whose name tells nothing."""
    return Imported(tmp_path / "file", capfd)


def test_a_crontab_becomes_calls_and_monitors(imported: Imported, tmp_path: Path) -> None:
    found = imported(CRONTAB)
    assert found["jobs"]["send-mails"] == {
        "name": "send-mails",
        "schedule": {"cron": "*/5 * * * *", "timezone": "Europe/Berlin"},
        "target": {"url": "https://shop.example/send-mails", "method": "GET", "timeout": "10s"},
        "retry": {"max_attempts": 1},
        "overlap": "allow",
    }
    assert found["jobs"]["shop-cron"]["target"]["url"] == "https://shop.example/cron?task=cleanup"
    assert found["monitors"]["backup"]["schedule"]["cron"] == "15 4 * * *"
    (left,) = found["left"]
    assert left.startswith("line 5: its schedule ")


def test_the_replacement_line_is_printed_above_its_monitor(tmp_path: Path, capfd: Captured) -> None:
    (tmp_path / "crontab").write_text("15 4 * * * /opt/backup.sh\n")
    assert run(["import", "crontab", str(tmp_path / "crontab")]) == 0
    instead = "15 4 * * * tocsin exec --monitor backup -- /opt/backup.sh"
    assert f"  # - write instead: {instead}\n  - name: backup\n" in capfd.readouterr().out


def test_kubernetes_cron_jobs_are_imported(imported: Imported) -> None:
    found = imported(KUBERNETES)
    assert found["jobs"]["late-orders"] == {
        "name": "late-orders",
        "status": "paused",
        "schedule": {"cron": "0 9 * * *", "timezone": "Asia/Jakarta"},
        "target": {
            "url": "https://orders.example/late",
            "method": "GET",
            "headers": {"X-Token": "{{ secret.orders-token }}"},
            "timeout": "300s",
        },
        "retry": {
            "max_attempts": 5,
            "initial": "10s",
            "max": "6m",
            "on": ["connection", "dns", "tls", "timeout", "protocol", "4xx", "5xx"],
        },
        "misfire": {"policy": "skip", "grace": "60s"},
        "overlap": "skip",
        "tags": ["team=orders"],
    }
    assert found["monitors"] == {
        "report": {"name": "report", "schedule": {"cron": "@hourly", "timezone": "UTC"}}
    }


def test_app_engine_cron_yaml_is_imported(imported: Imported) -> None:
    found = imported(APP_ENGINE)
    close = found["jobs"]["close"]
    assert close["schedule"] == {"cron": "30 4 1 * *", "timezone": "Europe/Berlin"}
    assert close["target"]["url"] == "https://shop.example/tasks/close"
    assert (close["retry"]["max_attempts"], close["retry"]["initial"]) == (4, "30s")
    assert found["left"] == ["cron 2 (/tasks/odd): 'funday' is not a day of the week"]


def test_vercel_crons_are_imported(imported: Imported) -> None:
    found = imported(VERCEL)
    assert found["jobs"]["digest"]["schedule"] == {"cron": "0 7 * * 1", "timezone": "UTC"}
    assert found["left"] == ["crons[1]: path is missing, or does not begin with /"]


def test_dkron_jobs_are_imported(imported: Imported) -> None:
    found = imported(DKRON)
    carts = found["jobs"]["expire-carts"]
    assert carts["schedule"] == {"every": "1m"}
    assert carts["target"] == {
        "url": "https://shop.example/expire",
        "method": "POST",
        "timeout": "30s",
        "headers": {"Content-Type": "application/json"},
        "body_text": "{}",
        "redirects": 10,
    }
    assert (carts["success"], carts["overlap"]) == (["200", "204"], "skip")
    assert found["monitors"]["nightly"]["schedule"] == {
        "cron": "30 2 * * *",
        "timezone": "Europe/Berlin",
    }
    assert found["left"] == ["odd: executor_config.url must be an absolute http:// or https:// URL"]


def test_cloud_scheduler_jobs_are_imported(imported: Imported) -> None:
    found = imported(CLOUD_SCHEDULER)
    export = found["jobs"]["export"]
    assert export["status"] == "paused"
    assert export["schedule"] == {"cron": "0 3 * * *", "timezone": "Asia/Tokyo"}
    assert export["target"] == {
        "url": "https://export.example/run",
        "method": "PUT",
        "body": {"full": False},
        "headers": {"Content-Type": "application/json"},
        "timeout": "60s",
    }
    assert export["retry"]["max_attempts"] == 3
    assert list(found["monitors"]) == ["events"]


def test_eventbridge_rules_and_schedules_are_imported(imported: Imported) -> None:
    found = imported(EVENTBRIDGE)
    weekly = found["jobs"]["weekly"]
    assert weekly["status"] == "paused"
    assert weekly["schedule"] == {"cron": "0 8 * * MON", "timezone": "UTC"}
    assert weekly["target"] == {
        "url": "https://invoice.example/a%20b/run",
        "method": "PUT",
        "body": {"full": True},
        "timeout": "30s",
    }
    assert found["monitors"]["lambda"]["schedule"] == {"every": "5m", "jitter": "10m"}
    (left,) = found["left"]
    assert left.startswith("short: ScheduleExpression is missing")


def test_terraform_gives_the_same_jobs_as_cloud_exports(imported: Imported) -> None:
    found = imported(TERRAFORM)
    export = found["jobs"]["export"]
    assert export["status"] == "paused"
    assert export["schedule"] == {"cron": "0 3 * * *", "timezone": "Asia/Tokyo"}
    assert export["target"]["body_text"] == '{"full":false}'
    assert found["monitors"]["weekly"]["schedule"]["cron"] == "0 8 * * MON"
    assert found["left"] == [
        "other: the request depends on google_cloud_run_service.other.url; "
        "pass --set google_cloud_run_service.other.url=VALUE"
    ]


def test_terraform_json_supplies_all_values(imported: Imported) -> None:
    job: dict[str, Any] = {
        "name": "other",
        "schedule": "0 3 * * *",
        "time_zone": "UTC",
        "paused": None,
    }
    job["http_target"] = [{"uri": "https://other.example", "http_method": "GET", "headers": None}]
    resource = {"type": "google_cloud_scheduler_job", "name": "a", "values": job}
    module = {"child_modules": [{"resources": [resource]}]}
    found = imported(json.dumps({"terraform_version": "1", "values": {"root_module": module}}))
    assert found["jobs"]["other"]["target"]["url"] == "https://other.example"


def test_checks_keep_their_ping_urls(imported: Imported) -> None:
    found = imported(HEALTHCHECKS)
    check = found["monitors"]["nightly-import"]
    assert check["ping_id"] == "803f680d-e89b-492b-82ef-2be7b774a92d"
    assert (check["status"], check["grace"], check["tags"]) == ("paused", "600s", ["prod", "db"])
    (left,) = found["left"]
    assert left.startswith("Read only: ping_url is left out")


@pytest.mark.parametrize(
    ("text", "words", "message"),
    [
        ("hello: 1\n", [], "its format is not supported"),
        ("* * * * * true\n", ["cronjobs"], "'cronjobs' is not a supported format"),
        (VERCEL, [], "has paths without a host"),
        ('{"crons": 1}', [], "is not a mapping with a list `crons`"),
        ("[1]", ["vercel"], "is not a mapping with a list `crons`"),
        ('resource "a" "b" {\n  c = \n}', [], "line 2: cannot parse the Terraform syntax"),
        ("61 * * * * true\n", ["crontab"], "nothing can be imported from"),
        ('{"format_version": 1, "values": []}', ["terraform"], "'terraform show -json'"),
        ('{"a": ', ["dkron"], "line 1"),
        ("", [], "is empty"),
        (f'resource "a" "b" {{ c = {"[" * 5_000}', [], "line 1: cannot parse"),
        ("[Timer]\nOnCalendar=daily\n", [], "tocsin discover NAME.timer"),
        (CRONTAB, ["--set", "HOST"], "--set must be NAME=VALUE"),
        (CRONTAB, ["--owner", "Team A"], "--owner must be"),
        (CRONTAB, ["--prefix", "/"], "--prefix must be"),
        (CRONTAB, ["--bearer", "a.b="], "--bearer must be the name of a secret"),
    ],
)
def test_a_file_that_cannot_be_used_is_reported(
    tmp_path: Path, capfd: Captured, text: str, words: list[str], message: str
) -> None:
    (tmp_path / "file").write_text(text)
    assert run(["import", *words, str(tmp_path / "file")]) == 2
    out, err = capfd.readouterr()
    assert (out, message in err) == ("", True), err


@pytest.mark.parametrize(
    ("field", "value", "reason"),
    [
        ("concurrency", "sometimes", "concurrency must be one of allow, forbid, not sometimes"),
        ("disabled", "maybe", "disabled must be true or false, not maybe"),
        ("retries", "few", "retries must be a whole number, not few"),
        ("schedule", "@manually", "schedule: it is only started by hand"),
        ("schedule", "0 0 0 31 2 *", "schedule "),
    ],
)
def test_an_invalid_value_is_reported_with_its_field(
    tmp_path: Path, capfd: Captured, field: str, value: str, reason: str
) -> None:
    (tmp_path / "file").write_text(json.dumps(json.loads(DKRON)[0] | {field: value}))
    assert run(["import", str(tmp_path / "file")]) == 2
    assert f"expire-carts: {reason}" in capfd.readouterr().err


def test_values_are_case_insensitive(imported: Imported) -> None:
    job = json.loads(DKRON)[0] | {"concurrency": "Forbid ", "disabled": "false", "retries": 2.0}
    found = imported(json.dumps(job))["jobs"]["expire-carts"]
    assert (found["overlap"], found["retry"]["max_attempts"]) == ("skip", 3)
    assert "status" not in found
