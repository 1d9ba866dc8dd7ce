"""The commands of docs/operations/deployment.md, run as they stand there."""

import re
import subprocess
from pathlib import Path

import pytest
from pydantic import ValidationError
from tests.unit.deploy_files import ROOT, shell

from tocsin.node.first_key import STRONG_KEY_LENGTH
from tocsin.node.settings import Settings
from tocsin.services.secrets.encryption import parse_master_keys


def run(commands: str, folder: Path) -> None:
    subprocess.run(["sh", "-euc", commands], cwd=folder, check=True)


def check_keys(given: dict[str, str]) -> None:
    """The first admin has a key that nobody guesses, and secrets can be kept."""
    settings = Settings(bootstrap_key=given["TOCSIN_BOOTSTRAP_KEY"])
    assert len(settings.bootstrap_key or "") > STRONG_KEY_LENGTH
    assert parse_master_keys(given["TOCSIN_SECRET_KEY"])


def test_the_compose_environment_has_all_that_nodes_need(tmp_path: Path) -> None:
    (tmp_path / "deploy").mkdir()
    run(shell("Compose"), tmp_path)
    lines = (tmp_path / "deploy/.env").read_text().splitlines()
    given = dict(line.split("=", 1) for line in lines)
    text = (ROOT / "deploy/compose.yaml").read_text(encoding="utf-8")
    assert set(re.findall(r"\$\{(\w+):\?", text)) <= set(given)
    check_keys(given)


def test_the_service_of_systemd_has_a_first_key_that_others_cannot_read(tmp_path: Path) -> None:
    commands = shell("1. Install the service", "production")
    [line] = [one for one in commands.splitlines() if "/etc/tocsin.env" in one]
    run(line.replace("/etc/", ""), tmp_path)
    written = tmp_path / "tocsin.env"
    name, _, key = written.read_text().strip().partition("=")
    assert name == "TOCSIN_BOOTSTRAP_KEY"
    assert len(Settings(bootstrap_key=key).bootstrap_key or "") > STRONG_KEY_LENGTH
    assert written.stat().st_mode & 0o777 == 0o600


def test_the_kubernetes_secret_makes_a_first_key(tmp_path: Path) -> None:
    kubectl = tmp_path / "kubectl"
    kubectl.write_text('#!/bin/sh\nprintf "%s\\n" "$@" >> asked\n')
    kubectl.chmod(0o755)
    run(f"PATH={tmp_path}:$PATH\n{shell('Kubernetes')}", tmp_path)
    asked = (tmp_path / "asked").read_text()
    given = dict(re.findall(r"^--from-literal=(\w+)=(.*)$", asked, flags=re.MULTILINE))
    check_keys(given)
    assert given["TOCSIN_DATABASE"].startswith("postgresql://")


@pytest.mark.parametrize(
    ("field", "made_by"),
    [
        ("bootstrap_key", "echo tcs_$(openssl rand -hex 32)"),
        ("secret_key", "openssl rand -base64 32"),
    ],
)
def test_a_placeholder_secret_is_rejected_with_the_command_to_generate_one(
    field: str, made_by: str
) -> None:
    with pytest.raises(ValidationError, match=re.escape(made_by)):
        Settings.model_validate({field: "change-me"})
