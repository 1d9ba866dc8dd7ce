"""``tocsin import`` with files as teams keep them: scripts, variables, hosts of their own."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cli.importers.importing import drop_source
from tocsin.cli.main import run

Imported = Callable[[Any], tuple[dict[str, Any], str]]


@pytest.fixture
def imported(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> Imported:
    """Jobs and monitors by name, and the text with its comments."""

    def read(given: Any) -> tuple[dict[str, Any], str]:
        file = tmp_path / "file"
        file.write_text(given if isinstance(given, str) else json.dumps(given))
        assert run(["import", str(file), "--base", "https://shop.example"]) == 0
        text = capfd.readouterr().out
        found = (drop_source(one) for some in yaml.safe_load(text).values() for one in some)
        return {one["name"]: one for one in found}, text

    return read


def test_each_line_of_a_crontab_has_its_own_warnings(imported: Imported) -> None:
    found, text = imported(
        "0 1 * * * curl -k -X POST -H 'Content-Length: 0' https://shop.example/a\n"
        "0 2 * * * curl -k https://shop.example/b || true\n"
        "0 3 * * * wget -t inf -qO- localhost:3000/c\n"
    )
    assert [one["target"]["method"] for one in found.values()] == ["POST", "GET", "GET"]
    assert text.count("certificates are always checked") == 2
    assert "--egress-allow localhost:3000" in text


def test_scripts_secrets_and_init_containers_of_kubernetes(imported: Imported) -> None:
    def cron_job(name: str, script: str, **pod: Any) -> dict[str, Any]:
        secret = {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "shop", "key": "token"}}}
        container = {
            "image": "curlimages/curl",
            "args": ["/bin/sh", "-ec", script],
            "env": [secret],
        }
        template = {"spec": {"template": {"spec": {"containers": [container], **pod}}}}
        return {
            "metadata": {"name": name, "labels": {"checksum": "f" * 60}},
            "spec": {"schedule": "0 9 * * *", "jobTemplate": template},
        }

    call = 'set -e\ncurl -f \\\n -H "X-Token: $TOKEN" http://orders.shop.svc/late # call\n'
    items = [
        cron_job("one", call),
        cron_job("two", f"{call}rm -r /cache\n"),
        cron_job("prepared", call, initContainers=[{"image": "dump"}]),
    ]
    listed = json.dumps({"apiVersion": "batch/v1", "kind": "CronJobList", "items": items})
    found, text = imported(f"---\n# Source: chart/empty.yaml\n---\n{listed}\n")
    assert found["one"]["target"]["headers"] == {"X-Token": "{{ secret.shop-token }}"}
    assert "target" not in found["two"] | found["prepared"]
    assert "tocsin secrets set shop-token" in text
    assert "--egress-allow orders.shop.svc" in text


def test_the_line_to_paste_has_the_monitor_s_name_and_the_whole_command(imported: Imported) -> None:
    config = {"shell": "true", "command": "curl https://shop.example | gzip"}
    job = {"name": "Daily Dump", "schedule": "@daily", "executor": "shell"}
    found, text = imported([job | {"executor_config": config}])
    assert list(found) == ["daily-dump"]
    assert "--monitor daily-dump -- sh -c 'curl https://shop.example | gzip'" in text


def test_app_engine_waits_for_parts_of_seconds(imported: Imported) -> None:
    entry = {"url": "/a", "schedule": "every 10 mins"}
    found, _ = imported({"cron": [entry | {"retry_parameters": {"min_backoff_seconds": 2.5}}]})
    assert found["a"]["retry"]["initial"] == "2.5s"


def test_a_start_date_of_aws_anchors_a_rate_and_widens_no_years(imported: Imported) -> None:
    start = {"StartDate": "2150-01-01T04:00:00+01:00"}
    found, _ = imported(
        [
            {"Name": "rate", "ScheduleExpression": "rate(1 day)", **start},
            {"Name": "year", "ScheduleExpression": "cron(0 0 1 3 ? 2160)", **start},
            {"Name": "window", "ScheduleExpression": "cron(0 0 * * ? *)",
             "FlexibleTimeWindow": {"MaximumWindowInMinutes": 15}},
        ]
    )  # fmt: skip
    assert found["rate"]["schedule"]["anchor"] == start["StartDate"]
    assert found["year"]["schedule"]["starts_at"].startswith("2160-01-01")
    assert found["window"]["schedule"]["jitter"] == "15m"


@pytest.mark.exhaustive
def test_terraform_is_followed_as_far_as_the_file_says_and_no_further(imported: Imported) -> None:
    def job(name: str, more: str) -> str:
        body = f'schedule = "0 3 * * *"\n{more}\nhttp_target {{ uri = "${{local.base}}/a" }}'
        return f'resource "google_cloud_scheduler_job" "{name}" {{\n{body}\n}}\n'

    found, text = imported(
        'variable "host" { default = "shop.example" }\nlocals { base = "https://${var.host}" }\n'
        + job("plain", "description = var.what")
        + job("off", "count = 0")
        + job("some", "count = var.live ? 1 : 0")
        + job("each", "for_each = var.shops")
        + job("maybe", "paused = var.staging")
    )
    assert [one["target"]["url"] for one in found.values()] == ["https://shop.example/a"]
    assert "off: count is 0" in text
    assert re.findall(r"pass --set (\S+)=", text) == ["var.live", "var.shops", "var.staging"]


def test_a_name_with_accents_stays_readable(imported: Imported) -> None:
    url = "https://hc.example/803f680d-e89b-492b-82ef-2be7b774a92d"
    found, _ = imported({"checks": [{"name": "Café Köln", "timeout": 3600, "ping_url": url}]})
    assert list(found) == ["cafe-koln"]


@pytest.mark.parametrize(
    ("text", "zone", "told"),
    [
        ("\n", "UTC", "is empty"),
        ("```yaml\ncron: []\n```\n", "UTC", "is a Markdown code fence"),
        ("apiVersion:\u00a0v1\nkind: CronJob\n", "UTC", "line 1, column 12: a no-break space"),
        ("apiVersion: v1\nkind: Pod\n", "UTC", "nothing in it has a schedule"),
        ("0 1 * * * true\n", "Berlin", "Europe/Berlin"),
    ],
)
def test_the_cause_of_a_refusal_is_reported(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], text: str, zone: str, told: str
) -> None:
    (tmp_path / "file").write_text(text)
    assert run(["import", str(tmp_path / "file"), "--timezone", zone]) == 2
    assert told in capfd.readouterr().err
