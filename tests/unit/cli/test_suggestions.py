"""Aliases and suggestions for mistyped commands, options and names."""

import json
import os
import subprocess
import sys

import pytest

from tests.unit.cli.fake_api import (
    Answer,
    Asked,
    FakeApi,
    a_job,
    an_execution,
    api_fixture,
    problem,
)
from tocsin.cli.main import run

api = api_fixture
Captured = pytest.CaptureFixture[str]


@pytest.mark.parametrize(
    ("args", "call"),
    [
        (["jobs", "ls"], "GET /jobs"),
        (["job", "get", "a"], "GET /jobs/a"),
        (["jobs", "describe", "a"], "GET /jobs/a"),
        (["jobs", "rm", "a"], "POST /jobs:delete"),
        (["jobs", "run", "a"], "POST /jobs/a/trigger"),
        (["jobs", "unpause", "a"], "POST /jobs:resume"),
        (["runs", "list", "--job", "a", "--tag", "b"], "GET /executions"),
        (["runs", "tail", "--no-follow", "--job", "a"], "GET /executions"),
    ],
)
def test_commands_of_other_tools_are_accepted(api: FakeApi, args: list[str], call: str) -> None:
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    api.on("GET", "/executions", {"items": [], "next_cursor": None})
    api.on_job(a_job("a"))
    api.on_list("/jobs:delete")
    api.on("POST", "/jobs/a/trigger", an_execution("claimed", finished_at=None), status=202)
    api.on_list("/jobs:resume")
    assert api.tocsin(*args) == 0
    details = "/dependencies", "/periods:summary"
    assert [one for one in api.calls() if not one.endswith(details)] == [call]
    if "--tag" in args:
        assert api.asked[0].query["tag"] == ["b"]
    if "--job" in args:
        assert api.asked[0].query["job"] == ["a"]


@pytest.mark.parametrize(
    ("args", "meant"),
    [
        (["list"], "'tocsin jobs list'"),
        (["trigger", "x"], "'tocsin jobs trigger'"),
        (["jobs", "logs", "x"], "'tocsin runs logs JOB'"),
        (["jobs", "list", "-o", "json"], "--json"),
        (["jobs", "create", "x", "--schedule", "* * * * *"], "--cron"),
        (["jobs", "create", "x", "--evry", "1m"], "--every"),
        (["jobs", "create", "x", "--retries", "3"], "--max-attempts"),
        (["jobs", "create", "x", "--retry", "3"], "--max-attempts"),
        (["monitors", "create", "x", "--grace-period", "1m"], "--grace"),
        (["apply", "x.yaml", "--diff"], "--dry-run"),
        (["plan", "tocsin.yaml"], "'tocsin apply FILE --plan'"),
        (["users", "list"], "'tocsin people'"),
        (["checks"], "'tocsin monitors'"),
        (["jobs", "kill", "x"], "'tocsin jobs stop JOB'"),
        (["runs", "stop", "x"], "'tocsin runs cancel ID' or 'tocsin jobs stop JOB'"),
        (["people", "create", "x"], "'tocsin people invite EMAIL'"),
        (["keys", "delete", "x"], "'tocsin keys revoke NAME'"),
        (["montiors"], "'monitors'"),
    ],
)
def test_a_synonym_gets_a_suggestion(args: list[str], meant: str, capsys: Captured) -> None:
    assert run(args) == 2
    assert f"Did you mean {meant}?\n" in capsys.readouterr().err


@pytest.mark.parametrize(
    "args", [["jobs", "still"], ["routers"], ["pools", "stop"], ["jobs", "create", "--region"]]
)
def test_a_word_that_only_looks_similar_gets_no_suggestion(args, capsys: Captured) -> None:
    assert run(args) == 2
    assert "Did you mean" not in capsys.readouterr().err


def test_the_logs_of_a_call_are_its_response(api: FakeApi, capsys: Captured) -> None:
    page = {"items": [], "next_offset": 0, "more": False, "state": "pending"}
    api.on("GET", "/executions/e1/output", page)
    response = {"status": 500, "excerpt": "database is locked", "truncated": False}
    api.on("GET", "/executions/e1", an_execution(attempts=[{"response": response}]))
    assert api.tocsin("runs", "logs", "e1") == 0
    shown = capsys.readouterr()
    assert shown.out == "database is locked\n"
    assert "no output" not in shown.err


def test_a_grace_without_a_unit_is_said_to_be_seconds(api: FakeApi, capsys: Captured) -> None:
    api.on("POST", "/monitors", {"name": "m"}, status=201)
    assert api.tocsin("monitors", "create", "m", "--every", "1h", "--grace", "30") == 0
    assert capsys.readouterr().err == "--grace 30 means seconds; for minutes, write 30m\n"


def test_help_shows_switches_without_a_type(capsys: Captured) -> None:
    for command in (["jobs", "list"], ["config", "show"], ["serve"], []):
        assert run([*command, "--help"]) == 0
        assert "<bool>" not in capsys.readouterr().out


def test_a_similar_job_is_offered(api: FakeApi, capsys: Captured) -> None:
    names = ["nightly-report", "nightly-backup", "payout"]

    def search(asked: Asked) -> Answer:
        text = asked.query["text"][0]
        return Answer({"items": [a_job(name) for name in names if text in name]})

    api.on("GET", "/jobs", search)
    api.on("GET", "/jobs/nigthly-report", problem(404, "x", detail="there is no job"))
    api.on("GET", "/executions", problem(404, "x", detail="there is no job"))
    for args in (["jobs", "show", "nigthly-report"], ["runs", "list", "nigthly-report"]):
        assert api.tocsin(*args) == 4
        assert capsys.readouterr().err == (
            "Error: there is no job\nDid you mean 'nightly-report'?\n"
        )
    assert api.tocsin("jobs", "show", "something-else") == 4
    assert "Did you mean" not in capsys.readouterr().err


def test_update_sends_only_the_given_options(api: FakeApi, capsys: Captured) -> None:
    api.on("PATCH", "/jobs/a", a_job("a"))
    assert api.tocsin("jobs", "update", "a", "--every", "30s") == 0
    assert capsys.readouterr().out.startswith("updated a  ")
    assert (
        api.tocsin("jobs", "update", "a", "--jitter", "5s", "-t", "x", "--max-attempts", "2") == 0
    )
    assert api.tocsin("jobs", "update", "a", "--bearer", "token") == 0
    assert [asked.body for asked in api.asked] == [
        {"schedule": {"every": "30s"}},
        {"schedule": {"jitter": "5s"}, "tags": ["x"], "retry": {"max_attempts": 2}},
        {
            "target": {
                "auth": {
                    "type": "bearer",
                    "token": "{{ secret.token }}",
                    "username": None,
                    "password": None,
                }
            }
        },
    ]
    assert api.tocsin("jobs", "update", "a") == 2
    assert "say what to change" in capsys.readouterr().err
    assert api.tocsin("jobs", "update", "a", "--every", "1m", "--cron", "* * * * *") == 2


def test_update_replaces_a_body_as_a_whole(api: FakeApi, capsys: Captured) -> None:
    old = a_job("a", target={"url": "https://example.com", "body": {"a": 1, "c": {"d": 1}}})
    api.on("GET", "/jobs/a", Answer(old, headers={"ETag": '"3"'}))
    api.on("PATCH", "/jobs/a", a_job("a"))
    assert api.tocsin("jobs", "update", "a", "--body", '{"b": [null], "c": {"e": 2}}') == 0
    change = api.asked[-1]
    assert change.headers["if-match"] == '"3"'
    assert change.body == {"target": {"body": {"a": None, "b": [None], "c": {"d": None, "e": 2}}}}
    assert api.tocsin("jobs", "update", "a", "--body", '{"b": null}') == 2
    assert "jobs apply" in capsys.readouterr().err


def test_a_job_that_has_ended_is_resumed_by_a_new_schedule(api: FakeApi, capsys: Captured) -> None:
    api.on_list("/jobs:resume", a=problem(409, "x", detail="it is over", code="wrong_status"))
    assert api.tocsin("jobs", "resume", "a") == 5
    assert "'tocsin jobs update a --every 1h' gives it a new schedule" in capsys.readouterr().err


def test_a_secret_in_use_names_the_option(api: FakeApi, capsys: Captured) -> None:
    detail = "change them first, or delete it with force=true"
    api.on("DELETE", "/secrets/x", problem(409, "x", detail=detail, code="secret_in_use"))
    assert api.tocsin("secrets", "delete", "x") == 5
    assert capsys.readouterr().err == "Error: change them first, or delete it with --force\n"


@pytest.mark.slow
def test_a_closed_output_pipe_does_not_fail_a_command(api: FakeApi) -> None:
    executions = {"items": [an_execution()] * 2_000, "next_cursor": None}
    api.on("GET", "/executions", executions)
    api.on_list("/jobs:delete")
    commands = (
        "runs list -n 3000 --json",
        "jobs delete a b c",
        "version",
    )
    script = "\n".join(
        f'"{sys.executable}" -m tocsin {command} | true; echo "${{PIPESTATUS[0]}}"'
        for command in commands
    )
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONUNBUFFERED"}
    done = subprocess.run(
        ["bash", "-c", script],
        capture_output=True,
        text=True,
        check=True,
        env={**environment, "TOCSIN_SERVER": api.url},
    )
    assert done.stderr == ""
    assert json.loads(f"[{','.join(done.stdout.split())}]") == [0] * len(commands)
    assert api.asked[-1].body["jobs"] == ["a", "b", "c"]
