"""What a new team sets up in the web UI neither repeats nor loses work."""

import re
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from tests.e2e.importers.pasting import paste
from tests.e2e.layout import CUT_OFF
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import WAIT_TIMEOUT, clean_environment, wait_until

PHONE = {"viewport": {"width": 390, "height": 844}}


@pytest.fixture
def node(shared_node):
    return shared_node


def click(page, name):
    page.get_by_role("button", name=name).click()


def new_job(look, name, url):
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="Name", exact=True).fill(name)
    page.get_by_role("textbox", name="URL").fill(url)
    return page


def save(page, node, name):
    click(page, re.compile("Create job|Save changes"))
    expect_page_of(page, node, f"/jobs/{name}")
    return node.get(f"/jobs/{name}")


def test_a_new_job_calls_a_slow_target_once_and_asks_which_runs_matter(visit, node, receiver):
    look, before = visit(), receiver.count()
    page = new_job(look, "slow", receiver.url("/hang"))
    page.get_by_text("Timeout and response handling").click()
    page.get_by_role("textbox", name="Timeout", exact=True).fill("1s")
    created = save(page, node, "slow")
    assert (created["overlap"], created["retry"]["max_attempts"]) == ("queue", 4)
    assert "track" not in created
    node.post("/jobs/slow/trigger", expect=202)
    wait_until(lambda: node.get("/executions", job="slow", state="failed")["items"], "the failure")
    assert receiver.count() - before == 1
    look.navigate("/jobs/slow/edit").get_by_label("Which runs matter?").select_option("once")
    saved = save(page, node, "slow")
    assert (saved["track"], saved["delivery"]) == ("every", "at_most_once")


def test_the_servers_warning_about_starting_pasted_jobs_is_shown(visit, receiver):
    page = paste(visit(), f"0 0 29 2 * curl -fsS {receiver.url('/warned.php')}")

    def add_warning(route):
        [item] = route.fetch().json()["items"]
        route.fulfill(json={"items": [item | {"warnings": ["it has no runner"]}]})

    page.route("**/jobs:resume", add_warning)
    click(page, "Apply 1 change")
    click(page, "It has stopped: start 1 job")
    expect(page.get_by_role("alert").filter(has_text="Warning")).to_contain_text("no runner")


@pytest.mark.needs("curl")
def test_pasted_jobs_wait_for_cron_to_stop_and_replace_nothing_unasked(
    visit, node, receiver, tmp_path
):
    def crontab(site):
        call = f"0 0 29 2 * curl -fsS {receiver.url('/wp-cron.php')}?site={site}"
        return f"MAILTO=ops\n{call}\n15 4 * * * touch 'a b' && exit 3 # nightly\n"

    look = visit(**PHONE)
    page = paste(look, crontab("first"))
    click(page, "Apply 2 changes")
    setting, call, command = (
        page.get_by_role("region", name="New crontab").inner_text().splitlines()
    )
    assert (setting, call[0], node.get("/jobs/wp-cron")["status"]) == ("MAILTO=ops", "#", "paused")
    script = command.removeprefix("15 4 * * * ")
    subprocess.run(
        ["sh", "-c", script],
        cwd=tmp_path,
        env=clean_environment(),
        timeout=WAIT_TIMEOUT,
        check=True,
    )
    monitor = page.get_by_test_id("step-status").locator("strong").inner_text().split()[0]
    reports = node.get(f"/monitors/{monitor}/reports")["items"]
    assert [report["status"] for report in reports] == ["failed", "started"]
    assert (tmp_path / "a b").exists()
    assert page.evaluate(CUT_OFF) == []
    # Somebody who has left this page pastes the same text again.
    click(paste(look, crontab("first")), "Same host: replace them")
    click(page, "Continue")
    click(page, "It has stopped: start 1 job")
    expect(page.get_by_text("Tocsin now runs 1 job")).to_be_visible()

    paste(look, crontab("second")).get_by_label("Name of this host").fill("Web 2")
    expect(page.get_by_role("button", name="Apply")).to_have_count(0)
    click(page, "Keep both")
    click(page, "Apply 2 changes")
    expect(page.get_by_role("region", name="New crontab")).to_contain_text("web-2-wp-cron")
    assert node.get("/jobs/wp-cron")["target"]["url"].endswith("first")

    click(paste(look, crontab("edited")), "Same host: replace them")
    click(page, "Apply 1 change")
    expect(page.get_by_role("region", name="New crontab")).to_be_visible()
    job = node.get("/jobs/wp-cron")
    assert (job["status"], job["target"]["url"][-6:]) == ("active", "edited")


@pytest.mark.exhaustive
def test_payday_on_the_25th_gets_a_calendar_and_keeps_every_month(visit, node, receiver):
    page = new_job(visit(**PHONE), "payday", receiver.url())
    page.get_by_label("Frequency").select_option("monthly")
    page.get_by_label("Day", exact=True).fill("25")
    page.locator("summary", has_text="Business days").click()
    click(page, "Create calendar")
    expect(page.get_by_label("Closed days")).to_have_value("previous")
    schedule = save(page, node, "payday")["schedule"]
    assert (schedule["cron"], schedule["calendar"], schedule["when_closed"]) == (
        "0 9 25 * *",
        "business-days",
        "previous",
    )


@pytest.mark.exhaustive
def test_the_python_snippet_reports_by_the_exit_status(visit, node):
    node.post("/monitors", {"name": "script"})
    page = visit().open("/monitors/script")
    page.get_by_role("radio", name="Python").check(force=True)
    snippet = page.get_by_label("For Python", exact=True).inner_text()
    for code, status in ((0, "succeeded"), (2, "failed"), (None, "succeeded")):
        program = f"def main(): raise SystemExit({code})\n{snippet}"
        ended = subprocess.run(
            [sys.executable, "-c", program], env=clean_environment(), check=False
        )
        assert ended.returncode == (code or 0)
        assert node.get("/monitors/script/reports")["items"][0]["status"] == status


@pytest.mark.exhaustive
def test_a_job_that_a_program_declares_cannot_be_edited(visit, node):
    job = node.post(
        "/jobs", {"name": "tidy", "schedule": {"every": "1d"}, "target": {"function": "shop/tidy"}}
    )
    node.client.put("/api/v1/owners/program.shop", json={"owns": {"jobs": {"tidy": job["id"]}}})
    page = visit().open("/jobs/tidy/edit")
    expect(page.get_by_role("heading", level=1)).to_have_text("tidy is defined in code")
    page.get_by_role("link", name="Open the job").click()
    expect(page.locator("[data-tip*='code of the program']")).to_have_text("Edit")


@pytest.mark.exhaustive
def test_a_channels_rare_settings_are_collapsed_and_a_template_is_sent(visit, node, receiver):
    look = visit(**PHONE)
    page = look.open("/start/job/alert")
    click(page, re.compile("^Email"))
    expect(page.get_by_label(re.compile("^Host"))).to_be_visible()
    expect(page.get_by_label("OAuth scope")).to_be_hidden()
    click(look.open("/start/job/alert"), re.compile("^Webhook"))
    page.get_by_label(re.compile("^URL")).fill(receiver.url())
    page.get_by_text("Custom request").click()
    page.get_by_label("Body").fill(body := '{\n"text": "{{ title }}"}')
    click(page, "Create and send test")
    expect(page.get_by_test_id("step-status")).to_contain_text("Test alert delivered")
    assert node.get("/channels/webhook")["settings"] == {"url": receiver.url(), "body": body}
