"""Dependencies in the web UI."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import assert_all_usable, light_or_all
from tests.support.processes.process import now_ms, rfc3339, wait_until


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
    page.locator("summary", has_text="More options").click()
    page.locator("summary", has_text="Dependencies").click()
    parents = page.get_by_label("Also wait for").and_(page.locator("input"))
    for typed, option in (("lo", "load"), ("vend", "monitor:vendor-feed")):
        parents.evaluate("input => input.scrollIntoView({block: 'center'})")
        parents.click()
        parents.fill(typed)
        page.get_by_role("option", name=option, exact=True).click()
    page.get_by_label("Maximum wait").fill("4h")
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_test_id("parents")).to_contain_text("vendor-feed")
    expect(page.get_by_test_id("children")).to_contain_text("mail")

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


@pytest.mark.exhaustive
def test_a_job_after_another_has_its_schedule(visit, node):
    nightly = {"cron": "0 22 * * *", "timezone": "Asia/Tokyo"}
    node.create([{"name": "extract", "schedule": nightly, "target": {"log": "x"}}])
    page = visit().open("/jobs/extract")
    page.get_by_role("button", name="More").click()
    page.get_by_role("menuitem", name="Run a job after this").click()
    expect(page.get_by_role("radio", name="After another job")).to_be_checked()
    expect(page.get_by_role("region", name="Next runs")).to_contain_text("22:00 every day")
    page.get_by_label("Name", exact=True).fill("load")
    page.get_by_role("textbox", name="URL").fill("https://example.com/load")
    page.get_by_role("button", name="Create job").click()
    expect(page.locator("h1")).to_contain_text("load")
    assert node.get("/jobs/load")["next_fire_at"] == node.get("/jobs/extract")["next_fire_at"]

    def change_to(kind):
        page.get_by_role("link", name="Edit").click()
        page.get_by_label("Schedule type").get_by_text(kind).click()
        page.get_by_role("button", name="Save changes").click()
        expect(page.get_by_role("link", name="Edit")).to_be_visible()
        job = node.get("/jobs/load")
        return job["schedule"].get("cron"), "inherited_schedule" in job, job.get("after")

    assert change_to("Recurring") == (nightly["cron"], False, ["extract"])
    assert change_to("After another job") == (None, True, ["extract"])
    assert change_to("None") == (None, False, None)
