"""Dependencies in the web UI."""

import re

from playwright.sync_api import expect

from tests.e2e.layout import assert_all_usable, light_or_all
from tests.support.process import now_ms, rfc3339, wait_until


@light_or_all
def test_from_the_editor_to_a_waiting_run_and_its_release(
    visit, node, receiver, subtests, variants
):
    earlier = receiver.count()  # The module shares its receiver.
    target = {"url": receiver.url()}
    node.post("/monitors", {"name": "vendor-feed"})
    node.create([{"name": "load", "target": target}])
    node.create([{"name": "report", "schedule": {"cron": "0 8 29 2 *"}, "target": target}])
    node.create([{"name": "mail", "after": ["report"], "target": target}])
    look = visit()
    page = look.open("/jobs/report/edit")
    page.locator("summary", has_text="Dependencies").click()
    parents = page.get_by_label("Run after").and_(page.locator("input"))
    for typed, option in (("lo", "load"), ("vend", "monitor:vendor-feed")):
        parents.evaluate("input => input.scrollIntoView({block: 'center'})")
        parents.click()
        parents.fill(typed)
        page.get_by_role("option", name=option, exact=True).click()
    page.get_by_label("Maximum wait").fill("4h")
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_role("region", name="Parents")).to_contain_text("vendor-feed")
    expect(page.get_by_role("region", name="Children")).to_contain_text("mail")

    once = {"schedule": {"at": rfc3339(now_ms())}}
    node.client.patch("/api/v1/jobs/report", json=once).raise_for_status()
    node.post("/jobs/load/trigger", expect=202)
    waiting = page.get_by_role("region", name="Waiting run")
    expect(waiting).to_contain_text(re.compile("load.*succeeded.*vendor-feed.*no success yet"))
    (run,) = node.get("/executions", job="report")["items"]
    paths = ["/jobs/report", "/jobs/report/edit", f"/executions/{run['id']}"]
    assert_all_usable(look, paths, subtests, variants)
    expect(page.get_by_role("button", name="Cancel", exact=True)).to_be_visible()
    node.client.post("/api/v1/monitors/vendor-feed/reports", json={"status": "succeeded"})
    expect(page.get_by_role("region", name="Parents")).not_to_contain_text("no success")
    wait_until(lambda: receiver.count() == earlier + 3, "the report and the mail have run")
