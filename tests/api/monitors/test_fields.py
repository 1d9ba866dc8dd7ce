"""Every field of a monitor works in the API, in files, in the CLI, in the client and in the UI.

A failure's message says what is missing. docs/internals/recipes.md has the steps for a new field.
"""

import json
import re
from pathlib import Path
from typing import get_args

import pytest
import typer
from msgspec.structs import fields

from tocsin.api.monitors.schemas import MonitorOut
from tocsin.cli.jobs.definition import OPTIONS as JOB_OPTIONS
from tocsin.cli.monitors.create import OPTIONS, build_monitor_definition, create
from tocsin.cli.monitors.details import print_monitor
from tocsin.client.definitions import MonitorFields, monitor_of
from tocsin.domain.duration import Duration
from tocsin.domain.monitors.codec import monitor_spec_to_json
from tocsin.domain.monitors.model import SCHEDULER_LIMITS, MonitorSpec
from tocsin.services.monitors.schemas import MonitorIn

UI = Path(__file__).parents[3] / "ui/src"
FULL = json.loads((UI / "monitors/full-monitor.test.json").read_text())
"""A monitor with a non-default value in every field. The UI's unit tests use it too."""

MONITOR = "/api/v1/monitors/full"
DEFAULTS = monitor_spec_to_json(MonitorSpec())
DECLARED = [field.name for field in fields(MonitorSpec) if field.name not in SCHEDULER_LIMITS]
IDENTIFIERS = ["name", "slug", "ping_id"]
DURATIONS = [
    field.name
    for field in fields(MonitorSpec)
    if field.name in DECLARED and Duration in (field.type, *get_args(field.type))
]
WITHOUT_INPUT = {
    "metadata": "It holds the data of programs, and the editor keeps it unchanged.",
    "ping_id": "It only serves to keep a ping URL, when a monitor is imported from elsewhere.",
}


def assert_is_full(monitor):
    # The API completes a schedule with its defaults.
    monitor = monitor | {"schedule": {key: monitor["schedule"][key] for key in FULL["schedule"]}}
    for name in (*DECLARED, "slug"):
        assert monitor.get(name) == FULL.get(name), name


def definition_from_options(*arguments):
    app = typer.Typer()
    app.command()(create)
    context = typer.main.get_command(app).make_context("create", ["full", *arguments])
    return json.loads(json.dumps(build_monitor_definition(context.params)))


def test_the_example_changes_every_field():
    missing = [name for name in DECLARED if FULL.get(name) in (None, DEFAULTS.get(name))]
    assert missing == [], "give these a non-default value in full-monitor.test.json"


def test_the_request_schema_has_exactly_the_fields_that_are_stored():
    differing = MonitorIn.__annotations__.keys() ^ {*DECLARED, *IDENTIFIERS}
    assert differing == set(), "declare these in both MonitorSpec and MonitorIn"


def test_the_response_schema_has_every_field():
    assert set(DECLARED) - MonitorOut.__annotations__.keys() == set(), "add these to MonitorOut"


async def test_every_field_survives_creation_and_edits(api):
    await api.ask("POST", "/api/v1/monitors", status=201, json=FULL)
    assert_is_full(await api.get(MONITOR))
    await api.ask("PATCH", MONITOR, json=dict.fromkeys(DECLARED))
    assert (await api.get(MONITOR)).items() >= DEFAULTS.items()
    for patch in (FULL, {"name": "renamed"}):
        assert_is_full((await api.ask("PATCH", MONITOR, json=patch)).json())


async def test_every_field_survives_an_export_to_a_file(api):
    hook = {"kind": "webhook", "settings": {"url": "https://example.com/hook"}}
    await api.ask("PUT", "/api/v1/channels/mail", status=201, json=hook)
    await api.ask("PUT", "/api/v1/monitors/parent", status=201, json={})
    await api.ask("PUT", MONITOR, status=201, json=FULL)
    exported = (await api.get("/api/v1/export"))["resources"]["monitors"]
    await api.ask("DELETE", MONITOR, status=204)
    await api.ask("POST", "/api/v1/apply", json={"resources": {"monitors": exported}})
    assert_is_full(await api.get(MONITOR))


@pytest.mark.parametrize("value", ["soon", "40000d"])
async def test_every_duration_is_validated(api, value):
    response = await api.ask("PUT", MONITOR, status=422, json=dict.fromkeys(DURATIONS, value))
    assert {error["field"] for error in response.json()["errors"]} == set(DURATIONS)


async def test_a_request_cannot_set_the_limits_of_a_scheduler(api):
    for name in SCHEDULER_LIMITS:
        await api.ask("PUT", MONITOR, status=422, json={name: "1m"})


def test_every_field_has_a_cli_option():
    typed = {
        "name": [],
        "schedule": ["--cron", "0 22 * * 1-5", "--tz", "Asia/Kolkata"],
        "links": ["--link", "Runbook=https://example.com/runbook"],
        "metadata": ["--metadata", "cost_centre=ops"],
    }
    options = {"tags": JOB_OPTIONS["tags"], **OPTIONS}
    missing = {*DECLARED, *IDENTIFIERS} - typed.keys() - options.keys()
    assert missing == set(), "add these to `create` in cli/monitors/create.py"
    arguments = []
    for name, value in FULL.items():
        if name in typed:
            arguments += typed[name]
        elif value is True:
            arguments.append(options[name])
        else:
            values = value if isinstance(value, list) else [value]
            arguments += [f"{options[name]}={item}" for item in values]
    definition = definition_from_options(*arguments)
    assert_is_full(definition)
    assert definition["ping_id"] == FULL["ping_id"]


def test_the_cli_resets_every_duration():
    definition = definition_from_options(*(f"{OPTIONS[name]}=default" for name in DURATIONS))
    missing = [name for name in DURATIONS if definition[name] is not None]
    assert missing == [], "add these to DURATIONS in cli/monitors/parameters.py"


def test_the_cli_displays_every_field(capsys):
    def displayed(monitor):
        print_monitor(monitor)
        return capsys.readouterr().out

    defaults, full = DEFAULTS | {"slug": FULL["name"]}, displayed(FULL)
    missing = [name for name, value in defaults.items() if displayed(FULL | {name: value}) == full]
    assert missing == [], "display these in cli/monitors/details.py"


def test_every_field_is_an_argument_of_the_client():
    missing = (
        {*DECLARED, *IDENTIFIERS} - {"name", "schedule"} - MonitorFields.__annotations__.keys()
    )
    assert missing == set(), "add these to MonitorFields in client/definitions.py"
    arguments = FULL | FULL["schedule"]
    del arguments["name"], arguments["schedule"]
    assert_is_full(monitor_of(arguments))


def test_the_editor_has_an_input_for_every_field():
    files = [UI / "pages/MonitorEditor.tsx", *UI.glob("monitors/*Fields.tsx")]
    files += [UI / "alerts/ContactFields.tsx", UI / "monitors/successCriteria.ts"]
    files += [UI / "numbers/NumberFields.tsx"]
    source = "".join(file.read_text() for file in files)
    # An input names its field, to display the server's errors, or is made from a row of a table.
    inputs = re.findall(r'(?:editor\.\w+\(|errorsAt\(errors, |set\(\{ |\[(?="))["`]?(\w+)', source)
    inputs += re.findall(r"(\w+): setting\(", (UI / "monitors/advancedSettings.ts").read_text())
    missing = {*DECLARED, *IDENTIFIERS} - {"name", *inputs}
    assert missing == WITHOUT_INPUT.keys(), "give these an input in ui/src/monitors"
