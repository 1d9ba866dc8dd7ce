"""What a change would do comes first: in the editor, in many jobs, and in a copy."""

import json
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Locator, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import wait_for_transitions
from tests.support.processes.process import Tocsin
from tocsin.domain.resources.kinds import SECTIONS

BODY = {"channel": 1234567890123456789, "price": 1.0, "none": None}


@pytest.fixture(autouse=True)
def _shop(node: Tocsin) -> None:
    target = {"url": f"http://127.0.0.1:{node.port}/healthz", "body": BODY}
    report = {"schedule": {"cron": "0 9 * * MON"}, "target": target, "tags": ["reports"]}
    night = {"cron": "30 2 * * *", "timezone": "Europe/Berlin"}
    node.create([{"name": f"report-{number:02}", **report} for number in range(40)])
    node.create([{"name": "billing", "schedule": night, "target": target}])
    node.post("/jobs/report-01/pause", expect=200)
    node.post("/jobs/report-02/cancel", expect=200)
    for path, body in {
        "monitors/backup": {"schedule": {"every": "1d"}, "grace": "2h"},
        "rules/reports": {"when": {"tags": ["reports"]}, "failures": 2},
        "silences/move": {"starts_at": "2198-01-01T00:00:00Z", "ends_at": "2198-01-02T00:00:00Z"},
    }.items():
        answer = node.client.put(f"/api/v1/{path}", json=body)
        assert answer.is_success, answer.text


def plan(dialog: Locator, told: str) -> None:
    dialog.get_by_role("button", name="Preview changes").click()
    expect(dialog.get_by_role("status")).to_have_text(told)


def apply(dialog: Locator, told: str) -> None:
    dialog.get_by_role("button", name="Apply").click()
    expect(dialog.get_by_role("status")).to_have_text(told)


@pytest.mark.exhaustive
def test_the_coming_year_is_on_the_timeline_and_before_save(
    visit: VisitFactory, node: Tocsin
) -> None:
    look = visit()
    page = look.open("/timeline")
    year = page.get_by_role("region", name="Next 12 months")
    expect(year).to_contain_text("when the clocks go")
    expect(year).to_contain_text("billing")
    look.navigate("/jobs/report-00/edit")
    expect(year).to_contain_text("No schedule changes")
    page.get_by_label("Name", exact=True).fill("renamed")
    page.locator("input[type=time]").fill("10:00")
    expect(year).to_contain_text("report-00 moves")
    expect(year).to_contain_text("from 09:00 to 10:00")
    assert node.get("/jobs/report-00")["version"] == 1


@pytest.mark.exhaustive
def test_one_thing_is_changed_in_forty_jobs(visit: VisitFactory, node: Tocsin) -> None:
    look = visit()
    page = look.open("/jobs?tag=reports")
    page.get_by_role("link", name="report-00").first.wait_for()
    page.get_by_label("Select all matching jobs").check()
    page.get_by_role("button", name="Change…").click()
    dialog = page.get_by_role("dialog", name="Change 40 jobs")
    dialog.get_by_label("New value").fill("soon")
    plan(dialog, "40 refused")
    expect(dialog).to_contain_text("target.timeout 'soon' is invalid: expected a duration")
    dialog.get_by_label("Setting").select_option("Cron expression")
    expect(dialog.get_by_role("button", name="Apply")).to_have_count(0)
    dialog.get_by_label("New value").fill("0 11 * * MON")
    plan(dialog, "1 refused, 39 to update")
    expect(dialog).to_contain_text('schedule.cron: "0 9 * * MON" → "0 11 * * MON"')
    expect(dialog).to_contain_text("from 09:00 to 11:00")
    wait_for_transitions(page)
    assert look.violations() == []

    node.client.patch("/api/v1/jobs/report-03", json={"description": "meanwhile"})
    apply(dialog, "2 refused, 38 updated")
    expect(dialog).to_contain_text("somebody changed it, or a related resource, after")
    jobs = node.get("/jobs", tag="reports", sort="name")["items"]
    assert [(job["status"], job["schedule"]["cron"]) for job in jobs[:4]] == [
        ("active", "0 11 * * MON"),
        ("paused", "0 11 * * MON"),
        ("cancelled", "0 9 * * MON"),
        ("active", "0 9 * * MON"),
    ]
    assert {repr(job["target"]["body"]) for job in jobs} == {repr(BODY)}


@pytest.mark.exhaustive
def test_a_namespace_is_copied_directly_and_by_a_file(
    visit: VisitFactory, node: Tocsin, tmp_path: Path
) -> None:
    def there(method: str, path: str, body: Any = None) -> Any:
        headers = {"Tocsin-Namespace": "staging"}
        return node.client.request(method, f"/api/v1/{path}", json=body, headers=headers).json()

    look = visit(viewport={"width": 360, "height": 740})
    page = look.open("/jobs")
    page.get_by_role("button", name="Copy…").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Namespace", exact=True).fill("staging")
    plan(dialog, "43 to create")
    assert there("GET", "monitors")["items"] == []
    apply(dialog, "43 created")
    copy = there("GET", "jobs/report-01")
    assert (copy["status"], repr(copy["target"]["body"])) == ("paused", repr(BODY))

    dialog.get_by_text("To a file").click()
    with page.expect_download() as download:
        dialog.get_by_role("button", name="Download").click()
    file = tmp_path / download.value.suggested_filename
    download.value.save_as(file)
    there("PATCH", "monitors/backup", {"grace": "5m"})
    look.open("/ns/staging/jobs").get_by_role("button", name="Copy…").click()
    dialog.get_by_text("From a file").click()
    dialog.get_by_label("YAML or JSON file").set_input_files(file)
    plan(dialog, "1 to update, 42 unchanged")
    expect(dialog).to_contain_text('grace: "5m" → "2h"')
    assert there("GET", "monitors/backup")["grace"] == "5m"
    apply(dialog, "1 updated, 42 unchanged")
    assert there("GET", "monitors/backup")["grace"] == "2h"


def test_a_file_with_every_section_is_planned_by_the_server(
    visit: VisitFactory, node: Tocsin, tmp_path: Path
) -> None:
    job = node.get("/jobs/billing")
    job["target"]["headers"] = {"X-Auth": "hunter2"}
    file = tmp_path / "tocsin.json"
    secrets = [{"name": "DB", "source": "file:/run/secrets/db"}]
    file.write_text(json.dumps({**dict.fromkeys(SECTIONS, ()), "secrets": secrets, "jobs": [job]}))
    page = visit().open("/jobs")
    page.get_by_role("button", name="Copy…").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_text("From a file").click()
    dialog.get_by_label("YAML or JSON file").set_input_files(file)
    plan(dialog, "1 refused, 1 to update")
    expect(dialog).to_contain_text("TOCSIN_SECRET_SOURCES")
    expect(dialog).to_contain_text("target.headers.X-Auth: (default) → ***")
    expect(dialog).to_contain_text("365 runs per year")
    apply(dialog, "1 refused, 1 updated")


def test_a_plan_shows_the_lines_of_a_script_and_what_a_status_does(visit, node, tmp_path):
    target = {"command": "#!/bin/sh\nset -e\nfind /srv -mtime +7 -delete\n", "runner": ["db"]}
    node.post("/jobs", job := {"name": "cleanup", "target": target})
    target["command"] = target["command"].replace("+7", "+0")
    (file := tmp_path / "tocsin.json").write_text(
        json.dumps({"jobs": [job | {"status": "paused"}]})
    )
    page = visit().open("/jobs")
    page.get_by_role("button", name="Copy…").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_text("From a file").click()
    dialog.get_by_label("YAML or JSON file").set_input_files(file)
    plan(dialog, "1 to update")
    expect(dialog).to_contain_text("-find /srv -mtime +7 -delete\n+find /srv -mtime +0 -delete")
    expect(dialog).to_contain_text("applies only on creation")


def test_a_bulk_edit_sets_a_scripts_timeout_and_says_which_job_has_none(visit, node):
    targets = {"timed-script": {"command": "backup", "runner": ["db"]}, "timed-log": {"log": "x"}}
    for name, target in targets.items():
        node.post("/jobs", {"name": name, "schedule": {"on_demand": True}, "target": target})
    page = visit().open("/jobs?text=timed-")
    page.get_by_role("link", name="timed-script").first.wait_for()
    page.get_by_label("Select all").check()
    page.get_by_role("button", name="Change…").click()
    dialog = page.get_by_role("dialog", name="Change 2 jobs")
    dialog.get_by_label("New value").fill("2m")
    plan(dialog, "1 refused, 1 to update")
    expect(dialog).to_contain_text("This job's target has no timeout.")
    apply(dialog, "1 refused, 1 updated")
    assert node.get("/jobs/timed-script")["target"]["timeout"] == "2m"
