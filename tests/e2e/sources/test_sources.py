"""The list of monitors, grouped by source."""

import re

from playwright.sync_api import expect

from tests.e2e.layout import resize


def test_monitors_are_grouped_by_source_with_its_status(visit, node):
    def send(name, interval, *entries, **fields):
        body = {"kind": "celery", "instance": "a", "interval": interval, "entries": entries}
        node.client.put(f"/api/v1/sources/{name}", json=body | fields).raise_for_status()

    hourly = {"schedule": {"every": "1h"}}
    send("legacy", "1s", {"key": "purge", **hourly})
    send(
        "shop",
        "10m",
        {"key": "Close books", **hourly},
        {"key": "sunrise", "enabled": False, "problem": "solar schedules cannot be translated"},
        error="cannot watch /api/v1/events: 403 events is forbidden",
    )
    send("archive", "10m", retired=True)
    node.post("/monitors", {"name": "backup"})
    look = visit()
    page = look.open("/monitors")
    groups, rows = page.get_by_role("list", name="Sources"), page.locator("[data-monitor]")
    shop = groups.get_by_role("button", name="shop")
    expect(rows).to_have_count(4)
    expect(shop).to_contain_text("Online")
    expect(shop).to_contain_text("1 new1 paused")
    expect(groups.locator("strong").nth(2)).to_have_text("archive")
    expect(groups.get_by_role("button", name="archive")).to_contain_text("Retired")

    shop.click()
    expect(rows).to_contain_text(["Close books", "disabled in its scheduler"])
    expect(rows).to_have_count(2)
    expect(groups).to_contain_text("sunrise: solar schedules cannot be translated")
    expect(groups).to_contain_text("403 events is forbidden")
    resize(look, 390)
    groups.get_by_role("button", name="No source").click()
    expect(rows).to_contain_text(["backup"])
    expect(rows).to_have_count(1)
    expect(groups.get_by_role("button", name="legacy")).to_contain_text(
        re.compile("Not reporting|Offline"), timeout=15_000
    )

    look.open("/monitors/legacy.purge/edit")
    page.get_by_label("Title").fill("Purge")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("legacy, which sets schedule")).to_be_visible()
    assert node.get("/monitors/legacy.purge")["title"] == "Purge"


def test_a_watched_lines_page_offers_status_1_and_no_ping_snippets(visit, node):
    entries = [{"key": "root.pay", "schedule": {"every": "1h"}}]
    body = {"kind": "host", "instance": "a", "interval": "10m", "entries": entries}
    node.client.put("/api/v1/sources/web-1", json=body).raise_for_status()
    report = {"status": "ended", "run": "1", "exit_status": 1, "guarded": True}
    node.client.post("/api/v1/monitors/web-1.root.pay/reports", json=report).raise_for_status()
    look = visit()
    page = look.open("/monitors/web-1.root.pay")
    state = page.locator("[data-run=ended] > .state")
    expect(state).to_have_text("Result unknown")
    assert state.evaluate("label => label.scrollWidth <= label.clientWidth")
    expect(page.get_by_role("button", name="Status 1 is normal here")).to_be_visible()
    expect(page.get_by_text("curl")).to_have_count(0)

    look.open(f"/incidents/{node.get('/incidents')['items'][0]['id']}")
    page.get_by_role("button", name="Status 1 is normal here").click()
    expect(page.get_by_text("Status 1 counts as skipped for 1 monitor")).to_be_visible()
    assert node.get("/monitors/web-1.root.pay")["accept_status_1"]
