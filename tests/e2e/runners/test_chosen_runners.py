"""A run on some of its job's runners, and the memory in a command job's history."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.layout import CUT_OFF, resize, wait_for_transitions
from tests.e2e.periods.work_dialogs import open_run, submit
from tests.e2e.runners.played_runners import PlayedRunner
from tests.support.processes.process import wait_until

RUNNERS = {"db-1": ["db", "eu"], "db-2": ["db", "eu"], "db-3": ["db"], "web-1": ["web", "eu"]}
NO_PERIOD = "completes no period and starts no child"


@pytest.fixture(scope="module")
def node(shared_node):
    """Each test creates its own jobs. Only those with the label `eu` get results."""
    return shared_node


@pytest.fixture(scope="module", autouse=True)
def runners(node):
    return {name: PlayedRunner(node, name, labels) for name, labels in RUNNERS.items()}


def create(node, name, labels, *, everywhere=True):
    target = {"command": name, "runner": labels, "all_runners": everywhere}
    node.post("/jobs", {"name": name, "schedule": {"on_demand": True}, "target": target})


def run_to_end(node, runners, job, results):
    """Trigger a job, report a result from each of these runners, and return the run's path."""
    for name in results:
        runners[name].poll(job)
    path = f"/executions/{node.post(f'/jobs/{job}/trigger', expect=202)['id']}"
    for name, result in results.items():
        runners[name].report(runners[name].take(job), **result)
    wait_until(lambda: node.get(path)["finished_at"], "the run has ended")
    return path


def runners_input(dialog):
    return dialog.get_by_label("Runners").and_(dialog.page.locator("input"))


def choose(dialog, *names):
    runners_input(dialog).focus()
    for name in names:
        runners_input(dialog).fill(name)
        dialog.page.get_by_role("option", name=name).click()
    runners_input(dialog).blur()


def start(page):
    """Press Run now, and return what is sent."""
    with page.expect_request("**/trigger?*") as request:
        submit(page, "Run now")
    return request.value.post_data_json


def test_a_run_is_narrowed_to_some_of_the_jobs_runners(visit, node):
    create(node, "vacuum", ["db"])
    look = visit()
    page = look.open("/jobs/vacuum")
    dialog = open_run(page)
    runners_input(dialog).click()
    expect(page.get_by_role("option")).to_have_text(
        [re.compile("^db-1"), re.compile("^db-2"), "db-3 (never connected)"]
    )
    choose(dialog, "db-1", "db-3")
    expect(dialog).to_contain_text(NO_PERIOD)
    wait_for_transitions(page)
    assert look.violations() == []
    assert start(page)["runners"] == ["db-1", "db-3"]
    page.get_by_role("link", name="View run").click()
    expect(page.get_by_role("region", name="Details")).to_contain_text("Only ondb-1, db-3")

    look.navigate("/jobs/vacuum")
    choose(open_run(page), "db-1", "db-2", "db-3")
    assert "runners" not in start(page)


def test_runners_are_offered_only_if_there_is_a_choice(visit, node):
    create(node, "any", ["db"], everywhere=False)
    create(node, "single", ["db", "db-3"])
    look = visit()
    page = look.open("/jobs/any")
    dialog = open_run(page)
    choose(dialog, "db-3")
    expect(dialog).not_to_contain_text(NO_PERIOD)
    assert start(page)["runners"] == ["db-3"]

    def expect_no_choice(job):
        look.navigate(f"/jobs/{job}")
        expect(open_run(page).get_by_role("button", name="Run now")).to_be_visible()
        expect(runners_input(dialog)).to_have_count(0)
        assert "runners" not in start(page)

    expect_no_choice("single")
    page.route("**/api/v1/runners", lambda route: route.fulfill(status=403, json={}))
    page.reload()
    look.settle()
    expect_no_choice("any")


def test_a_retry_says_which_runners_it_leaves_out(visit, node, runners):
    create(node, "backup", ["db", "eu"])
    path = run_to_end(node, runners, "backup", {"db-1": {"exit_code": 0}, "db-2": {"exit_code": 1}})
    page = visit().open(path)
    dialog = open_run(page, "As on")
    expect(dialog).to_contain_text("the runners that have succeeded are left out")
    expect(runners_input(dialog)).to_have_count(0)
    submit(page, "Repeat the run")
    page.get_by_role("link", name="View run").click()
    details = page.get_by_role("region", name="Details")
    expect(details).to_contain_text("Left outdb-1, where it had succeeded")


def test_only_a_command_jobs_history_shows_memory(visit, node, runners):
    create(node, "render", ["web", "eu"])
    run_to_end(node, runners, "render", {"web-1": {"exit_code": 0, "peak_memory_bytes": 3 * 2**19}})
    node.create([{"name": "logs", "schedule": {"on_demand": True}, "target": {"log": "x"}}])
    look = visit()
    page = look.open("/jobs/render?tab=history")
    column = page.get_by_role("columnheader", name="Peak memory")
    expect(column).to_be_visible()
    expect(page.get_by_role("cell", name="1.5 MiB")).to_be_visible()
    for width in (1101, 961, 390, 1280):
        resize(look, width)
        assert page.evaluate(CUT_OFF) == [], f"{width} pixels"
    look.navigate("/jobs/logs?tab=history")
    expect(page.get_by_role("columnheader", name="Duration")).to_be_visible()
    expect(column).to_have_count(0)


def test_a_run_that_waits_for_its_runner_is_not_called_started(visit, node):
    create(node, "analyze", ["db"], everywhere=False)
    page = visit().open("/jobs/analyze")
    choose(open_run(page), "db-3")
    start(page)
    toast = page.get_by_role("alert").filter(has_text="analyze")
    expect(toast).to_contain_text("analyze is waiting for the runner db-3")
    toast.get_by_role("link", name="View run").click()
    expect(page.get_by_role("main")).to_contain_text("Waiting for the runner db-3")


def test_a_run_in_a_paused_pool_is_not_called_started(visit, node):
    node.post("/pools", {"name": "slow", "concurrency": 1})
    node.post("/pools/slow/pause", expect=200)
    job = {"schedule": {"on_demand": True}, "target": {"log": "x"}, "pool": "slow"}
    node.post("/jobs", {"name": "pooled", **job})
    page = visit().open("/jobs/pooled")
    open_run(page)
    start(page)
    expect(page.get_by_text("pooled is waiting for the pool slow")).to_be_visible()
