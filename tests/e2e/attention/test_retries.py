"""The headline while attempts fail."""

from playwright.sync_api import expect


def test_the_headline_names_what_is_being_retried(visit, node, receiver):
    target = {"url": receiver.url("/status?code=503")}
    job = {"schedule": {"every": "1d"}, "target": target, "retry": {"initial": "1h", "max": "1h"}}
    node.post("/jobs", {"name": "sync", **job})
    node.post("/jobs/sync/trigger", expect=202)
    page = visit().open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("Nothing is down")
    expect(page.get_by_role("region", name="State")).to_contain_text("Retrying sync. 1 active job.")
    assert node.get("/attention:summary")["headline"]["level"] == "ok"
