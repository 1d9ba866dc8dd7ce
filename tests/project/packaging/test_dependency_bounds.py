"""The wheel works with the lowest and with the newest versions that it allows."""

import sys
from contextlib import closing
from importlib.metadata import metadata

import pytest

from tests.support.channels.service import Answer, answering
from tests.support.processes.installing import UV, run
from tests.support.processes.process import INSTALLER_ENVIRONMENT, KEY, Tocsin
from tests.support.suite.needs import ROOT, TOOLS

pytestmark = [pytest.mark.exhaustive, pytest.mark.needs("ui", "python314")]

RESOLUTIONS = ("lowest-direct", "highest")

LIBRARY_TESTS = {
    "aiormq": "integration/queues/test_definitions.py",
    "aiosmtplib": "unit/channels/test_email_message_and_smtp.py",
    "apprise": "unit/channels/test_apprise.py",
    "botocore, google-auth": "integration/credentials/test_clouds.py",
    "cronsim": "unit/schedule/test_cron_syntax_and_day_rule.py",
    "fastapi, starlette, typing-extensions": "api/http/test_openapi.py",
    "holidays, icalendar": "api/calendars/test_definitions_and_business_days.py",
    "hvac": "integration/secrets/test_vault_client.py",
    "opentelemetry": "unit/telemetry/test_tracing_config.py",
    "psycopg": "store/postgres/test_arrays.py",
    "python-hcl2": "cli/importers/test_import_terraform.py",
    "redis": "store/postgres/test_redis_sentinel.py",
    "redis, whose old versions check no host name": "integration/server/test_tls_trust.py",
    "sqlalchemy": "unit/sqlite/test_query_plans.py",
    "typer": "unit/cli/test_serve.py",
    "tzlocal": "unit/schedule/test_parsing.py",
    "uvicorn": "api/server/test_ping_fast_path.py",
    "CPython's SQLite connection": "store/replicated/test_row_changes.py",
}
"""Tests of the extras, and of the uses of libraries that a single job does not exercise."""

TEST_TOOLS = (
    *("pytest", "pytest-asyncio", "hypothesis"),
    *("aiosmtpd", "flask-cors", "moto[sqs]", "trustme"),
)


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    folder = tmp_path_factory.mktemp("wheel")
    run(UV, "build", "--wheel", "--python", sys.executable, "--out-dir", folder, ROOT, cwd=folder)
    [built] = folder.glob("*.whl")
    return built


def install(wheel, folder, resolution, extras=(), tools=()):
    """Install the wheel into a new environment, and return a node that runs from it."""
    python = ("--python", folder / "venv")
    run(UV, "venv", "--python", TOOLS / "python314", "venv", cwd=folder)
    # Resolved from the project file: for the installer, a wheel's dependencies are not direct.
    options = [f"--resolution={resolution}", *(f"--extra={extra}" for extra in extras)]
    pins = run(UV, "pip", "compile", *python, *options, ROOT / "pyproject.toml", cwd=folder)
    print(pins)
    (folder / "pins.txt").write_text(pins)
    packages = (f"{wheel}[{','.join(extras)}]", *tools)
    run(UV, "pip", "install", *python, "--constraint=pins.txt", *packages, cwd=folder)
    # The first import compiles every dependency, which must not count against the start timeout.
    run("venv/bin/python", "-Ic", "import tocsin.cli.main, tocsin.node.start", cwd=folder)
    node = Tocsin(folder)
    node.program = folder / "venv/bin/tocsin"
    return node


def check_a_job_fires(node):
    calls = []
    with answering(lambda request: calls.append(request) or Answer(200)) as target:
        smoke_test = (ROOT / "tools/smoke_test.py", f"http://127.0.0.1:{node.port}", target.url)
        run(sys.executable, *smoke_test, cwd=node.home, env={"TOCSIN_KEY": KEY})
    assert calls


@pytest.mark.parametrize("resolution", RESOLUTIONS)
def test_a_job_fires_without_extras_and_the_suggested_command_adds_one(wheel, resolution, tmp_path):
    with closing(install(wheel, tmp_path, resolution)) as node:
        # Once with uv on the node's PATH, and once without. The user's shell never has it.
        node.env["PATH"] = "/usr/bin:/bin" + f":{UV.rpartition('/')[0]}" * (resolution == "highest")
        check_a_job_fires(node.start())
        path, calendar = "/api/v1/calendars/office", {"country": "DE"}
        [error] = node.client.put(path, json=calendar).json()["errors"]
        command = error["message"].partition("run on the server: ")[2]
        run("sh", "-c", command, cwd=tmp_path, env=INSTALLER_ENVIRONMENT | {"PATH": "/bin"})
        assert node.client.put(path, json=calendar).status_code == 201
        assert node.terminate() == 0


@pytest.mark.needs("postgres", "redis", "vault")
@pytest.mark.parametrize("resolution", RESOLUTIONS)
def test_a_job_fires_with_all_extras_and_the_library_tests_pass(wheel, resolution, tmp_path):
    extras = metadata("tocsin").get_all("Provides-Extra")
    with closing(install(wheel, tmp_path, resolution, extras, TEST_TOOLS)) as node:
        check_a_job_fires(node.start())
        assert node.terminate() == 0
    files = (f"tests/{file}" for file in LIBRARY_TESTS.values())
    options = ("-q", "--tb=short", "-p", "no:anyio", f"--basetemp={tmp_path}/t")
    print(run(tmp_path / "venv/bin/pytest", *options, *files, cwd=ROOT))
