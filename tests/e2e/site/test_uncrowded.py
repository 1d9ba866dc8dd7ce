"""The job list, the timeline and the forms show the answer whole, with little around it."""

import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from tests.support.processes.process import now_ms, rfc3339, wait_until
from tests.support.scale import sampled

PARENT = "warehouse-extract-orders"
IS_WHOLE = "one => one.scrollWidth <= one.clientWidth && one.scrollHeight <= one.clientHeight + 1"


def daily(name, zone="UTC"):
    """A job that is next due in about 15 hours and a half, or an hour or two less in Berlin."""
    due = datetime.now(UTC) + timedelta(hours=15, minutes=35)
    schedule = {"cron": f"{due.minute} {due.hour} * * *", "timezone": zone}
    return {"name": name, "schedule": schedule, "target": {"log": "x"}}


@pytest.fixture
def failed_chain(node, receiver):
    """``PARENT`` is down, and ``load`` waits for it."""
    parent = {
        "name": PARENT,
        "schedule": {"at": rfc3339(now_ms())},
        "target": {"url": receiver.url("/status?code=500")},
        "retry": {"max_attempts": 1},
    }
    node.create([parent, {"name": "load", "after": [PARENT], "target": {"log": "x"}}])
    wait_until(lambda: node.get("/jobs", health="down")["items"], "it has failed")


def test_the_job_list_has_no_counter_of_zero_unless_it_is_the_filter(visit, node):
    node.create([daily("report")])
    look = visit()
    page = look.open("/jobs")
    chips = page.get_by_role("group", name="Health").get_by_role("button")
    expect(chips).to_have_text(["New1"])
    expect(page.locator(".list-head")).not_to_contain_text("0")
    look.open("/jobs?health=down")
    expect(chips).to_have_text(["Down0", "New1"])


def test_a_row_names_a_time_zone_only_if_it_is_not_the_viewers(visit, node):
    node.create([daily("here", "Europe/Berlin"), daily("there", "Asia/Tokyo")])
    page = visit().open("/jobs")
    expect(page.locator("[data-job=there]")).to_contain_text("every day, Asia/Tokyo")
    expect(page.locator("[data-job=here] .list-next")).to_have_text(re.compile("every day$"))


@pytest.mark.parametrize("width", sampled([1366, 1024, 390], 1024))
def test_a_row_shows_the_whole_name_of_the_job_that_it_waits_for(visit, failed_chain, width):
    look = visit(viewport={"width": width, "height": 800})
    label = look.open("/jobs").locator("[data-job=load]").get_by_text(f"Waiting for {PARENT}")
    assert label.evaluate(IS_WHOLE)


@pytest.mark.parametrize("width", sampled([390, 360], 360))
def test_a_row_on_a_phone_shows_both_of_its_times_whole(visit, node, width):
    node.create([daily("report")])
    node.post("/jobs/report/trigger", expect=202)
    look = visit(viewport={"width": width, "height": 800})
    row = look.open("/jobs").locator("[data-job=report]")
    expect(row).to_contain_text(re.compile(r"Last success.*Next in 15h \d+m"))
    row.locator(".list-success time").evaluate("time => time.replaceWith('20h 48m ago')")
    for cell in (".list-success", ".list-next"):
        assert row.locator(cell).evaluate(IS_WHOLE), cell


def test_the_timeline_names_the_one_off_job_that_failed(visit, node, failed_chain):
    node.create([daily("quiet")])
    look = visit()
    page = look.open("/timeline")
    lane = page.locator("[data-lane='one-off jobs']")
    expect(lane).to_contain_text(f"{PARENT}, failed: HTTP 500")
    expect(lane.locator("[data-mark=failed]")).to_have_count(1)
    look.open("/timeline?text=quiet")
    expect(page.get_by_text("Nothing that matches")).to_be_visible()


@pytest.mark.parametrize(
    ("path", "label"), [("/monitors/new", "Grace period"), ("/pools/new", "Maximum wait")]
)
def test_a_duration_without_a_unit_says_that_it_means_seconds(visit, path, label):
    page = visit().open(path)
    field = page.get_by_label(label, exact=True)
    field.fill("30")
    note = "30 means seconds; for minutes, write 30m."
    expect(page.get_by_role("status").filter(has_text=note)).to_be_visible()
    field.fill("30m")
    expect(page.get_by_text("means seconds")).to_have_count(0)
