"""The server's options in a refusal fit on a phone, and can be copied."""

import re

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.exhaustive


def expect_advice(page, place, line):
    options = place.get_by_role("region", name="Options for the server")
    expect(options).to_have_text(line)
    expect(place.get_by_text("can then").first).to_be_visible()
    expect(place.get_by_role("button", name="Copy: Options for the server")).to_be_enabled()
    assert options.evaluate("box => box.scrollWidth <= box.clientWidth")
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")


def test_the_editor_and_a_channel_show_the_options_below_their_risks(visit, start_node, receiver):
    node = start_node(env={"TOCSIN_EGRESS_ALLOW": ""})
    node.post("/channels", {"name": "ops", "kind": "webhook", "settings": {"url": receiver.url()}})
    browser = visit(at=node)
    page = browser.open("/")
    page.set_viewport_size({"width": 375, "height": 800})
    page.get_by_role("link", name="Run a job").click()
    page.get_by_role("textbox", name=re.compile("^URL")).fill(receiver.url())
    page.get_by_role("button", name="Create job").click()
    expect(
        page.get_by_text("May not be called: it is on the server's own machine.")
    ).to_be_visible()
    address = f"--egress-allow 127.0.0.1:{receiver.port}"
    expect_advice(page, page, address)

    page.get_by_text("Command", exact=True).click()
    expect_advice(page, page.get_by_test_id("no-runner"), "--run-commands")

    page = visit(at=node).open("/channels/ops")
    page.set_viewport_size({"width": 375, "height": 800})
    page.get_by_role("button", name="Send test to ops").click()
    expect(page.locator(".toasts").get_by_role("alert")).to_contain_text("page says how to allow")
    expect_advice(page, page.locator(".note.bad"), address)
