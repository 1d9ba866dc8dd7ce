"""A newcomer's path uses one word for each thing, and keeps the rarely used ones out of sight."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.access.accounts import LEAD, account_menu, set_password
from tests.e2e.newcomer import CHAIN, bad_morning, walk

RETIRED = re.compile(
    r"\b(executions?|blocked|silent|(un)?mute[ds]?|misfires?|subjects?|components?"
    r"|calendars?|pools?|boards?|digests?|backfills?|egress)\b",
    re.IGNORECASE,
)
PERIOD = re.compile(r"(?<!grace )\bperiods?\b", re.IGNORECASE)

WORDS = """() => {
  const body = document.body;
  const labels = [...body.querySelectorAll('[aria-label], [data-tip], [placeholder]')]
    .filter(one => one.checkVisibility())
    .flatMap(one => ['aria-label', 'data-tip', 'placeholder'].map(name => one.getAttribute(name)));
  // Requests and snippets are for programs.
  const text = [...body.querySelectorAll('pre, .code')]
    .reduce((rest, code) => rest.replace(code.innerText, ''), body.innerText);
  return [document.title, text, ...labels].join('\\n');
}"""
"""All that a person reads or hears on the page."""


@pytest.mark.exhaustive
def test_the_path_from_the_first_page_to_a_repair_has_no_retired_word(
    visit, tmp_path, empty_database
):
    pages_of_the_chain, found = [f"/jobs/{name}" for name in CHAIN], {}
    with bad_morning(tmp_path, empty_database) as morning:
        look = visit(at=morning.node)
        for stop in walk(look, morning):
            text = look.page.evaluate(WORDS)
            assert "Help for this page" in text
            patterns = [RETIRED] if stop in pages_of_the_chain else [RETIRED, PERIOD]
            if words := {match[0] for pattern in patterns for match in pattern.finditer(text)}:
                found[stop] = words
    assert found == {}


@pytest.mark.exhaustive
def test_the_account_has_one_menu(visit, node):
    look = visit(key=None)
    page = look.page
    page.goto(node.post("/people", {"email": LEAD, "role": "admin"})["link"])
    set_password(page, LEAD)
    sidebar = page.get_by_role("complementary", name="Sidebar")
    expect(sidebar).to_contain_text(f"{LEAD} · admin")
    expect(sidebar).not_to_contain_text(re.compile("password|factor|Sign out"))
    account_menu(page).click()
    items = page.get_by_role("menuitem")
    expect(items).to_have_text(["Change password", "Second factor", "Sign out"])

    page.keyboard.press("Escape")
    page.set_viewport_size({"width": 390, "height": 844})
    page.get_by_role("button", name="Open the menu").click()
    account_menu(page.get_by_role("dialog")).click()
    items.last.click()
    expect(page).to_have_url(re.compile("/sign-in$"))


@pytest.mark.exhaustive
def test_rare_pages_are_behind_more_and_old_names_still_lead_there(visit):
    look = visit()
    page = look.open("/jobs")
    tabs = page.get_by_role("navigation", name="In Jobs")
    for name in ("Calendars", "Pools"):
        tabs.get_by_role("button", name="More").click()
        page.get_by_role("menuitem", name=name).click()
        expect(page.locator("h1")).to_have_text(name)
        expect(tabs.locator("[aria-current=page]")).to_have_text(name)

    page.keyboard.press("Control+k")
    page.get_by_label("Search resources and commands").fill("executions")
    page.get_by_role("option", name=re.compile("^(Go to )?Runs")).click()
    expect(page).to_have_url(re.compile("/executions$"))
    expect(look.open("/executions").locator("h1")).to_have_text("Runs")
