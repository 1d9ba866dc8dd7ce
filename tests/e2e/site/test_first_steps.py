"""What a newcomer sees first: a short menu, a short form, and three ways to a delivered alert."""

import json
import re
import subprocess

import pytest
from playwright.sync_api import Page, expect

from tests.cli.importers.cronicle_samples import API_KEY, CRONICLE
from tests.e2e.layout import CUT_OFF
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import WAIT_TIMEOUT, Receiver, clean_environment, wait_until
from tests.support.scale import sampled

SCREENS = {
    "desktop": {"viewport": {"width": 1366, "height": 768}},
    "phone": {"viewport": {"width": 390, "height": 844}, "has_touch": True},
}

SECTIONS = {
    "Overview": ["Overview", "Timeline", "Reliability", "Undone work"],
    "Incidents": [],
    "Jobs": ["Jobs", "Runners"],
    "Runs": [],
    "Monitors": [],
    "Alerting": ["Channels", "Rules", "Silences"],
    "Settings": ["People", "API keys", "Secrets", "Credentials", "Cluster", "Limits", "Audit log"],
}

CRONTAB = """\
0 0 29 2 * curl -fsS {url}
15 4 * * * /opt/backup.sh
61 4 * * * /opt/never.sh
0 5 * * * curl -d '{{{{ .Values.days }}}}' https://shop.example.com/expire
"""


def screens(default: str):
    return pytest.mark.parametrize("screen", sampled(SCREENS, default))


def open_menu(page: Page, screen: str):
    if screen == "phone":
        page.get_by_role("button", name="Open the menu").tap()
    return page.get_by_role("navigation", name="Pages")


def count_inputs(page: Page) -> int:
    """The visible inputs of the form. A group of radio buttons is one."""
    inputs = "form :is(input:not([type=radio]), select, textarea, .segments):visible"
    return page.locator(inputs).count()


def create_channel(page: Page, url: str) -> None:
    page.get_by_role("button", name=re.compile("^Webhook")).click()
    page.get_by_label(re.compile("^URL")).fill(url)
    page.get_by_role("button", name="Create and send test").click()


def alerts_at(receiver: Receiver, before: int) -> int:
    """How many requests have arrived since the receiver counted `before`."""
    return receiver.count() - before


def assert_test_alert_is_delivered(page: Page, receiver: Receiver) -> None:
    before = receiver.count()
    create_channel(page, receiver.url())
    expect(page.get_by_test_id("step-status")).to_contain_text("Test alert delivered to webhook")
    assert alerts_at(receiver, before) == 1
    assert page.evaluate(CUT_OFF) == []


@pytest.mark.exhaustive
@screens("desktop")
def test_a_menu_of_at_most_eight_entries_leads_to_every_page(visit, screen):
    page = visit(**SCREENS[screen]).open("/monitors")
    assert len(SECTIONS) <= 8
    for section, tabs in SECTIONS.items():
        links = open_menu(page, screen).get_by_role("link")
        expect(links).to_have_text(list(SECTIONS))
        links.filter(has_text=section).click()
        expect(page).to_have_title(re.compile(f"^{tabs[0] if tabs else section}"))
        shown = page.get_by_role("navigation", name=f"In {section}").get_by_role("link")
        expect(shown).to_have_text(tabs)
    page.get_by_role("link", name="Audit log").click()
    expect(page).to_have_url(re.compile("/audit$"))

    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("go to")
    pages = SECTIONS | {"Jobs": ["Jobs", "Calendars", "Pools", "Runners"]}  # Two are under "More".
    names = [name for section, tabs in pages.items() for name in tabs or [section]]
    expect(page.get_by_role("option")).to_contain_text([f"Go to {name}" for name in names])


def test_a_new_monitor_shows_at_most_six_inputs_and_its_real_grace(visit):
    page = visit().open("/monitors/new")
    grace = page.get_by_label("Grace period")
    expect(grace).to_have_attribute("placeholder", "1h (default)")
    assert count_inputs(page) == 5
    page.get_by_label("Cron expression").fill("0 * * * *")
    expect(grace).to_have_attribute("placeholder", "6m (default)")
    page.get_by_text("Recurring", exact=True).click()
    expect(page.get_by_label("Frequency")).to_be_visible()
    assert count_inputs(page) == 6

    page.get_by_role("textbox", name="Name").fill("backup")
    more, conditions = page.get_by_text("More options"), page.get_by_text("Alert conditions")
    more.click()
    conditions.click()
    page.get_by_label("Failure threshold").fill("many")
    conditions.click()
    more.click()
    expect(page.get_by_label("Failure threshold")).to_be_hidden()
    page.get_by_role("button", name="Create monitor").click()
    expect(page.get_by_label("Failure threshold")).to_be_focused()


@pytest.mark.exhaustive
def test_only_the_settings_that_a_monitor_uses_are_expanded(visit, node):
    look = visit()
    for number, (settings, expanded) in enumerate(
        [
            ({}, []),
            ({"tags": ["db"]}, ["More options"]),
            ({"failures": 3}, ["More options", "Alert conditions"]),
            ({"owner": "ops"}, ["More options", "Notifications"]),
            ({"ignore_keywords": True}, ["More options", "Success criteria"]),
            ({"post_only": True}, ["More options", "Advanced"]),
        ]
    ):
        node.post("/monitors", {"name": f"monitor-{number}", **settings})
        page = look.navigate(f"/monitors/monitor-{number}/edit")
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Edit monitor-{number}")
        summaries = page.locator("details[open] > summary")
        expect(summaries).to_have_text([re.compile(f"^{title}") for title in expanded])


@screens("desktop")
def test_running_a_job_ends_with_a_delivered_alert(visit, node, receiver, screen):
    page = visit(**SCREENS[screen]).open("/")
    starts = page.get_by_role("list", name="Get started").get_by_role("heading")
    expect(starts).to_have_text(["Run a job", "Monitor a job", "Bring what you have"])
    starts.first.click()
    page.get_by_role("textbox", name="Name", exact=True).fill("report")
    page.get_by_role("textbox", name="URL").fill(receiver.url())
    page.get_by_role("button", name="Create job").click()

    # A failed delivery is shown as such, and corrected in place.
    create_channel(page, receiver.url("/status?code=410"))
    expect(page.get_by_test_id("test-problem")).to_contain_text("the webhook returned 410")
    expect(page.get_by_test_id("step-status")).to_have_count(0)
    before = receiver.count()
    page.get_by_label(re.compile("^URL")).fill(receiver.url())
    page.get_by_role("button", name="Save and send test").click()
    expect(page.get_by_test_id("step-status")).to_contain_text("Test alert delivered to webhook")
    assert alerts_at(receiver, before) == 1
    page.get_by_role("link", name="Open report").click()
    expect_page_of(page, node, "/jobs/report")


@screens("phone")
def test_monitoring_a_cron_job_ends_with_a_delivered_alert(visit, node, receiver, screen):
    look = visit(**SCREENS[screen])
    page = look.open("/")
    page.get_by_role("link", name="Monitor a job").click()
    page.get_by_role("textbox", name="Name").fill("backup")
    page.get_by_label("Cron expression").fill("15 4 * * *")
    page.get_by_role("button", name="Create monitor").click()
    line = page.get_by_role("region", name="For crontab").inner_text()
    assert line.startswith("15 4 * * * ")
    page.get_by_role("button", name="Continue").click()
    assert_test_alert_is_delivered(page, receiver)

    # The channel also receives the alert of a real failure.
    before = receiver.count()
    script = line.split(" ", 5)[5].replace("/path/to/command", "false")
    subprocess.run(["sh", "-c", script], env=clean_environment(), timeout=WAIT_TIMEOUT, check=True)
    wait_until(lambda: alerts_at(receiver, before), "the alert has arrived")
    page.go_back()
    page.reload()
    expect(page.get_by_test_id("step-status")).to_contain_text("backup is connected")


@pytest.mark.exhaustive
@screens("desktop")
def test_importing_a_crontab_ends_with_a_delivered_alert(visit, node, receiver, screen):
    look = visit(**SCREENS[screen])
    page = look.open("/")
    page.get_by_role("link", name="Bring what you have").click()
    text = page.get_by_label("Crontab or exported file")
    text.fill(CRONTAB.format(url=receiver.url("/purge")))
    page.get_by_role("button", name="Preview").click()
    entries = page.get_by_role("list", name="Entries").get_by_role("listitem")
    expect(entries).to_contain_text(
        ["Left outline 3", "Jobpurge", "Monitorbackup", "paused because"]
    )
    expect(entries.nth(2)).not_to_contain_text("tocsin exec")
    assert node.get("/monitors")["items"] == []
    assert page.evaluate(CUT_OFF) == []
    assert look.violations() == []
    page.get_by_role("button", name="Apply 3 changes").click()
    expect(page.get_by_text("Disable 1 job in your old scheduler")).to_be_visible()
    expect(page.get_by_text("Imported as paused: expire.")).to_be_visible()
    snippet = page.get_by_role("region", name="New crontab")
    expect(snippet).to_contain_text(node.get("/monitors/backup")["ping_url"])
    assert node.get("/jobs/purge")["schedule"]["timezone"] == "Europe/Berlin"
    page.get_by_role("button", name="Continue").click()
    assert_test_alert_is_delivered(page, receiver)


@pytest.mark.exhaustive
def test_a_file_that_needs_a_base_url_leads_to_that_input(visit):
    page = visit().open("/start/import")
    crons = json.dumps({"crons": [{"path": "/api/digest", "schedule": "0 5 * * *"}]})
    file = {"name": "vercel.json", "mimeType": "application/json", "buffer": crons.encode()}
    page.locator("input[type=file]").set_input_files(file)
    expect(page.get_by_label("Crontab or exported file")).to_have_value(crons)
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_label("Base URL")).to_be_focused()
    page.get_by_label("Base URL").fill("https://shop.example.com")
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_role("list", name="Entries")).to_contain_text("digest")


@pytest.mark.exhaustive
def test_cronicles_export_is_imported_without_showing_its_keys(visit, node):
    page = visit().open("/start/import")
    file = {"name": "export.txt", "mimeType": "text/plain"}
    page.locator("input[type=file]").set_input_files(file | {"buffer": "Händler".encode("cp1252")})
    expect(page.get_by_text("Save the file as UTF-8.")).to_be_visible()
    page.locator("input[type=file]").set_input_files(file | {"buffer": CRONICLE.encode("utf-16")})
    expect(page.get_by_text("Cronicle's export is loaded")).to_be_visible()
    expect(page.get_by_label("Crontab or exported file")).to_have_value("")
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_text("Format: cronicle")).to_be_visible()
    assert API_KEY not in page.content()
    page.get_by_role("button", name="Apply 4 changes").click()
    expect(page.get_by_text("in your old scheduler:")).to_be_visible()
    assert node.get("/jobs/upload")["status"] == "paused"


@pytest.mark.exhaustive
@pytest.mark.parametrize("scheduler", ["Host", "Kubernetes", "Celery", "APScheduler"])
def test_connecting_a_source_ends_with_an_alert_to_the_existing_channel(
    visit, node, receiver, scheduler
):
    channel = {"kind": "webhook", "default": True, "settings": {"url": receiver.url()}}
    node.client.put("/api/v1/channels/ops", json=channel).raise_for_status()
    page = visit().open("/monitors")
    page.get_by_role("link", name="Import").click()
    page.get_by_text(scheduler, exact=True).click()
    page.get_by_role("button", name="Create a key").click()
    variables = page.get_by_role("region", name="Environment variables")
    expect(variables).to_contain_text("TOCSIN_KEY=tcs_")
    key = variables.inner_text().rpartition("=")[2]
    inventory = {
        "kind": scheduler.lower(),
        "instance": "a",
        "digest": "1",
        "entries": [{"key": "x"}],
    }
    headers = {"Authorization": f"Bearer {key}"}
    node.client.put("/api/v1/sources/shop", json=inventory, headers=headers).raise_for_status()
    assert node.client.get("/api/v1/jobs", headers=headers).status_code == 403
    expect(page.get_by_test_id("step-status")).to_contain_text("shop is connected, with 1 ")
    page.get_by_role("button", name="Continue").click()

    before = receiver.count()
    page.get_by_role("button", name="Send test alert to ops").click()
    expect(page.get_by_test_id("step-status")).to_contain_text("Test alert delivered to ops")
    assert alerts_at(receiver, before) == 1


@pytest.mark.exhaustive
def test_a_channel_that_nothing_selects_does_not_finish_a_start(visit, node, receiver):
    for name, default in (("demo", True), ("ops", False)):
        channel = {"kind": "webhook", "default": default, "settings": {"url": receiver.url()}}
        node.client.put(f"/api/v1/channels/{name}", json=channel).raise_for_status()
    page = visit().open("/start/job/alert")
    page.get_by_role("button", name="Send test alert to ops").click()
    expect(page.get_by_test_id("test-problem")).to_contain_text("ops receives no real alerts")
    page.get_by_role("switch", name="Default channel").click()
    page.get_by_role("button", name="Save and send test").click()
    expect(page.get_by_test_id("step-status")).to_contain_text("Real alerts go there too")
