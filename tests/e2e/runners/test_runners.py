"""The Runners page, and a command from the editor to its result."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from tests.e2e.routes import expect_page_of
from tests.support.processes.process import wait_until
from tests.support.standalone.runner_host import Host


@pytest.mark.needs("linux", "python39")
def test_a_runner_is_added_and_runs_a_command_from_the_editor(visit, node, tmp_path):
    browser = visit()
    page = browser.open("/jobs")
    page.get_by_role("link", name="Runners").click()
    page.get_by_role("button", name="Add runners").click()
    page.get_by_role("button", name="Register one runner by name").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_role("textbox", name="Name").fill("db-1")
    dialog.get_by_label("Labels").first.fill("db")
    page.keyboard.press("Enter")
    dialog.get_by_role("button", name="Create runner").click()
    key = page.get_by_role("region", name="Runner key").inner_text()
    page.get_by_role("button", name="Done").click()
    expect(page.get_by_role("table")).to_contain_text("Never connected")

    with closing(Host(tmp_path / "host")) as host:
        host.define(backup={"script": 'echo "$1"; exit 4', "allow_args": [".*"]})
        host.start([f"http://127.0.0.1:{node.port}"], key)
        expect(page.get_by_role("table")).to_contain_text("Online")
        assert browser.violations() == []

        browser.navigate("/jobs/new")
        page.get_by_label("Name", exact=True).fill("backup")
        page.get_by_text("Command", exact=True).click()
        page.get_by_label("Runner").first.fill("db")
        page.keyboard.press("Enter")
        page.get_by_text("Named command").click()
        page.get_by_label("Command name").fill("backup")
        page.get_by_text("Arguments and environment").click()
        page.get_by_label("Arguments").fill("{{ job_name }} <b>")
        expect(page.get_by_text("Can run now on db-1.")).to_be_visible()
        assert browser.violations() == []
        page.get_by_role("button", name="Create job").click()
        expect_page_of(page, node, "/jobs/backup")
        page.get_by_role("tab", name="Definition").click()
        expect(page.get_by_text("A failed command is not retried")).to_be_visible()

        path = f"/executions/{node.post('/jobs/backup/trigger', expect=202)['id']}"
        wait_until(lambda: node.get(path)["finished_at"], "the command ends")
        browser.navigate(path)
        expect(page.get_by_role("row", name="db-1")).to_contain_text("exit status 4")

    browser.navigate("/runners")
    page.get_by_role("button", name="Remove: db-1").click()
    page.get_by_role("dialog").get_by_role("button", name="Remove").click()
    expect(page.get_by_text("No runners yet.")).to_be_visible()
    browser.navigate("/jobs/backup")
    expect(page.get_by_test_id("job-warning")).to_contain_text("no runner has the name or label db")


@pytest.mark.exhaustive
@pytest.mark.needs("linux", "python39")
def test_a_host_is_set_up_from_the_dialog_and_its_example_becomes_a_job(visit, node, tmp_path):
    browser = visit()
    page = browser.open("/runners")
    page.get_by_role("button", name="Add runners").click()
    page.get_by_role("dialog").get_by_label("Labels").first.fill("db")
    page.keyboard.press("Enter")
    page.get_by_role("button", name="Create token").click()
    command = page.get_by_role("region", name="Commands that set up a host").inner_text()
    example = page.get_by_role("region", name="Example of a runner's file").inner_text()
    assert browser.violations() == []
    page.get_by_role("button", name="Done").click()

    with closing(Host(tmp_path / "host")) as host:
        options = command.replace("\\\n", "").partition("runner setup")[2].split()
        host.set_up(*options, "--name", "web-1")
        (host.config.with_suffix(".d") / "backup.toml").write_text(example)
        host.start([], "")
        expect(page.get_by_role("row", name="web-1")).to_contain_text("Online")
        page.get_by_role("link", name="Jobs from its file").click()
        page.get_by_role("link", name="web-1.backup").click()
        expect(page.get_by_text("Defined in the file of the runner web-1")).to_be_visible()
        expect(page.get_by_text("Edit", exact=True)).to_be_disabled()

        (host.config.with_suffix(".d") / "backup.toml").write_text("")
        expect(page.get_by_test_id("job-warning")).to_contain_text("web-1.backup is retired")
        expect(page.get_by_role("button", name="Run…")).to_be_disabled()
        browser.navigate("/jobs")
        page.get_by_role("link", name="1 retired job").click()
        expect(page.get_by_role("row", name="web-1.backup")).to_contain_text("Retired")
        (host.config.with_suffix(".d") / "backup.toml").write_text(example)
        wait_until(lambda: node.get("/jobs/web-1.backup")["status"] == "active", "it is back")

    browser.navigate("/runners?edit=web-1")
    page.get_by_role("switch").uncheck(force=True)
    page.get_by_role("dialog").get_by_role("button", name="Save").click()
    wait_until(lambda: "managed_by" not in node.get("/jobs/web-1.backup"), "the job is released")
