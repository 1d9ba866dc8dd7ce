"""Shortcuts through the job editor, and defaults that start nothing by accident."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.periods.work_dialogs import open_run
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import Receiver, Tocsin, wait_until

LOG = {"schedule": {"every": "30d"}, "target": {"log": "x"}}
PASTE = """(input, text) => {
  const clipboardData = new DataTransfer();
  clipboardData.setData('text', text);
  const options = {clipboardData, bubbles: true, cancelable: true};
  input.dispatchEvent(new ClipboardEvent('paste', options));
}"""


@pytest.fixture
def node(shared_node: Tocsin) -> Tocsin:
    return shared_node


@pytest.mark.exhaustive
def test_stray_typing_neither_runs_nor_pauses(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "typed", **LOG}])
    node.post("/monitors", {"name": "typed"})
    look = visit()
    for path, word, question in (
        ("/monitors/typed", "backup", "Pause typed?"),
        ("/jobs/typed", "backup", "Pause typed?"),
        ("/jobs/typed", "t", "Run typed"),
    ):
        page = look.navigate(path)
        expect(page.get_by_role("heading", level=1)).to_contain_text("typed")
        page.keyboard.type(word)
        dialog = page.get_by_role("dialog", name=question)
        expect(dialog.locator(":focus")).to_have_count(1)
        page.keyboard.press("Enter")
        expect(dialog).to_have_count(0)
    assert {node.get(f"/{kind}/typed")["status"] for kind in ("jobs", "monitors")} == {"active"}
    assert node.get("/executions", job="typed")["items"] == []
    page.keyboard.press("t")
    dialog.get_by_role("button", name="Run now").click()
    wait_until(lambda: node.get("/executions", job="typed")["items"], "it is triggered")


@pytest.mark.exhaustive
@pytest.mark.parametrize("kind", ["job", "monitor"])
def test_the_copy_of_what_is_paused_is_paused(visit: VisitFactory, node: Tocsin, kind: str) -> None:
    node.post(f"/{kind}s", {"name": "held", **(LOG if kind == "job" else {})})
    node.post(f"/{kind}s/held/pause", expect=200)
    page = visit().open(f"/{kind}s/new?from=held")
    name = page.get_by_role("textbox", name="Name", exact=True)
    for refused, error in (("held", "already exists"), ("Not A Name", "Use not-a-name")):
        name.fill(refused)
        page.get_by_role("button", name=f"Create paused {kind}").click()
        expect(page.get_by_role("main")).to_contain_text(error)
    name.fill("held-too")
    page.get_by_role("button", name=f"Create paused {kind}").click()
    expect_page_of(page, node, f"/{kind}s/held-too")
    assert node.get(f"/{kind}s/held-too")["status"] == "paused"


def test_a_pasted_curl_command_becomes_a_named_job(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "example-export", **LOG}])
    page = visit().open("/jobs/new")
    url = page.get_by_role("textbox", name="URL", exact=True)
    url.evaluate(PASTE, "curl -d @file https://example.com/export")
    expect(page.get_by_text("because its body is in the file file")).to_be_visible()
    command = "curl -X PUT -u ann:hunter2 \\\n -H 'X-Team: ops' -d a=1 https://example.com/export"
    page.get_by_label("curl command").fill(command)
    page.get_by_role("button", name="Fill in the request").click()
    expect(url).to_have_value("https://example.com/export")
    page.get_by_label(re.compile("^Secret ")).fill("hunter2")
    page.get_by_role("button", name="Store secret").click()
    expect(page.get_by_test_id("curl-result")).to_contain_text("uses the stored secret")
    page.get_by_role("group", name="Schedule type").get_by_text("None").click()
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("example-export-2")
    target = node.get("/jobs/example-export-2")["target"]
    assert (target["method"], target["body_text"], target["timeout"]) == ("PUT", "a=1", "5m")
    assert target["headers"]["X-Team"] == "ops"
    assert target["auth"]["password"].startswith("{{ secret.")


@pytest.mark.exhaustive
def test_payday_is_found_under_monthly_without_a_calendar(
    visit: VisitFactory, node: Tocsin
) -> None:
    look = visit()
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="Name", exact=True).fill("payday")
    page.get_by_role("button", name="More targets").click()
    page.get_by_text("Log", exact=True).click()
    page.get_by_role("textbox", name="Message").fill("paid")
    page.get_by_label("Frequency").select_option("Monthly")
    page.get_by_label("On", exact=True).select_option("Last business day")
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_text("Not saved")).to_be_visible()  # It would run every day.
    page.get_by_label("Public holidays of").fill("DE")
    page.get_by_role("button", name="Create calendar").click()
    expect(page.get_by_test_id("words")).to_contain_text("on the last business day")
    page.get_by_role("button", name="Create job").click()
    expect_page_of(page, node, "/jobs/payday")
    schedule = node.get("/jobs/payday")["schedule"]
    assert (schedule["cron"], schedule["business_day"]) == ("0 9 * * *", -1)

    look.navigate("/jobs/payday/edit")
    expect(page.get_by_label("Frequency")).to_have_value("monthly")
    page.get_by_label("On", exact=True).select_option("A day of the month")
    page.locator("summary", has_text="Business days and").click()
    page.get_by_label("Calendar", exact=True).fill(schedule["calendar"])
    page.get_by_label("Closed days").select_option("monthly")
    expect(page.get_by_label("On", exact=True)).to_have_value("-1")
    expect(page.get_by_test_id("words")).to_contain_text("on the last business day")
    page.get_by_text("Cron", exact=True).click()
    page.get_by_label("Cron expression").fill("0 9 1 * *")
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("chooses the day")
    expect(page.get_by_role("main")).not_to_contain_text('{"')


def test_a_run_is_repeated_with_its_parameters(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "report", **LOG, "params": {"region": {"default": "all"}}}])
    first = node.post("/jobs/report/trigger", {"params": {"region": "north"}}, expect=202)
    page = visit().open(f"/executions/{first['id']}")
    page.get_by_role("button", name="Run…").click()
    expect(page.get_by_label("region")).to_have_value("north")
    page.get_by_role("dialog").get_by_role("button", name="Run now").click()
    expect(page.get_by_role("link", name="View run")).to_be_visible()
    runs = node.get("/executions", job="report")["items"]
    assert [run["params"] for run in runs] == [{"region": "north"}] * 2


def test_the_backfill_of_a_yearly_job_opens_with_a_period(
    visit: VisitFactory, node: Tocsin, receiver: Receiver
) -> None:
    target = {"url": receiver.url("/ok?token=hidden")}
    job = node.post("/jobs", {"schedule": {"cron": "0 0 1 7 *"}, "target": target})
    page = visit().open(f"/jobs/{job['id']}")
    expect(page.get_by_role("heading", level=1)).to_contain_text("/okNew")  # It has no name.
    open_run(page, "For a range")
    expect(page.get_by_role("button", name="Start 1 run")).to_be_enabled()
    expect(page.get_by_role("dialog").get_by_role("alert")).to_have_count(0)


@pytest.mark.parametrize("size", [(1366, 650), (390, 800)], ids=["laptop", "phone"])
def test_name_schedule_and_target_are_on_the_first_screen(visit, size):
    page = visit(viewport={"width": size[0], "height": size[1]}).open("/jobs/new")
    for name in ("Name", "URL"):
        expect(page.get_by_role("textbox", name=name)).to_be_in_viewport(ratio=1)
    expect(page.get_by_label("Frequency")).to_be_in_viewport(ratio=1)


@pytest.mark.exhaustive
def test_placeholders_are_offered_where_they_are_typed(visit, node):
    job = {"schedule": {"cron": "0 0 29 2 *"}, "params": {"region": {"default": "eu"}}}
    node.create([{"name": "offers", "target": {"url": "https://example.com/?day=&x=1"}, **job}])
    look = visit()
    page = look.open("/jobs/offers/edit")
    url = page.get_by_role("textbox", name="URL")
    offered = page.get_by_role("listbox", name="Placeholders").get_by_role("option")
    url.click()
    for key in ("End", *["ArrowLeft"] * len("&x=1")):
        page.keyboard.press(key)
    page.keyboard.type("{{ fire_d")
    expect(offered).to_contain_text(["fire_date The scheduled date", "fire_date-1 The day before"])
    assert look.violations() == []
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")  # It does not submit the form.
    page.keyboard.type("&in=")
    page.get_by_role("button", name="Insert a placeholder").click()
    offered.filter(has_text="param.region").click()
    expected = "https://example.com/?day={{ fire_date-1 }}&in={{ param.region }}&x=1"
    expect(url).to_have_value(expected)
    expect(url).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    assert node.get("/jobs/offers")["target"]["url"] == expected
