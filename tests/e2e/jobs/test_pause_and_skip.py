"""Timed pauses, skips and the retry of an incident in the web UI."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.periods.work_dialogs import finish_repair, run_now
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.exhaustive


def test_a_run_is_skipped_and_a_pause_gets_an_end(visit, node):
    node.create([{"name": "report", "schedule": {"every": "30d"}, "target": {"log": "hi"}}])
    page = visit().open("/jobs/report?tab=definition")

    def choose(item):
        page.get_by_role("button", name="More", exact=True).click()
        page.get_by_role("menuitem", name=item).click()

    choose("Skip next run")
    expect(page.get_by_test_id("skipped-run")).to_contain_text("Skips the run due")
    expect(page.get_by_role("row").filter(has_text="skipped")).to_have_count(1)
    choose("Pause until…")
    page.get_by_role("dialog").get_by_role("button", name="Pause", exact=True).click()
    expect(page.get_by_test_id("paused-until")).to_contain_text("Resumes")
    page.get_by_role("button", name="Add a note").click()
    page.get_by_role("dialog").get_by_role("textbox").fill("Restore")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_test_id("pause")).to_contain_text("Restore")
    assert node.get("/jobs/report")["paused_until"]
    page.get_by_role("button", name="Do not skip").click()
    page.get_by_role("button", name="Stay paused").click()
    expect(page.get_by_test_id("skipped-run")).to_be_hidden()
    expect(page.get_by_test_id("paused-until")).to_be_hidden()


def test_repair_on_an_incident_runs_its_execution_and_not_a_newer_one(visit, node, receiver):
    target = {"url": receiver.url("/hang"), "timeout": "1s"}
    job = {"name": "invoice", "schedule": {"every": "30d"}, "overlap": "skip", "target": target}
    node.create([job | {"retry": {"max_attempts": 1}}])
    failed = node.post("/jobs/invoice/trigger", expect=202)["id"]
    node.post("/jobs/invoice/trigger", expect=202)  # Skipped, as the first is still running.
    wait_until(lambda: node.get("/incidents")["items"], "the incident opens")
    page = visit().open("/incidents/1")
    page.get_by_role("button", name="Repair invoice").click()
    # The call timed out and may have done its work, so a person must select it.
    uncertain = page.get_by_role("dialog").get_by_role("checkbox", name="Check")
    expect(uncertain).not_to_be_checked()
    uncertain.check()
    finish_repair(page, 1, "left work undone")
    assert node.get("/executions")["items"][0]["retry_of"] == failed


def test_the_servers_warning_about_a_change_stays_until_it_is_closed(visit, node):
    node.create([{"name": "load", "schedule": {"cron": "0 3 * * *"}, "target": {"log": "x"}}])
    page = visit().open("/jobs/load")
    # An unknown field gets a warning, and no form sends one.
    page.route("**/pause", lambda route: route.continue_(post_data={"priority": 1}))
    page.get_by_role("button", name="Pause").click()
    warning = page.get_by_role("alert").filter(has_text="Warning")
    expect(warning).to_contain_text('Ignored in the body: "priority"')
    warning.get_by_role("button").click()
    expect(warning).to_have_count(0)


def test_the_servers_warnings_about_a_trigger_a_skip_and_an_edit_are_shown(visit, node):
    def add_warning(route):
        if route.request.method == "GET":
            route.fallback()
            return
        response = route.fetch()
        text = f"warning about {route.request.url.rpartition('/')[2]}"
        route.fulfill(response=response, headers=response.headers | {"tocsin-warning": text})

    (job,) = node.create(
        [{"name": "load", "schedule": {"cron": "0 3 * * *"}, "target": {"log": "x"}}]
    )
    page = visit().open("/jobs/load")
    page.route(re.compile(r"/api/v1/jobs/[\w-]+(/trigger\?.*|/skip)?$"), add_warning)
    warning = page.get_by_role("alert").filter(has_text="Warning")
    run_now(page)
    expect(warning).to_contain_text("Warning about trigger")
    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Skip next run").click()
    expect(warning).to_contain_text("Warning about skip")
    page.get_by_role("link", name="Edit").click()
    page.locator("summary", has_text="More options").click()
    page.get_by_label("Description").fill("Loads orders")
    page.get_by_role("button", name="Save changes").press("Enter")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    expect(warning).to_contain_text(re.compile(f"Warning about (load|{job['id']})"))
