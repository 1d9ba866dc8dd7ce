"""Editing a job changes what was typed, and nothing else, whatever the job holds."""

import json
import os
import re
import sqlite3
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import closing
from typing import Any

import pytest
from playwright.sync_api import Page, Route, expect

from tests.e2e.conftest import VisitFactory
from tests.support.process import KEY, WAIT_TIMEOUT, Receiver, Tocsin, tocsin_command, wait_until
from tests.support.scale import sampled

BIG = 1234567890123456789
"""More digits than a number of JavaScript holds."""

COMMON = {
    "description": "before",
    "retry": {
        "max_attempts": 7,
        "initial": "3s",
        "factor": 1.5,
        "max": "9m",
        "jitter": 0.25,
        "on": [],
    },
    "misfire": {"policy": "all", "grace": "17s", "max": 12},
    "overlap": "queue",
    "pool": "db",
    "owner": "Team Billing",
    "links": [{"title": "Runbook", "url": "https://example.com/runbook"}],
    "notify_output": ["output"],
    "params": {"id": {"default": "", "pattern": " ?", "description": "Who", "path": "data.id"}},
    "retention": "400d",
    "success_retention": "7d",
    "delivery": "at_most_once",
    "success": ["200-204", "404"],
    "tags": ["b", "a"],
    "metadata": {"discord": BIG, "price": 1.0, "none": None, "10": 1, "9": [BIG]},
}
CALL = {
    "url": "http://127.0.0.1:1/?a={{ job_name }}",
    "method": "PURGE",
    "headers": {"X-B": "{{ fire_time }}", "X-A": ""},
    "timeout": "41s",
    "redirects": 3,
    "success_keywords": [" done, all "],
    "failure_keywords": ["error", "Error"],
    "deferred": {"deadline": "2h", "heartbeat_timeout": "1m", "on_silence": "wait"},
    "signing": {"secret": "SIGNER"},
}
# None of them fires while it is looked at.
JOBS: Mapping[str, Mapping[str, Any]] = {
    "by-cron": {
        "schedule": {
            "cron": "0 2 * * *",
            "timezone": "Asia/Kolkata",
            "starts_at": "2198-01-01T00:00:00.123Z",
            "ends_at": "2199-01-01T00:00:00.456Z",
            "jitter": "90s",
            "calendar": "office",
            "business_day": -2,
        },
        "target": CALL
        | {
            "auth": {"type": "bearer", "token": "{{ secret.API_TOKEN }}"},
            "body": {"channel_id": BIG, "price": 1.0, "none": None, "list": [BIG, {"x": None}]},
        },
    },
    "by-interval": {
        "schedule": {
            "every": "90m",
            "anchor": "2026-01-01T00:00:07.5Z",
            "starts_at": "2198-01-01T00:00:00Z",
        },
        "target": CALL
        | {
            "auth": {"type": "basic", "username": "me", "password": "{{ secret.API_TOKEN }}"},
            "body_text": " as it is\n",
        },
    },
    "by-instant": {
        "schedule": {"at": "2199-12-24T18:00:00.789Z"},
        "target": CALL | {"body_base64": "AAEC", "credential": "api"},
    },
    "a-function": {
        "schedule": {
            "oncalendar": "Mon 09:00",
            "starts_at": "2098-01-01T00:00:00Z",
            "calendar": "office",
            "when_closed": "previous",
            "repeat": {"weeks": 2, "from": "2027-01-01"},
        },
        "target": {"function": "shop/report", "path": "/report", "method": "PUT", "body": [BIG]},
    },
    "to-sqs": {
        "schedule": {"on_demand": True},
        "target": {
            "sqs": "http://127.0.0.1:1/1/q.fifo",
            "credential": "aws",
            "message_group": "g",
            "body": [BIG],
        },
    },
    "to-rabbitmq": {
        "schedule": {"cron": "0 9 * * *", "repeat": {"days": 3, "from": "2199-01-01"}},
        "target": {
            "amqp": "amqp://127.0.0.1:1",
            "exchange": "e",
            "routing_key": "k",
            "auth": {"type": "basic", "username": "me", "password": "{{ secret.API_TOKEN }}"},
        },
    },
    "a-command": {
        "schedule": {"at": "2199-01-01T00:00:00Z"},
        "target": {"command": "backup", "runner": ["db"], "on_silence": "retry"},
    },
    "shell-text": {
        "schedule": {"at": "2199-01-01T00:00:00Z"},
        "target": {
            "command": ' echo "$1"\n',
            "shell": "/bin/bash",
            "runner": ["db", "eu"],
            "all_runners": True,
            "args": [" a b ", "", "two\nlines", '"quoted"'],
            "env": {"A": "b=c", "LINES": "1\n2"},
            "user": "postgres",
            "directory": "/srv",
            "stdin": "text\n",
            "timeout": "2d",
            "kill_after": "1m",
            "exit_codes": [0, 24],
            "start_timeout": "1h",
            "heartbeat_timeout": "10m",
        },
    },
    "a-child": {"after": ["parent", {"monitor": "feed"}], "wait": "4h", "target": {"log": "x"}},
    "a-standby": {"after": [{"monitor": "feed", "on": "missed"}], "target": {"log": "x"}},
    "into-the-log": {"schedule": {"every": "1d"}, "target": {"log": " {{ job_name }} "}},
}

Fields = dict[str, Any]


@pytest.fixture(scope="module")
def node(shared_node: Tocsin) -> Tocsin:
    """Tests only read the jobs of the `jobs` fixture, and create those that they change."""
    return shared_node


def fields_of(value: object, known: set[str], path: str = "") -> Iterator[tuple[str, Any]]:
    """The values of a definition by their places, as deep as the places are known."""
    if isinstance(value, dict):
        for name, part in value.items():
            place = f"{path}.{name}" if path else name
            if place in known:
                yield place, part
                yield from fields_of(part, known, place)


def known_fields(schemas: Mapping[str, Any], schema: Mapping[str, Any], path: str) -> set[str]:
    """The places that the description of the API has, below one."""
    if "$ref" in schema:
        schema = schemas[schema["$ref"].rpartition("/")[2]]
    found: set[str] = set()
    for one in (*schema.get("anyOf", ()), *schema.get("oneOf", ())):
        found |= known_fields(schemas, one, path)
    for name, part in schema.get("properties", {}).items():
        place = f"{path}.{name}" if path else name
        found |= {place} | known_fields(schemas, part, place)
    return found


@pytest.fixture(scope="module")
def jobs(node: Tocsin) -> Mapping[str, Fields]:
    """Jobs that have, between them, a value of its own in every field of the API."""
    for name, value in (("API_TOKEN", "a-token"), ("SIGNER", "whsec_" + "QUJD" * 8)):
        node.client.put(f"/api/v1/secrets/{name}", json={"value": value}).raise_for_status()
    origin = "http://127.0.0.1:1"
    client = {"token_url": origin, "client_id": "id", "client_secret": "{{ secret.API_TOKEN }}"}
    node.post("/credentials", {"name": "api", "type": "oauth2", "origins": [origin], **client})
    keys = {
        "access_key_id": "AKIA",
        "secret_access_key": "{{ secret.API_TOKEN }}",
        "region": "us-east-1",
        "service": "sqs",
    }
    node.post("/credentials", {"name": "aws", "type": "aws", "origins": [origin], **keys})
    node.post("/calendars", {"name": "office"})
    yearly = {"cron": "0 0 29 2 *"}
    node.post("/jobs", {"name": "parent", "schedule": yearly, "target": {"log": "x"}})
    node.post("/monitors", {"name": "feed", "schedule": yearly})
    node.post("/pools", {"name": "db", "concurrency": 1})
    hook = {"kind": "webhook", "default": False, "settings": {"url": origin}}
    node.post("/channels", {"name": "output", **hook})
    made = node.create([{"name": name, **COMMON, **own} for name, own in JOBS.items()])
    (plain,) = node.create([{"schedule": {"every": "2d"}, "target": {"url": "http://127.0.0.1"}}])

    schemas = node.client.get("/api/openapi.json").json()["components"]["schemas"]
    known = known_fields(schemas, schemas["JobIn"], "") - {"schedule.description"}
    defaults = dict(fields_of(plain, known))
    missing = set(known)
    for job in made:
        missing -= {at for at, value in fields_of(job, known) if value != defaults.get(at)}
    assert not missing, "a field of the API that these jobs leave at its default"
    return {job["name"]: definition(job) for job in made}


def definition(job: Mapping[str, Any]) -> Fields:
    """A job without what the server sets."""
    ours = ("version", "updated_at", "created_at", "id", "next_fire_at", "warning")
    return {name: value for name, value in job.items() if name not in ours}


def text_of(value: object) -> str:
    """JSON in which 1 and 1.0 are two things."""
    return json.dumps(value, sort_keys=True)


def describe(page: Page, text: str) -> None:
    """Type another description."""
    page.get_by_label("Description", exact=True).fill(text)


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", sampled(JOBS, "by-cron"))
def test_a_duplicate_has_the_same_definition(
    visit: VisitFactory, node: Tocsin, jobs: Mapping[str, Fields], name: str
) -> None:
    page = visit().open(f"/jobs/new?from={name}")
    page.get_by_role("button", name="Create job").click()
    expect(page).to_have_url(re.compile(f"/jobs/{name}-copy$"))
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
    expect(page).to_have_url(re.compile(f"/jobs/{job['name']}$"))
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
        expect(page).to_have_url(re.compile("/jobs/typed$"))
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
    expect(page).to_have_url(re.compile("/jobs/drafted$"))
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
    expect(browser.open("/jobs/newer?tab=definition").get_by_text("printer: lobby")).to_be_visible()

    def save() -> Fields:
        page.get_by_role("button", name="Save changes").click()
        expect(page).to_have_url(re.compile("/jobs/newer$"))
        return node.get("/jobs/newer")

    describe(browser.open("/jobs/newer/edit"), "after")
    expect(page.get_by_label("Target", exact=True)).not_to_be_editable()
    saved = save()
    assert (saved["description"], saved["target"]) == ("after", target)

    page.set_viewport_size({"width": 360, "height": 800})
    browser.open("/jobs/newer/edit").get_by_text("Function", exact=True).click()
    page.get_by_role("textbox", name="Function").fill("shop/print")
    wait_until(lambda: page.evaluate("document.documentElement.scrollWidth") <= 360, "it fits")
    assert save()["target"] == {"function": "shop/print", "timeout": "30s"}
