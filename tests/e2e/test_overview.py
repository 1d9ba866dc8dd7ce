"""The overview and the timeline show jobs and monitors together."""

from playwright.sync_api import expect


def test_a_monitor_that_is_down_stays_on_the_overview_without_an_incident(visit, start_node):
    node = start_node()
    for name, status in (("backup", "failed"), ("report", "succeeded")):
        node.post("/monitors", {"name": name, "schedule": {"every": "1d"}})
        node.post(f"/monitors/{name}/reports", {"status": status, "error": "disk full"}, expect=202)
    (incident,) = node.get("/incidents", open=True)["items"]
    node.post(f"/incidents/{incident['number']}/close", expect=200)

    look = visit(at=node)
    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("backup is down")
    expect(page.get_by_role("list", name="Current problems")).to_contain_text("disk full")
    health = page.get_by_role("region", name="Health")
    expect(health).to_contain_text("2 monitors")
    expect(page.get_by_role("region", name="Next runs")).to_have_count(0)
    assert look.violations() == []
    health.get_by_role("link", name="Down 1").click()
    expect(page.get_by_role("link", name="backup")).to_be_visible()
    expect(page.get_by_role("link", name="report")).to_have_count(0)

    page = look.open("/timeline")
    expect(page.locator("[data-lane]")).to_have_text(["backup", "report"], use_inner_text=True)
    expect(page.locator("[data-lane=backup] [data-band=down]")).to_have_count(1)
    page.locator("[data-lane=report] [data-mark=succeeded]").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("report")
