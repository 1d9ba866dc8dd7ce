"""The Compose files, as Docker Compose resolves them."""

import json
import os
import shutil
import subprocess

import pytest

from tests.project.deploy.deploy_files import DEPLOY, nodes
from tocsin.cli.host.catalogue import settings_catalogue

pytestmark = pytest.mark.needs("docker-compose")

REQUIRED = {
    "POSTGRES_PASSWORD": "for-postgres",
    "GRAFANA_PASSWORD": "for-grafana",
    "TOCSIN_BOOTSTRAP_KEY": "for-tocsin",
}


@pytest.fixture(params=["compose.yaml", "compose.replicated.yaml"])
def resolve(request, tmp_path):
    """Return the services of a file, given the variables of ``.env`` and of the shell."""
    path = shutil.copy(DEPLOY / request.param, tmp_path)

    def services(in_file, **in_shell):
        if in_file:
            lines = (f"{name}={value}\n" for name, value in in_file.items())
            (tmp_path / ".env").write_text("".join(lines))
        output = subprocess.check_output(
            ["docker-compose", "--file", path, "config", "--format", "json"],
            env={"PATH": os.environ["PATH"], "HOME": str(tmp_path), **in_shell},
        )
        return json.loads(output)["services"]

    return services


def test_every_setting_in_the_env_file_reaches_the_nodes(resolve):
    given = {setting.variable: f"my-{setting.name}" for setting in settings_catalogue()}
    given["OTEL_SERVICE_NAME"] = "scheduler"
    services = resolve(REQUIRED | given)
    for name in {*nodes(), "migrate"} & services.keys():
        assert given.items() - services[name]["environment"].items() == set()
        # An option would override its variable.
        assert services[name]["command"] in (["serve"], ["migrate"])


def test_nodes_get_no_variable_that_is_meant_for_compose(resolve):
    environment = resolve(REQUIRED | {"TOCSIN_IMAGE": "mine"})["tocsin-1"]["environment"]
    settings = {setting.variable for setting in settings_catalogue()}
    assert {name for name, value in environment.items() if value} <= settings


def test_keys_may_come_from_the_shell_without_an_env_file(resolve):
    environment = resolve({}, **REQUIRED, TOCSIN_SECRET_KEY="master")["tocsin-1"]["environment"]
    assert environment["TOCSIN_SECRET_KEY"] == "master"
    assert environment["TOCSIN_BOOTSTRAP_KEY"] == "for-tocsin"


def test_only_the_first_service_of_an_upgrade_builds_or_pulls_the_image(resolve):
    services = resolve(REQUIRED)
    first = services.pop("migrate" if "migrate" in services else "tocsin-1")
    assert "build" in first
    assert first["pull_policy"] == "missing"
    others = [service for service in services.values() if service["image"] == first["image"]]
    assert [(other.get("build"), other["pull_policy"]) for other in others] == [(None, "never")] * 3
