"""The overview and the timeline show jobs and monitors together."""

import re

from playwright.sync_api import expect

from tests.support.process import wait_until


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

    page.get_by_role("link", name="backup").click()
    expect(page.get_by_test_id("notified")).to_contain_text("Closed by hand")

    page = look.open("/timeline")
    expect(page.locator("[data-lane]")).to_have_text(["backup", "report"], use_inner_text=True)
    expect(page.locator("[data-lane=backup] [data-band=down]")).to_have_count(1)
    page.locator("[data-lane=report] [data-mark=succeeded]").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("report")


def test_a_failing_job_of_another_team_is_two_clicks_from_an_empty_namespace(
    visit, start_node, receiver
):
    node = start_node()
    job = {"schedule": {"every": "1d"}, "target": {"url": receiver.url("/status?code=500")}}
    node.post("/jobs?namespace=ops", {"name": "renew", "retry": {"max_attempts": 1}, **job})
    node.client.put("/api/v1/rules/off?namespace=ops", json={"channels": []}).raise_for_status()
    node.post("/jobs/renew/trigger?namespace=ops", expect=202)
    (incident,) = wait_until(lambda: node.get("/incidents", namespace="ops")["items"], "it fails")
    look = visit(at=node)
    page = look.open("/ns/ops/")
    expect(page.get_by_role("list", name="Current problems")).to_contain_text("Nobody is alerted")
    node.post(f"/incidents/{incident['number']}/close?namespace=ops", expect=200)

    page = look.open("/ns/default/")
    page.get_by_role("main").get_by_role("link", name="All namespaces").click()
    team = page.get_by_role("region", name="ops")
    expect(team).not_to_contain_text("No open incidents")
    team.get_by_role("link", name="1 down").click()
    page.get_by_role("link", name="renew").click()
    expect(page.get_by_test_id("notified")).to_contain_text("Nobody was notified")


def test_a_failure_below_the_threshold_shows_in_the_list(visit, start_node):
    node = start_node()
    node.post("/monitors", {"name": "sync", "schedule": {"every": "1d"}, "failures": 2})
    for status in ("succeeded", "failed"):
        node.post("/monitors/sync/reports", {"status": status}, expect=202)
    page = visit(at=node).open("/monitors")
    expect(page.get_by_text("The last run failed, too few for an alert")).to_be_visible()


def test_the_overview_is_not_green_while_one_of_its_requests_fails(visit, start_node):
    node = start_node()
    node.post("/monitors", {"name": "backup", "schedule": {"every": "1d"}})
    node.post("/monitors/backup/reports", {"status": "succeeded"}, expect=202)
    look = visit(at=node)
    verdict = look.page.get_by_test_id("verdict")
    for path in ("incidents", "undone", "stats", "cluster", "jobs", "monitors:count"):
        failing = re.compile(rf"/api/v1/{path}(\?|$)")
        look.page.route(failing, lambda route: route.fulfill(status=500, json={"detail": "broken"}))
        look.open("/")
        expect(verdict, path).to_have_text("The state is unknown")
        look.page.unroute(failing)
    look.open("/")
    expect(verdict).to_have_text("All systems operational")


def test_a_failing_channel_and_an_unknown_result_show_across_teams(visit, start_node, receiver):
    node = start_node()
    settings = {"url": receiver.url("/status?code=404")}
    node.post("/channels?namespace=pay", {"name": "ops", "kind": "webhook", "settings": settings})

    def report(namespace, status):
        path = f"/monitors/backup/reports?namespace={namespace}"
        node.post(path, {"status": status}, expect=202)

    for namespace, status in (("default", "succeeded"), ("pay", "failed"), ("data", "ended")):
        node.post(f"/monitors?namespace={namespace}", {"name": "backup"})
        report(namespace, status)
    wait_until(lambda: node.get("/alerting", namespace="pay")["failing_channels"], "it fails")
    report("pay", "succeeded")

    look = visit(at=node)
    page = look.open("/ns/pay/")
    expect(page.get_by_test_id("verdict")).to_have_text("1 channel is failing")
    page = look.open("/ns/default/")
    expect(page.get_by_role("main")).to_contain_text("2 other namespaces need attention")
    assert look.violations() == []
    page.get_by_role("main").get_by_role("link", name="All namespaces").click()
    for namespace, text in (("pay", "1 channel is failing"), ("data", "1 unknown")):
        expect(page.get_by_role("region", name=namespace)).to_contain_text(text)
        expect(page.get_by_role("region", name=namespace)).not_to_contain_text("No open incidents")
