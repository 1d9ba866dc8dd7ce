"""A job's `on_failure` in the editor, and on the pages of the job and of both runs."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.routes import expect_page_of
from tests.support.processes.process import wait_until

HANDLER = {"schedule": {"on_demand": True}, "target": {"log": "x"}}


@pytest.fixture(scope="module")
def node(shared_node):
    """Each test creates its own jobs."""
    return shared_node


def handler_input(page):
    return page.get_by_label("On failure").and_(page.locator("input"))


def save(page, node, name):
    page.get_by_role("button", name="Save changes").click()
    expect_page_of(page, node, f"/jobs/{name}")


def test_a_handler_is_picked_linked_and_removed(visit, node):
    node.create([HANDLER | {"name": "cleanup"}, HANDLER | {"name": "clean-import"}])
    look = visit()
    page = look.open("/jobs/clean-import/edit")
    page.locator("summary", has_text="More options").click()
    page.locator("summary", has_text="Dependencies").click()
    handler_input(page).evaluate("input => input.scrollIntoView({block: 'center'})")
    handler_input(page).fill("clean")
    expect(page.get_by_role("option", name="clean")).to_have_text(["cleanup"])
    page.get_by_role("option", name="cleanup").click()
    save(page, node, "clean-import")
    page.get_by_role("tab", name="Definition").click()
    page.get_by_role("region", name="Summary").get_by_role("link", name="cleanup").click()
    expect(page.locator("h1")).to_contain_text("cleanup")

    look.navigate("/jobs/clean-import/edit")
    handler_input(page).fill("nothing")
    page.get_by_role("button", name="Save changes").click()
    expect(handler_input(page)).to_have_accessible_description(re.compile("no job 'nothing'"))
    handler_input(page).fill("")
    handler_input(page).blur()
    save(page, node, "clean-import")
    assert "on_failure" not in node.get("/jobs/clean-import")


def test_a_key_that_cannot_see_the_handler_keeps_it(visit, node):
    hidden = node.post("/jobs", HANDLER | {"name": "hidden"})
    once = {"schedule": {"at": "2199-01-01T00:00:00Z"}, "on_failure": "hidden", "tags": ["ours"]}
    node.post("/jobs", HANDLER | once | {"name": "call"})
    key = node.post("/keys", {"name": "ours", "role": "editor", "tags": ["ours"]})["key"]
    page = visit(key=key).open("/jobs/call/edit")
    expect(handler_input(page)).to_have_value(hidden["id"])
    page.get_by_label("Description", exact=True).fill("after")
    save(page, node, "call")
    job = node.get("/jobs/call")
    assert (job["description"], job["on_failure"]) == ("after", "hidden")
    page.get_by_role("tab", name="Definition").click()
    expect(page.get_by_role("region", name="Summary")).to_contain_text("A job that you cannot see")


def test_a_failed_run_and_its_handlers_run_link_to_each_other(visit, node, receiver):
    failing = {"target": {"url": receiver.url("/status?code=400")}, "on_failure": "report"}
    node.post("/jobs", HANDLER | {"name": "report"})
    node.post("/jobs", HANDLER | failing | {"name": "export"})

    def fail():
        path = f"/executions/{node.post('/jobs/export/trigger', expect=202)['id']}"
        wait_until(lambda: node.get(path).get("handler"), "the run has failed")
        return path

    look, path = visit(), fail()
    page = look.open(path)
    details = page.get_by_role("region", name="Details")
    details.get_by_role("link", name="The handler's run").click()
    expect(page.locator("h1")).to_contain_text("report")
    expect(page.get_by_role("region", name="Statistics")).to_contain_text("On failure")
    details.get_by_role("link", name="The failed run").click()
    expect(page).to_have_url(re.compile(f"{path}$"))
    expect(page.locator("h1")).to_contain_text("export")
    expect(page.get_by_text("The handler did not start")).to_have_count(0)

    node.post("/jobs/report/pause", expect=200)
    look.navigate(fail())
    expect(page.get_by_text("The handler did not start: it was paused.")).to_be_visible()
