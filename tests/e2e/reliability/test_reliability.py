"""The reliability page, the history strip of a monitor, and the list of digests."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.api.reliability.history import write_history
from tests.e2e.conftest import running
from tests.e2e.layout import assert_all_usable, light_or_all
from tests.support.processes.process import Tocsin, now_ms


@pytest.fixture(scope="module")
def node(home):
    """Two months of history and a digest, which the tests only read."""
    started = Tocsin(home, env={"TOCSIN_EGRESS_ALLOW": "127.0.0.0/8"})
    with ThreadPoolExecutor(1) as aside:  # Playwright has the event loop of this thread.
        aside.submit(asyncio.run, write_history(started.database_url(), now_ms())).result()
    with running(started):
        settings = {"url": "http://127.0.0.1:1"}
        channel = {"name": "ops", "kind": "webhook", "default": False, "settings": settings}
        started.post("/channels", channel)
        started.post("/digests", {"name": "weekly", "channel": "ops", "tags": ["team:billing"]})
        yield started


def test_from_the_report_to_a_team_and_its_csv(visit):
    page = visit().open("/reliability")
    summary = page.get_by_role("region", name="Summary")
    expect(summary).to_contain_text("No data on")
    expect(page.get_by_role("region", name="Getting slower").first).to_contain_text("invoice-run")
    breakdown = page.get_by_role("region", name="Breakdown", exact=True)
    breakdown.get_by_text("Tags", exact=True).click()
    breakdown.get_by_role("link", name="team:billing").click()
    expect(breakdown.get_by_role("link", name="billing-sync")).to_be_visible()
    expect(breakdown).not_to_contain_text("newsletter")
    page.get_by_role("button", name="Export CSV").click()
    with page.expect_download() as download:
        page.get_by_role("menuitem", name="By job").click()
    content = Path(download.value.path()).read_bytes()
    assert content.startswith(b"\xef\xbb\xbffrom,to,kind")
    assert b"billing-sync" in content
    assert b"newsletter" not in content
    page.get_by_label("Time range").select_option(index=12)
    expect(summary).to_contain_text("No data for these days.")


@pytest.mark.exhaustive
def test_the_first_tap_on_a_chart_shows_the_values_of_the_day(visit):
    # Scrolling closes the values, so the window is tall enough to need none.
    look = visit(viewport={"width": 390, "height": 1400}, has_touch=True)
    page = look.open("/reliability")
    chart = page.get_by_role("img", name="Job rates per day")
    expect(chart).to_be_in_viewport(ratio=1)
    chart.locator(".day-column").nth(10).tap()
    expect(page.get_by_role("main")).to_be_focused()
    expect(page.get_by_role("tooltip")).to_contain_text("Success rate")
    page.get_by_role("heading", level=1).tap()
    expect(page.get_by_role("tooltip")).to_have_count(0)


def test_a_monitor_has_a_history_strip(visit):
    page = visit().open("/monitors/pg-backup")
    uptime = page.get_by_role("region", name="Uptime")
    expect(uptime.get_by_role("img", name="Some downtime")).to_be_visible()
    uptime.get_by_role("link").click()
    expect(page.get_by_role("button", name="Remove filter Monitor: pg-backup")).to_be_visible()


@light_or_all
def test_pages_are_usable(visit, subtests, variants):
    assert_all_usable(visit(), ["/reliability?by=monitor", "/digests"], subtests, variants)
