"""What people do with alerts: look into an incident, set up a channel, order rules, be silent."""

import re
from datetime import datetime, timedelta
from typing import Any

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import assert_all_usable, light_or_all
from tests.e2e.periods.work_dialogs import finish_repair
from tests.support.processes.process import Receiver, Tocsin, wait_until

PAGES = {
    "incidents": "/incidents",
    "incident": "/incidents/1",
    "channels": "/channels",
    "channel": "/channels/ops",
    "kinds": "/channels/new",
    "new channel": "/channels/new?kind=email",
    "rules": "/rules",
    "rule": "/rules/payments",
    "silences": "/silences",
    "silence": "/silences/nights",
    "history": "/jobs/breaks?tab=history",
    "timeline": "/timeline?range=15m",
}


def put(node: Tocsin, path: str, body: dict[str, Any]) -> None:
    node.client.put(f"/api/v1{path}", json=body).raise_for_status()


@pytest.fixture
def alarmed(node: Tocsin, receiver: Receiver) -> None:
    """A channel that was notified of a failing job."""
    hook = {"url": receiver.url("/ok?channel"), "headers": {"X-Token": "hush"}}
    put(node, "/channels/ops", {"kind": "webhook", "settings": hook})
    call = {"url": receiver.url("/status?code=500")}
    job = {"name": "breaks", "schedule": {"every": "1d"}, "target": call, "tags": ["often"]}
    node.create([{**job, "retry": {"max_attempts": 1}}])
    node.post("/jobs/breaks/pause", expect=200)
    node.post("/jobs/breaks/resume", expect=200)
    for failures in (1, 2):
        node.post("/jobs/breaks/trigger", expect=202)
        wait_until(lambda count=failures: failed_in_a_row(node) == count, "it has failed")
    wait_until(lambda: node.get("/channels/ops")["last_delivery"], "the channel was told")


@pytest.fixture
def two_rules(node: Tocsin) -> None:
    put(node, "/rules/payments", {"when": {"tags": ["pay"]}, "remind": "1h", "severity": "warning"})
    put(node, "/rules/flaky", {"when": {"tags": ["flaky"]}, "failures": 3, "position": 1})


def failed_in_a_row(node: Tocsin) -> int:
    subjects = [one["subjects"] for one in node.get("/incidents")["items"]]
    return int(subjects[0][0]["count"]) if subjects else 0


@pytest.mark.exhaustive
@light_or_all
@pytest.mark.usefixtures("alarmed", "two_rules")
def test_pages_are_usable(
    visit: VisitFactory, node: Tocsin, subtests: pytest.Subtests, variants: str
) -> None:
    nights = {"recurring": {"cron": "0 22 * * *"}, "duration": "8h", "when": {"tags": ["x"]}}
    put(node, "/silences/nights", nights)
    assert_all_usable(visit(), PAGES.values(), subtests, variants)


@pytest.mark.smoke
def test_an_incident_says_what_is_down_and_is_taken_care_of(
    visit: VisitFactory, alarmed: None, node: Tocsin
) -> None:
    page = visit().open("/incidents")
    row = page.locator("[data-incident='1']")
    expect(row).to_contain_text(re.compile(r"Failing since (\w+ )?\d\d:\d\d, 2 in a row"))
    row.get_by_role("link", name="breaks").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("breaks")
    expect(page.get_by_role("region", name="Cause")).to_contain_text("500")
    expect(page.get_by_role("region", name="Notifications")).to_contain_text("ops")
    page.get_by_role("button", name="Acknowledge").click()
    expect(page.get_by_text("Acknowledged by first-admin")).to_be_visible()
    page.get_by_role("button", name="Repair breaks").click()
    finish_repair(page, 1, "left work undone")
    page.get_by_role("link", name="View run").click()
    expect(page).to_have_url(re.compile("/executions/"))
    assert node.get("/incidents/1")["acknowledged_by"] == "first-admin"


@pytest.mark.exhaustive
def test_a_silence_takes_two_clicks_and_one_to_undo_it(
    visit: VisitFactory, alarmed: None, node: Tocsin
) -> None:
    look = visit()
    page = look.open("/incidents/1")
    toast = page.get_by_role("alert").filter(has_text="Alerts are silenced for breaks until")

    def silence() -> None:
        page.get_by_role("button", name="Silence").click()
        page.get_by_role("menuitem", name="For 1 hour").click()
        expect(toast).to_be_visible()

    silence()
    toast.get_by_role("button", name="Undo").click()
    wait_until(lambda: not any(one["active"] for one in node.get("/silences")["items"]), "it ends")
    expect(toast).to_have_count(0)
    silence()
    active = look.open("/silences").get_by_role("region", name="Active")
    expect(active).to_contain_text("Jobs breaks")
    active.get_by_role("button", name="End now").click()
    expect(page.get_by_role("region", name="Ended or disabled")).to_contain_text("Ended")
    look.navigate("/jobs/breaks?tab=history")
    expect(page.locator("[data-band=silence]").first).to_contain_text("Silenced")
    expect(page.locator("[data-band=pause]")).to_contain_text("Paused by first-admin")


def test_a_new_silence_lasts_an_hour_and_covers_everything_only_if_that_is_chosen(
    visit: VisitFactory, node: Tocsin
) -> None:
    page = visit().open("/silences/new")
    reason = page.get_by_label("Reason")
    reason.fill("Database maintenance")
    reason.press("Enter")
    expect(page.get_by_text("Enter a tag or a name, or choose Everything.").first).to_be_visible()
    assert node.get("/silences")["items"] == []

    page.get_by_label("Applies to").select_option("Everything")
    expect(page.get_by_test_id("words")).to_contain_text("silenced for everything, until")
    reason.press("Enter")
    expect(page.get_by_role("region", name="Active")).to_contain_text("Everything")
    (silence,) = node.get("/silences")["items"]
    start, end = (datetime.fromisoformat(silence[name]) for name in ("created_at", "ends_at"))
    assert round((end - start) / timedelta(minutes=10)) == 6

    page.get_by_role("link", name="Everything").click()
    page.get_by_label("Lasts").select_option("No end")
    reason.press("Enter")
    expect(page.get_by_role("region", name="Active")).to_contain_text("Indefinitely")
    page.get_by_role("button", name="End now").click()
    expect(page.get_by_role("region", name="Ended or disabled")).to_contain_text("Ended")


@pytest.mark.exhaustive
def test_a_second_channel_receives_alerts_or_says_that_it_does_not(
    visit: VisitFactory, node: Tocsin, receiver: Receiver
) -> None:
    put(node, "/channels/demo", {"kind": "webhook", "settings": {"url": receiver.url("/ok")}})
    look = visit()
    page = look.open("/channels/new?kind=webhook")
    page.get_by_role("textbox", name="URL").fill(receiver.url("/ok"))
    page.get_by_role("button", name="Create and send test").click()
    expect(page.get_by_role("alert").filter(has_text="Check that it arrived")).to_be_visible()
    assert node.get("/channels/webhook")["default"]
    expect(page.get_by_role("region", name="History")).to_be_visible()
    page.get_by_role("switch", name="Default channel").uncheck()
    page.get_by_role("button", name="Save and send test").click()
    expect(page.get_by_role("alert").filter(has_text="receives no alerts")).to_be_visible()
    expect(page.get_by_test_id("unselected")).to_contain_text("it is not a default channel")
    look.navigate("/channels")
    expect(page.locator("[data-channel=webhook]")).to_contain_text("Receives no alerts")
    expect(page.locator("[data-channel=demo]")).to_contain_text("Enabled")


def test_a_channel_is_made_tried_and_keeps_what_is_secret(
    visit: VisitFactory, alarmed: None, node: Tocsin, receiver: Receiver
) -> None:
    page = visit().open("/channels")
    page.get_by_role("link", name="New channel").click()
    page.get_by_role("button", name=re.compile("^Webhook")).click()
    page.get_by_role("textbox", name="Name", exact=True).fill("ops")
    page.get_by_role("textbox", name="URL").fill("nowhere")
    page.get_by_role("button", name="Create and send test").click()
    expect(page.get_by_text("A channel named 'ops' already exists")).to_be_visible()
    page.get_by_role("textbox", name="Name", exact=True).fill("hook")
    page.get_by_role("button", name="Create and send test").click()
    expect(page.get_by_text("Must be an absolute https:// or http:// URL")).to_be_visible()
    page.get_by_role("textbox", name="URL").fill(receiver.url("/status?code=503"))
    page.get_by_role("button", name="Add header", exact=True).click()
    page.get_by_label("Name of header 1").fill("X-Token")
    page.get_by_label("Value of header 1").fill("made-up")
    page.get_by_role("switch", name="Default channel").uncheck()  # Or it gets the open incident.
    page.get_by_role("button", name="Create and send test").click()
    expect(page.get_by_role("alert").filter(has_text="Test to hook failed")).to_contain_text("503")
    expect(page.get_by_role("region", name="History")).to_be_visible()  # the page of the channel
    expect(page.get_by_text("Saved headers are hidden")).to_be_visible()
    page.get_by_role("textbox", name="URL").fill(receiver.url("/ok"))
    expect(page.get_by_text("Tests are not retried.")).to_be_visible()
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_text("Must be entered again because url changed")).to_be_visible()
    page.get_by_role("button", name="Replace headers").click()
    page.get_by_label("Name of header 1").fill("X-Token")
    page.get_by_label("Value of header 1").fill("made-up")
    page.get_by_role("button", name="Save and send test").click()
    expect(page.get_by_text("Test sent to hook")).to_be_visible()
    history = page.get_by_role("region", name="History").get_by_role("listitem")
    expect(history).to_have_count(2)
    settings = node.get("/channels/hook")["settings"]
    assert settings == {"url": receiver.url("/ok"), "headers": "***"}


@pytest.mark.exhaustive
def test_rules_are_listed_in_evaluation_order(
    visit: VisitFactory, two_rules: None, node: Tocsin
) -> None:
    page = visit().open("/rules")
    rules = page.locator("[data-rule]")
    expect(rules).to_have_count(2)
    expect(rules.first).to_contain_text("Until acknowledged: reminds every 1h.")
    page.get_by_role("button", name="Move flaky up").click()
    expect(rules.first).to_contain_text("flaky")
    page.get_by_role("link", name="New rule").click()
    page.get_by_label("Name", exact=True).fill("nobody")
    page.get_by_role("combobox", name="Tags").fill("quiet")
    page.get_by_text("Nobody", exact=True).click()
    expect(page.get_by_test_id("words")).to_contain_text("Jobs and monitors tagged quiet")
    expect(page.get_by_test_id("words")).to_contain_text("Notifies nobody.")
    page.get_by_role("button", name="Create rule").click()
    expect(rules).to_have_count(3)
    expect(rules.last).to_contain_text("Notifies nobody.")
    positions = {one["name"]: one["position"] for one in node.get("/rules")["items"]}
    assert positions["flaky"] < positions["payments"] < positions["nobody"]
