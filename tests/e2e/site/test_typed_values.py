"""A form keeps what was typed: dates, times, secrets, weekends and searches."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import ROOT
from tests.support.scale import sampled

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}
BOUNDS = {"starts_at": "2098-01-01T09:00:00Z", "ends_at": "2099-01-01T09:00:00Z"}
NEW_YORK = {"timezone_id": "America/New_York", "locale": "en-US"}


@pytest.fixture(scope="module")
def node(shared_node):
    """No test changes what is created here."""
    create = shared_node.post
    once = {"at": "2098-06-01T09:00:00Z"}
    create("/jobs", JOB | {"name": "once", "schedule": once})
    create("/jobs", JOB | {"name": "bounded", "schedule": {"every": "1d", **BOUNDS}})
    create("/jobs", JOB | {"name": "daily", "schedule": {"cron": "0 9 * * *"}})
    create("/monitors", {"name": "once", "schedule": once})
    create("/silences", {"name": "bounded", "when": {"tags": ["a"]}, **BOUNDS})
    create("/calendars", {"name": "office", "until": "2098-01-01"})
    return shared_node


RANGE = "since=2026-01-01T09:00:00Z&until=2026-02-01T09:00:00Z"
PAGES_WITH_DATES = [
    "/jobs/once/edit",
    "/jobs/bounded/edit",
    "/monitors/once/edit",
    "/silences/bounded",
    "/calendars/office",
    f"/executions?{RANGE}",
    f"/audit?{RANGE}",
    "/reliability?from=2026-01-01&to=2026-02-01",
]


@pytest.mark.parametrize("path", sampled(PAGES_WITH_DATES, "/jobs/once/edit"))
def test_a_date_is_typed_digit_by_digit_and_keeps_its_time(visit, path):
    look = visit(**NEW_YORK)
    page = look.open(path)
    dates = page.locator("input[type^=date]:visible")
    expect(dates.first).to_be_visible()
    for date in dates.all():
        time = date.input_value()[10:]
        date.focus()
        page.keyboard.type("07152097")
        date.blur()
        expect(date).to_have_value(f"2097-07-15{time}")


def test_a_time_can_be_erased_and_typed_again(visit):
    page = visit(**NEW_YORK).open("/jobs/daily/edit")
    time = page.locator("input[type=time]")
    time.focus()
    page.keyboard.press("Backspace")
    expect(time).to_have_value("")
    page.keyboard.type("0730")
    time.blur()
    expect(time).to_have_value("07:30")


def test_every_date_and_time_uses_the_shared_input():
    own = re.compile(r'<TextInput\s(?:(?!/>).)*type="(?:date|time)', re.DOTALL)
    files = [file.name for file in (ROOT / "ui/src").rglob("*.tsx") if own.search(file.read_text())]
    # The dialog of a pause holds the typed text itself.
    assert set(files) <= {"askForPauseEnd.tsx"}


@pytest.mark.parametrize("kind", sampled(["job", "monitor"], "job"))
def test_choosing_a_zone_keeps_the_typed_times(visit, node, kind):
    page = visit(**NEW_YORK).open(f"/{kind}s/new?from=once")
    page.get_by_label("At", exact=True).fill("2098-07-15T09:00")
    page.get_by_role("combobox", name="Time zone").fill("Europe/Berlin")
    page.get_by_role("option", name="Europe/Berlin").click()
    expect(page.get_by_label("At", exact=True)).to_have_value(re.compile("^2098-07-15T09:00"))
    page.get_by_role("button", name=f"Create {kind}").click()
    expect(page.get_by_text("once-copy created")).to_be_visible()
    assert node.get(f"/{kind}s/once-copy")["schedule"]["at"].startswith("2098-07-15T07:00:00")


KEEP_PUT = """() => {
  const send = window.fetch;
  window.fetch = request => {
    if (request.method === 'PUT') window.sent = request.clone().json();
    return send(request);
  };
}"""
"""Keeps the body of a PUT request, because the API never shows a secret's value again."""


@pytest.mark.parametrize(
    ("name", "pasted", "stored"),
    [
        ("LINES", "line-one\nline-two\nline-three\n", "line-one\nline-two\nline-three\n"),
        ("TOKEN", "copied-with-its-line-end\n", "copied-with-its-line-end"),
    ],
    ids=["several lines", "one line"],
)
def test_a_secret_keeps_its_line_breaks(visit, name, pasted, stored):
    page = visit().open("/secrets?new=1")
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name").fill(name)
    dialog.get_by_label("Value").focus()
    page.keyboard.insert_text(pasted)
    page.evaluate(KEEP_PUT)
    page.keyboard.press("Enter")
    expect(page.get_by_text(f"{name} created")).to_be_visible()
    assert page.evaluate("sent")["value"] == stored


def test_a_weekend_outlasts_an_invalid_country(visit):
    page = visit().open("/calendars/new")
    weekend = page.get_by_role("group", name="Weekend", exact=True)
    page.get_by_label("Country code").fill("XX")
    expect(page.get_by_text("Correct the marked fields")).to_be_visible()
    weekend.get_by_role("button", name="Fri").click()
    page.get_by_label("Country code").fill("US")
    expect(weekend.get_by_role("button", pressed=True)).to_have_text(["Fri", "Sat", "Sun"])


@pytest.mark.parametrize(
    "path",
    sampled(["/jobs", "/monitors", "/timeline", "/executions", "/incidents", "/audit"], "/jobs"),
)
def test_a_search_ignores_spaces_at_its_ends(visit, path):
    look = visit()
    page = look.open(path)
    look.settle()
    searches = page.locator("main input[type=search]")
    expect(searches.first).to_be_visible()
    for index, search in enumerate(searches.all()):
        search.fill(f" word{index} ")
        search.press("Enter")
        expect(page).to_have_url(re.compile(f"=word{index}(&|$)"))


def test_a_search_keeps_the_space_before_its_next_word(visit):
    page = visit().open("/jobs")
    page.get_by_role("searchbox").fill("daily ")
    expect(page).to_have_url(re.compile("text=daily$"))
    page.keyboard.type("report")
    expect(page.get_by_role("searchbox")).to_have_value("daily report")
