"""Every page of a held installation says so, and an admin releases it after a preview."""

import re

from playwright.sync_api import expect

from tests.support.processes.process import clean_environment, run_tocsin, wait_until


def test_the_printed_link_leads_to_the_release(visit, node):
    job = {"schedule": {"every": "1s"}, "target": {"log": "pay"}, "delivery": "at_most_once"}
    node.create([{"name": "payroll", **job}])
    node.post("/jobs/payroll/hook")
    wait_until(lambda: node.get("/jobs/payroll")["last_execution"], "it has run")
    node.kill()
    held = run_tocsin(
        "database", "hold", "--database", node.database_url(), env=clean_environment()
    )
    (path,) = re.findall(r"/sign-in#key=\S+", held.stdout)
    node.start()

    page = visit(key=None).open(path)
    banner = page.get_by_role("alert").filter(has_text="It is held")
    expect(banner).to_be_visible()
    expect(page.get_by_text("On hold after a restore")).to_be_visible()
    page.get_by_role("link", name="Monitors").first.click()
    banner.get_by_role("button", name="Review and release").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text(re.compile(r"listed as Check\s*payroll \(\d+\)"))
    expect(dialog).to_contain_text("Trigger URLs: payroll")
    expect(dialog).to_contain_text("skips and marks since the backup are lost")
    expect(dialog).to_contain_text(re.compile(r"next 24 hours.*cancelled\s*payroll"))
    expect(dialog).to_contain_text("These runs of protected and one-off jobs are due")
    dialog.get_by_role("button", name="Release", exact=True).click()
    expect(banner).to_have_count(0)
    assert node.get("/undone")["total"] > 0
