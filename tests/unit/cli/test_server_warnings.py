"""The command line and the client library show the server's warnings."""

import ast
import re
from pathlib import Path

import pytest

import tocsin
from tests.unit.cli.fake_api import Answer, a_job, an_execution, api_fixture
from tocsin.client import Client

api = api_fixture

WARNING = 'ignored in the body: "priority"'
ROUTE = re.compile(r"\b(?:GET|POST|PUT|PATCH|DELETE) /|/api/v1")


def test_the_command_line_prints_a_warning_each_time(api, capsys):
    api.on_list("/jobs:delete", [WARNING])
    for _ in range(2):
        assert api.tocsin("jobs", "delete", "old") == 0
        printed = "deleted old\n", f"warning: tocsin jobs delete old: {WARNING}\n"
        assert capsys.readouterr() == printed


@pytest.mark.parametrize("output", [[], ["--json"]])
@pytest.mark.parametrize(
    ("command", "method", "path"),
    [
        ("trigger pay --for 2024-03-25", "POST", "/jobs/pay/trigger"),
        ("skip pay", "POST", "/jobs/pay/skip"),
        ("pause pay", "POST", "/jobs:pause"),
        ("update pay --every 1h", "PATCH", "/jobs/pay"),
    ],
)
def test_a_change_of_a_job_prints_the_warning(api, capsys, command, method, path, output):
    body = an_execution() if "trigger" in path else a_job("pay")
    api.on(method, path, Answer(body, headers={"Tocsin-Warning": "this cancels a waiting run"}))
    api.on_list("/jobs:pause", ["this cancels a waiting run"])
    assert api.tocsin("jobs", *command.split(), *output) == 0
    named = f"tocsin jobs {command.split()[0]} pay"
    assert f"warning: {named}: this cancels a waiting run\n" in capsys.readouterr().err


def test_ignored_fields_are_reported_with_the_command(api, capsys):
    api.on("PATCH", "/jobs/pay", a_job("pay", ignored_fields=["track"]))
    assert api.tocsin("jobs", "update", "pay", "--every", "1h") == 0
    assert "warning: the server ignored track in tocsin jobs update pay" in capsys.readouterr().err


def list_texts(node):
    """Yield the strings in code that a user may be shown, without those that document the API."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif not (
        (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant))
        or (isinstance(node, ast.keyword) and node.arg == "description")
    ):
        for child in ast.iter_child_nodes(node):
            yield from list_texts(child)


@pytest.mark.slow
def test_no_warning_in_the_source_names_a_route():
    """A warning is what a function or a call with ``warn`` in its name builds, or a note."""
    source, texts = Path(tocsin.__file__).parent, []
    for layer in ("api", "cli", "domain", "services"):
        for path in (source / layer).rglob("*.py"):
            code = path.read_text()
            if "warn" not in code and "print_note" not in code:
                continue
            for node in ast.walk(ast.parse(code)):
                name = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
                name = node.name if isinstance(node, ast.FunctionDef) else name
                if "warn" in name or name == "print_note":
                    texts += list_texts(node)
    assert any("this drops" in text for text in texts)
    assert [text for text in texts if ROUTE.search(text)] == []


@pytest.mark.parametrize(("kind", "times"), [("jobs", 2), ("monitors", 1)])
def test_the_client_logs_each_warning_about_a_job_and_others_once(api, caplog, kind, times):
    api.on("DELETE", f"/{kind}/old", Answer(status=204, headers={"Tocsin-Warning": WARNING}))
    with Client(api.url, key="tcs_x") as client:
        for _ in range(2):
            getattr(client, kind).delete("old")
    assert caplog.messages == [f"DELETE /{kind}/old: {WARNING}"] * times


def test_the_command_line_refuses_a_past_end_of_a_pause_which_the_server_would_drop(api, capsys):
    assert api.tocsin("jobs", "pause", "backup", "--until", "2001-01-01T00:00:00Z") == 2
    assert "--until: must be in the future" in capsys.readouterr().err
