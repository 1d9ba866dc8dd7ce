"""A problem of a component in the web UI, and draining a runner."""

import pytest
from playwright.sync_api import expect

from tests.support.processes.process import wait_until


@pytest.mark.exhaustive
def test_an_incident_leads_to_its_runner_which_can_be_drained(visit, node):
    key = node.post("/runners", {"name": "web-1"})["key"]
    poll = {"hostname": "web-1.example.com", "capacity": 1, "wait": 0}
    poll["config_error"] = "/etc/tocsin/runner.toml: commands.<b>backup</b>.scrip: unknown key"
    headers = {"Authorization": f"Bearer {key}"}
    node.client.post("/api/v1/runner/poll", json=poll, headers=headers).raise_for_status()
    (problem,) = wait_until(lambda: node.get("/alerting")["problems"], "the check has run")
    (incident,) = node.get("/incidents", subject=problem["id"])["items"]

    browser = visit()
    page = browser.open(f"/incidents/{incident['number']}")
    expect(page.get_by_text("commands.<b>backup</b>.scrip")).to_be_visible()
    expect(page.get_by_text("tocsin runner --check")).to_be_visible()
    page.get_by_role("link", name="Configuration of runner web-1 rejected").click()
    page.get_by_role("button", name="Drain: web-1").click()
    page.get_by_role("dialog").get_by_role("button", name="Drain").click()
    expect(page.get_by_role("row", name="web-1")).to_contain_text("Drained")
    expect(page.get_by_role("dialog")).to_be_hidden()
    page.get_by_role("button", name="Resume: web-1").click()
    expect(page.get_by_role("button", name="Drain: web-1")).to_be_visible()
    node.client.delete("/api/v1/runners/web-1").raise_for_status()


def test_the_overview_says_why_the_node_is_not_ready(visit, node):
    node.post("/monitors", {"name": "backup"})
    checks = [{"name": "store", "ok": False, "detail": "the database does not respond"}]
    page = visit().open("/monitors")
    page.route(
        "**/readyz",
        lambda route: route.fulfill(status=503, json={"ready": False, "checks": checks}),
    )
    page.get_by_role("link", name="Overview").click()
    expect(page.get_by_text("The database does not respond")).to_be_visible()
