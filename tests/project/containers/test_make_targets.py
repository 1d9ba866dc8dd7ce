"""``make compose-up`` and its siblings. A stand-in replaces the Docker engine."""

import json
import shutil

import pytest

from tests.project.packaging.checkout import Checkout
from tocsin.node.first_key import STRONG_KEY_LENGTH
from tocsin.services.secrets.master_key_encryption import parse_master_keys

pytestmark = pytest.mark.needs("openssl")

COMPOSE = "docker compose --file deploy/compose.yaml"


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_the_targets_start_follow_and_stop_the_set_up(checkout):
    assert "http://127.0.0.1:8080" in checkout.run("make", "compose-up")
    checkout.run("make", "compose-logs")
    checkout.run("make", "compose-down")
    checkout.run("make", "compose-down", "COMPOSE_FILE=deploy/compose.replicated.yaml")
    assert checkout.calls[0] == f"{COMPOSE} build"
    assert checkout.calls[-4:] == [
        f"{COMPOSE} up --wait",
        f"{COMPOSE} logs --follow --tail 100",
        f"{COMPOSE} down",
        "docker compose --file deploy/compose.replicated.yaml down",
    ]


@pytest.mark.parametrize("step", ["build", "haproxy", "migrate"])
def test_nothing_is_replaced_after_a_step_fails(checkout, step):
    checkout.replace("docker", f'case " $* " in *" {step} "*) exit 1 ;; esac; echo migrate')
    checkout.run("make", "compose-up", succeeds=False)
    assert f" {step}" in checkout.calls[-1]
    assert not [call for call in checkout.calls if " up " in call]


@pytest.mark.parametrize(
    ("arguments", "replaced"),
    [
        ("", ["--no-deps tocsin-2", "--no-deps tocsin-1", ""]),
        ("--no-build", ["--no-deps tocsin-2", "--no-deps tocsin-1", "--no-build"]),
        ("--no-deps tocsin-1", ["--no-deps tocsin-1"]),
    ],
)
def test_nodes_are_replaced_in_turn_unless_the_arguments_name_one(checkout, arguments, replaced):
    states = r"redis healthy\ntocsin-1 healthy\ntocsin-2 \n"
    checkout.replace("docker", f'case " $* " in *" ps "*) printf "{states}" ;; esac')
    checkout.run("make", "compose-up", f"ARGS={arguments}")
    ups = [call.partition(" up --wait")[2].strip() for call in checkout.calls if " up " in call]
    assert ups == replaced


def test_the_secrets_are_random_private_and_never_replaced(checkout):
    file = checkout.root / "deploy/.env"
    output = checkout.run("make", "compose-up")
    first = file.read_text()
    assert file.stat().st_mode & 0o777 == 0o600
    checkout.run("make", "--always-make", "compose-up")
    assert file.read_text() == first

    file.unlink()
    checkout.run("make", "compose-up")
    secrets = set(first.splitlines()) - set(file.read_text().splitlines())
    assert len(secrets) == 4
    assert not any(line.partition("=")[2] in output for line in secrets)


def test_nothing_starts_with_empty_secrets_if_openssl_fails(checkout):
    checkout.replace("openssl", "exit 1")
    checkout.run("make", "compose-up", succeeds=False)
    assert not (checkout.root / "deploy/.env").exists()
    assert checkout.calls == ["openssl rand -hex 24"]


@pytest.mark.needs("docker-compose")
@pytest.mark.parametrize("name", ["compose.yaml", "compose.replicated.yaml"])
def test_compose_gives_the_nodes_valid_keys_from_the_new_file(checkout, name):
    checkout.run("deploy/create-env.sh")
    compose = (shutil.which("docker-compose"), "--file", f"deploy/{name}")
    services = json.loads(checkout.run(*compose, "config", "--format", "json"))["services"]
    given = services["tocsin-1"]["environment"]
    assert len(given["TOCSIN_BOOTSTRAP_KEY"]) > STRONG_KEY_LENGTH
    assert parse_master_keys(given["TOCSIN_SECRET_KEY"])
