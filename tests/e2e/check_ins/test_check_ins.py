"""The pages for applications that report through Sentry's SDK, often without a schedule."""

import re

from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF, resize

UNNOTICED = "A missed run cannot be noticed"


def test_the_page_for_a_new_monitor_leads_to_a_dsn_that_is_shown_once(visit, node):
    look = visit()
    page = look.open("/monitors/new")
    page.get_by_role("link", name="Connect the SDK").click()
    expect(page.get_by_role("heading", level=2).first).to_contain_text("sends errors nowhere")
    guide = page.get_by_role("link", name="the manual").get_attribute("href")
    assert "SENTRY_DSN" in page.request.get(look.base + guide).text()
    name = page.get_by_label("Application name")
    name.fill("My shop")
    name.press("Enter")
    expect(name).to_have_accessible_description(re.compile("lowercase letters"))
    name.fill("shop")
    page.get_by_role("button", name="Create a key").click()

    dsn = page.get_by_role("region", name="DSN")
    shown = re.fullmatch(rf"SENTRY_DSN=http://(.+)@127\.0\.0\.1:{node.port}/1", dsn.inner_text())
    assert shown
    headers = {"Authorization": f"Bearer {shown[1]}"}
    assert node.client.get("/api/v1/jobs", headers=headers).status_code == 403
    envelope = '{}\n{"type": "check_in"}\n{"monitor_slug": "cleanup", "status": "ok"}'
    url = f"http://127.0.0.1:{node.port}/api/1/envelope/?sentry_key={shown[1]}"
    assert page.request.post(url, data=envelope).ok
    assert node.get("/monitors/shop-cleanup")["health"] == "up"
    made = [key for key in node.get("/keys")["items"] if "shop" in key["name"]]
    assert [(key["name"], key["actions"]) for key in made] == [("shop", ["ping"])]
    expect(page.get_by_text("Never put it in a browser or a mobile application")).to_be_visible()
    expect(page.get_by_text("development, dev, local, test and testing")).to_be_visible()
    resize(look, 390)
    assert page.evaluate(CUT_OFF) == []

    page.get_by_role("button", name="Continue").click()
    expect(page.get_by_role("link", name="Skip the test")).to_have_attribute(
        "href", re.compile("/monitors$")
    )
    page.get_by_role("link", name="Skip the test").click()
    look.push("/start/import?from=sentry")
    expect(name).to_be_empty()
    assert shown[1] not in page.content()


def test_a_monitor_without_a_schedule_says_once_that_a_missed_run_is_not_noticed(visit, node):
    node.post("/monitors", {"name": "hourly", "schedule": {"every": "1h"}})
    for name, status in (("works", "succeeded"), ("fails", "failed")):
        node.post("/monitors", {"name": name})
        report = {"status": status}
        node.client.post(f"/api/v1/monitors/{name}/reports", json=report).raise_for_status()
    look = visit()
    page = look.open("/monitors")
    rows = page.locator("[data-monitor]")
    for width in (1280, 390):
        resize(look, width)
        expect(rows).to_have_count(3)
        expect(rows.filter(has_text=UNNOTICED)).to_contain_text(["fails", "works"])
        expect(page.get_by_text(UNNOTICED)).to_have_count(2)
    expect(page.locator("[data-monitor=works] .tone-warn")).to_have_count(0)

    for name, times in (("works", 1), ("hourly", 0)):
        look.navigate(f"/monitors/{name}")
        expect(page.get_by_text("Maximum duration")).to_be_visible()
        text = page.get_by_role("main").inner_text()
        assert text.count(UNNOTICED) == text.lower().count("no schedule") == times
