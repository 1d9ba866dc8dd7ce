"""A chain is run from the Run dialog, and passes on its values."""

import json
import re
from datetime import UTC, datetime, timedelta

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import assert_usable_on_a_phone
from tests.e2e.periods.work_dialogs import open_run, submit
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until

CHAIN = "With the jobs that run after it"
ON_DEMAND = {"on_demand": True}
# Far from now, so that no scheduled run interferes.
NIGHTLY = {"cron": f"0 {(datetime.now(UTC).hour + 12) % 24} * * *"}
DAY = f"{datetime.now(UTC) - timedelta(days=3):%Y-%m-%d}"
FILE = "<b>dump</b>.sql"


@pytest.fixture
def service():
    """Gives the output `file`, and fails at the path `/broken`."""

    def respond(request):
        if request.path == "/broken":
            return Answer(404, "no such bucket")
        return Answer(200, json.dumps({"file": FILE}))

    with answering(respond) as started:
        yield started


def create_chain(node, service, schedule, *, dump=None, upload=None):
    first = {"schedule": schedule, "outputs": ["file"], "target": {"url": f"{service.url}/dump"}}
    second = {
        "after": ["dump"],
        "params": {"file": {"inherit": True}},
        "target": {"url": f"{service.url}/upload", "body": {"file": "{{ param.file }}"}},
    }
    node.create(
        [{"name": "dump", **first, **(dump or {})}, {"name": "upload", **second, **(upload or {})}]
    )


def run_chain(look):
    dialog = open_run(look.navigate("/jobs/dump"), CHAIN)
    dialog.get_by_role("button", name="Run the chain").click()
    return dialog


def steps_of(dialog):
    return dialog.get_by_role("list", name="Progress").get_by_role("listitem")


def uploaded(service):
    return [call.body["file"] for call in service.asked if call.path == "/upload"]


def test_a_scheduled_chain_runs_and_its_runs_show_their_values(visit, node, service):
    create_chain(node, service, NIGHTLY)
    look = visit()
    dialog, page = run_chain(look), look.page
    expect(dialog.get_by_role("status")).to_contain_text("has succeeded.")
    expect(steps_of(dialog)).to_have_text(["dump Succeeded View run", "upload Succeeded View run"])
    assert uploaded(service) == [FILE]
    dialog.get_by_role("link", name="View run of upload").click()
    details = page.get_by_role("region", name="Details")
    expect(details).to_contain_text(f"Inheritedfile={FILE}")

    (run,) = node.get("/executions", job="dump")["items"]
    look.navigate(f"/executions/{run['id']}")
    expect(details).to_contain_text(f"Outputsfile={FILE}")
    expect(page.get_by_role("main").get_by_text("Outputs", exact=True)).to_have_count(1)
    assert_usable_on_a_phone(look)


def test_a_chain_on_demand_shows_its_failure_and_the_handler(visit, node, service):
    node.post("/jobs", {"name": "clean", "schedule": ON_DEMAND, "target": {"log": "x"}})
    broken = {"target": {"url": f"{service.url}/broken"}, "on_failure": "clean"}
    create_chain(node, service, ON_DEMAND, dump={"params": {"shop": {}}}, upload=broken)
    later = {"target": {"log": "x"}, "after": ["upload"]}
    node.create([{"name": "mail", **later}, {"name": "audit", "schedule": NIGHTLY, **later}])
    look = visit()
    dialog = open_run(look.open("/jobs/dump"), CHAIN)
    dialog.get_by_label("shop").fill("north")
    dialog.get_by_role("button", name="Run the chain").click()
    expect(dialog.get_by_role("status")).to_contain_text("has left work undone.")
    expect(steps_of(dialog)).to_contain_text(
        [
            "dump Succeeded",
            "upload Failed",
            "clean, the handler of upload Succeeded",
            "mail Skipped",
        ]
    )
    expect(steps_of(dialog).nth(1)).to_contain_text("HTTP 404")
    expect(dialog).to_contain_text("This does not start audit.")
    assert_usable_on_a_phone(look)
    dialog.get_by_role("link", name="View run of dump").click()
    expect(look.page.get_by_role("region", name="Details")).to_contain_text("shop=north")


def test_a_chain_shows_each_job_as_it_ends(visit, node, service):
    waiting = {"target": {"command": "upload", "runner": ["absent"]}}
    create_chain(node, service, ON_DEMAND, upload=waiting)
    dialog = run_chain(visit())
    expect(steps_of(dialog)).to_contain_text(["dump Succeeded", "upload In progress"])
    expect(dialog.get_by_role("status")).to_contain_text("It continues if you close this dialog.")
    (run,) = node.get("/executions", job="upload")["items"]
    node.client.post(f"/api/v1/executions/{run['id']}/cancel").raise_for_status()
    expect(dialog.get_by_role("status")).to_contain_text("has left work undone.")
    submit(dialog.page, "Done")


def test_a_chain_asks_before_it_repeats_work(visit, node, service):
    create_chain(node, service, NIGHTLY, upload={"delivery": "at_most_once"})
    look = visit()
    expect(run_chain(look).get_by_role("status")).to_contain_text("has succeeded.")
    submit(look.page, "Done")
    run_chain(look)
    dialog = look.page.get_by_role("dialog", name="Run dump")
    question = look.page.get_by_role("dialog", name="The work may be done twice")
    expect(question).to_contain_text("upload")
    question.get_by_role("button", name="Cancel").click()
    expect(question).to_have_count(0)
    assert len(node.get("/executions", job="dump")["items"]) == 1
    dialog.get_by_role("button", name="Run the chain").click()
    question.get_by_role("button", name="Run anyway").click()
    expect(dialog.get_by_role("status")).to_contain_text("has succeeded.")
    assert uploaded(service) == [FILE, FILE]


@pytest.mark.parametrize("default", [{}, {"default": "usual.sql"}], ids=["none", "default"])
def test_a_run_for_a_date_inherits_what_is_left_empty(visit, node, service, default):
    create_chain(node, service, NIGHTLY, upload={"params": {"file": {"inherit": True, **default}}})
    node.post("/jobs/dump/backfills", {"from": DAY, "to": DAY}, expect=202)
    wait_until(lambda: node.get("/jobs/dump/backfills")["items"][0]["finished_at"], "it has run")
    look = visit()
    page = look.open("/jobs/upload")
    dialog = open_run(page, "Now")
    file = dialog.get_by_role("textbox", name="file")
    expect(file).to_have_value("")
    expect(file).to_have_js_property("required", not default)
    dialog.get_by_role("radio", name="For a date").check()
    dialog.get_by_label("Scheduled time").fill(DAY)
    expect(file).to_have_attribute("placeholder", "From the parent's run")
    assert_usable_on_a_phone(look)
    submit(page, f"Run for {DAY}")
    page.get_by_role("link", name="View run").click()
    expect(page.get_by_role("region", name="Details")).to_contain_text(f"Inheritedfile={FILE}")


def test_a_mark_gives_the_outputs_that_a_child_inherits(visit, node, service):
    create_chain(node, service, ON_DEMAND, dump={"target": {"url": f"{service.url}/broken"}})
    run = node.post("/jobs/dump/trigger", expect=202)
    look = visit()
    page = look.open(f"/executions/{run['id']}")
    page.get_by_role("button", name="Mark…").click()
    dialog = page.get_by_role("dialog")
    file = dialog.get_by_label("Output file")
    file.fill("x" * 5_000)
    dialog.get_by_role("radio", name="Skipped").check()
    expect(file).to_have_count(0)
    dialog.get_by_role("radio", name="Done").check()
    dialog.get_by_role("button", name="Mark 1 run as done").click()
    expect(file).to_have_attribute("aria-invalid", "true")
    assert_usable_on_a_phone(look)
    file.fill("by hand.sql")
    submit(page, "Mark 1 run as done")
    wait_until(lambda: uploaded(service) == ["by hand.sql"], "the child has the value")
    expect(page.get_by_text("gives no value")).to_have_count(0)


def test_a_preview_promises_no_child_that_another_parent_blocks(visit, node, service):
    create_chain(node, service, NIGHTLY)
    log = {"target": {"log": "x"}}
    node.post("/jobs", {"name": "customers", "schedule": NIGHTLY, **log})
    node.post("/jobs", {"name": "report", "after": ["dump", "customers"], **log})
    look = visit()
    dialog = open_run(look.open("/jobs/dump"), "For a range")
    dialog.get_by_label("From").fill(DAY)
    dialog.get_by_label("To", exact=True).fill(DAY)
    dialog.get_by_label("Also run the jobs that run after this one").check()
    blocked = "1 run of report will not start, because it needs customers to do that period first."
    expect(dialog).to_contain_text(blocked)
    expect(dialog.get_by_role("status")).to_have_text(
        "1 of 1 scheduled time will run. Then 1 run of upload."
    )
    assert_usable_on_a_phone(look)
    dialog.get_by_role("radio", name=CHAIN).check()
    expect(dialog.get_by_role("status")).to_have_text(re.compile(r": dump, then upload\. $"))
    expect(dialog).to_contain_text(blocked)
    assert_usable_on_a_phone(look)
