"""Pages as such: live and offline, keys, colours, phones, the timeline; axe finds nothing."""

import re
from typing import Any

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import NodeFactory, VisitFactory, press_at_once
from tests.e2e.layout import assert_all_usable, light_or_all
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import Receiver, Tocsin, free_port, wait_until

PAGES = {
    "timeline": "/timeline?range=15m",
    "undone": "/undone",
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
    "limits": "/limits",
    "people": "/people",
    "keys": "/keys",
    "secrets": "/secrets",
    "audit": "/audit",
    "start": "/start",
    "import": "/start/import",
    "source": "/start/import?from=celery",
    "Sentry's SDK": "/start/import?from=sentry",
    "test alert": "/start/job/alert",
    "not there": "/jobs/nobody",
}


@pytest.fixture(scope="module")
def node(shared_node: Tocsin) -> Tocsin:
    """Tests only read the jobs of `alive`; those that change something start a node."""
    return shared_node


@pytest.fixture(scope="module")
def alive(node: Tocsin, receiver: Receiver) -> dict[str, Any]:
    """Jobs that have succeeded, have failed, and are paused. None fires during the tests."""
    node.create(
        [
            {"name": "ticks", "schedule": {"every": "1h"}, "target": {"url": receiver.url()},
             "tags": ["often"], "description": "Every hour"},
            {"name": "breaks", "schedule": {"every": "1h"}, "retry": {"max_attempts": 1},
             "target": {"url": receiver.url("/status?code=500")}},
            {"name": "sleeps", "schedule": {"every": "1h"}, "target": {"log": "zzz"}},
        ]
    )  # fmt: skip
    node.post("/jobs/sleeps/pause", expect=200)
    executions = [run(node, name) for name in ("ticks", "breaks") * 5]
    return {"failed": executions[1]}


def run(node: Tocsin, job: str) -> str:
    """Trigger a job and wait for its execution; return the id."""
    execution: str = node.post(f"/jobs/{job}/trigger", expect=202)["id"]
    wait_until(lambda: node.get(f"/executions/{execution}")["finished_at"], "it has run")
    return execution


@light_or_all
def test_pages_are_usable(
    visit: VisitFactory, alive: dict[str, Any], subtests: pytest.Subtests, variants: str
) -> None:
    paths = [path.format(**alive) for path in PAGES.values()]
    assert_all_usable(visit(), paths, subtests, variants)


@pytest.mark.parametrize(
    ("path", "chart", "values"),
    [
        ("/cluster", "Finished runs", "succeeded"),
        pytest.param("/cluster", "Start delay", "p99", marks=pytest.mark.exhaustive),
        pytest.param(
            "/timeline?range=15m", "Past and upcoming runs", " + ", marks=pytest.mark.exhaustive
        ),
    ],
)
def test_a_tap_on_a_chart_shows_its_values_until_the_next_tap(visit, alive, path, chart, values):
    page = visit(viewport={"width": 390, "height": 3_000}, has_touch=True).open(path)
    target = page.get_by_role("img", name=chart)
    if chart == "Finished runs":
        target = target.locator("rect[fill=transparent]").first
    target.tap()
    expect(page.get_by_role("main")).to_be_focused()
    expect(page.locator(".chart-tip")).to_contain_text(values)
    page.get_by_role("heading", level=1).tap()
    expect(page.locator(".chart-tip")).to_have_count(0)


@pytest.mark.exhaustive
def test_names_on_the_timeline_of_a_phone_are_whole(
    visit: VisitFactory, start_node: NodeFactory
) -> None:
    node = start_node()
    name = "sends-the-report-of-the-day-to-finance"
    node.create([{"name": name, "schedule": {"every": "1m"}, "target": {"log": "x"}}])
    look = visit(at=node, viewport={"width": 360, "height": 740}, has_touch=True)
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


def test_the_menu_of_a_phone(visit: VisitFactory, alive: dict[str, Any]) -> None:
    look = visit(viewport={"width": 360, "height": 740}, has_touch=True)
    page = look.open("/")
    page.get_by_role("button", name="Open the menu").tap()
    page.get_by_role("dialog").get_by_role("link", name="Runs").tap()
    expect(page.get_by_role("heading", name="Runs")).to_be_visible()
    expect(page.get_by_role("dialog")).to_have_count(0)


@pytest.mark.exhaustive
def test_the_overview_shows_problems_in_both_themes_and_at_any_width(
    visit: VisitFactory, alive: dict[str, Any], subtests: pytest.Subtests
) -> None:
    look = visit()
    page = look.open("/")
    # Far more than a tenth of the runs fail here, and the headline still names the job.
    expect(page.get_by_test_id("verdict")).to_have_text("breaks is failing")
    expect(page.get_by_role("list", name="Needs attention")).to_contain_text("Incident 1")
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("ticks")
    expect(page.get_by_role("region", name="Health")).to_contain_text("Down 1")
    assert_all_usable(look, ["/"], subtests, "all")


def test_a_new_execution_appears_without_a_reload(
    visit: VisitFactory, start_node: NodeFactory
) -> None:
    node = start_node()
    node.create([{"name": "logs", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    before = run(node, "logs")
    page = visit(at=node).open("/executions")
    first = page.locator("[data-execution]").first
    expect(first).to_have_attribute("data-execution", before)
    expect(page.get_by_test_id("live").first).to_contain_text("Live")
    expect(first).to_have_attribute("data-execution", run(node, "logs"))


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


@pytest.mark.exhaustive
def test_the_page_recovers_after_a_server_restart(
    visit: VisitFactory, start_node: NodeFactory
) -> None:
    own = start_node(options=("--port", str(free_port())))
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


@pytest.mark.exhaustive
def test_the_palette_finds_pages_and_jobs(
    visit: VisitFactory, node: Tocsin, alive: dict[str, Any]
) -> None:
    look = visit()
    page = look.open("/")
    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("tick")
    expect(page.get_by_role("option", name="ticks")).to_be_visible()
    assert look.violations() == []
    page.keyboard.press("Enter")
    expect_page_of(page, node, "/jobs/ticks")
    page.keyboard.press("Control+k")
    expect(page.get_by_label("Search resources and commands")).to_be_focused()
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog")).to_have_count(0)
    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("failed runs")
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile(r"/executions\?state=failed$"))


def test_everything_by_keys(visit: VisitFactory, node: Tocsin, alive: dict[str, Any]) -> None:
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
    expect_page_of(page, node, "/jobs/breaks")


@pytest.mark.exhaustive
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


@pytest.mark.exhaustive
def test_from_the_timeline_to_an_execution(
    visit: VisitFactory, start_node: NodeFactory, receiver: Receiver
) -> None:
    node = start_node()
    failing = {"target": {"url": receiver.url("/status?code=500")}, "retry": {"max_attempts": 1}}
    node.create(
        [
            {"name": "ticks", "schedule": {"every": "1m"}, "target": {"log": "x"}},
            {"name": "breaks", "schedule": {"every": "1d"}, **failing},
        ]
    )
    run(node, "breaks")
    look = visit(at=node)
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
