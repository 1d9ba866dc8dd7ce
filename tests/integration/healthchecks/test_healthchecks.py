"""Clients of healthchecks.io: three libraries, a backup program, and a client of all its API."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.integration.healthchecks.conftest import Peers
from tests.support.processes.process import KEY, Tocsin, clean_environment, run_tocsin

pytestmark = pytest.mark.needs("peers")

DECORATOR = """
import os
from healthchecks_decorator import healthcheck

@healthcheck(url=os.environ["PING_URL"], send_start=True, send_diagnostics=True)
def backup():
    if "FAIL" in os.environ:
        raise OSError("disk full")
    return {"rows": 12}

backup()
"""

WRAPPER = """
import os
from healthchecks_wrapper import HealthCheck

with HealthCheck(os.environ["PING_URL"]):
    if "FAIL" in os.environ:
        raise OSError("disk full")
"""

RUNCHECKED = """
import os
from runchecked import HealthCheckedContext

with HealthCheckedContext(os.environ["PING_URL"]) as context:
    context.run(["echo", "begun"])
    context.run(["sh", "-c", "echo working; exit ${FAIL:-0}"])
"""


def test_healthchecks_decorator(peers: Peers) -> None:
    url = peers.watch("decorated")
    peers.python(DECORATOR, PING_URL=url)
    assert peers.said("decorated") == [("started", ""), ("succeeded", "rows=12")]
    assert peers.look("decorated")["health"] == "up"
    peers.python(DECORATOR, PING_URL=url, FAIL="1", status=1)
    assert peers.said("decorated")[2:] == [("started", ""), ("failed", "")]
    assert peers.look("decorated")["health"] == "down"


def test_healthchecks_wrapper(peers: Peers) -> None:
    url = peers.watch("wrapped")
    peers.python(WRAPPER, PING_URL=url)
    assert peers.said("wrapped") == [("started", ""), ("succeeded", "")]
    peers.python(WRAPPER, PING_URL=url, FAIL="1", status=1)
    status, trace = peers.said("wrapped")[-1]
    assert (status, trace.splitlines()[-1]) == ("failed", "OSError: disk full")


def test_runchecked(peers: Peers) -> None:
    url = peers.watch("run-checked")
    peers.python(RUNCHECKED, PING_URL=url)
    peers.python(RUNCHECKED, PING_URL=f"{url}/", FAIL="3")
    # It sends a report up to three times until it reads "OK": once is enough.
    (first, output), (second, _) = peers.said("run-checked")
    assert (first, second) == ("succeeded", "failed")
    assert output.startswith("begun\nworking\n")


@pytest.mark.needs("borg")
@pytest.mark.exhaustive
@pytest.mark.parametrize("by", ["uuid", "slug"])
def test_borgmatic(peers: Peers, tmp_path: Path, by: str) -> None:
    name = f"borg-{by}"
    if by == "uuid":
        hook = {"ping_url": peers.watch(name)}
    else:
        key = peers.server.post("/keys", {"name": by, "role": "operator", "actions": ["ping"]})
        hook = {"ping_url": f"{peers.url}/ping/{key['key']}/{name}", "create_slug": True}
    (tmp_path / "data").mkdir()
    settings = {
        "source_directories": [str(tmp_path / "data")],
        "repositories": [{"path": str(tmp_path / "repository")}],
        "healthchecks": {**hook, "send_logs": True},
    }
    config = tmp_path / "config.yaml"
    config.write_text(json.dumps(settings))
    peers.run("borgmatic", "--config", str(config), "repo-create", "--encryption", "none")
    told = peers.run("borgmatic", "--config", str(config), "create")
    assert "Healthchecks error" not in told
    (start, _), *logs, (finish, _) = peers.said(name)
    assert (start, finish, peers.look(name)["health"]) == ("started", "succeeded", "up")
    assert any("Creating archive" in text for _, text in [*logs, peers.said(name)[-1]])
    (tmp_path / "repository").rename(tmp_path / "unmounted")
    peers.run("borgmatic", "--config", str(config), "create", status=1)
    status, text = peers.said(name)[-1]
    assert (status, peers.look(name)["health"]) == ("failed", "down")
    assert "repository does not exist" in text


CLIENT = """
import os
from healthchecks_io import CheckCreate, CheckUpdate, CheckTrap, Client
from healthchecks_io.client.exceptions import CheckNotFoundError

url, key = os.environ["TOCSIN_URL"], os.environ["TOCSIN_TEST_KEY"]
client = Client(
    api_key=key,
    ping_key=os.environ["PING_KEY"],
    api_url=f"{url}/api/",
    ping_url=f"{url}/ping/",
    api_version=int(os.environ["VERSION"]),
)
tag = f"v{os.environ['VERSION']}"
name = f"Nightly {tag}"
check = client.create_check(CheckCreate(name=name, tags=f"prod {tag}", unique=["name"]))
assert (check.status, check.timeout, check.grace) == ("new", 86400, 3600), check
again = client.create_check(CheckCreate(name=name, tags=f"prod {tag}", unique=["name"]))
assert again.uuid == check.uuid
assert client.start_ping(uuid=check.uuid) == (True, "OK")
assert client.success_ping(uuid=check.uuid, data="all is well") == (True, "OK")
assert client.exit_code_ping(3, slug=f"nightly-{tag}") == (True, "OK")
assert client.get_check(check.uuid).status == "down"
assert client.fail_ping(slug=f"nightly-{tag}") == (True, "OK")
with CheckTrap(client, uuid=check.uuid) as trap:
    trap.add_log("by hand")
assert client.get_check(check.uuid).status == "up"
update = CheckUpdate(schedule="15 5 * * *", tz="Europe/Riga", desc="at night")
assert client.update_check(check.uuid, update).desc == "at night"
assert [one.name for one in client.get_checks(tags=["prod", tag])] == [name]
pings = client.get_check_pings(check.uuid)
assert [one.type for one in pings] == ["success", "start", "fail", "fail", "success", "start"]
assert [one.up for one in client.get_check_flips(check.uuid, seconds=3600)] == [1, 0, 1]
assert [one.kind for one in client.get_integrations()] == ["webhook"]
assert client.get_badges()["prod"].svg.endswith("states=2")
assert client.pause_check(check.uuid).status == "paused"
assert client.delete_check(check.uuid).uuid == check.uuid
try:
    client.success_ping(uuid=check.uuid)
except CheckNotFoundError:
    print("done")
"""


@pytest.mark.parametrize("version", ["1", "2", "3"])
def test_healthchecks_io(peers: Peers, version: str) -> None:
    channel = {"kind": "webhook", "settings": {"url": f"{peers.url}/nothing"}, "enabled": False}
    assert peers.server.client.put("/api/v1/channels/ops", json=channel).is_success
    key = peers.server.post("/keys", {"name": "cron", "role": "operator", "actions": ["ping"]})
    assert peers.python(CLIENT, VERSION=version, PING_KEY=key["key"]).endswith("done\n")


def test_checks_move_here_with_their_addresses(peers: Peers) -> None:
    """From the API that their clients use: here the server's own stands for theirs."""
    home = peers.home / "moved"
    home.mkdir()
    moved = Tocsin(home).start()
    url = f"http://127.0.0.1:{moved.port}"
    try:
        for number, schedule in enumerate(({"timeout": 600}, {"schedule": "0 2 * * *"})):
            check = {"name": f"Old {number}", "tags": "old", "grace": 120, **schedule}
            peers.server.post("/checks/", check)
        words = ("monitors", "import-healthchecks", peers.url, "--server", url)
        env = clean_environment({"TOCSIN_KEY": KEY, "HEALTHCHECKS_API_KEY": KEY})
        for told in ("created", "unchanged"):
            done = run_tocsin(*words, env=env, stderr=subprocess.PIPE)
            assert done.returncode == 0, done.stderr
            assert done.stdout.splitlines()[-1].endswith(f" {told}")
        old, new = (
            {one["name"]: one for one in server.get("/monitors", tag="old")["items"]}
            for server in (peers.server, moved)
        )
        assert list(new) == ["old-0", "old-1"]
        for name, monitor in new.items():
            address = monitor["ping_url"].replace(url, peers.url)
            assert address == old[name]["ping_url"]
            for field in ("title", "slug", "grace", "longest_run", "resume_on_report"):
                assert monitor[field] == old[name][field]
            assert moved.client.get(monitor["ping_url"]).text == "OK"
    finally:
        moved.close()
