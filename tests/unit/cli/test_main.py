"""The command line as a whole: help, errors, exit codes, and what it does not import."""

import json
import os
import subprocess
import sys

import pytest

from tests.unit.cli.fake_api import (
    Answer,
    FakeApi,
    an_execution,
    api_fixture,
    nowhere_fixture,
    problem,
    without_problems,
)
from tocsin.cli.main import run
from tocsin.domain.schedule.zone_rules import local_rules

api = api_fixture
nowhere = nowhere_fixture


def test_help_names_the_commands_and_the_exit_codes(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--help-all"]) == 0
    shown = capsys.readouterr().out
    names = ("serve", "migrate", "config", "version", "jobs", "runs", "nodes", "status")
    for command in names:
        assert f" {command} " in shown
    assert "Exit codes: 0 done" in shown


@pytest.mark.parametrize("command", ["", "jobs", "jobs list", "serve"])
def test_help_has_a_short_option(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run([*command.split(), "-h"]) == 0
    assert f"Usage: tocsin {command}" in capsys.readouterr().out


def test_no_command_prints_the_help(capsys: pytest.CaptureFixture[str]) -> None:
    assert run([]) == 2
    captured = capsys.readouterr()
    assert "Usage: tocsin" in captured.out
    assert captured.err == ""


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (["serv"], "No such command 'serv'. Did you mean 'serve'?\nTry 'tocsin --help'.\n"),
        (["jobs", "lst"], "Did you mean 'list'?\nTry 'tocsin jobs --help'.\n"),
        (["serve", "--prot", "1"], "No such option: --prot"),
        (["jobs", "show"], "Missing argument 'JOB'"),
        (["jobs", "list", "-n", "0"], "Invalid value for '--limit'"),
        (["jobs", "create", "x"], "missing schedule: use --cron, --every or --at"),
    ],
)
def test_a_usage_error_takes_two_lines(
    args: list[str], message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(args) == 2
    captured = capsys.readouterr()
    assert captured.err.startswith("Error: ")
    assert message in captured.err
    assert captured.out == ""


def test_the_version_option_prints_the_version(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["version"]) == 0
    assert capsys.readouterr().out.startswith("tocsin 0.")
    assert run(["version", "--json"]) == 0
    facts = json.loads(capsys.readouterr().out)
    assert set(facts) == {"tocsin", "python", "sqlite", "zone_rules"}
    assert facts["zone_rules"] == local_rules().version
    assert run(["--version"]) == 0
    assert capsys.readouterr().out.startswith("tocsin 0.")


def test_the_server_may_be_named_before_the_command(
    api: FakeApi, nowhere: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    monkeypatch.setenv("TOCSIN_SERVER", nowhere)
    assert run(["--server", api.url, "jobs", "list"]) == 0
    assert run(["--server", nowhere, "jobs", "list", "--server", api.url]) == 0
    assert api.calls() == ["GET /jobs"] * 2


def test_an_unreachable_server_exits_with_code_3(
    nowhere: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["jobs", "list", "--server", nowhere]) == 3
    captured = capsys.readouterr()
    assert f"cannot reach the server at http://{nowhere}: connection refused" in captured.err
    assert "TOCSIN_SERVER" in captured.err


def test_the_server_comes_from_the_environment(
    api: FakeApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    monkeypatch.setenv("TOCSIN_SERVER", f"{api.url}/")
    assert run(["jobs", "list"]) == 0
    assert api.calls() == ["GET /jobs"]


@pytest.mark.parametrize("server", ["ftp://x", "http://", "http://[::1", "a b", ""])
def test_an_invalid_server_url_is_a_usage_error(
    server: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["jobs", "list", "--server", server]) == 2
    assert "URL of a server" in capsys.readouterr().err


def test_a_proxy_is_bypassed_for_localhost(
    api: FakeApi, nowhere: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTP_PROXY", f"http://{nowhere}")
    monkeypatch.setenv("ALL_PROXY", f"http://{nowhere}")
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    assert api.tocsin("jobs", "list") == 0


@pytest.mark.parametrize(
    ("answer", "exit_code", "message"),
    [
        (problem(404, "Not found", detail="there is no job 'x'"), 4, "no job 'x'"),
        (problem(409, "Not allowed in this status", detail="it ended"), 5, "it ended"),
        (problem(412, "The job has changed meanwhile"), 5, "changed meanwhile"),
        (problem(422, "The request is not valid", ("name", "is odd")), 2, "name: is odd"),
        (
            problem(422, "The idempotency key was used", code="idempotency_key_reused"),
            5,
            "was used",
        ),
        (problem(507, "A limit is reached", detail="1,000 jobs is the limit"), 1, "1,000 jobs"),
        (problem(500, "Internal server error"), 1, "Internal server error"),
        (Answer("<h1>nginx</h1>", 404, "text/html"), 3, "does not look like a Tocsin server"),
        (Answer("<h1>nginx</h1>", 413, "text/html"), 3, "client_max_body_size"),
        (Answer("<h1>hi</h1>", 200, "text/html"), 3, "does not look like a Tocsin server"),
        (Answer([1], 404), 4, "the server returned 404"),
    ],
)
def test_each_server_error_has_its_exit_code(
    api: FakeApi,
    answer: Answer,
    exit_code: int,
    message: str,
    capsys: pytest.CaptureFixture[str],
) -> None:
    api.on("GET", "/jobs/x", answer)
    assert api.tocsin("jobs", "show", "x") == exit_code
    captured = capsys.readouterr()
    assert message in captured.err
    assert captured.out == ""


def test_a_refused_parameter_is_named_as_its_option(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    api.on("GET", "/jobs", problem(422, "The request is not valid", ("last_result", "is odd")))
    assert api.tocsin("jobs", "list", "--last-result", "x") == 2
    assert "--last-result: is odd" in capsys.readouterr().err


def test_status_prints_job_and_execution_counts(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    without_problems(api)
    stats = {
        "window": "1h",
        "jobs": {"active": 3, "paused": 0},
        "executions": {"pending": 1, "claimed": 5, "succeeded": 12_345, "failed": 1},
        "waiting_for_runner": 2,
        "success_ratio": 0.99992,
        "lateness_ms": {"p50": 0.5, "p95": None, "p99": 12.0},
        "next_fires": [{"job_id": "x", "job_name": "hello", "due": "2099-01-01T00:00:00Z"}],
    }
    ready = {"ready": True, "checks": [{"name": "store", "ok": True, "detail": ""}]}
    api.on("GET", "/readyz", ready)
    api.on("GET", "/stats", stats)
    assert api.tocsin("status") == 0
    shown = capsys.readouterr().out
    assert f"{api.url}  ready" in shown
    assert "Last 1h      12,345 succeeded   1 failed" in shown
    assert "3 waiting   3 running   (2 waiting for a runner)" in shown
    assert "p50 0.5 ms   p99 12 ms" in shown
    assert shown.rstrip().endswith("hello")
    assert api.tocsin("status", "--json") == 0
    assert json.loads(capsys.readouterr().out)["stats"] == stats


def test_status_fails_where_the_server_is_not_ready(
    api: FakeApi, capsys: pytest.CaptureFixture[str]
) -> None:
    without_problems(api)
    checks = [{"name": "store", "ok": False, "detail": "the disk is full"}]
    api.on("GET", "/readyz", Answer({"ready": False, "checks": checks}, 503))
    api.on("GET", "/stats", {"jobs": {}, "executions": {}, "next_fires": []})
    assert api.tocsin("status") == 1
    shown = capsys.readouterr().out
    assert "not ready" in shown
    assert "store: the disk is full" in shown


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("/alerting", {}),
        ("/readyz", Answer({"ready": False}, 503)),
        ("/restore", {"held": True, "drill": False}),
        ("/cluster", {"totals": {"leases": {"held": 1, "lapsed": 1}}}),
        ("/cluster", {"replication": {"problems": ["b is behind"]}}),
    ],
)
def test_status_is_green_only_while_tocsin_itself_works(api, capsys, path, problem):
    without_problems(api)
    green = {"level": "ok", "title": "All systems operational", "detail": ""}
    responses = {"/readyz": {"ready": True}, "/attention:summary": {"headline": green}}
    for route, response in (responses | {path: problem}).items():
        api.on("GET", route, response)
    api.tocsin("status")
    assert ("All systems operational" in capsys.readouterr().out) == (problem == {})


PROGRAM = "from tocsin.cli.main import main; main()"

HEAVY = (
    "fastapi",
    "uvicorn",
    "sqlalchemy",
    "alembic",
    "tocsin.engine",
    "tocsin.api",
    "tocsin.node.start",
)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("args", "also"),
    [
        (["--help"], ("httpx", "pydantic", "structlog", "yaml")),
        (["jobs", "list"], ("pydantic_settings", "structlog", "yaml", "tocsin.client.models")),
        (["jobs", "create", "--help"], ("httpx", "pydantic_settings", "structlog", "yaml")),
        (["config", "show"], ("httpx", "structlog")),
        (["serve", "--help"], ("httpx", "structlog")),
    ],
)
def test_commands_import_only_what_they_need(
    nowhere: str, args: list[str], also: tuple[str, ...]
) -> None:
    """What makes ``tocsin --help`` and the commands for a server start quickly."""
    code = (
        "import sys\nfrom tocsin.cli.main import run\n"
        f"run({args!r})\n"
        f"print('loaded:', [n for n in {HEAVY + also!r} if n in sys.modules])"
    )
    environment = {**os.environ, "TOCSIN_SERVER": nowhere}
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, env=environment
    )
    assert done.stdout.rstrip().endswith("loaded: []")


def test_jobs_list_does_not_load_other_commands(api: FakeApi) -> None:
    api.on("GET", "/jobs", {"items": [], "next_cursor": None})
    code = (
        "import atexit, sys\nfrom tocsin.__main__ import main\n"
        "atexit.register(lambda: print(*(name for name in sys.modules if sys.modules[name])))\n"
        "main()"
    )
    command = [sys.executable, "-c", code, "jobs", "list", "--server", api.url]
    loaded = set(subprocess.run(command, capture_output=True, text=True, check=True).stdout.split())
    assert "tocsin.cli.jobs.commands" in loaded
    others = (
        "access",
        "alerts",
        "apply.command",
        "cluster",
        "executions",
        "host.serve",
        "monitors",
    )
    assert not loaded & {f"tocsin.cli.{name}" for name in others}
    assert not loaded & {"asyncio", "click", "pydantic", "pygments", "tocsin.domain.schedule"}


@pytest.mark.slow
def test_a_pipe_that_is_closed_early_is_not_an_error(api: FakeApi) -> None:
    api.on("GET", "/executions", {"items": [an_execution()] * 5_000, "next_cursor": None})
    command = f'"{sys.executable}" -c "$PROGRAM" runs list --json -n 5000 | head -n 1'
    done = subprocess.run(
        ["bash", "-c", command],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, "TOCSIN_SERVER": api.url, "PROGRAM": PROGRAM},
    )
    assert done.stdout.count("\n") == 1
    assert done.stderr == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("tocsin ", ["serve", "jobs", "runs"]),
        ("tocsin jobs ", ["create", "trigger"]),
        ("tocsin serve --max-in", ["--max-in-flight", "--max-in-flight-per-lane"]),
        ("tocsin jobs list --kind ", ["cron", "every", "at"]),
        ("tocsin jobs show night", ["nightly-report"]),
    ],
)
def test_shell_completion_suggests_candidates(
    api: FakeApi, typed: str, offered: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    items = [{"name": "nightly-report"}]
    api.on("GET", "/jobs", {"items": items, "next_cursor": None})
    words = typed.split(" ")
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        capture_output=True,
        text=True,
        check=False,
        env={
            **os.environ,
            "_TOCSIN_COMPLETE": "complete_bash",
            "COMP_WORDS": typed,
            "COMP_CWORD": str(len(words) - 1),
            "TOCSIN_SERVER": api.url,
        },
    )
    assert set(offered) <= set(done.stdout.split()), done
    assert done.stderr == ""


@pytest.mark.slow
def test_the_completion_is_silent_if_the_server_is_unreachable(nowhere: str) -> None:
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        capture_output=True,
        text=True,
        check=False,
        env={
            **os.environ,
            "_TOCSIN_COMPLETE": "complete_bash",
            "COMP_WORDS": "tocsin jobs show x",
            "COMP_CWORD": "3",
            "TOCSIN_SERVER": nowhere,
        },
    )
    assert (done.stdout.strip(), done.stderr) == ("", "")


def test_status_names_a_poll_that_has_skipped_most_of_the_last_hour(api, capsys):
    without_problems(api)
    api.on("GET", "/readyz", {"ready": True})
    row = {"due": 60, "why": {"periods": 40}}
    rows = [
        {"name": "sync", "outgrows_interval": True, **row},
        {"name": "stated", "outgrows_interval": False, **row},
    ]
    api.on("GET", "/timeline/report", {"items": rows})
    assert api.tocsin("status") == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert "Skipping sync skipped 40 of its 60 times in the last hour" in shown
    assert "stated" not in shown
