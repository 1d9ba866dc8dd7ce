"""The credentials page."""

import re

from playwright.sync_api import expect


def test_a_credential_is_created_edited_and_deleted(visit, node, receiver):
    taken = "/api/v1/secrets/BILLING_CLIENT_SECRET"
    node.client.put(taken, json={"value": "made-up"}).raise_for_status()
    browser = visit()
    page = browser.open("/secrets")
    page.get_by_role("link", name="Credentials").click()
    page.get_by_role("button", name="New credential").click()
    dialog = page.get_by_role("dialog")

    def submit(values):
        for label, value in values.items():
            dialog.get_by_role("textbox", name=label).fill(value)
        dialog.get_by_role("button", name=re.compile("Create credential|Save changes")).click()

    dialog.get_by_text("More options").click()
    submit(
        {
            "Name": "billing",
            "Origins": "https://a.example.com\n https://b.example.com\n",
            "Token URL": receiver.url(),
            "Client ID": "007",
            "Client secret": "plain",
            "Other parameters": "resource=a=b",
        }
    )
    expect(dialog).to_contain_text("Every viewer could read this value")
    dialog.get_by_role("button", name="Store as a secret").click()
    reference = "{{ secret.BILLING_CLIENT_SECRET_2 }}"
    expect(dialog.get_by_role("textbox", name="Client secret")).to_have_value(reference)
    submit({})
    expect(dialog).to_have_count(0)
    expect(page.get_by_role("table")).to_contain_text("https://a.example.com https://b.example.com")
    assert browser.violations() == []

    page.get_by_role("button", name="Edit").click()
    submit({"Scopes": "read\nwrite"})
    expect(dialog).to_have_count(0)
    saved = node.get("/credentials/billing")
    assert (saved["client_id"], saved["parameters"]) == ("007", {"resource": "a=b"})
    assert [one["version"] for one in node.get("/secrets")["items"]] == [1, 1]
    assert saved["scopes"] == ["read", "write"]

    page.get_by_role("button", name="Delete").click()
    dialog.get_by_role("button", name="Delete").click()
    expect(page.get_by_text("No credentials yet.")).to_be_visible()
