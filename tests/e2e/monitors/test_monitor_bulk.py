"""Actions on several monitors at once, and duplicates of a monitor."""

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import resize
from tests.e2e.routes import expect_page_of

BACKUP = {"schedule": {"cron": "0 2 * * *", "timezone": "Europe/Berlin"}, "grace": "5m"}


def by_name(node, field, **params):
    return {one["name"]: one[field] for one in node.get("/monitors", **params)["items"]}


@pytest.fixture(autouse=True)
def monitors(node):
    node.post("/monitors", {"name": "a", "title": "Backup", "tags": ["db"], **BACKUP})
    for name in ("b", "c"):
        node.post("/monitors", {"name": name})


@pytest.mark.exhaustive
def test_selected_monitors_are_paused_changed_copied_and_deleted(visit, node):
    look = visit()
    page = look.open("/monitors")
    bar, dialog = page.get_by_role("region", name="Bulk actions"), page.get_by_role("dialog")

    def act(label):
        for name in ("a", "b"):
            page.get_by_label(f"Select {name}", exact=True).check()
        bar.get_by_role("button", name=label, exact=True).click()

    def apply_plan(summary):
        dialog.get_by_role("button", name="Preview changes").click()
        dialog.get_by_role("button", name="Apply 2 changes").click()
        expect(dialog).to_contain_text(summary)
        dialog.get_by_role("button", name="Close").click()

    resize(look, 390)
    act("Pause")
    resize(look, 1280)
    dialog.get_by_label("Until").fill("2099-01-01T08:00")
    dialog.get_by_role("button", name="Pause").click()
    expect(page.get_by_text("2 monitors paused")).to_be_visible()
    ends = by_name(node, "paused_until")
    assert ends["a"] == ends["b"] != ends["c"]

    urls = by_name(node, "ping_url")
    act("Change…")
    dialog.get_by_label("Setting").select_option("Maximum duration")
    dialog.get_by_label("New value").fill("2h")
    apply_plan("2 updated")
    assert look.violations() == []
    assert by_name(node, "longest_run") == {"a": "2h", "b": "2h", "c": None}
    assert by_name(node, "grace")["a"] == "5m"
    assert (by_name(node, "ping_url"), by_name(node, "paused_until")) == (urls, ends)

    act("Copy to…")
    dialog.get_by_role("combobox", name="Namespace").fill("staging")
    apply_plan("2 created")
    assert by_name(node, "tags", namespace="staging") == {"a": ["db"], "b": []}
    assert not set(by_name(node, "ping_url", namespace="staging").values()) & set(urls.values())

    act("Delete")
    dialog.get_by_role("button", name="Delete").click()
    expect(bar).to_have_count(0)
    assert list(by_name(node, "id")) == ["c"]


@pytest.mark.exhaustive
def test_a_duplicate_has_the_same_settings_and_its_own_pings(visit, node):
    page = visit().open("/monitors/a")
    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Duplicate").click()
    page.get_by_role("textbox", name="Name").fill("d")
    page.get_by_role("button", name="Create monitor").click()
    expect_page_of(page, node, "/monitors/d")
    original, duplicate = node.get("/monitors/a"), node.get("/monitors/d")
    different = {name for name in original if original[name] != duplicate[name]}
    times = {"created_at", "updated_at", "since"}
    assert different - times == {"id", "name", "slug", "title", "ping_url"}
    assert (duplicate["slug"], duplicate["title"]) == ("d", "Backup (copy)")
