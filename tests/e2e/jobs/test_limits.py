"""The limits page."""

import re

import pytest
from playwright.sync_api import expect


@pytest.mark.exhaustive
def test_a_limit_is_created_and_deleted(visit, node):
    page = visit().open("/limits")
    page.get_by_role("button", name="New limit").click()
    dialog = page.get_by_role("dialog")
    for label, value in {"Namespace": "team-a", "Maximum jobs": "5000"}.items():
        dialog.get_by_role("textbox", name=label).fill(value)
    dialog.get_by_role("button", name="Create limit").click()
    expect(page.get_by_role("table")).to_contain_text("0 of 5,000")

    page.get_by_role("button", name="Edit").click()
    dialog.get_by_role("button", name="Delete").click()
    page.get_by_role("dialog", name=re.compile("^Delete")).get_by_role(
        "button", name="Delete"
    ).click()
    expect(page.get_by_text("No limits yet.")).to_be_visible()
    expect(dialog).to_have_count(0)
    assert node.get("/limits")["items"] == []
