"""The UI warns of an incident that no channel can deliver."""

import pytest
from playwright.sync_api import expect

from tests.support.processes.process import wait_until


@pytest.mark.exhaustive
def test_the_overview_and_the_incident_warn_until_the_channel_works(visit, node, receiver):
    def save_channel(path):
        channel = {"kind": "webhook", "settings": {"url": receiver.url(path)}}
        node.client.put("/api/v1/channels/ops", json=channel).raise_for_status()

    save_channel("/status?code=410")
    monitor = node.post("/monitors", {"name": "backup"})
    node.client.post(f"{monitor['ping_url']}/fail", content="copying\ndisk full").raise_for_status()
    wait_until(lambda: node.get("/alerting")["undeliverable_count"], "the alert has failed")

    page = visit().open("/")
    expect(page.locator("[data-attention=channel]")).to_contain_text("the webhook returned 410")
    expect(page.locator("[data-incident='1']")).to_contain_text("No working channel")
    warning = page.get_by_test_id("delivery-warning")
    expect(warning).to_have_count(0)  # It would repeat these rows.
    page.locator("[data-incident='1']").get_by_role("link", name="backup").click()
    expect(warning).to_contain_text("This incident has no working channel")
    expect(warning).to_contain_text("ops: the webhook returned 410")
    expect(page.get_by_role("region", name="Cause")).to_contain_text("copying")

    save_channel("/ok")
    expect(warning).to_have_count(0)
