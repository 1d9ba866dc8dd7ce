"""A newcomer types a script into the editor, and breaks and repairs the demonstration."""

import re

import pytest
from playwright.sync_api import expect

from tests.support.processes.process import wait_until


def type_a_script(page, script="echo $((6 * 7))"):
    page.get_by_role("link", name="Run a job").click()
    page.get_by_text("Command", exact=True).click()
    page.get_by_role("textbox", name=re.compile("^Script")).fill(script)


@pytest.mark.needs("linux")
def test_a_script_goes_from_the_first_page_to_a_succeeded_run(visit, start_node):
    node = start_node(options=["--run-commands"])
    browser = visit(at=node)
    page = browser.open("/")
    expect(page.get_by_role("link", name="Run a job")).not_to_contain_text("retries")
    type_a_script(page, "#!/usr/bin/env bash\nset -e\n[[ -d / ]]\necho $((6 * 7))")
    expect(page.get_by_text("Can run now on server-")).to_be_visible()
    target = page.locator("section", has=page.get_by_role("heading", name="Target"))
    expect(target.locator(":is(input:not([type=radio]), textarea, select):visible")).to_have_count(
        2
    )
    page.get_by_role("button", name="Create job").click()
    page.get_by_role("link", name="Skip the test").click()
    page.get_by_role("button", name="Run…").click()
    page.get_by_role("dialog").get_by_role("button", name="Run now").click()

    run = wait_until(lambda: node.get("/executions", state="succeeded")["items"], "it succeeds")[0]
    assert node.get(f"/executions/{run['id']}/output")["items"][0]["text"] == "42\n"


@pytest.mark.needs("linux")
def test_a_pasted_script_is_guarded_and_its_page_says_what_the_runner_saw(visit, start_node):
    node = start_node(options=["--run-commands"])
    browser = visit(at=node)
    page = browser.open("/")
    page.get_by_role("link", name="Run a job").click()
    page.get_by_text("Command", exact=True).click()
    expect(page.get_by_text("-e does not catch a failure before &&")).to_be_visible()
    script = page.get_by_role("textbox", name=re.compile("^Script"))
    script.press("Control+Home")
    page.keyboard.insert_text("ls /no-database\necho uploaded")
    expect(script).to_have_value("#!/bin/bash\nset -eo pipefail\nls /no-database\necho uploaded")
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_role("link", name="Skip the test")).to_be_visible()
    run = node.post("/jobs/ls/trigger", expect=202)
    page = browser.open(f"/executions/{run['id']}")
    expect(page.get_by_text("at line 3 of the script").first).to_be_visible()
    expect(page.get_by_text("exit codes")).to_have_count(0)

    target = {"command": "#!/bin/sh\nsleep 60 &", "runner": ["server"]}
    node.post("/jobs", {"name": "restart", "schedule": {"on_demand": True}, "target": target})
    node.post("/jobs/restart/trigger", expect=202)
    expect(
        browser.open("/jobs/restart").get_by_text("or set keep_background").first
    ).to_be_visible()


@pytest.mark.exhaustive
@pytest.mark.needs("linux")
def test_a_dump_that_fails_in_the_editors_default_script_alerts(visit, start_node):
    node = start_node(options=["--run-commands"])
    page = visit(at=node).open("/")
    page.get_by_role("link", name="Run a job").click()
    page.get_by_text("Command", exact=True).click()
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_text("add the commands to run").first).to_be_visible()
    script = page.get_by_role("textbox", name=re.compile("^Script"))
    script.fill(script.input_value() + "ls /no-database | gzip >/dev/null\necho cleaned up")
    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_role("link", name="Skip the test")).to_be_visible()
    node.post("/jobs/ls/trigger", expect=202)
    wait_until(lambda: node.get("/incidents")["items"], "the failure alerts")
    assert node.get("/jobs/ls")["last_execution"]["state"] == "failed"


@pytest.mark.exhaustive
def test_an_editor_learns_who_can_save_a_script_when_choosing_command(visit, node):
    key = node.post("/keys", {"name": "editor", "role": "editor"})["key"]
    page = visit(key=key).open("/")
    type_a_script(page)
    expect(page.get_by_role("alert")).to_contain_text("You cannot save a command job. An admin")


@pytest.mark.exhaustive
def test_the_editor_says_what_helps_if_nothing_can_run_a_script(visit, node):
    browser = visit()
    page = browser.open("/")
    type_a_script(page)
    note = page.get_by_test_id("no-runner")
    expect(note).to_contain_text("Nothing can run this script yet.")
    expect(note.get_by_role("region")).to_have_text(
        [
            "--run-commands",
            "sudo tocsin runner setup --allow-any-command",
        ]
    )
    assert browser.violations() == []

    for kind, more in (("SQS", "More targets"), ("systemd", "More schedules")):
        expect(page.get_by_role("radio", name=kind)).to_have_count(0)
        page.get_by_role("button", name=more).click()
        expect(page.get_by_role("radio", name=kind)).to_have_count(1)

    page.get_by_role("button", name="Create job").click()
    expect(page.get_by_role("link", name="Skip the test")).to_be_visible()
    assert node.get("/jobs/echo")["target"]["runner"] == ["server"]

    browser.navigate("/runners").get_by_role("button", name="Add runners").click()
    page.get_by_role("button", name="Create token").click()
    setup = page.get_by_role("region", name="Commands that set up a host")
    expect(setup).not_to_contain_text("--allow-any-command")
    page.get_by_role("switch", name="Allow scripts").check()
    expect(setup).to_contain_text("--allow-any-command")


@pytest.mark.exhaustive
def test_the_demonstration_is_broken_with_a_button_and_recovers_by_repair(visit, start_node):
    node = start_node(options=["--demo"])
    page = visit(at=node).open("/")
    page.get_by_role("button", name="Make a chain fail").click()
    (incident,) = wait_until(
        lambda: node.get("/incidents", open="true")["items"], "the incident opens"
    )
    page.get_by_role("button", name="Repair").first.click()
    page.get_by_role("dialog").get_by_role("button", name="Repair").click()
    wait_until(
        lambda: not node.get("/incidents", open="true")["items"], f"{incident['number']} closes"
    )
    wait_until(lambda: node.get("/undone")["items"] == [], "the rest of the chain has run")

    viewer = visit(at=node, key=node.post("/keys", {"name": "viewer", "role": "viewer"})["key"])
    viewer.open("/")
    viewer.settle()
    expect(
        viewer.page.get_by_role("region", name="Next steps").get_by_text("are examples")
    ).to_have_count(0)
