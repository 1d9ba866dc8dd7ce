"""Editing a job changes what was typed, and nothing else, whatever the job holds."""

import json
import os
import re
import sqlite3
import subprocess
import sys
from collections.abc import Mapping
from contextlib import closing
from typing import Any

import pytest
from playwright.sync_api import Page, Route, expect

from tests.e2e.conftest import VisitFactory
from tests.e2e.jobs.job_fields import BIG, COMMON, JOBS, Fields, definition, jobs, text_of
from tests.e2e.routes import expect_page_of
from tests.support.processes.process import (
    KEY,
    WAIT_TIMEOUT,
    Receiver,
    Tocsin,
    tocsin_command,
    wait_until,
)
from tests.support.scale import sampled

__all__ = ["jobs"]


@pytest.fixture(scope="module")
def node(shared_node: Tocsin) -> Tocsin:
    """Tests only read the jobs of the `jobs` fixture, and create those that they change."""
    return shared_node


def describe(page: Page, text: str) -> None:
    """Type another description."""
    description = page.get_by_label("Description", exact=True)
    description.wait_for(state="attached")
    if not description.is_visible():
        page.locator("summary", has_text="More options").click()
    description.fill(text)


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", sampled(JOBS, "by-cron"))
def test_a_duplicate_has_the_same_definition(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields], name: str
) -> None:
    page = visit().open(f"/jobs/new?from={name}")
    page.get_by_role("button", name="Create job").click()
    expect_page_of(page, node, f"/jobs/{name}-copy")
    copy = node.get(f"/jobs/{name}-copy")
    assert text_of(definition(copy)) == text_of(jobs[name] | {"name": f"{name}-copy"})


@pytest.mark.parametrize(
    ("name", "kind", "inputs"),
    [
        (
            "to-sqs",
            "SQS",
            {
                "Queue URL": "http://127.0.0.1:1/1/q.fifo",
                "Stored credential": "aws",
                "Message group": "g",
                "Body": f"[{BIG}]",
            },
        ),
        pytest.param(
            "to-rabbitmq",
            "RabbitMQ",
            {
                "Broker URL": "amqp://127.0.0.1:1",
                "User name": "me",
                "Password": "{{ secret.API_TOKEN }}",
                "Exchange": "e",
                "Routing key": "k",
            },
            marks=pytest.mark.exhaustive,
        ),
    ],
)
def test_a_queue_target_is_entered_in_the_editor(visit, node, jobs, name, kind, inputs):
    job = node.post("/jobs", JOBS[name] | {"name": f"typed-{name}", "target": {"log": "x"}})
    page = visit().open(f"/jobs/{job['name']}/edit")
    page.get_by_text(kind, exact=True).click()
    for label, text in inputs.items():
        page.get_by_label(re.compile(f"^{label}")).fill(text)
    page.get_by_role("button", name="Save changes").click()
    expect_page_of(page, node, f"/jobs/{job['name']}")
    assert node.get(f"/jobs/{job['name']}")["target"] == jobs[name]["target"]


@pytest.mark.exhaustive
def test_a_test_call_sends_the_exact_target(
    visit: VisitFactory, node: Tocsin, receiver: Receiver, jobs: Mapping[str, Fields]
) -> None:
    target = {**JOBS["by-cron"]["target"], "url": receiver.url(), "method": "POST"}
    node.create([{"name": "tried", "schedule": {"every": "1d"}, "target": target}])
    page = visit().open("/jobs/tried/edit")
    with page.expect_request("**/api/v1/jobs:try") as asked:
        page.get_by_role("button", name="Send test call").click()
    tried = json.loads(asked.value.post_data or "")
    assert text_of(tried["target"]) == text_of(node.get("/jobs/tried")["target"])
    sent = page.get_by_test_id("test-call").get_by_role("region", name="Request")
    expect(sent).to_contain_text(f'"channel_id": {BIG}')
    expect(sent).to_contain_text('"price": 1.0')


@pytest.mark.exhaustive
@pytest.mark.needs("curl")
@pytest.mark.parametrize("name", sampled(JOBS, "by-cron"))
def test_a_copied_definition_restores_the_job(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields], name: str
) -> None:
    (original,) = node.create([{"name": f"copied-{name}", **COMMON, **JOBS[name]}])
    name = original["name"]
    look = visit(permissions=["clipboard-read", "clipboard-write"])
    page = look.open(f"/jobs/{name}?tab=definition")
    texts: dict[str, str] = {}
    for form in ("JSON", "YAML", "curl", "Python"):
        page.get_by_text(form, exact=True).click()
        page.evaluate("navigator.clipboard.writeText('')")
        page.get_by_role("button", name=f"Copy: Definition as {form}").click()
        texts[form] = wait_until(lambda: page.evaluate("navigator.clipboard.readText()"), "copied")
    environment = {"PATH": os.environ["PATH"], "TOCSIN_KEY": KEY, "TOCSIN_SERVER": look.base}
    for form, text in texts.items():
        program = {"curl": ["bash"], "Python": [sys.executable]}.get(
            form, [*tocsin_command(), "jobs", "apply", "-f", "-"]
        )
        # In the place of another one, so that it has to say everything.
        node.client.put(
            f"/api/v1/jobs/{name}", json={"schedule": {"every": "3d"}, "target": {"log": "x"}}
        ).raise_for_status()
        done = subprocess.run(
            program,
            check=False,
            input=text,
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            env=environment,
        )
        assert done.returncode == 0, done.stderr
        assert text_of(definition(node.get(f"/jobs/{name}"))) == text_of(definition(original)), form


@pytest.mark.exhaustive
def test_fields_from_a_newer_server_are_preserved(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields]
) -> None:
    look = visit()
    sent: list[tuple[str, Any]] = []

    def newer(route: Route) -> None:
        if route.request.method != "GET":
            sent.append((route.request.method, json.loads(route.request.post_data or "")))
            route.abort()
            return
        job = route.fetch().json()
        job["later"] = {"id": BIG}
        job["target"]["later"] = {"id": BIG}
        route.fulfill(json=job)

    look.page.route(re.compile("/api/v1/jobs(/by-cron|/[0-9a-f-]{36}|:try)?$"), newer)
    page = look.open("/jobs/by-cron/edit")
    describe(page, "after")
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_text("Cannot reach the server")).to_be_visible()
    assert sent == [("PATCH", {"description": "after"})]
    page.get_by_role("button", name="Send test call").click()
    with page.expect_event("requestfailed"):
        page.get_by_role("button", name="Send", exact=True).click()
    assert sent[1][0] == "POST"
    assert sent[1][1]["later"] == sent[1][1]["target"]["later"] == {"id": BIG}


@pytest.mark.exhaustive
def test_a_body_is_replaced_by_what_was_typed(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields]
) -> None:
    target = {"url": "http://127.0.0.1:1/", "body": {"old": 1, "kept": BIG}}
    node.create([{"name": "typed", "schedule": {"every": "1d"}, "target": target}])
    look = visit()
    for number, body in enumerate(({"kept": BIG, "x": {"y": [None]}}, {"kept": None, "z": 1.0})):
        page = look.open("/jobs/typed/edit")
        page.get_by_label("Body", exact=True).fill(json.dumps(body))
        # Of another field, so that it is no reason to refuse the change, nor lost by it.
        node.client.patch("/api/v1/jobs/typed", json={"tags": [f"t{number}"]}).raise_for_status()
        page.get_by_role("button", name="Save changes").click()
        expect_page_of(page, node, "/jobs/typed")
        job = node.get("/jobs/typed")
        assert text_of(job["target"]["body"]) == text_of(body)
        assert job["tags"] == [f"t{number}"]


@pytest.mark.exhaustive
def test_a_draft_keeps_what_others_changed_meanwhile(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields]
) -> None:
    node.create([{"name": "drafted", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    page = visit().open("/jobs/drafted/edit")
    page.on("dialog", lambda dialog: dialog.accept())
    describe(page, "mine")
    expect(page.get_by_text("Unsaved changes")).to_be_visible()
    node.client.patch("/api/v1/jobs/drafted", json={"tags": ["theirs"]}).raise_for_status()
    page.reload()
    expect(page.get_by_label("Description", exact=True)).to_have_value("mine")
    page.get_by_role("button", name="Save changes").click()
    expect_page_of(page, node, "/jobs/drafted")
    job = node.get("/jobs/drafted")
    assert (job["description"], job["tags"]) == ("mine", ["theirs"])


@pytest.mark.exhaustive
def test_an_unknown_target_kind_is_displayed_and_preserved(
    visit: VisitFactory, node: Tocsin
) -> None:
    node.create([{"name": "newer", "schedule": {"every": "1d"}, "target": {"log": "x"}}])
    execution = node.post("/jobs/newer/trigger", expect=202)["id"]
    wait_until(lambda: node.get("/jobs/newer/status")["last_succeeded"], "it ran")
    target = {"printer": "lobby", "tray": BIG, "duplex": None}
    details = {"exception": "KeyError", "traceback": "Traceback:\n  rows[key]\nKeyError: 'a'\n"}
    with closing(sqlite3.connect(node.database, timeout=WAIT_TIMEOUT)) as database, database:
        database.execute(
            "UPDATE jobs SET version = 2, spec = json_set(spec, '$.target', json(?)) "
            "WHERE name = ?",
            (json.dumps(target), "newer"),
        )
        database.execute(
            "UPDATE executions SET attempts = json_set(attempts, '$[0].details', json(?), "
            "'$[0].error_kind', 'paper_jam') WHERE id = ?",
            (json.dumps(details), execution),
        )
    browser = visit()
    page = browser.open(f"/executions/{execution}")
    expect(page.get_by_role("region", name="Traceback")).to_contain_text("rows[key]")
    browser.open("/jobs/newer?tab=definition")
    expect(page.get_by_role("region", name="Summary")).to_contain_text("printer: lobby")

    def save() -> Fields:
        page.get_by_role("button", name="Save changes").click()
        expect_page_of(page, node, "/jobs/newer")
        return node.get("/jobs/newer")

    describe(browser.open("/jobs/newer/edit"), "after")
    expect(page.get_by_label("Target", exact=True)).not_to_be_editable()
    saved = save()
    assert (saved["description"], saved["target"]) == ("after", target)

    page.set_viewport_size({"width": 360, "height": 800})
    browser.open("/jobs/newer/edit").get_by_role("button", name="More targets").click()
    page.get_by_text("Function", exact=True).click()
    page.get_by_role("textbox", name="Function").fill("shop/print")
    wait_until(lambda: page.evaluate("document.documentElement.scrollWidth") <= 360, "it fits")
    assert save()["target"] == {"function": "shop/print", "timeout": "5m"}
