"""A job's or monitor's page says what happened, why, who was told, and what to do."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF, resize, wait_for_transitions
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import now_ms, rfc3339, wait_until

LAPTOP = {"width": 1366, "height": 768}
NEVER = {"cron": "0 0 29 2 *"}
LONG_OUTPUT = "\n".join(f"step {number}" for number in range(40))


@pytest.fixture
def service():
    def respond(request):
        fails = request.path == "/transform"
        return Answer(500, f"database is locked\n{LONG_OUTPUT}") if fails else Answer(200, "ok")

    with answering(respond) as started:
        yield started


def add_channel(node, service):
    settings = {"url": f"{service.url}/alerts"}
    node.post("/channels", {"name": "ops-chat", "kind": "webhook", "settings": settings})


def assert_one_problem_above_the_runs(look, main_action):
    page = look.page
    expect(page.get_by_test_id("recipients")).to_have_text("Alerts go to ops-chat")
    expect(page.get_by_test_id("notified")).to_contain_text("Notified ops-chat")
    expect(page.locator("main button[data-variant=filled]")).to_have_text([main_action])
    runs = page.get_by_role("region", name="Recent runs").get_by_role("listitem")
    expect(runs.first).to_contain_text("Failed")
    expect(runs.first).to_be_in_viewport(ratio=1)
    page.emulate_media(color_scheme="dark")
    resize(look, 390)
    wait_for_transitions(page)
    expect(page.get_by_role("region", name="Current problem")).to_be_in_viewport(ratio=1)
    assert (look.violations(), page.evaluate(CUT_OFF)) == ([], [])


def test_a_failed_job_shows_its_response_one_repair_and_the_jobs_that_wait(visit, node, service):
    def job(name, **fields):
        target = {"url": f"{service.url}/{name}"}
        return {"name": name, "target": target, "retry": {"max_attempts": 1}, **fields}

    add_channel(node, service)
    first = job("extract", schedule={"at": rfc3339(now_ms())})
    node.create([first, job("transform", after=["extract"]), job("load", after=["transform"])])
    wait_until(lambda: node.get("/incidents")["items"], "it has failed")
    look = visit(viewport=LAPTOP)
    page = look.open("/jobs/transform")
    problem = page.get_by_role("region", name="Current problem")
    expect(problem).to_contain_text(re.compile("HTTP 500.*database is locked", re.DOTALL))
    boxes = page.get_by_role("list", name="Graph").get_by_role("link")
    expect(boxes).to_contain_text(
        ["extractCompleted", "transformDown", "loadWaiting for transform"]
    )
    lefts = [box.bounding_box()["x"] for box in boxes.all()]
    assert lefts == sorted(set(lefts))
    expect(page.get_by_role("button", name="Repair")).to_have_count(1)
    expect(page.get_by_role("region", name="Duration with retries")).to_have_count(0)
    assert_one_problem_above_the_runs(look, "Repair…")

    boxes.last.click()
    expect(page.get_by_test_id("condition")).to_have_text("Waiting for transform")
    expect(page.locator("h1")).to_have_text("loadWaiting for transform")


@pytest.mark.exhaustive
def test_a_failed_monitor_shows_its_output_and_the_jobs_that_wait(visit, node, service):
    node.post("/monitors", {"name": "dump", "schedule": NEVER})
    node.create([{"name": "upload", "after": [{"monitor": "dump"}], "target": {"log": "x"}}])
    look = visit(viewport=LAPTOP)
    page = look.open("/monitors/dump")
    expect(page.get_by_test_id("recipients")).to_contain_text("Nobody is alerted")
    expect(page.get_by_role("list", name="Graph")).to_contain_text("upload")
    add_channel(node, service)
    report = {"status": "failed", "exit_status": 1, "message": f"{LONG_OUTPUT}\ndisk is full"}
    node.post("/monitors/dump/reports", report, expect=202)
    wait_until(lambda: service.asked, "the channel is notified")
    look.navigate("/monitors/dump")
    expect(page.get_by_role("region", name="Response or output")).to_contain_text("disk is full")
    assert_one_problem_above_the_runs(look, "Acknowledge")
    page.get_by_role("button", name="Acknowledge").click()
    expect(page.get_by_test_id("notified")).to_contain_text("Acknowledged by")


@pytest.mark.exhaustive
def test_a_job_without_runs_has_no_charts_and_only_a_chain_loads_the_layout(visit, node):
    def job(name, **fields):
        return {"name": name, "target": {"log": "x"}, **fields}

    node.create([job("plain", schedule=NEVER), job("root", schedule=NEVER)])
    node.create([job(f"child-{number}", after=["root"]) for number in range(52)])
    look, requests = visit(), []
    look.page.on("request", lambda request: requests.append(request.url))
    page = look.open("/jobs/plain")
    expect(page.get_by_text("No runs yet.")).to_be_visible()
    look.settle()
    expect(page.get_by_role("main").get_by_role("heading", level=2)).to_have_text(["Recent runs"])
    assert not any("ChainGraph" in url for url in requests)

    chain = look.navigate("/jobs/root").get_by_role("region", name="Chain")
    expect(chain.get_by_role("listitem")).to_have_count(50)
    expect(chain).to_contain_text("3 others not shown")
    expect(page.get_by_test_id("children").get_by_role("link")).to_have_count(52)
    assert any("ChainGraph" in url for url in requests)
