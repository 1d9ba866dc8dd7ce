"""What people do with monitors: create, paste a snippet, look, acknowledge, pause, delete."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.layout import assert_all_usable, light_or_all
from tests.e2e.periods.work_dialogs import finish_repair
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import (
    WAIT_TIMEOUT,
    Receiver,
    Tocsin,
    clean_environment,
    wait_until,
)

PAGES = {
    "list": "/monitors",
    "down": "/monitors/fails",
    "new": "/monitors/waits",
    "editor": "/monitors/fails/edit",
    "job that fails": "/jobs/breaks",
    "overview": "/",
}


@pytest.fixture
def watched(node: Tocsin, receiver: Receiver) -> None:
    """A monitor that is down, one that is up, one that never reported, and a job that failed."""
    node.post("/monitors", {"name": "waits", "schedule": {"every": "1d"}})
    node.post("/monitors", {"name": "works", "tags": ["db"], "title": "Works well"})
    links = [{"title": "Runbook", "url": "https://example.com/runbook"}]
    node.post("/monitors", {"name": "fails", "schedule": {"every": "1d"}, "links": links})
    for status in ("started", "succeeded"):
        node.post("/monitors/works/reports", {"status": status}, expect=202)
    for error in ("no route to db-1", "disk full"):
        node.post("/monitors/fails/reports", {"status": "started"}, expect=202)
        report = {"status": "failed", "error": error, "exit_status": 3, "message": "<b>of tar</b>"}
        node.post("/monitors/fails/reports", report, expect=202)
    call = {"url": receiver.url("/status?code=500")}
    job = {"name": "breaks", "schedule": {"every": "1d"}, "target": call}
    node.create([{**job, "retry": {"max_attempts": 1}}])
    node.post("/jobs/breaks/trigger", expect=202)
    wait_until(lambda: len(node.get("/incidents", open=True)["items"]) == 2, "both are incidents")


@pytest.mark.exhaustive
@light_or_all
def test_pages_are_usable(
    visit: VisitFactory, watched: None, subtests: pytest.Subtests, variants: str
) -> None:
    assert_all_usable(visit(), PAGES.values(), subtests, variants)


@pytest.mark.smoke
def test_the_overview_shows_what_is_down_and_offers_actions(
    visit: VisitFactory, watched: None, node: Tocsin, receiver: Receiver
) -> None:
    look = visit(viewport={"width": 360, "height": 740}, has_touch=True)
    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("2 problems need attention")
    down = page.get_by_role("list", name="Needs attention").get_by_role("listitem")
    expect(down).to_have_count(2)
    monitor, job = down.filter(has_text="fails"), down.filter(has_text="breaks")
    expect(monitor).to_contain_text(re.compile(r"Failing since (\w+ )?\d\d:\d\d, 2 in a row"))
    expect(monitor).to_contain_text("disk full")
    expect(monitor.get_by_role("link", name="Runbook")).to_be_visible()
    expect(page.get_by_text("Nobody will be notified when something fails")).to_be_visible()
    # Nothing stands between the headline and the names.
    first = down.first.bounding_box()
    headline = page.get_by_text("Not acknowledged yet.").bounding_box()
    assert first is not None
    assert headline is not None
    assert first["y"] - (headline["y"] + headline["height"]) < 30

    monitor.get_by_role("button", name="Acknowledge").tap()
    expect(monitor).to_contain_text("Acknowledged by")
    before = receiver.count()
    job.get_by_role("button", name="Repair").tap()
    finish_repair(page, 1, "left work undone")
    receiver.wait_for(before + 1)
    # What somebody takes care of comes after what nobody does.
    expect(down.first).to_contain_text("breaks")

    look.navigate("/jobs/breaks")
    expect(page.get_by_test_id("condition")).to_have_text(re.compile(r"^Fail(ed|ing since) "))
    expect(page.locator("h1")).to_contain_text("Down")
    expect(page.locator("h1")).not_to_contain_text("Up")


def test_what_came_with_a_report_is_shown_as_text(visit: VisitFactory, watched: None) -> None:
    page = visit().open("/monitors/fails")
    runs = page.get_by_role("region", name="Recent runs")
    expect(runs.get_by_role("listitem")).to_have_count(2)
    runs.get_by_role("button", name="Show output").first.click()
    expect(runs.get_by_label("Output", exact=True)).to_have_text("<b>of tar</b>")


@pytest.mark.exhaustive
def test_the_list_is_narrowed_by_health_and_text(
    visit: VisitFactory, node: Tocsin, watched: None
) -> None:
    page = visit().open("/monitors")
    rows = page.locator("[data-monitor]")
    expect(rows.first).to_have_attribute("data-monitor", "fails")
    page.get_by_role("button", name=re.compile("^Up")).click()
    expect(rows).to_have_count(1)
    expect(rows).to_contain_text("Works well")
    page.get_by_role("button", name="Clear filters").click()
    expect(rows.first).to_have_attribute("data-monitor", "fails")
    page.get_by_label("Search monitors").fill("wait")
    expect(rows).to_contain_text(["waits"])
    expect(rows).to_have_count(1)
    page.locator("h1").click()
    page.keyboard.press("j")
    page.keyboard.press("Enter")
    expect_page_of(page, node, "/monitors/waits")


def test_a_monitor_is_created_paused_changed_and_deleted(visit: VisitFactory, node: Tocsin) -> None:
    page = visit().open("/monitors/new")
    page.get_by_role("button", name="Create monitor").click()
    expect(page.get_by_text("Not saved.")).to_be_visible()
    expect(page.get_by_role("textbox", name="Name")).to_have_attribute("aria-invalid", "true")
    page.get_by_role("textbox", name="Name").fill("backup")
    page.get_by_role("textbox", name="Grace").fill("20m")
    expect(page.get_by_test_id("words")).to_have_text("At 02:00 every day, Europe/Berlin")
    page.get_by_role("button", name="Create monitor").click()
    expect(page.get_by_test_id("condition")).to_contain_text("Waiting for the first report")
    assert node.get("/monitors/backup")["schedule"]["cron"] == "0 2 * * *"

    page.get_by_role("button", name="Pause").click()
    page.get_by_role("menuitem", name="Until tomorrow, 08:00").click()
    expect(page.get_by_test_id("condition")).to_contain_text(re.compile(r"Paused until .*08:00"))
    page.get_by_role("button", name="Resume").click()
    expect(page.get_by_test_id("condition")).to_contain_text("waiting for the next report")

    # What somebody else changes while the form is open stays.
    page.get_by_role("link", name="Edit").click()
    page.get_by_text("More options").click()
    page.get_by_role("textbox", name="Title").fill("Backup of db-1")
    page.get_by_text("Advanced", exact=True).click()
    page.get_by_role("textbox", name="Maximum reports").fill("50")
    page.get_by_role("textbox", name="Outage threshold").fill("2m")
    node.client.patch("/api/v1/monitors/backup", json={"tags": ["db"]}).raise_for_status()
    page.get_by_role("button", name="Save changes").click()
    expect(page.locator("h1")).to_contain_text("Backup of db-1")
    changed = node.get("/monitors/backup")
    assert (changed["tags"], changed["grace"]) == (["db"], "20m")
    assert (changed["max_reports"], changed["outage_after"]) == (50, "2m")

    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Delete").click()
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page).to_have_url(re.compile("/monitors$"))
    assert node.client.get("/api/v1/monitors/backup").status_code == 404


def run_shell(text: str, home: Path, command: str) -> None:
    """A snippet of the shell, with a command in the place of the example."""
    text = text.replace("/path/to/command", command)
    subprocess.run(
        ["sh", "-c", text], cwd=home, env=clean_environment(), timeout=WAIT_TIMEOUT, check=False
    )


def lines_after(text: str, mark: str) -> str:
    """The script within a YAML document, from the line after the mark."""
    return text.partition(mark)[2]


def run_snippet(label: str, text: str, home: Path, *, fails: bool) -> None:
    """Run a snippet as the place that it is for would."""
    command = "false" if fails else "true"
    if label == "crontab":
        run_shell(text.split(" ", 5)[5], home, command)
    elif label == "Kubernetes":
        run_shell(lines_after(text, "- |\n"), home, command)
    elif label == "systemd":
        before, after = re.findall(r"=-(.*)", text)
        run_shell(before, home, command)
        result = "exit-code" if fails else "success"
        run_shell(f"SERVICE_RESULT={result}; export SERVICE_RESULT; {after.replace('$$', '$')}",
                  home, command)  # fmt: skip
    elif label == "GitHub Actions":
        start, _, end = re.findall(r"run: (.*)", text)
        run_shell(start, home, command)
        run_shell(re.sub(r"\$\{\{.*\}\}", "fail" if fails else "0", end), home, command)
    elif label == "Python":
        main = f"def main():\n    if {fails}:\n        raise ValueError('broken')\n\n"
        subprocess.run([sys.executable, "-c", main + text], env=clean_environment(), check=False)
    elif label == "TypeScript":
        main = f"async function main() {{ if ({str(fails).lower()}) throw new Error('broken'); }}"
        subprocess.run(["node", "--input-type=module", "-e", f"{main}\n{text}"], check=False,
                       stderr=subprocess.DEVNULL)  # fmt: skip


SNIPPETS = ("crontab", "systemd", "Kubernetes", "GitHub Actions", "Python", "TypeScript")


@pytest.mark.exhaustive
@pytest.mark.needs("curl")
def test_each_snippet_reports_when_it_is_pasted(
    visit: VisitFactory, node: Tocsin, home: Path
) -> None:
    node.post("/monitors", {"name": "pasted", "schedule": {"every": "1h"}, "post_only": True})
    page = visit().open("/monitors/pasted")
    expect(page.get_by_role("region", name="Send your first ping")).to_be_visible()
    texts = {label: snippet_of(page, label) for label in SNIPPETS}
    for label, text in texts.items():
        for fails in (True, False):
            run_snippet(label, text, home, fails=fails)
            latest: list[Any] = node.get("/monitors/pasted/reports", limit=2)["items"]
            said = [one["status"] for one in latest]
            assert said == ["failed" if fails else "succeeded", "started"], f"{label}: {text}"
    # The page has seen it.
    expect(page.get_by_test_id("condition")).to_contain_text("Up since")
    expect(page.get_by_role("region", name="Recent runs").get_by_role("listitem")).to_have_count(10)


@pytest.mark.needs("curl")
def test_the_snippets_of_a_monitor_with_a_bound_send_the_output(visit, node, home):
    node.post("/monitors", {"name": "rows", "schedule": {"every": "1h"}, "expect": ["rows>=1"]})
    page = visit().open("/monitors/rows")
    for label in ("crontab", "Kubernetes", "Python", "TypeScript"):
        text = snippet_of(page, label).replace("/path/to/command", "echo rows=5")
        text = text.replace("await main()", "'rows=5'").replace("main()", "'rows=5'")
        before = len(node.get("/monitors/rows/reports")["items"])
        run_snippet(label, text, home, fails=False)
        assert len(node.get("/monitors/rows/reports")["items"]) == before + 2, text
        assert node.get("/monitors/rows")["health"] == "up", text


def snippet_of(page: Page, label: str) -> str:
    """What is to be copied."""
    page.get_by_role("radio", name=label).check(force=True)
    return page.get_by_label(f"For {label}", exact=True).inner_text()


def test_who_may_not_report_is_not_told_the_address(
    visit: VisitFactory, watched: None, node: Tocsin
) -> None:
    key = node.post("/keys", {"name": "looks", "role": "viewer"})["key"]
    look = visit(key=key)
    page = look.open("/monitors/waits")
    expect(page.get_by_text("The ping URL is hidden")).to_be_visible()
    address = node.get("/monitors/waits")["ping_url"]
    assert address.rpartition("/")[2] not in page.content()
    expect(page.get_by_role("button", name="Pause")).to_be_disabled()
    look.settle()
    assert look.violations() == []


@pytest.mark.exhaustive
def test_a_pause_is_listed_between_the_runs(visit: VisitFactory, node: Tocsin) -> None:
    ping = node.post("/monitors", {"name": "interrupted"})["ping_url"]
    node.client.get(ping).raise_for_status()
    for verb in ("pause", "resume"):
        node.post(f"/monitors/interrupted/{verb}", expect=200)
    node.client.get(ping).raise_for_status()
    page = visit().open("/monitors/interrupted")
    expect(page.locator(".runs > li")).to_contain_text(["Succeeded", "Paused by", "Succeeded"])


@pytest.mark.exhaustive
def test_a_run_is_cancelled_and_a_pause_before_it_is_shown(
    visit: VisitFactory, node: Tocsin
) -> None:
    ping = node.post("/monitors", {"name": "stuck"})["ping_url"]
    for verb in ("pause", "resume"):
        node.post(f"/monitors/stuck/{verb}", expect=200)
    node.client.get(f"{ping}/start").raise_for_status()
    page = visit().open("/monitors/stuck")
    runs = page.get_by_role("region", name="Recent runs")
    expect(runs).to_contain_text("Paused by")
    page.get_by_role("button", name="Cancel run").click()
    page.get_by_role("button", name="Stop waiting").click()
    expect(runs).to_contain_text("no end reported")


@pytest.mark.exhaustive
def test_filters_are_edited_and_shown(visit, node):
    node.post("/monitors", {"name": "filtered", "schedule": {"oncalendar": "Mon..Fri 08:30"}})
    page = visit().open("/monitors/filtered/edit")
    page.get_by_text("More options").click()
    page.get_by_text("Success criteria").click()
    page.get_by_label("Success codes").fill("1, 24")
    page.get_by_label("Minimum duration").fill("30s")
    for keyword in ("ERROR", "error", "sorry, no"):
        page.get_by_label("Failure keywords").first.fill(keyword)
        page.keyboard.press("Enter")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("ERROR, error, sorry, no")).to_be_visible()
    saved = node.get("/monitors/filtered")
    assert (saved["success_codes"], saved["shortest_run"]) == ([1, 24], "30s")
    assert saved["failure_keywords"] == ["ERROR", "error", "sorry, no"]
    assert saved["schedule"]["oncalendar"] == "Mon..Fri 08:30"
