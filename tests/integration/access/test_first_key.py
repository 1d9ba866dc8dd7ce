"""How real nodes create, show and protect the first API key."""

import contextlib
import json
import re
import socket
import stat
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.processes.first_start import Plain
from tests.support.processes.forked_children import fork_children
from tests.support.processes.preludes import prelude
from tests.support.processes.process import (
    KEY,
    Tocsin,
    clean_environment,
    run_tocsin,
    wait_until,
)
from tocsin.cli.main import run

SECRET = re.compile(r"tcs_[a-z0-9]{8}_[A-Za-z0-9]{43}")


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Callable[..., Any]]:
    made: list[Tocsin] = []

    def make(kind: type[Tocsin] = Tocsin, **options: Any) -> Tocsin:
        one = kind(tmp_path, **options)
        made.append(one)
        return one

    yield make
    for one in made:
        one.close()


def ask(node: Tocsin, key: str | None, path: str = "/api/v1/session") -> httpx.Response:
    headers = {} if key is None else {"X-API-Key": key}
    return httpx.get(f"http://127.0.0.1:{node.port}{path}", headers=headers, trust_env=False)


@pytest.mark.slow
def test_the_watchers_key_only_reports_and_stays_revoked(node: Callable[..., Any]) -> None:
    secret = "w" * 32
    server = node(env={"TOCSIN_WATCHER_KEY": secret}).start()
    (key,) = (key for key in server.get("/keys")["items"] if key["name"] == "watcher")
    assert (key["actions"], key["namespace"]) == (["ping"], "default")
    assert ask(server, secret, "/api/v1/jobs").status_code == 403
    server.client.delete(f"/api/v1/keys/{key['id']}").raise_for_status()
    server.kill()
    assert ask(server.start(), secret, "/api/v1/jobs").status_code == 401


def tocsin(home: Path, *args: str, **env: str) -> subprocess.CompletedProcess[str]:
    """Run a command as a person of this home."""
    env = clean_environment({"XDG_CONFIG_HOME": str(home / "config"), **env})
    return run_tocsin(*args, env=env, cwd=home, stderr=subprocess.PIPE)


@pytest.mark.slow
def test_the_first_key_is_printed_once_and_saved_privately(
    node: Callable[..., Plain], tmp_path: Path
) -> None:
    log_file = tmp_path / "tocsin.log"
    env = {"TOCSIN_BOOTSTRAP_KEY": "", "TOCSIN_LOG_LEVEL": "debug"}
    one = node(Plain, env=env, options=["--log-file", str(log_file)]).start()
    told = one.log()
    (secret,) = set(SECRET.findall(told))
    assert f"http://127.0.0.1:{one.port}/sign-in#key={secret}" in told
    assert f"export TOCSIN_KEY={secret}" in told
    assert ask(one, secret).json()["role"] == "admin"
    assert ask(one, None).status_code == 401
    # The lines of the log say that there is a key, and not which.
    assert not [entry for entry in one.events() if secret in json.dumps(entry)]
    prefix = ask(one, secret).json()["key"]["prefix"]
    assert [entry["prefix"] for entry in one.events("first_key.made")] == [prefix]
    one.terminate()
    assert secret not in log_file.read_text()
    for file in tmp_path.glob("tocsin.db*"):
        assert secret.encode() not in file.read_bytes()
    saved = tmp_path / "config" / "tocsin" / "logins.json"
    assert stat.S_IMODE(saved.stat().st_mode) == 0o600
    assert f"saved in {saved}" in told

    one.start()
    assert not SECRET.search(one.log())
    assert ask(one, secret).status_code == 200


@pytest.mark.slow
def test_no_key_is_created_or_printed_with_json_logs(
    node: Callable[..., Tocsin], tmp_path: Path
) -> None:
    one = node(env={"TOCSIN_BOOTSTRAP_KEY": ""}).start()
    assert not SECRET.search(one.log())
    (entry,) = one.events("first_key.none")
    assert "TOCSIN_BOOTSTRAP_KEY" in entry["remedy"]
    assert "tocsin keys recover --database URL" in entry["remedy"]
    assert ask(one, KEY).status_code == 401
    # Who can write to the database helps themselves, while the node runs.
    made = tocsin(tmp_path, "keys", "recover", "--database", one.database_url())
    assert made.returncode == 0, made.stderr
    assert ask(one, made.stdout.strip()).json()["role"] == "admin"
    body = ("keys", "create", "ci", "--role", "editor", "--database", one.database_url())
    made = tocsin(tmp_path, *body)
    assert ask(one, made.stdout.strip()).json()["namespace"] == "default"
    audit = httpx.get(
        f"http://127.0.0.1:{one.port}/api/v1/audit",
        headers={"X-API-Key": made.stdout.strip()},
        trust_env=False,
    )
    assert audit.status_code == 403


@pytest.mark.slow
def test_a_supplied_key_is_used_only_if_none_exists(
    node: Callable[..., Tocsin],
) -> None:
    one = node(env={"TOCSIN_BOOTSTRAP_KEY": ""}).start()
    assert ask(one, "given-key").status_code == 401
    one.terminate()
    one.env["TOCSIN_BOOTSTRAP_KEY"] = "given-key"
    one.start()
    assert ask(one, "given-key").json()["key"]["name"] == "first-admin"
    assert list(one.events("first_key.short"))
    one.terminate()
    one.env["TOCSIN_BOOTSTRAP_KEY"] = "another-key"
    one.start()
    assert ask(one, "another-key").status_code == 401
    assert ask(one, "given-key").status_code == 200
    assert list(one.events("first_key.ignored"))
    assert "another-key" not in one.whole_log()
    assert "given-key" not in one.whole_log()


@pytest.mark.slow
def test_nodes_that_start_at_once_make_one_key(tmp_path: Path) -> None:
    nodes = [
        Plain(
            tmp_path,
            name=f"node-{number}",
            database=tmp_path / "tocsin.db",
            env={"TOCSIN_BOOTSTRAP_KEY": ""},
        )
        for number in range(3)
    ]
    try:
        for one in nodes:
            one.start(ready=False)
        for one in nodes:
            one.wait_listening()
            wait_until(one.is_ready, "the node is ready")
        told = [secret for one in nodes for secret in set(SECRET.findall(one.log()))]
        assert len(told) == 1
        for one in nodes:
            assert ask(one, told[0]).status_code == 200
    finally:
        for one in nodes:
            one.close()


def test_no_process_responds_before_a_key_exists(
    node: Callable[..., Tocsin],
) -> None:
    several = node(env=prelude(fork_children, 3), options=("--processes", "3")).start()
    assert {ask(several, KEY).status_code for _ in range(100)} == {200}
    assert several.log_path.read_text().count('"first_key.made"') == 1


def test_commands_on_the_same_machine_find_the_first_key(
    node: Callable[..., Plain], tmp_path: Path
) -> None:
    env = {"TOCSIN_BOOTSTRAP_KEY": ""} | prelude(fork_children, 2)
    several = node(Plain, env=env, options=["--processes", "2"]).start()
    found = tocsin(tmp_path, "whoami", TOCSIN_SERVER=f"http://localhost:{several.port}")
    assert "first-admin" in found.stdout, found.stderr


@pytest.mark.slow
def test_the_cli_can_access_the_demo(node: Callable[..., Plain], tmp_path: Path) -> None:
    one = node(Plain, env={"TOCSIN_BOOTSTRAP_KEY": ""}, options=["--demo"]).start()
    server = f"http://127.0.0.1:{one.port}"
    listed = tocsin(tmp_path, "jobs", "list", TOCSIN_SERVER=server)
    assert "hello-every-5s" in listed.stdout, listed.stderr
    shown = tocsin(tmp_path, "login", "--show", TOCSIN_SERVER=server)
    assert SECRET.fullmatch(shown.stdout.strip())
    # Its jobs call the node itself, which asks them for no key.
    wait_until(
        lambda: httpx.get(
            f"{server}/api/v1/stats",
            headers={"X-API-Key": shown.stdout.strip()},
            trust_env=False,
        ).json()["executions"]["succeeded"],
        "a demonstration job has succeeded",
    )


def test_the_cli_signs_in_creates_keys_and_reports_missing_permissions(
    node: Callable[..., Tocsin],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))

    def tocsin(*args: str, **env: str) -> subprocess.CompletedProcess[str]:
        """A command in this process: twenty of their own would load the program twenty times."""
        with monkeypatch.context() as given:
            for name, value in env.items():
                given.setenv(name, value)
            code = run(list(args))
        told = capsys.readouterr()
        return subprocess.CompletedProcess(args, code, told.out, told.err)

    one = node().start()
    server = {"TOCSIN_SERVER": f"http://127.0.0.1:{one.port}"}
    refused = tocsin("jobs", "list", **server)
    assert refused.returncode == 6
    assert "tocsin login" in refused.stderr
    wrong = tocsin("login", "--key", "wrong-key", **server)
    assert wrong.returncode == 6
    assert tocsin("login", **server, TOCSIN_KEY=KEY).returncode == 0
    assert "first-admin" in tocsin("whoami", **server).stdout

    made = tocsin("keys", "create", "ci", "--role", "viewer", **server)
    viewer = made.stdout.strip()
    assert SECRET.fullmatch(viewer), made.stderr
    assert tocsin("jobs", "list", "--key", viewer, **server).returncode == 0
    job = ("jobs", "create", "x", "--every", "1h", "--log", "tick")
    assert tocsin("--key", viewer, *job, **server).returncode == 6
    assert tocsin(*job, "--namespace", "team", **server).returncode == 0
    elsewhere = tocsin("jobs", "show", "x", **server)
    assert elsewhere.returncode == 4
    assert tocsin("jobs", "show", "x", **server, TOCSIN_NAMESPACE="team").returncode == 0

    rotated = tocsin("keys", "rotate", "ci", "--overlap", "0s", **server).stdout.strip()
    assert tocsin("jobs", "list", "--key", viewer, **server).returncode == 6
    assert tocsin("jobs", "list", "--key", rotated, **server).returncode == 0
    listed = tocsin("keys", "list", **server).stdout
    assert "ci" in listed
    assert rotated not in listed
    assert tocsin("keys", "revoke", "ci", **server).returncode == 0
    assert tocsin("jobs", "list", "--key", rotated, **server).returncode == 6
    assert tocsin("logout", **server).returncode == 0
    assert tocsin("whoami", **server).returncode == 6


@pytest.mark.slow
def test_a_node_without_authentication_starts_only_on_loopback_and_warns(
    node: Callable[..., Tocsin],
) -> None:
    for host in ("0.0.0.0", "::", "192.0.2.1", "example.com"):
        ended = node(options=["--auth", "off", "--host", host]).run_to_end()
        assert ended.code == 2
        assert "loopback" in ended.output
    one = node(options=["--auth", "off"]).start()
    assert ask(one, None).json()["auth"] == "off"
    assert list(one.events("auth.off"))


@pytest.mark.slow
def test_only_trusted_proxies_set_the_client_address(
    node: Callable[..., Tocsin],
) -> None:
    forged = {"X-Forwarded-For": "203.0.113.9", "X-Forwarded-Proto": "https"}
    job = {"schedule": {"every": "1h"}, "target": {"log": "tick"}}
    for host, trusted, address, tls in (
        ("127.0.0.1", "", "127.0.0.1", False),
        ("127.0.0.1", "127.0.0.0/8", "203.0.113.9", True),
        # For both families; those of IPv4 come in another form.
        ("::", "", "127.0.0.1", False),
        ("::", "127.0.0.0/8", "203.0.113.9", True),
    ):
        one = node(options=["--host", host], env={"TOCSIN_TRUSTED_PROXIES": trusted}).start()
        answer = one.client.post("/api/v1/jobs", json=job, headers=forged)
        assert ("strict-transport-security" in answer.headers) is tls
        (entry, *_) = one.get("/audit", action="job.create")["items"]
        assert entry["address"] == address
        one.terminate()


def test_oversized_headers_are_rejected(node: Callable[..., Tocsin]) -> None:
    one = node().start()
    with socket.create_connection(("127.0.0.1", one.port), timeout=30) as connection:
        connection.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\nX-Long: ")
        # It answers and hangs up; what was sent since then may reset the connection.
        with contextlib.suppress(ConnectionError):
            for _ in range(1_000):
                connection.sendall(b"x" * 4_096)
        with contextlib.suppress(ConnectionError):
            assert connection.recv(100).startswith(b"HTTP/1.1 431 ")
    # A large body right behind the head is no head.
    job = {"schedule": {"every": "1h"}, "target": {"log": "tick"}, "description": "x" * 2_000}
    one.create([job] * 200, batch=200)
    assert one.client.get("/healthz", headers={"X-Long": "x" * 30_000}).status_code == 200


@pytest.mark.slow
def test_a_restart_of_the_demonstration_says_how_to_sign_in(node: Callable[..., Any]) -> None:
    server = node(Plain, options=["--demo"], env={"TOCSIN_EGRESS_DENY": "*"}).start()
    assert "Sign in at" not in server.whole_log()
    server.kill()
    log = server.start().whole_log()
    assert f"Sign in at http://127.0.0.1:{server.port}/" in log
    assert KEY not in log


def test_the_first_link_leads_to_the_public_url_and_the_command_still_finds_its_key(node, tmp_path):
    env = {"TOCSIN_BOOTSTRAP_KEY": "", "TOCSIN_PUBLIC_URL": "https://nas.example/"}
    server = node(Plain, env=env | {"TZ": "America/Los_Angeles"}).start()
    assert re.findall(r"(\S+)/sign-in#key=", server.log()) == ["https://nas.example"]
    assert "TZ=America/Los_Angeles changes no schedule" in server.log()
    assert tocsin(tmp_path, "whoami", "--server", f"127.0.0.1:{server.port}").returncode == 0
