"""Calendars in the web UI."""

import re
from datetime import UTC, datetime

from playwright.sync_api import expect

from tests.e2e.layout import assert_all_usable, light_or_all
from tests.e2e.routes import expect_page_of

YEAR = datetime.now(UTC).year + 1


@light_or_all
def test_a_calendar_is_created_used_edited_and_refreshed(visit, node, subtests, variants):
    look = visit()
    page = look.open("/calendars")
    page.get_by_role("link", name="New calendar").click()
    page.get_by_role("textbox", name="Name", exact=True).fill("office")
    page.get_by_label("Country code").fill("Germny")
    expect(page.get_by_text("did you mean Germany?")).to_be_visible()
    page.get_by_label("Country code").fill("DE")
    expect(page.get_by_role("region", name="Closed days")).to_contain_text("German Unity Day")
    file = {"name": "days.csv", "mimeType": "text/csv"}
    picker = page.locator("input[type=file]")
    picker.set_input_files(file | {"buffer": b"1/2/2027"})
    expect(page.get_by_text("may have the day or the month first")).to_be_visible()
    picker.set_input_files(file | {"buffer": f"Tag;Name\n4.1.{YEAR};Büro".encode("cp1252")})
    closed = page.get_by_role("textbox", name="Closed", exact=True)
    expect(closed).to_have_value(f"{YEAR}-01-04 Büro")
    page.get_by_role("button", name="Create calendar").click()
    expect(page).to_have_url(re.compile("/calendars$"))

    node.create([{"name": "pay", "schedule": {"cron": "0 7 * * *"}, "target": {"log": "x"}}])
    page = look.open("/jobs/pay/edit")
    page.locator("summary", has_text="Business days").click()
    page.get_by_label("Calendar", exact=True).fill("office")
    page.get_by_label("Closed days").select_option("monthly")
    expect(page.get_by_test_id("words")).to_contain_text("on the last business day")
    page.get_by_role("button", name="Save changes").click()
    expect_page_of(page, node, "/jobs/pay")
    assert node.get("/jobs/pay")["schedule"]["business_day"] == -1

    page = look.open("/calendars/office")
    closed.fill(f"{YEAR - 1}-12-20..{YEAR}-01-04\n{YEAR}-06-20..{YEAR}-06-30")
    expect(page.get_by_role("region", name="Effect on runs")).to_contain_text("pay moves")
    page.get_by_role("button", name="Save changes").click()
    page.get_by_role("button", name="Refresh office").click()
    page.get_by_role("dialog").get_by_role("button", name="Refresh").click()
    expect(page.get_by_text("office refreshed")).to_be_visible()
    paths = ["/calendars", "/calendars/office", "/jobs/pay/edit"]
    assert_all_usable(look, paths, subtests, variants)
