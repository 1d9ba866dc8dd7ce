"""Pages as such: live and offline, keys, colours, phones, the timeline; axe finds nothing."""

import re
from typing import Any

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory, press_at_once
from tests.e2e.layout import assert_all_usable
from tests.support.process import Receiver, Tocsin, free_port, wait_until

PAGES = {
    "overview": "/",
    "timeline": "/timeline?range=15m",
    "jobs": "/jobs",
    "job": "/jobs/ticks",
    "history": "/jobs/ticks?tab=history",
    "definition": "/jobs/ticks?tab=definition",
    "editor": "/jobs/ticks/edit",
    "new job": "/jobs/new",
    "executions": "/executions",
    "failed": "/executions/{failed}",
    "cluster": "/cluster",
    "runners": "/runners",
    "keys": "/keys",
    "secrets": "/secrets",
    "audit": "/audit",
    "not there": "/jobs/nobody",
}


@pytest.fixture(scope="module")
def alive(node: Tocsin, receiver: Receiver) -> dict[str, Any]:
    """Jobs that fire, fail, and are paused."""
    node.create(
        [
            {"name": "ticks", "schedule": {"every": "2s"}, "target": {"url": receiver.url()},
             "tags": ["often"], "description": "Every two seconds"},
            {"name": "breaks", "schedule": {"every": "3s"}, "retry": {"max_attempts": 1},
             "target": {"url": receiver.url("/status?code=500")}},
            {"name": "sleeps", "schedule": {"every": "1h"}, "target": {"log": "zzz"}},
        ]
    )  # fmt: skip
    node.post("/jobs/sleeps/pause", expect=200)
    failed = wait_until(
        lambda: node.get("/executions", state="failed", limit=1)["items"], "one has failed"
    )
    wait_until(lambda: node.get("/executions", state="succeeded", limit=1)["items"], "one has run")
    return {"failed": failed[0]["id"]}


def test_pages_are_usable_in_light_in_dark_and_on_a_phone(
    visit: VisitFactory, alive: dict[str, Any], subtests: pytest.Subtests
) -> None:
    assert_all_usable(visit(), [path.format(**alive) for path in PAGES.values()], subtests)


@pytest.mark.parametrize(
    ("path", "chart", "values"),
    [
        ("/", "Finished executions", "succeeded"),
        ("/", "Start delay", "p99"),
        ("/timeline?range=15m", "Past and upcoming runs", " + "),
    ],
)
def test_a_tap_on_a_chart_shows_its_values_until_the_next_tap(visit, alive, path, chart, values):
    page = visit(viewport={"width": 390, "height": 3_000}, has_touch=True).open(path)
    target = page.get_by_role("img", name=chart)
    if chart == "Finished executions":
        target = target.locator("rect[fill=transparent]").first
    target.tap()
    expect(page.get_by_role("main")).to_be_focused()
    expect(page.locator(".chart-tip")).to_contain_text(values)
    page.get_by_role("heading", level=1).tap()
    expect(page.locator(".chart-tip")).to_have_count(0)


def test_names_on_the_timeline_of_a_phone_are_whole(
    visit: VisitFactory, alive: dict[str, Any], node: Tocsin
) -> None:
    name = "sends-the-report-of-the-day-to-finance"
    node.create([{"name": name, "schedule": {"every": "1m"}, "target": {"log": "x"}}])
    look = visit(viewport={"width": 360, "height": 740}, has_touch=True)
    page = look.open("/timeline?range=15m")
    lane = page.locator(f"[data-lane={name}]")
    link, picture = lane.get_by_role("link", name=name), lane.get_by_role("img")
    expect(link).to_be_visible()
    assert link.evaluate("one => one.scrollWidth <= one.clientWidth")
    above, below = link.bounding_box(), picture.bounding_box()
    assert above is not None
    assert below is not None
    assert above["y"] + above["height"] <= below["y"] + 1
    # The lane has the whole width.
    assert below["width"] > 300
    assert look.violations() == []
    node.client.delete(f"/api/v1/jobs/{name}").raise_for_status()


def test_the_menu_of_a_phone(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit(viewport={"width": 360, "height": 740}, has_touch=True)
    page = look.open("/")
    page.get_by_role("button", name="Open the menu").tap()
    page.get_by_role("dialog").get_by_role("link", name="Executions").tap()
    expect(page.get_by_role("heading", name="Executions")).to_be_visible()
    expect(page.get_by_role("dialog")).to_have_count(0)


def test_the_overview_says_what_is_wrong(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    page = look.open("/")
    # Far more than a tenth fails here.
    expect(page.get_by_test_id("verdict")).to_have_text("High failure rate")
    expect(page.get_by_role("list", name="Current problems")).to_contain_text("breaks")
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("ticks")
    expect(page.get_by_role("region", name="Nodes")).to_contain_text("Healthy")


def test_executions_arrive_by_themselves(
    visit: VisitFactory, alive: dict[str, Any], node: Tocsin
) -> None:
    look = visit()
    page = look.open("/executions")
    first = page.locator("[data-execution]").first
    before = first.get_attribute("data-execution")
    expect(page.locator(f"[data-execution='{before}']")).to_be_visible()
    expect(first).not_to_have_attribute("data-execution", before or "")


def test_offline_is_said_and_coming_back_is_noticed(
    visit: VisitFactory, alive: dict[str, Any]
) -> None:
    look = visit()
    page = look.open("/jobs")
    expect(page.get_by_test_id("live").first).to_contain_text("Live")
    expect(page.locator("[data-job=ticks]")).to_be_visible()
    look.context.set_offline(True)
    expect(page.get_by_role("alert").first).to_contain_text("Connection lost")
    # What was there is still there.
    expect(page.locator("[data-job=ticks]")).to_be_visible()
    look.context.set_offline(False)
    expect(page.get_by_role("alert")).to_have_count(0)
    expect(page.get_by_test_id("live").first).to_contain_text("Live")


def test_a_server_that_ends_and_starts_again(visit: VisitFactory, tmp_path: Any) -> None:
    own = Tocsin(tmp_path, options=("--port", str(free_port()))).start()
    try:
        own.create([{"name": "stays", "schedule": {"every": "1h"}, "target": {"log": "x"}}])
        look = visit(at=own)
        page = look.open("/")
        expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
        own.kill()
        expect(page.get_by_role("alert").first).to_contain_text("Connection lost")
        expect(page.get_by_test_id("verdict")).to_have_text("Server unreachable")
        own.start()
        expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
        expect(page.get_by_role("alert")).to_have_count(0)
    finally:
        own.close()


def test_the_palette_finds_pages_and_jobs(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    page = look.open("/")
    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("tick")
    expect(page.get_by_role("option", name="ticks")).to_be_visible()
    assert look.violations() == []
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile("/jobs/ticks$"))
    page.keyboard.press("Control+k")
    expect(page.get_by_label("Search resources and commands")).to_be_focused()
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog")).to_have_count(0)
    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("failed exec")
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile(r"/executions\?state=failed$"))


def test_everything_by_keys(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    page = look.open("/")
    press_at_once(page, "gj")
    expect(page).to_have_url(re.compile("/jobs$"))
    page.locator("[data-job=breaks]").wait_for()
    page.keyboard.press("j")
    page.keyboard.press("x")
    expect(page.get_by_label("Select breaks")).to_be_checked()
    page.keyboard.press("Escape")
    expect(page.get_by_label("Select breaks")).not_to_be_checked()
    page.keyboard.press("/")
    expect(page.get_by_label("Search jobs")).to_be_focused()
    page.get_by_label("Search jobs").blur()
    page.keyboard.press("?")
    expect(page.get_by_role("dialog")).to_contain_text("Keyboard shortcuts")
    assert look.violations() == []
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog")).to_have_count(0)
    page.keyboard.press("j")
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile("/jobs/breaks$"))


def test_times_in_another_zone(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    page = look.open(f"/executions/{alive['failed']}")
    expect(page.get_by_text(re.compile(r"UTC\+[12]")).first).to_be_visible()
    page.get_by_role("button", name="Europe/Berlin").click()
    page.get_by_role("menuitem", name="UTC").click()
    expect(page.get_by_text(re.compile(r"UTC\+[12]"))).to_have_count(0)
    page.reload()
    expect(page.get_by_role("button", name="UTC")).to_be_visible()


def test_colours_are_chosen_and_kept(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit(color_scheme="light")
    page = look.open("/cluster")
    scheme = "document.documentElement.dataset.mantineColorScheme"
    assert page.evaluate(scheme) == "light"
    page.get_by_role("button", name="Theme: System").click()
    page.get_by_role("button", name="Theme: Light").click()
    expect(page.locator("html")).to_have_attribute("data-mantine-color-scheme", "dark")
    page.reload()
    # Before the page's script: the first paint is dark already.
    assert page.evaluate(scheme) == "dark"


def test_from_the_timeline_to_an_execution(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    page = look.open("/timeline?range=15m")
    lane = page.locator("[data-lane=breaks]")
    expect(lane).to_be_visible()
    expect(page.locator("[data-lane=ticks] [data-mark=ahead]").first).to_be_visible()
    lane.locator("[data-mark=failed]").first.click()
    # One alone is a point, several within a moment are a band that leads to just these.
    these = r"/executions(/[0-9a-f-]{36}|\?job=breaks&since=[^&]+&until=[^&]+&state=failed)$"
    expect(page).to_have_url(re.compile(these))
    page.go_back()
    page.get_by_role("button", name="Zoom out (-)").click()
    expect(page).to_have_url(re.compile("range=30m"))
    page.get_by_role("button", name="Earlier (←)").click()
    expect(page).to_have_url(re.compile("at="))
    page.get_by_role("button", name="Now").click()
    expect(page).not_to_have_url(re.compile("at="))


def test_an_unknown_page_says_so(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit()
    answer = look.page.goto(look.base + "/joobs")
    assert answer is not None
    assert answer.status == 404
    expect(look.page.get_by_role("heading", name="Page not found")).to_be_visible()
    look.page.get_by_role("link", name="Go to overview").click()
    expect(look.page.get_by_test_id("verdict")).to_be_visible()
    page = look.open("/jobs/nobody")
    expect(page.get_by_role("heading", name="Job not found")).to_be_visible()
