"""By keys alone, with less motion, without sight of the screen; and that what is copied works."""

import os
import re
import subprocess
import sys
from collections import Counter

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.periods.work_dialogs import run_now
from tests.support.processes.process import KEY, WAIT_TIMEOUT, Receiver, Tocsin


@pytest.fixture
def names(node: Tocsin, receiver: Receiver) -> list[str]:
    """Jobs that fire once a day, one that hangs, and an execution."""
    made = ["first", "hangs", "second", "third"]
    node.create(
        [
            {
                "name": name,
                "schedule": {"every": "1d"},
                "target": {
                    "url": receiver.url("/hang" if name == "hangs" else "/ok"),
                    "timeout": "1h",
                },
            }
            for name in made
        ]
    )
    node.post("/jobs/hangs/trigger", expect=202)
    return made


@pytest.mark.exhaustive
def test_a_job_is_deleted_by_keys_and_the_focus_comes_back(
    visit: VisitFactory, node: Tocsin, names: list[str]
) -> None:
    look = visit()
    page = look.open("/jobs")
    button = page.get_by_role("button", name="Actions for third")
    button.focus()
    page.keyboard.press("Enter")
    menu = page.get_by_role("menu")
    expect(menu).to_be_visible()
    page.keyboard.press("Escape")
    expect(menu).to_have_count(0)
    expect(button).to_be_focused()
    page.keyboard.press("Enter")
    expect(menu).to_be_visible()
    expect(menu).to_be_focused()
    # The last entry, from the first one backwards.
    page.keyboard.press("ArrowDown")
    page.keyboard.press("ArrowUp")
    expect(page.get_by_role("menuitem", name="Delete")).to_be_focused()
    page.keyboard.press("Enter")
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("Delete third?")
    # The dialog takes the focus after it is drawn, and Tab then stays within it.
    focus = dialog.locator(":focus")
    expect(focus).to_have_count(1)
    for _ in range(6):
        page.keyboard.press("Tab")
        assert focus.count() == 1
    page.keyboard.press("Escape")
    expect(dialog).to_have_count(0)
    expect(button).to_be_focused()
    assert node.get("/jobs/third")["status"] == "active"
    page.keyboard.press("Enter")
    expect(menu).to_be_visible()
    page.get_by_role("menuitem", name="Delete").focus()
    page.keyboard.press("Enter")
    dialog.get_by_role("button", name="Delete").focus()
    page.keyboard.press("Enter")
    expect(page.get_by_text("third deleted")).to_be_visible()
    expect(page.locator("[data-job=third]")).to_have_count(0)


@pytest.mark.exhaustive
def test_single_letters_can_be_turned_off(visit: VisitFactory, names: list[str]) -> None:
    look = visit()
    page = look.open("/jobs")
    page.locator("[data-job=first]").wait_for()
    page.keyboard.press("?")
    page.get_by_role("switch", name="Single-key shortcuts").uncheck()
    page.keyboard.press("Escape")
    expect(page.get_by_role("dialog")).to_have_count(0)
    for key in ("?", "n", "j", "x", "g", "e"):
        page.keyboard.press(key)
    expect(page).to_have_url(re.compile("/jobs$"))
    expect(page.get_by_role("dialog")).to_have_count(0)
    expect(page.get_by_role("region", name="Bulk actions")).to_have_count(0)
    page.keyboard.press("Control+k")
    expect(page.get_by_role("dialog")).to_be_visible()


@pytest.mark.exhaustive
def test_nothing_turns_where_less_motion_is_wanted(visit: VisitFactory, names: list[str]) -> None:
    turning = "getComputedStyle(document.querySelector('.vrow .turning')).animationName"
    for wanted in ("no-preference", "reduce"):
        look = visit(reduced_motion=wanted)
        page = look.open("/executions")
        page.locator(".vrow .turning").first.wait_for()
        assert (page.evaluate(turning) == "none") == (wanted == "reduce")
    page.keyboard.press("?")
    page.get_by_role("dialog").wait_for()
    moving = page.evaluate(
        "document.getAnimations().filter(one => one.playState === 'running'"
        " && one.effect.getComputedTiming().duration > 1).length"
    )
    assert moving == 0


def test_what_changes_is_said(visit: VisitFactory, names: list[str]) -> None:
    look = visit()
    page = look.open("/")
    page.get_by_role("navigation", name="Pages").get_by_role("link", name="Jobs").click()
    expect(page.get_by_test_id("announcer")).to_have_text(re.compile("^Jobs"))
    row = page.locator("[data-job=first]")
    expect(row.get_by_role("img", name="No runs yet")).to_be_visible()
    expect(page.get_by_role("table", name="Jobs").get_by_role("columnheader")).to_have_count(7)
    expect(row.get_by_role("cell")).to_have_count(7)


@pytest.mark.exhaustive
def test_a_tooltip_shows_the_exact_time_in_the_selected_zone(
    visit: VisitFactory, names: list[str]
) -> None:
    look = visit()
    for path in ("/", "/jobs", "/executions", "/jobs/first", "/cluster", "/audit"):
        page = look.navigate(path)
        look.settle()
        times = page.locator("main time")
        expect(times.first).to_be_visible()
        assert page.locator("main time:not([data-at])").count() == 0, path
        times.first.hover()
        expect(page.get_by_role("tooltip")).to_contain_text(
            re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d.* UTC\+[12]")
        )
    page.get_by_role("button", name="Europe/Berlin").click()
    page.get_by_role("menuitem", name="UTC").click()
    page.locator("main time").first.hover()
    expect(page.get_by_role("tooltip")).to_contain_text(re.compile(r"UTC\n"))


@pytest.mark.exhaustive
def test_a_tooltip_stays_while_hovered_and_escape_closes_it(
    visit: VisitFactory, names: list[str]
) -> None:
    look = visit(own_context=True)
    look.page.clock.install()
    page = look.open("/cluster")
    look.settle()
    page.locator("main time").first.hover()
    hint = page.get_by_role("tooltip")
    expect(hint).to_be_visible()
    hint.hover()
    page.clock.run_for(400)
    expect(hint).to_be_visible()
    assert look.violations() == []
    page.keyboard.press("Escape")
    expect(hint).to_have_count(0)


@pytest.mark.needs("curl")
@pytest.mark.exhaustive
def test_a_copied_command_creates_the_same_job(
    visit: VisitFactory, node: Tocsin, names: list[str]
) -> None:
    look = visit(permissions=["clipboard-read", "clipboard-write"])
    page = look.open("/jobs/second")
    for form, program in (("curl", ["bash", "-c"]), ("Python", [sys.executable, "-c"])):
        page.get_by_role("button", name="More").click()
        page.get_by_role("menuitem", name=form).click()
        expect(page.get_by_text(f"Copied as {form}")).to_be_visible()
        text = page.evaluate("navigator.clipboard.readText()")
        assert KEY not in text
        done = subprocess.run(
            [*program, text.replace("/jobs/second", f"/jobs/by-{form.lower()}")],
            check=True,
            capture_output=True,
            timeout=WAIT_TIMEOUT,
            env={"PATH": os.environ["PATH"], "TOCSIN_KEY": KEY},
        )
        assert done.stdout
        copy = node.get(f"/jobs/by-{form.lower()}")
        assert copy["target"] == node.get("/jobs/second")["target"]


@pytest.mark.exhaustive
def test_copying_works_where_the_browser_has_no_clipboard(
    visit: VisitFactory, names: list[str]
) -> None:
    look = visit()
    # As it is where the page came over plain HTTP from another machine.
    look.page.add_init_script(
        "Object.defineProperty(navigator, 'clipboard', {value: undefined});"
        "crypto.randomUUID = undefined;"
        "document.addEventListener('copy', () => {"
        "  window.copied = document.activeElement.value});"
    )
    page = look.open("/jobs/first")
    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="curl").click()
    expect(page.get_by_text("Copied as curl")).to_be_visible()
    assert "curl -X PUT" in page.evaluate("window.copied")
    run_now(page)
    expect(page.get_by_text("first started")).to_be_visible()


def test_a_page_whose_file_is_gone_leaves_the_frame_standing(
    visit: VisitFactory, names: list[str]
) -> None:
    look = visit()
    look.page.route("**/assets/Cluster-*.js", lambda route: route.abort())
    page = look.open("/keys")
    page.get_by_role("navigation").get_by_role("link", name="Cluster").click()
    expect(page.get_by_role("heading", name="Tocsin was updated")).to_be_visible()
    page.get_by_role("navigation", name="Pages").get_by_role("link", name="Jobs").click()
    expect(page.locator("[data-job=first]")).to_be_visible()


@pytest.mark.exhaustive
def test_the_overview_requests_each_url_once(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "rests", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    look = visit()
    look.stop_time()
    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("All systems operational")
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("rests")
    urls = page.evaluate("performance.getEntriesByType('resource').map(one => one.name)")
    requests = Counter(url.removeprefix(look.base) for url in urls)
    # A URL of `early.js` that differed from the page's would remain in `responses`.
    assert {path: count for path, count in requests.items() if count > 1} == {}
    data = [path for path in requests if path.startswith(("/api/", "/healthz", "/readyz"))]
    assert 3 <= len(data) <= 12, data
    assert page.evaluate("Object.keys(window.tocsinEarly.responses)") == []
