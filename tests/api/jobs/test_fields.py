"""Every field that ``JobSpec`` declares works in every interface, and is stored as in 0.1.0."""

import json
import re
from pathlib import Path

import pytest
import trustme
import typer
from msgspec.structs import fields

from tests.api.harness import JOBS
from tests.support.build import NOW, cron
from tocsin.api.jobs.schemas import JobOut
from tocsin.cli.jobs.create import create
from tocsin.cli.jobs.definition import OPTIONS, build_job_definition
from tocsin.cli.jobs.details import print_execution, print_job
from tocsin.client.definitions import JobFields, job_of
from tocsin.domain.jobs import lifecycle
from tocsin.domain.jobs.codec import STORED_ONLY, spec_from_json, spec_text, spec_to_json
from tocsin.domain.jobs.model import JobSpec
from tocsin.domain.targets.http import HttpTarget
from tocsin.domain.targets.registry import TARGETS
from tocsin.services.jobs.batches import BulkJobParser
from tocsin.services.jobs.definitions import JobDefaults, read_definition
from tocsin.services.jobs.targets.registry import SCHEMAS
from tocsin.store.sql.common.rows import load_json

UI = Path(__file__).parents[3] / "ui/src"
FULL = json.loads((UI / "lib/full-job.test.json").read_text())
"""A job with a non-default value in every field. form.test.ts passes it through the editor."""

DEFAULTS = spec_to_json(JobSpec(schedule=cron("* * * * *"), target=HttpTarget(url="")))
NOT_SET = {"managed_by", "inherits_schedule", "defaults", *STORED_ONLY}
"""No request sets these."""
DECLARED = [
    path
    for field in fields(JobSpec)
    if field.name not in NOT_SET
    for path in (
        [f"{field.name}.{name}" for name in DEFAULTS[field.name] | FULL.get(field.name, {})]
        if hasattr(field.type, "__struct_fields__")
        else [field.name]
    )
]


def value_at(data, path):
    first, _, rest = path.partition(".")
    return data[first].get(rest) if rest else data.get(first)


def declared(job):
    return {path: value_at(job, path) for path in DECLARED}


@pytest.mark.parametrize("path", DECLARED)
def test_a_field_is_in_the_example_the_response_schema_and_the_editor(path):
    assert value_at(FULL, path) not in (None, value_at(DEFAULTS, path))
    schema = JobOut
    for name in path.split("."):
        schema = schema.__annotations__[name]
    editor = [UI / "pages/Editor.tsx", *UI.glob("editor/*.tsx"), *UI.glob("targets/*.tsx")]
    editor += [UI / "alerts/ContactFields.tsx", UI / "dependencies/ParentFields.tsx"]
    editor += [UI / "numbers/NumberFields.tsx"]
    source = "".join(file.read_text() for file in editor)
    # Each input names its field, to display the server's errors.
    pattern = (
        re.escape(path)
        if "." in path
        else rf'(errorsAt.(editor.)?errors, |editor.(input|list).|field === )"{path}"'
    )
    assert re.search(pattern, source), f"the editor has no input for {path}"


async def test_every_field_survives_creation_in_bulk_storage_and_edits(api):
    await api.client.put("/api/v1/secrets/KEY", json={"value": "whsec_" + "A" * 32})
    authority = trustme.CA().cert_pem.bytes().decode()
    credential = {"type": "tls", "origins": ["https://example.com"], "ca_certificate": authority}
    await api.ask("PUT", "/api/v1/credentials/private-ca", status=201, json=credential)
    await api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 1})
    hook = {"kind": "webhook", "settings": {"url": "https://example.com/hook"}}
    await api.ask("PUT", "/api/v1/channels/mail", status=201, json=hook)
    await api.create(name="load")
    batch = [{**FULL, "name": name} for name in "abc"]
    jobs = (await api.ask("POST", f"{JOBS}:batch", status=201, json={"jobs": batch})).json()[
        "items"
    ]
    assert jobs == [await api.get(f"{JOBS}/{name}") for name in "abc"]
    await api.create(name="full")
    for patch in (FULL, {"name": "renamed"}):
        jobs.append((await api.ask("PATCH", f"{JOBS}/full", json=patch)).json())
    for job in jobs:
        assert declared(job) == declared(FULL)


def test_every_field_has_a_cli_option():
    typed = {
        "target.headers": ["--header", "X-Team:ops"],
        "target.auth": ["--bearer", "KEY"],
        "target.signing": ["--sign-with", "KEY"],
        "target.deferred": [
            "--deferred=2h",
            "--heartbeat-timeout=1m",
            "--on-silence=wait",
        ],
        "target.body": ["--body", '{"a": 1}'],
        "links": ["--link", "Runbook=https://example.com/runbook?job=full"],
        "params": [
            "--param=customer=all",
            "--param-pattern=customer=[a-z]+",
            "--param-path=customer=data.id",
        ],
        "metadata": ["--metadata", "team=ops"],
    }
    arguments = ["full"]
    for path, value in declared(FULL).items():
        arguments += typed.get(path) or [
            OPTIONS[path],
            str(value[0] if type(value) is list else value),
        ]
    app = typer.Typer()
    app.command()(create)
    options = typer.main.get_command(app).make_context("create", arguments).params
    assert json.loads(json.dumps(build_job_definition(options))) == FULL


def test_the_cli_displays_every_field(capsys):
    def displayed(job):
        print_job(job)
        return capsys.readouterr().out

    for path in DECLARED:
        first, _, rest = path.partition(".")
        default = value_at(DEFAULTS, path)
        changed = FULL | {first: FULL[first] | {rest: default} if rest else default}
        assert displayed(changed) != displayed(FULL), path


def test_the_cli_displays_any_target_kind_and_attempt_details(capsys):
    print_job(FULL | {"target": {"printer": "lobby", "paper_size": "[A4]", "timeout": "5s"}})
    details = {"exception": "KeyError", "traceback": "Traceback:\n  rows[key]\n"}
    print_execution({"state": "failed", "attempts": [{"number": 1, "details": details}]})
    output = capsys.readouterr().out
    assert "Target printer: lobby Paper size [A4] Timeout 5s Parameters" in " ".join(output.split())
    assert output.endswith("Exception:\nKeyError\n\nTraceback:\nTraceback:\n  rows[key]\n")


def test_every_field_is_an_argument_of_the_client():
    arguments = {**FULL, **FULL["schedule"], **FULL["target"]}
    del arguments["name"], arguments["schedule"], arguments["target"]
    assert arguments.keys() <= JobFields.__annotations__.keys()
    assert declared(job_of(arguments)) == declared(FULL)


RELEASED = Path(__file__).with_name("stored_definitions.jsonl").read_text().splitlines()
"""Requests, with the text and the lane that commit 9aa2209 stored for them."""


@pytest.mark.parametrize("case", [json.loads(line) for line in RELEASED])
def test_stored_text_and_lane_are_those_of_the_released_version(case):
    def create(**options):
        definition = read_definition(case["request"], defaults=JobDefaults(), now=NOW, **options)
        return lifecycle.plan_create(definition, job_id="id", namespace="default", now=NOW)

    old, single = create(as_before=True), create()
    assert (old.written, old.timer.lane) == (case["stored"], case["lane"])
    assert old.job.spec == spec_from_json(load_json(case["stored"]))
    reader = BulkJobParser(
        defaults=JobDefaults(), now=NOW, namespace="default", new_id=lambda: "id"
    )
    for new in (single, *(reader.read(case["request"]) for _ in range(2))):
        assert (new.written, new.timer.lane) == (single.written, case["lane"])
        assert new.job.spec == spec_from_json(load_json(single.written))
    assert spec_text(spec_from_json(load_json(case["stored"]))) == case["stored"]


def test_decoding_defaults_missing_fields_and_ignores_newer_ones():
    stored = {"schedule": DEFAULTS["schedule"], "target": DEFAULTS["target"]}
    assert spec_to_json(spec_from_json(stored | {"newer": 1, "retry": {"newer": 1}})) == DEFAULTS


def test_every_target_kind_has_a_cli_option_and_a_ui_component():
    registry = re.search(r"TARGETS = \{(.*?)\}", (UI / "targets/index.ts").read_text(), re.DOTALL)[
        1
    ]
    assert {schema.kind for schema in SCHEMAS} == {cls.kind for cls in TARGETS}
    for cls in TARGETS:
        assert f"target.{cls.kind}" in OPTIONS
        assert cls.kind in re.findall(r"\w+", registry)
