"""What the pages say and offer while attempts fail."""

import pytest
from playwright.sync_api import expect

from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until


def test_the_headline_names_what_is_being_retried(visit, node, receiver):
    target = {"url": receiver.url("/status?code=503")}
    job = {"schedule": {"every": "1d"}, "target": target, "retry": {"initial": "1h", "max": "1h"}}
    node.post("/jobs", {"name": "sync", **job})
    node.post("/jobs/sync/trigger", expect=202)
    page = visit().open("/")
    expect(page.get_by_test_id("verdict")).to_have_text("Nothing is down")
    expect(page.get_by_role("region", name="State")).to_contain_text("Retrying sync. 1 active job.")
    assert node.get("/attention:summary")["headline"]["level"] == "ok"


@pytest.mark.parametrize("place", ["overview", "job", "run", "dialog"])
def test_a_waiting_retry_can_start_now(visit, node, place):
    statuses = iter([503, 200])
    stated = {"overlap": "queue", "retry": {"initial": "1h", "max": "1h"}}
    with answering(lambda _: Answer(next(statuses), "")) as service:
        node.post("/jobs", {"name": "sync", "target": {"url": service.url}, **stated})
        path = f"/executions/{node.post('/jobs/sync/trigger', expect=202)['id']}"
        wait_until(lambda: "next_attempt" in node.get(path), "the first attempt has failed")
        page = visit().open({"overview": "/", "run": path}.get(place, "/jobs/sync"))
        within = page
        if place == "dialog":
            page.get_by_role("button", name="Run…").click()
            within = page.get_by_role("dialog")
        expect(within.get_by_role("button", name="Retry now")).to_be_visible()
        within.get_by_role("button", name="Retry now").click()
        wait_until(lambda: node.get(path)["state"] == "succeeded", "the retry has succeeded")
    expect(page.get_by_role("button", name="Retry now")).to_have_count(0)
    assert len(node.get("/jobs/sync/executions")["items"]) == 1
