"""The commands of docs/operations/deployment.md, run as they stand there."""

import base64
import re
import subprocess
from pathlib import Path

import pytest
from pydantic import ValidationError

from tests.project.deploy.deploy_files import ROOT, shell
from tests.support.watch.kubernetes import kubernetes, spawn
from tocsin.node.first_key import STRONG_KEY_LENGTH
from tocsin.node.settings import Settings
from tocsin.services.secrets.master_key_encryption import parse_master_keys

__all__ = ["kubernetes", "spawn"]


def run(commands: str, folder: Path) -> None:
    subprocess.run(["sh", "-euc", commands], cwd=folder, check=True)


def check_keys(given: dict[str, str]) -> None:
    """The first admin has a key that nobody guesses, and secrets can be kept."""
    settings = Settings(bootstrap_key=given["TOCSIN_BOOTSTRAP_KEY"])
    assert len(settings.bootstrap_key or "") > STRONG_KEY_LENGTH
    assert parse_master_keys(given["TOCSIN_SECRET_KEY"])


def test_the_service_of_systemd_has_a_first_key_that_others_cannot_read(tmp_path: Path) -> None:
    commands = shell("1. Install the service", "production")
    [line] = [one for one in commands.splitlines() if "/etc/tocsin.env" in one]
    run(line.replace("/etc/", ""), tmp_path)
    written = tmp_path / "tocsin.env"
    name, _, key = written.read_text().strip().partition("=")
    assert name == "TOCSIN_BOOTSTRAP_KEY"
    assert len(Settings(bootstrap_key=key).bootstrap_key or "") > STRONG_KEY_LENGTH
    assert written.stat().st_mode & 0o777 == 0o600


@pytest.mark.exhaustive
@pytest.mark.alone
@pytest.mark.needs("linux", "etcd", "kubernetes", "kubectl")
def test_kubernetes_accepts_the_manifests_and_the_secret_has_keys(tmp_path, kubernetes) -> None:
    connect = f"""kubectl() {{
        {ROOT}/.tools/kubectl/bin/kubectl --kubeconfig=/dev/null --cache-dir={tmp_path}/cache \
        --server={kubernetes.base_url} --certificate-authority={tmp_path}/ca.crt --token=admin "$@"
    }}\n"""
    # No pod starts here, so the rollout never ends.
    run(connect + shell("Kubernetes").replace(" status ", " status --watch=false "), ROOT)
    secret = kubernetes.get("/api/v1/namespaces/tocsin/secrets/tocsin").json()
    given = {name: base64.b64decode(value).decode() for name, value in secret["data"].items()}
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
