"""The editor states only what the user does, and the job's page shows the values in effect."""

import re
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import Tocsin

URL = "http://127.0.0.1:1/"
LEAP_DAY = {"cron": "0 0 29 2 *"}
UNSAID = ["misfire.policy", "overlap", "retry", "target.timeout"]


@pytest.fixture
def node(shared_node: Tocsin) -> Tocsin:
    return shared_node


def save(page: Page, node: Tocsin, name: str) -> Any:
    page.get_by_role("button", name=re.compile("Create job|Save changes")).click()
    expect_page_of(page, node, f"/jobs/{name}")
    return node.get(f"/jobs/{name}")


def test_defaults_stay_unsaid_through_creating_editing_and_copying(
    visit: VisitFactory, node: Tocsin
) -> None:
    look = visit()
    page = look.open("/jobs/new")
    page.get_by_role("textbox", name="Name", exact=True).fill("plain")
    page.get_by_role("textbox", name="URL").fill(URL)
    created = save(page, node, "plain")
    assert (created.get("defaults"), created.get("track")) == (UNSAID, None)

    summary = look.navigate("/jobs/plain?tab=definition").get_by_role("region", name="Summary")
    expect(summary).to_contain_text("5m per attempt (default)")
    expect(summary).to_contain_text("status 408, 425, 429, 5xx except 504 and 524 (default)")
    shown = page.get_by_role("region", name="Definition as JSON")
    expect(shown).not_to_contain_text(re.compile("retry|overlap"))

    look.navigate("/jobs/plain/edit").get_by_text("Cron", exact=True).click()
    page.get_by_label("Cron expression").fill("* * 29 2 *")
    page.get_by_label("Which runs matter?").select_option("latest")
    edited = save(page, node, "plain")
    assert (edited["defaults"], edited["track"]) == (UNSAID, "latest")

    look.navigate("/jobs/new?from=plain")
    assert save(page, node, "plain-copy")["defaults"] == UNSAID


def test_a_job_that_states_everything_gets_only_the_defaults_that_the_user_asks_for(
    visit: VisitFactory, node: Tocsin
) -> None:
    """Such a job is stored like one from 0.9.0."""
    on = ["timeout", "500-503", "505-523"]
    retry = {"max_attempts": 3, "initial": "1s", "factor": 2, "max": "5m", "jitter": 0.1, "on": on}
    job = {"name": "old", "schedule": LEAP_DAY, "target": {"url": URL, "timeout": "30s"}}
    node.create([job | {"retry": retry, "overlap": "allow", "misfire": {"policy": "latest"}}])
    look = visit()
    page = look.open("/jobs/old/edit")
    page.get_by_role("combobox", name="Retry on").fill("525-599")
    page.keyboard.press("Enter")
    page.get_by_label("Which runs matter?").select_option("latest")
    saved = save(page, node, "old")
    assert saved["retry"] == retry | {"on": [*on, "525-599"]}
    assert (saved["overlap"], saved["target"]["timeout"]) == ("allow", "30s")
    assert "defaults" not in saved

    look.navigate("/jobs/old/edit").get_by_label("Overlap policy").select_option(label="Default")
    page.get_by_role("combobox", name="Retry on").focus()
    for _ in saved["retry"]["on"]:
        page.keyboard.press("Backspace")
    saved = save(page, node, "old")
    assert (saved["defaults"], saved["overlap"]) == (["overlap", "retry.on"], "queue")


def test_two_people_can_each_state_a_part_of_the_retries(visit: VisitFactory, node: Tocsin) -> None:
    node.create([{"name": "shared", "schedule": LEAP_DAY, "target": {"url": URL}}])
    page = visit().open("/jobs/shared/edit")
    page.get_by_text("More options").click()
    page.locator("details details > summary", has_text="Retries").click()
    page.get_by_label("Maximum attempts").fill("7")
    node.client.patch("/api/v1/jobs/shared", json={"retry": {"initial": "1m"}}).raise_for_status()
    retry = save(page, node, "shared")["retry"]
    assert (retry["max_attempts"], retry["initial"]) == (7, "1m")


def test_an_on_demand_job_says_which_of_its_runs_are_tracked(
    visit: VisitFactory, node: Tocsin
) -> None:
    node.create([{"name": "asked", "target": {"url": URL}}])
    summary = visit().open("/jobs/asked?tab=definition").get_by_role("region", name="Summary")
    expect(summary).to_contain_text("with parameters or a body stays under “Undone work”")
