"""The pages about rules and channels say where alerts really go."""

from playwright.sync_api import expect

HOOK = {"kind": "webhook", "settings": {"url": "https://hooks.example.com/a"}}


def test_a_new_rule_precedes_one_for_everything_and_broken_rules_say_so(visit, start_node):
    node = start_node()
    for path, body in {
        "channels/ops": HOOK,
        "channels/gone": HOOK,
        "rules/db": {"when": {"tags": ["db"]}, "channels": ["gone"]},
        "rules/all": {"remind": "1h", "position": 1},
        "rules/late": {"when": {"tags": ["web"]}, "position": 2},
        "monitors/dump": {"schedule": {"every": "1d"}, "channels": ["gone"]},
    }.items():
        node.client.put(f"/api/v1/{path}", json=body).raise_for_status()
    browser = visit(at=node)
    page = browser.open("/rules/new")
    page.get_by_label("Name", exact=True).fill("pay")
    page.get_by_role("combobox", name="Tags").fill("pay")
    page.get_by_text("Nobody", exact=True).click()
    page.get_by_role("button", name="Create rule").click()
    rules = page.locator("[data-rule]")
    expect(rules).to_contain_text(["db", "pay", "all", "late"])
    expect(rules.filter(has_text="It never applies")).to_contain_text(["late"])

    page = browser.open("/channels/gone")
    page.get_by_role("button", name="Delete").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("named by rule db (channels), monitor dump (channels).")
    expect(dialog).to_contain_text("will go to the default channels")
    dialog.get_by_role("button", name="Delete").click()
    expect(page.get_by_text("gone deleted")).to_be_visible()
    expect(browser.open("/monitors/dump").get_by_text("No such channel: gone")).to_be_visible()
    page = browser.open("/rules")
    rules = page.locator("[data-rule]")
    expect(rules.first).to_contain_text("The channel 'gone' no longer exists.")
    expect(rules.first).to_contain_text("Notifies ops immediately.")
    expect(rules.first).to_contain_text("Its alerts go to ops, because gone is deleted.")
    page.get_by_role("button", name="Move pay up").click()
    expect(rules).to_contain_text(["pay", "db", "all", "late"])
