"""What is typed is chosen, advice is small, results have their names, and actions come first."""

import re
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from tests.e2e.periods.work_dialogs import open_run, submit
from tests.e2e.runners.played_runners import PlayedRunner
from tests.support.processes.process import now_ms, rfc3339, wait_until
from tocsin.domain.instant import DAY

LOG = {"target": {"log": "x"}}


@pytest.fixture(scope="module")
def node(shared_node):
    """Each test creates its own jobs."""
    return shared_node


def test_a_typed_zone_is_chosen_or_refused(visit, node):
    node.post("/jobs", {"name": "zoned", "schedule": {"cron": "30 9 * * *"}, **LOG})
    page = visit().open("/jobs/zoned/edit")
    field = page.get_by_role("combobox", name="Time zone")
    for typed, key, zone in (
        ("Europe/London", "Enter", "Europe/London"),
        ("new york", "Enter", "America/New_York"),
        ("Kolkata", "Tab", "Asia/Kolkata"),
        ("Kyiv", "Enter", "Europe/Kyiv"),
    ):
        field.fill(typed)
        field.press(key)
        expect(field).to_have_value(zone)
    field.blur()
    field.click()
    page.keyboard.type("Atlantis")
    expect(field).to_have_value("Atlantis")
    field.press("Enter")
    expect(page.get_by_text("Nothing matches")).to_be_visible()
    field.press("Tab")
    expect(field).to_have_attribute("aria-invalid", "true")
    assert node.get("/jobs/zoned")["version"] == 1


@pytest.mark.parametrize(
    ("path", "label", "sections"),
    [
        ("/monitors/new", "Channels", ["More options", "Notifications"]),
        ("/rules/new", "Tags", []),
        ("/silences/new", "Tags", []),
        ("/keys?new=1", "Tags", ["Actions, tags"]),
    ],
)
def test_a_list_offers_what_exists_and_names_an_entry_that_matches_nothing(
    visit, node, receiver, path, label, sections
):
    known, said = "support", "No job or monitor in default has the tag slak."
    if label == "Channels":
        known, said = "slack", "There is no channel slak."
    node.client.put("/api/v1/jobs/refund", json={"tags": ["support"], **LOG})
    hook = {"kind": "webhook", "settings": {"url": receiver.url()}}
    node.client.put("/api/v1/channels/slack", json=hook)
    page = visit().open(path)
    field = page.get_by_role("combobox", name=label, exact=True)
    for section in sections:
        page.locator("summary", has_text=section).first.click()
    field.click()
    expect(page.get_by_role("option", name=known)).to_be_visible()
    field.fill("slak")
    field.press("Enter")
    expect(page.get_by_text(said)).to_be_visible()


def test_one_click_saves_an_entry_that_is_still_being_typed(visit, node):
    for name in ("load", "dump", "dump-eu"):
        node.post("/jobs", {"name": name, "schedule": {"cron": "0 2 * * *"}, **LOG})
    page = visit().open("/jobs/load/edit")
    for section in ("More options", "Dependencies"):
        page.locator("summary", has_text=section).first.click()
    page.get_by_role("combobox", name="Also wait for").fill("dump")
    page.get_by_role("button", name="Save changes").click(delay=200)
    wait_until(lambda: node.get("/jobs/load").get("after") == ["dump"], "it is saved")


def test_several_runners_by_name_are_refused_with_their_cure(visit, node):
    for name in ("edge-1", "edge-2"):
        PlayedRunner(node, name, ["edge"]).poll("restart")
    node.post("/jobs", {"name": "edges", "target": {"command": "restart", "runner": ["edge-1"]}})
    page = visit().open("/jobs/edges/edit")
    page.get_by_role("combobox", name="Runner").fill("edge-2")
    page.keyboard.press("Enter")
    note = page.get_by_test_id("no-runner")
    expect(note).to_contain_text("To choose edge-1, edge-2, give them a shared label")
    expect(note).not_to_contain_text("--")
    both = {"target": {"command": "restart", "runner": ["edge-1", "edge-2"]}}
    for method, path in (("PUT", "/jobs/edges"), ("POST", "/jobs")):
        (error,) = node.client.request(method, f"/api/v1{path}", json=both).json()["errors"]
        assert (error["field"], "shared label" in error["message"]) == ("target.runner", True)


def test_a_viewer_is_not_told_to_add_a_channel(visit, start_node):
    node = start_node()
    node.post("/jobs", {"name": "any", **LOG})
    expect(visit(at=node).open("/").get_by_role("link", name="Add a channel")).to_be_visible()
    key = node.post("/keys", {"name": "looks", "role": "viewer"})["key"]
    page = visit(at=node, key=key).open("/")
    expect(page.get_by_role("region", name="Health")).to_be_visible()
    expect(page.get_by_text("No channel is enabled")).to_have_count(0)


def test_a_run_that_fails_at_once_is_announced_as_failed(visit, node, receiver):
    target = {"url": receiver.url("/status?code=404&order={{ param.order }}")}
    node.post("/jobs", {"name": "pay", "params": {"order": {"default": "7"}}, "target": target})
    page = visit().open("/jobs/pay")
    open_run(page).get_by_role("textbox", name="order").fill("12")
    submit(page, "Run now")
    expect(
        page.locator(".toasts").get_by_text(re.compile("pay failed with order.*12.*404"))
    ).to_be_visible()


def test_the_run_dialog_continues_a_rolling_run_that_has_stopped(visit, node):
    hosts = [PlayedRunner(node, name, ["web"]) for name in ("web-1", "web-2")]
    for host in hosts:
        host.poll("roll")
    target = {"command": "roll", "runner": ["web"], "all_runners": True, "at_once": 1}
    node.post("/jobs", {"name": "roll", "target": target})
    run = node.post("/jobs/roll/trigger", expect=202)
    for host, status in zip(hosts, (0, 3), strict=True):
        host.report(host.take("roll"), exit_code=status)
    wait_until(lambda: node.get("/undone", job="roll")["total"], "it is listed")
    look = visit()
    for path in (f"/executions/{run['id']}", "/jobs/roll"):
        dialog = open_run(look.open(path))
        expect(dialog.get_by_role("radio", name="Continue the run of")).to_be_checked()
    submit(look.page, "Continue the run")
    hosts[1].take("roll")
    assert hosts[0].poll("roll") == []


def test_a_waiting_one_off_call_has_cancel(visit, node):
    node.post("/jobs", {"name": "remind", "schedule": {"at": rfc3339(now_ms() + DAY)}, **LOG})
    page = visit().open("/jobs/remind")
    page.get_by_role("button", name="Cancel", exact=True).click()
    submit(page, "Cancel the job")
    wait_until(lambda: node.get("/jobs/remind")["status"] == "cancelled", "it is cancelled")
    expect(page.get_by_role("button", name="Cancel", exact=True)).to_have_count(0)


def test_a_question_takes_the_place_of_its_dialog(visit, node):
    schedule = {"cron": "0 3 1 3 *", "timezone": "America/New_York"}
    node.post("/jobs", {"name": "bill", "schedule": schedule, "track": "every", **LOG})
    day = f"{datetime.now(UTC).year - 1}-03-01"
    run = node.post("/jobs/bill/trigger", {"fire_time": day}, expect=202)
    wait_until(lambda: node.get(f"/executions/{run['id']}")["finished_at"], "it has run")
    page = visit().open("/jobs/bill")
    dialog = open_run(page, "For a date")
    dialog.get_by_label("Scheduled time").fill(day)
    dialog.get_by_role("button", name="Run for").click()
    expect(dialog).to_have_text([re.compile(f"done twice.*the period {day} 03:00 EST, which")])
    dialog.get_by_role("button", name="Cancel").click()
    expect(dialog.get_by_label("Scheduled time")).to_have_value(day)


def test_a_secret_names_the_credential_that_uses_it(visit, node):
    node.client.put("/api/v1/secrets/SHOP", json={"value": "a-long-value"}).raise_for_status()
    credential = {"type": "oauth2", "token_url": "https://example.com/token", "client_id": "a"}
    body = credential | {"client_secret": "{{ secret.SHOP }}", "origins": ["https://example.com"]}
    response = node.client.put("/api/v1/credentials/shop", json=body)
    assert response.is_success, response.text
    row = visit().open("/secrets").get_by_role("row", name="SHOP")
    expect(row.locator("[data-label='Used by']")).to_have_text("the credential shop")


def test_an_operator_ends_a_quick_silence_in_the_list(visit, node):
    node.post("/monitors", {"name": "noisy", "schedule": {"every": "1h"}})
    node.post("/monitors/noisy/silence", {"duration": "1h"})
    key = node.post("/keys", {"name": "on-call", "role": "operator"})["key"]
    page = visit(key=key).open("/silences")
    page.get_by_role("button", name="End now").click()
    wait_until(lambda: not any(own["active"] for own in node.get("/silences")["items"]), "it ends")


def test_reliability_opens_on_monitors_if_there_are_no_jobs(visit, start_node):
    node = start_node()
    node.post("/monitors", {"name": "backup", "schedule": {"every": "1h"}})
    node.post("/monitors/backup/reports", {"status": "succeeded"}, expect=202)
    wait_until(lambda: node.get("/reliability", by="monitor")["rows"], "it is counted")
    breakdown = visit(at=node).open("/reliability").get_by_role("region", name="Table: Breakdown")
    expect(breakdown).to_contain_text("backup")
