"""The served manual's search, sidebar and pictures, under the server's content security policy."""

import re

import pytest
from playwright.sync_api import expect

PHONE = {"viewport": {"width": 390, "height": 800}, "is_mobile": True, "has_touch": True}


@pytest.fixture
def node(shared_node):
    return shared_node


def first_result(page):
    return page.get_by_role("search").get_by_role("link").first


@pytest.mark.exhaustive
def test_search_recovers_finds_misspelt_words_and_works_by_keyboard(visit):
    """In one visit, since building the index takes most of the time."""
    page = visit(key=None).open("/manual/docs/usage/install.md")
    field = page.get_by_role("searchbox")
    page.route("**/search.json", lambda route: route.abort())
    page.keyboard.press("/")
    page.keyboard.type("pool")
    expect(field).to_have_value("pool")
    expect(page.get_by_role("status")).to_contain_text("did not respond")
    page.unroute("**/search.json")

    for query, target in {
        "backfill": "usage/repair-reference.md#backfill-past-dates",
        "how do I replace cron": "commands/replace-cron.md",
        "TOCSIN_MAX_MONITORS": "operations/configuration.md#limits",
        "tocsin_executions_total": "operations/metrics.md#each-node",
        "pagerdutty": "monitoring/channels.md#pagerduty",
    }.items():
        field.fill(query)
        expect(first_result(page)).to_have_attribute("href", re.compile(f"/docs/{target}"))
    field.fill("<zzqq zzqq=zzqq> (")
    expect(page.get_by_role("status")).to_contain_text("Nothing matches “<zzqq zzqq=zzqq> (”")

    field.fill("master key")
    expect(first_result(page)).to_contain_text("Master key")
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Escape")
    expect(first_result(page)).to_be_hidden()
    field.fill("master key")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Master key", exact=True)).to_be_in_viewport()


@pytest.mark.exhaustive(except_for=["device0-light"])
@pytest.mark.parametrize(("device", "scheme"), [({}, "light"), (PHONE, "dark")])
def test_a_reader_navigates_by_the_sidebar_and_sees_pictures(visit, device, scheme):
    reader = visit(key=None, color_scheme=scheme, **device)
    page = reader.open("/manual/")
    contents = page.get_by_role("navigation", name="Contents")

    def choose(*entries):
        if device:
            expect(contents).to_be_hidden()
            page.get_by_role("button", name="Contents").click()
        for entry in entries:
            contents.get_by_text(entry, exact=True).click()

    choose("Guides", "Monitor", "Reliability")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Reliability")
    expect(page.locator("main img")).not_to_have_js_property("naturalWidth", 0)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    choose("What is kept")
    expect(page.get_by_role("heading", name="What is kept")).to_be_in_viewport()
    expect(contents).to_be_visible(visible=not device)
    page.get_by_role("searchbox").fill("digest")
    expect(first_result(page)).to_be_in_viewport()
    assert reader.violations() == []


def test_the_manual_follows_the_colour_scheme_chosen_in_the_web_ui(visit):
    reader = visit(key=None, color_scheme="light")
    reader.page.add_init_script("localStorage.setItem('mantine-color-scheme-value', 'dark')")
    expect(reader.open("/manual/").locator("html")).to_have_css("color-scheme", "dark")
