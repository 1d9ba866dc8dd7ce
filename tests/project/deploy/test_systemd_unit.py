"""The systemd unit is valid, matches the program, and gives it time to stop."""

import configparser
import re
import socket
import subprocess
import sys
import uuid
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.processes.process import WAIT_TIMEOUT, Tocsin
from tocsin.cli.host.catalogue import settings_catalogue
from tocsin.node.settings import Settings

UNIT = Path(__file__).parents[3] / "deploy/systemd/tocsin.service"

LAST_RESULTS_AND_REQUESTS_MS = 10_000
"""What a node takes after its calls under way, at most; see docs/operations/deployment.md."""


@pytest.fixture
def service() -> configparser.SectionProxy:
    parser = configparser.ConfigParser(interpolation=None, strict=False)
    parser.optionxform = str  # type: ignore[assignment,method-assign]
    parser.read(UNIT, encoding="utf-8")
    return parser["Service"]


@pytest.mark.needs("linux", "systemd-analyze")
def test_systemd_finds_no_mistake_in_the_unit(tmp_path: Path) -> None:
    # It looks for the program too, which is not installed here.
    text = UNIT.read_text(encoding="utf-8").replace("/opt/tocsin/bin/tocsin", sys.executable)
    unit = tmp_path / UNIT.name
    unit.write_text(text)
    command = ["systemd-analyze", "verify", "--man=no", str(unit)]
    found = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (found.returncode, found.stderr) == (0, "")


def test_a_stopping_node_is_given_its_shutdown_grace(service: configparser.SectionProxy) -> None:
    given = int(service["TimeoutStopSec"]) * 1_000
    assert given > Settings.model_validate({}).shutdown_grace + LAST_RESULTS_AND_REQUESTS_MS


def unit_settings() -> Settings:
    names = {setting.variable: setting.name for setting in settings_catalogue()}
    text = UNIT.read_text(encoding="utf-8").replace("%S", "/var/lib")
    given = re.findall(r"^Environment=(\w+)=(.*)$", text, re.MULTILINE)
    return Settings.model_validate({names[variable]: value for variable, value in given})


def test_a_stop_reaches_only_the_node_which_then_waits_for_its_commands(
    service: configparser.SectionProxy,
) -> None:
    assert service["KillMode"] == "mixed"
    assert unit_settings().runner_stop_commands


def test_the_database_is_in_the_folder_that_systemd_makes(
    service: configparser.SectionProxy,
) -> None:
    database = unit_settings().database
    assert database == f"sqlite:////var/lib/{service['StateDirectory']}/tocsin.db"


def test_invalid_settings_cause_no_restart(
    service: configparser.SectionProxy, tmp_path: Path
) -> None:
    program = Path(sys.executable).parent / "tocsin"
    ended = subprocess.run(
        [program, "serve"],
        env={"TOCSIN_PORT": "http"},
        cwd=tmp_path,
        capture_output=True,
        check=False,
    )
    assert str(ended.returncode) == service["RestartPreventExitStatus"]


@pytest.mark.needs("linux")
def test_node_sends_the_readiness_message_that_the_unit_waits_for(tmp_path: Path) -> None:
    name = f"tocsin-test-{uuid.uuid4()}"
    node = Tocsin(tmp_path, env={"NOTIFY_SOCKET": f"@{name}"})
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, closing(node):
        manager.bind(f"\0{name}")
        manager.settimeout(WAIT_TIMEOUT)
        node.start(ready=False)
        assert manager.recv(100) == b"READY=1"
