"""The page of a deferred execution shows its output as it arrives, and its cancellation."""

import httpx
import pytest
from playwright.sync_api import expect

from tests.e2e.routes import expect_page_of
from tests.support.delivery.listener import listening
from tests.support.processes.process import wait_until


@pytest.mark.exhaustive
def test_live_output_and_cancellation(visit, node):
    with listening() as target:
        job = {"url": target.url("/accept"), "deferred": {"heartbeat_timeout": "10m"}}
        node.post("/jobs", {"name": "export", "schedule": {"every": "1d"}, "target": job})
        execution = node.post("/jobs/export/trigger", expect=202)["id"]
        url = wait_until(lambda: target.seen, "the call")[0].headers["tocsin-report-url"]

        def send(text, offset):
            sent = httpx.post(f"{url}/output?offset={offset}", content=text, trust_env=False)
            return sent.raise_for_status().json()

        look = visit()
        page = look.open(f"/executions/{execution}")
        output = page.get_by_role("region", name="Output")
        expect(page.get_by_text("Attempt 1 is running")).to_be_visible()
    expect(output).to_contain_text("No output yet")
    sent = send("\x1b[32m<b>orders</b>\x1b[0m\n", 0)
    expect(output).to_contain_text("<b>orders</b>")
    send("".join(f"row {number}\n" for number in range(200)), sent["offset"] + 1_500)
    expect(output).to_contain_text("1,500 bytes omitted")
    page.wait_for_function("() => document.querySelector('[aria-label=Output] pre').scrollTop > 0")
    assert look.violations() == []

    page.get_by_role("button", name="Cancel", exact=True).click()
    expect(page.get_by_text("Cancelling:")).to_be_visible()
    assert send("stopping\n", 10_000)["cancel"]
    page.get_by_role("button", name="Force cancel").click()
    page.get_by_role("button", name="End run").click()
    expect(page.get_by_text("cancelled without confirmation").first).to_be_visible()
    expect(output).to_contain_text("stopping")
    expect(output).not_to_contain_text("Live")


@pytest.mark.exhaustive
def test_the_editor_turns_deferral_on_and_off(visit, node):
    job = {"name": "edited", "schedule": {"every": "1d"}}
    node.post("/jobs", job | {"target": {"url": "https://example.com/"}})
    look = visit()
    for deferred in ({"deadline": "1h", "heartbeat_timeout": None, "on_silence": "fail"}, None):
        page = look.open("/jobs/edited/edit")
        page.get_by_text("Timeout and response handling").click()
        page.get_by_role("switch", name="Treat 202 as running").click()
        page.get_by_role("button", name="Save changes").click()
        expect_page_of(page, node, "/jobs/edited")
        assert node.get("/jobs/edited")["target"].get("deferred") == deferred
