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
    node.post("/monitors", {"name": "backup"})
    look = visit()
    page = look.open("/monitors")
    groups, rows = page.get_by_role("list", name="Sources"), page.locator("[data-monitor]")
    shop = groups.get_by_role("button", name="shop")
    expect(rows).to_have_count(4)
    expect(shop).to_contain_text("Online")
    expect(shop).to_contain_text("1 new1 paused")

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
        re.compile("Silent|Offline"), timeout=15_000
    )

    look.open("/monitors/legacy.purge/edit")
    page.get_by_label("Title").fill("Purge")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("legacy, which sets schedule")).to_be_visible()
    assert node.get("/monitors/legacy.purge")["title"] == "Purge"
