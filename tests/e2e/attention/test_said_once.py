"""A page says each thing once, and all pages give it the same name."""

import re
from contextlib import closing
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF
from tests.e2e.newcomer import (
    CHAIN,
    LAST_NIGHT,
    MONITOR_ERROR,
    RESPONSE,
    bad_morning,
    run_to_its_end,
)
from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import Host

ZONE = "Asia/Kolkata"
WAITS = {"load": "Waiting for transform", "dashboard": "Waiting for load"}
OTHER_NAMES = re.compile(r"Late\b|[Bb]locked|went down · late|\d of \d down")


@pytest.fixture(scope="module")
def morning(home, empty_database):
    with bad_morning(home, empty_database) as made:
        yield made


@pytest.fixture
def look(visit, morning):
    return visit(at=morning.node, timezone_id=ZONE)


def region(page, name):
    return page.get_by_role("region", name=name, exact=True)


def times_said(within, text):
    return within.inner_text().lower().count(text.lower())


@pytest.mark.exhaustive
def test_a_job_behind_a_failed_parent_waits_for_it_on_every_page(look, morning):
    places = {
        "/jobs": "[data-job={name}]",
        "/jobs/transform": ".chain a[href$='/{id}']",
        morning.incident: "[data-subject={name}]",
    }
    for path, selector in places.items():
        page = look.navigate(path)
        for name, words in WAITS.items():
            place = page.locator(selector.format_map(morning.node.get(f"/jobs/{name}")))
            expect(place).to_contain_text(words)
            expect(place).not_to_contain_text(OTHER_NAMES)
            assert times_said(place, words) == 1, path
            label = place.get_by_text(words)
            assert label.evaluate("one => one.scrollWidth <= one.clientWidth"), path


def test_the_incident_of_a_chain_has_one_cause_and_each_waiting_job_once(look, morning):
    page = look.open(morning.incident)
    expect(page.get_by_test_id("timeline")).to_contain_text("transform went down")
    expect(region(page, "Cause").get_by_role("listitem")).to_contain_text([RESPONSE])
    main = page.get_by_role("main")
    expect(main.locator("[data-subject] .entry-name")).to_have_text(list(CHAIN[1:]))
    expect(main).not_to_contain_text(OTHER_NAMES)
    once = ["dashboard", *WAITS.values(), RESPONSE, "Last failure", "Critical"]
    assert {text: times_said(main, text) for text in once} == dict.fromkeys(once, 1)
    expect(main.locator("a[href*='/executions/']")).to_have_count(1)


@pytest.mark.exhaustive
def test_a_period_names_its_zone_and_other_times_have_that_of_the_page(look):
    due = LAST_NIGHT.replace(minute=0)
    period = f"{due:%Y-%m-%d %H:%M} UTC"
    page = look.open("/jobs/transform")
    expect(region(page, "Current problem")).to_contain_text(period)
    expect(region(page, "Recent runs")).to_contain_text(f"{due.astimezone(ZoneInfo(ZONE)):%H:%M}")
    page.get_by_role("button", name="Repair").click()
    expect(page.get_by_role("dialog").get_by_text(period)).to_have_count(3)
    expect(region(look.open("/undone"), "Undone work")).to_contain_text(period)


@pytest.mark.exhaustive
def test_notified_gives_the_time_of_the_first_alert(look, morning):
    path = f"{morning.incident}/deliveries"
    (*_, first) = wait_until(lambda: morning.node.get(path)["items"], "it is sent")
    # Real reminders take hours.
    later = first | {"id": "later", "telling": "reminder", "at": "2099-01-01T00:00:00Z"}
    look.page.route(re.compile(path), lambda route: route.fulfill(json={"items": [later, first]}))
    sent = datetime.fromisoformat(first["at"]).astimezone(ZoneInfo(ZONE))
    page = look.open("/jobs/transform")
    expect(page.get_by_test_id("notified")).to_contain_text(f"{sent:%H:%M:%S}")
    told = region(look.navigate(morning.incident), "Notifications").get_by_role("listitem")
    expect(told).to_have_text([re.compile(f"ops · Opened.*{sent:%H:%M:%S}")])


def test_the_overview_and_the_job_count_undone_work_once_and_alike(look):
    with look.page.expect_response(re.compile("/api/v1/undone")):
        page = look.open("/")
    main = page.get_by_role("main")
    expect(main).to_contain_text(re.compile("1 run undone.*Waiting for it: load, dashboard"))
    expect(main.get_by_role("button", name="Repair")).to_have_count(1)
    assert times_said(main, "1 run undone") == 1
    undone = region(look.navigate("/jobs/transform"), "Undone work")
    expect(undone).to_contain_text("Waiting for it: load and dashboard")
    expect(undone.get_by_text("Not done")).to_have_count(1)
    expect(undone).not_to_contain_text("Also undone")


@pytest.mark.exhaustive
def test_the_page_of_a_monitor_prints_its_error_and_its_schedule_once(look):
    page = look.open("/monitors/backup")
    expect(region(page, "Health history")).to_contain_text("Down")
    expect(region(page, "Recent runs")).to_contain_text("Failed")
    expect(page.get_by_test_id("notified")).to_be_visible()
    main = page.get_by_role("main")
    assert [times_said(main, text) for text in (MONITOR_ERROR, "of February")] == [1, 1]
    expect(region(page, "Uptime")).to_have_count(0)


@pytest.mark.exhaustive
def test_charts_wait_for_five_runs_and_the_start_delay_has_another_tab(look, morning):
    page = look.open("/jobs/ping-shop")
    expect(region(page, "Recent runs").get_by_role("listitem")).to_have_count(2)
    panels = page.get_by_role("main").get_by_role("heading", level=2)
    expect(panels).to_have_text(["Recent runs"])
    for _ in range(3):
        run_to_its_end(morning.node, "ping-shop")
    expect(panels).to_have_text(["Recent runs", "Duration with retries", "Daily results"])
    expect(page.get_by_role("main")).not_to_contain_text(re.compile("[Ss]tart delay"))
    page.get_by_role("tab", name="Statistics").click()
    expect(panels).to_have_text(["Statistics", "Start delay"])
    expect(region(page, "Statistics")).to_contain_text("100%")


@pytest.mark.exhaustive
def test_buttons_take_at_most_one_low_row_of_a_problem_on_a_phone(visit, morning):
    look = visit(at=morning.node, viewport={"width": 360, "height": 800})
    page = look.open("/")
    rows = page.get_by_role("list", name="Needs attention").get_by_role("listitem")
    expect(rows).to_have_count(2)
    below_the_text = """row => row.querySelector('.entry-actions').getBoundingClientRect().bottom
      - row.querySelector('.entry-text').getBoundingClientRect().bottom"""
    assert rows.filter(has_text="backup").evaluate(below_the_text) == 0
    assert rows.filter(has_text="transform").evaluate(below_the_text) <= 40
    assert (look.violations(), page.evaluate(CUT_OFF)) == ([], [])


@pytest.mark.exhaustive
@pytest.mark.needs("linux", "python39")
def test_the_page_of_a_command_shows_its_last_output_once(visit, node, tmp_path):
    key = node.post("/runners", {"name": "db-1"})["key"]
    script = tmp_path / "dump.sh"
    target = {"command": "dump", "runner": ["db-1"]}
    node.post("/jobs", {"name": "dump", "schedule": {"every": "1d"}, "target": target})
    page = visit().open("/jobs/dump")
    output = region(page, "Last output")
    expect(page.get_by_text("No runs yet.")).to_be_visible()
    expect(output).to_have_count(0)

    with closing(Host(tmp_path / "host")) as host:
        host.define(dump={"script": f". {script}"})
        host.start([f"http://127.0.0.1:{node.port}"], key)

        def run(text):
            script.write_text(text)
            return run_to_its_end(node, "dump")

        run("echo 12 tables")
        expect(output.locator("pre")).to_have_text("12 tables")
        run("true")
        expect(output).to_contain_text("This run has no output.")

        gate = tmp_path / "gate"
        script.write_text(f"echo begun; until [ -e {gate} ]; do sleep 0.1; done; echo ended")
        node.post("/jobs/dump/trigger", expect=202)
        expect(output.locator("pre")).to_have_text("begun")
        gate.touch()
        expect(output.locator("pre")).to_have_text("begun ended")

        run("echo 3 tables; echo disk is full; exit 1")
        expect(region(page, "Current problem")).to_contain_text("3 tables")
        expect(output).to_have_count(0)
