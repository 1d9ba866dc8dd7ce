"""What a newcomer sees first: the overview's next steps, the job form and a single problem."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.newcomer import run_to_its_end
from tests.support.processes.process import KEY, wait_until

pytestmark = pytest.mark.slow


def test_the_first_overview_has_one_card_of_next_steps(visit, start_node):
    look = visit(at=(node := start_node(options=["--demo"])), key=None)
    page = look.open(f"/sign-in#key={KEY}")
    steps = page.get_by_role("region", name="Next steps").get_by_role("listitem")
    expect(steps).to_contain_text(["Make a chain fail", "Add a channel", "Create your account"])
    expect(page.locator("main .note")).to_have_count(0)
    assert look.violations() == []

    page.get_by_role("button", name="No, thanks").click()
    settings = {"url": "http://127.0.0.1:1"}
    node.post("/channels", {"name": "ops", "kind": "webhook", "settings": settings})
    expect(steps).to_have_count(1)


def test_more_options_opens_for_an_error_or_a_value_that_is_set(visit, node, receiver):
    look = visit()
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="URL").fill(receiver.url())
    expect(page.locator("form > details > summary")).to_have_text([re.compile("^More options")])
    folds = [page.locator("summary", has_text=title) for title in ("More options", "Retention")]
    for fold in folds:
        fold.click()
    page.get_by_label("Keep runs for").fill("long")
    for fold in reversed(folds):
        fold.click()
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_label("Keep runs for")).to_be_focused()

    for name, settings, expanded in [
        ("plain", {}, []),
        ("tagged", {"tags": ["db"]}, ["More options"]),
        ("patient", {"retry": {"max_attempts": 9}}, ["More options", "Retries"]),
    ]:
        job = {"name": name, "schedule": {"cron": "@daily"}, "target": {"url": receiver.url()}}
        node.post("/jobs", job | settings)
        page = visit().open(f"/jobs/{name}/edit")
        expect(page.get_by_role("heading", level=1)).to_have_text(f"Edit {name}")
        summaries = page.locator("details[open] > summary")
        expect(summaries).to_have_text([re.compile(f"^{title}") for title in expanded])


def test_a_first_failure_has_one_title_one_blue_button_and_no_charts(visit, node, receiver):
    job = {"name": "bill", "schedule": {"every": "1d"}, "retry": {"max_attempts": 1}}
    node.post("/jobs", job | {"target": {"url": receiver.url("/status?code=500")}})
    run_to_its_end(node, "bill")
    wait_until(lambda: node.get("/incidents")["items"], "the incident opens")
    look = visit()
    page = look.open("/")
    expect(page.get_by_test_id("verdict")).to_contain_text("bill")
    expect(page.get_by_text(page.get_by_test_id("verdict").inner_text())).to_have_count(1)
    for path in ("/", "/incidents", "/incidents/1", "/jobs/bill"):
        page = look.navigate(path)
        expect(page.locator("main button[data-variant=filled]")).to_have_text(["Repair…"])

    wait_until(lambda: node.get("/reliability")["current"], "the run is counted")
    page = look.navigate("/reliability")
    expect(page.get_by_role("region", name="Summary")).to_contain_text("Success rate")
    expect(page.get_by_role("img", name="Incidents per day")).to_have_count(0)
