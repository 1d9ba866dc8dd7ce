"""By the keyboard alone, at any zoom, and as a screen reader is told: what axe does not look at."""

import re
from itertools import pairwise

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.e2e.conftest import Visit, VisitFactory
from tests.e2e.layout import resize
from tests.e2e.newcomer import run_to_its_end
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import Receiver, Tocsin, wait_until
from tests.support.scale import sampled

LONG = "the-longest-name-that-a-job-can-have-" + "x" * 63
"""A hundred letters."""

PAGES = {
    "overview": "/",
    "timeline": "/timeline?range=15m",
    "jobs": "/jobs",
    "job": f"/jobs/{LONG}",
    "history": f"/jobs/{LONG}?tab=history",
    "definition": f"/jobs/{LONG}?tab=definition",
    "editor": f"/jobs/{LONG}/edit",
    "new job": "/jobs/new",
    "executions": "/executions",
    "execution": "/executions/{failed}",
    "monitors": "/monitors",
    "monitor": f"/monitors/{LONG}",
    "monitor editor": f"/monitors/{LONG}/edit",
    "cluster": "/cluster",
    "people": "/people",
    "keys": "/keys",
    "secrets": "/secrets",
    "audit": "/audit",
    "not there": "/joobs",
}

STOP = """() => {
  const on = document.activeElement;
  if (on === document.body) return [];
  const label = on.closest('label') ?? on;
  // An input that is drawn by its label has no place of its own.
  const box = (on.matches('[type=radio]') ? label : on).getBoundingClientRect();
  const name = (on.getAttribute('aria-label') || on.textContent || on.id).trim().slice(0, 60);
  const found = [];
  const top = Math.max(0, box.top), bottom = Math.min(innerHeight, box.bottom);
  const x = (Math.max(0, box.left) + Math.min(innerWidth - 1, box.right)) / 2;
  const seen = (part) => {
    const there = document.elementFromPoint(x, top + (bottom - top) * part);
    return there && (label.contains(there) || there.contains(on)
      || there.closest('label')?.contains(on));
  };
  if (bottom <= top) found.push('is out of sight');
  else if (![0.1, 0.5, 0.9].some(seen)) {
    const there = document.elementFromPoint(x, (top + bottom) / 2);
    found.push('is behind ' + (there?.className || there?.tagName));
  }
  const drawn = (one) => {
    const style = getComputedStyle(one);
    return style.outlineStyle !== 'none' && parseFloat(style.outlineWidth) >= 1;
  };
  // Fields change their border, and have a caret.
  if (!on.matches('input, textarea, select') && !drawn(on) && !drawn(label))
    found.push('does not show the focus');
  return found.map((one) => name + ' ' + one);
}"""
"""What is wrong with the place that the focus has come to (WCAG 2.4.7 and 2.4.11)."""


@pytest.fixture
def failed(node: Tocsin, receiver: Receiver) -> str:
    """A job and a monitor with everything long, and an execution that failed."""
    error = "/a/path/without/a/space" * 20
    node.post(
        "/monitors",
        {"name": LONG, "title": "Übertragung " * 16, "tags": ["tag-" + "y" * 40],
         "owner": "somebody@" + "long." * 30 + "example",
         "links": [{"title": "Runbook " * 12, "url": "https://example.com"}]},
    )  # fmt: skip
    node.post(f"/monitors/{LONG}/reports", {"status": "failed", "error": error}, expect=202)
    node.create(
        [
            {
                "name": LONG,
                "description": "Überträgt die Übersicht an alle 部門, jeden Tag. " * 6,
                "schedule": {"every": "1h"},
                "target": {
                    "url": receiver.url("/status?code=500&" + "long=" * 60),
                    "headers": {"X-Long": "a-header-without-a-space" * 12},
                },
                "retry": {"max_attempts": 1},
                "tags": ["tag-" + "y" * 40, "größe"],
            }
        ]
    )
    node.post(f"/jobs/{LONG}/trigger", expect=202)
    found = wait_until(
        lambda: node.get("/executions", state="failed", limit=1)["items"], "it has failed"
    )
    return str(found[0]["id"])


def go(page: Page, wanted: Locator, *, most: int = 120) -> None:
    """Press Tab until something has the focus; each stop on the way can be seen."""
    wanted.wait_for()
    for _ in range(most):
        page.keyboard.press("Tab")
        problems, is_reached = wanted.evaluate_all(
            f"([wanted]) => [({STOP})(), wanted?.contains(document.activeElement)]"
        )
        assert problems == []
        if is_reached:
            return
    raise AssertionError(f"not reached by {most} times Tab: {wanted}")


@pytest.mark.exhaustive
def test_from_a_new_job_to_its_repair_by_keys_alone(
    visit: VisitFactory, node: Tocsin, receiver: Receiver
) -> None:
    look = visit(reduced_motion="no-preference")
    page = look.open("/jobs")
    keys = page.keyboard
    keys.press("Tab")
    expect(page.get_by_role("link", name="Skip to content")).to_be_focused()
    keys.press("Enter")
    go(page, page.get_by_role("link", name="New job").first, most=5)
    keys.press("Enter")
    expect(page.get_by_role("heading", name="New job")).to_be_visible()
    # The link is gone, and the focus is where the new page begins.
    expect(page.locator("#content")).to_be_focused()
    go(page, page.get_by_role("textbox", name="Name", exact=True), most=3)
    keys.type("walked")
    # A group of choices is one stop; arrows choose.
    go(page, page.get_by_role("radio", name="Recurring"))
    keys.press("ArrowRight")
    expect(page.get_by_role("radio", name="Interval")).to_be_focused()
    go(page, page.get_by_role("textbox", name="Every"))
    keys.press("Control+a")
    keys.type("1d")
    go(page, page.get_by_role("textbox", name="URL"))
    keys.insert_text(receiver.url("/status?code=500"))
    go(page, page.locator("summary", has_text="More options"))
    keys.press("Enter")
    go(page, page.locator("details details > summary", has_text="Retries"))
    keys.press("Enter")
    go(page, page.get_by_role("textbox", name="Maximum attempts"))
    keys.press("Control+a")
    keys.type("1")
    go(page, page.get_by_role("button", name="Create job"))
    keys.press("Enter")
    expect_page_of(page, node, "/jobs/walked")
    assert node.get("/jobs/walked")["schedule"]["every"] == "1d"
    for name in ("Run…", "Run now"):
        go(page, page.get_by_role("button", name=name, disabled=False))
        keys.press("Enter")
    expect(page.locator(".mantine-Modal-overlay")).to_have_count(0)
    last = page.get_by_role("region", name="Recent runs")
    expect(last).to_contain_text("HTTP 500")
    # Past the link to the whole history.
    go(page, last.locator("a[href*='/executions/']").first)
    keys.press("Enter")
    expect(page).to_have_url(re.compile("/executions/"))
    expect(page.get_by_role("heading", name="walked")).to_contain_text("Failed")
    for name in ("Repair…", "Repair 1 run"):
        go(page, page.get_by_role("button", name=name, disabled=False))
        keys.press("Enter")
    expect(page.get_by_role("dialog")).to_contain_text("left work undone")
    expect(page.get_by_role("button", name="Done")).to_be_focused()
    # With three more, there are runs for a chart. What it shows is said too.
    for _ in range(3):
        run_to_its_end(node, "walked")
    page.go_back()
    chart = page.get_by_role("img", name=re.compile("Recent runs: duration with retries from"))
    expect(chart).to_be_visible()


def focus_problems(page: Page, *, stops: int = 40) -> list[str]:
    """Press Tab from the top of the page, and collect what is wrong with each stop."""
    page.get_by_role("link", name="Skip to content").focus()
    problems = page.evaluate(STOP)
    for _ in range(stops):
        page.keyboard.press("Tab")
        found = page.evaluate(f"document.activeElement === document.body ? null : ({STOP})()")
        if found is None:
            break
        problems += found
    return problems


def assert_reachable_at(look: Visit, width: int, height: int) -> None:
    """Nothing is wider than the screen, or behind something (WCAG 1.4.10, 2.4.11, 2.5.8)."""
    resize(look, width, height)
    page = look.page
    assert page.evaluate("document.documentElement.scrollWidth") <= width
    assert focus_problems(page) == [], f"{width} pixels"


NAMED = re.compile(
    r"^\s*- (button|link|textbox|combobox|checkbox|radio|spinbutton|switch|region|dialog|tab"
    r"|searchbox)\b(?P<name> \"[^\"]+\"| /.+/)?"
)


def assert_can_be_followed(look: Visit) -> None:
    """A screen reader gets names, headings and landmarks."""
    lines = look.page.locator("body").aria_snapshot().splitlines()
    nameless = [line for line in lines if (found := NAMED.match(line)) and not found["name"]]
    assert nameless == []
    # A picture has words, or is none of theirs; the arrows of the component library are in buttons.
    wordless = "svg:not([aria-hidden=true], [aria-label], [aria-labelledby], [class*=mantine-])"
    assert look.page.locator(f"{wordless}:not(button *)").count() == 0
    # One heading says what the page is; those below it leave no level out.
    levels = [
        int(found[1]) for line in lines if (found := re.search(r"- heading .*level=(\d)", line))
    ]
    assert levels.count(1) == 1
    assert levels[0] == 1
    assert all(after <= before + 1 for before, after in pairwise(levels)), levels
    for landmark in ("main", "navigation"):
        assert any(line.strip().startswith(f"- {landmark}") for line in lines)
    # Words of programs are not read out.
    assert [
        line for line in lines if re.search(r"\b(http_status|queue_full|too_large)\b", line)
    ] == []


def assert_time_is_not_spoken(page: Page) -> None:
    # What is told of changes is told of when it changes, which is not every second.
    told_of = page.locator("[aria-live]:not([aria-live=off]), [role=status], [role=alert]")
    assert told_of.count() > 0
    assert told_of.locator("time").count() == 0
    for text in told_of.all_inner_texts():
        assert not re.search(r"\bin \d|\d[smhd] ago", text), text


@pytest.mark.parametrize("name", sampled(PAGES, "job"))
def test_a_page_works_with_a_screen_reader_and_at_a_high_zoom(
    visit: VisitFactory, failed: str, name: str
) -> None:
    look = visit()
    page = look.open(PAGES[name].format(failed=failed))
    look.settle()
    assert_can_be_followed(look)
    if name in {"overview", "jobs", "job", "new job", "execution"}:
        page.locator("time").first.wait_for()
        assert_time_is_not_spoken(page)
    elif name == "timeline":
        assert_time_is_not_spoken(page)
    page.keyboard.press("Tab")  # from here on the browser shows the focus
    # A screen of 1280 by 1024 at 200 % and at 400 %.
    assert_reachable_at(look, 640, 512)
    assert_reachable_at(look, 320, 256)


WINDOWS = ("1280x800", "1280x600", "800x600", "390x700", "320x256")


@pytest.mark.exhaustive
@pytest.mark.parametrize("window", sampled(WINDOWS, "800x600"))
def test_a_toast_does_not_cover_the_focus(visit: VisitFactory, failed: str, window: str) -> None:
    look = visit()
    page = look.open(PAGES["job"])
    look.settle()
    for name in ("Run…", "Run now"):
        page.get_by_role("button", name=name).press("Enter")
    expect(page.get_by_role("dialog")).to_have_count(0)
    toast = page.get_by_role("alert").filter(has_text="started")
    expect(toast).to_be_visible()
    resize(look, *map(int, window.split("x")))
    assert focus_problems(page) == []
    expect(toast).to_be_in_viewport(ratio=1)


@pytest.mark.exhaustive
@pytest.mark.parametrize("height", sampled([600, 400], 400))
def test_the_bulk_actions_do_not_cover_the_focus(
    visit: VisitFactory, node: Tocsin, receiver: Receiver, height: int
) -> None:
    job = {"schedule": {"every": "1d"}, "target": {"url": receiver.url("/")}}
    node.create([job | {"name": f"selectable-{number:02}"} for number in range(30)])
    look = visit()
    page = look.open("/jobs?text=selectable")
    page.get_by_label("Select selectable-").first.press("Space")
    expect(page.get_by_role("region", name="Bulk actions")).to_be_visible()
    resize(look, 900, height)
    assert focus_problems(page, stops=80) == []
