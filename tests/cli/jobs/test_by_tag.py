"""``pause``, ``resume``, ``update`` and ``delete`` for many jobs or monitors."""

import json
import re

import pytest

from tests.cli.terminal import run_at_terminal
from tests.support.processes.process import Tocsin
from tocsin.client import Client, JobsRefused

YEARLY = {"cron": "0 0 1 1 *", "log": "x", "track": "latest"}


def create(shell, collection, *names, tag="night"):
    options = ("--log", "x") if collection == "jobs" else ()
    for name in names:
        shell.run(collection, "create", name, "--cron", "0 0 1 1 *", "--tag", tag, *options)


def statuses(shell, collection="jobs"):
    listed = map(json.loads, shell.run(collection, "list", "--all", "--json").splitlines())
    return {item["name"]: item["status"] for item in listed}


@pytest.mark.parametrize("collection", ["jobs", "monitors"])
def test_a_tag_shows_its_list_and_a_script_needs_yes(shell, collection):
    create(shell, collection, "a", "b", "held")
    create(shell, collection, "other", tag="day")
    shell.run(collection, "update", "held", "--tag=night", "--tag=held")
    shell.run(collection, "pause", "--tag=held", "--until", "2099-01-01T00:00:00Z", "--yes")
    before = statuses(shell, collection)
    for action in ("pause", "resume", "delete"):
        assert "--yes" in shell.run(collection, action, "--tag=night", status=2)
        assert "nothing was changed" in shell.run(collection, action, "--tag=night", "--dry-run")
        assert "either" in shell.run(collection, action, "a", "--tag=night", status=2)
        assert "either" in shell.run(collection, action, status=2)
        assert "has the tag nope" in shell.run(collection, action, "--tag=nope", status=4)
    listed = shell.run(collection, "resume", "--tag=night", "--dry-run", "--json").splitlines()
    assert [json.loads(line)["name"] for line in listed if line.startswith("{")] == ["held"]
    status, shown = run_at_terminal(collection, "delete", "--tag=night", answer="n")
    assert (status, f"3 {collection} have night: a, b, held" in shown) == (1, True)
    assert statuses(shell, collection) == before

    shown = shell.run(collection, "pause", "--tag=night", "--yes")
    assert "left out (paused already): held" in shown
    assert f"2 of the 3 {collection} that have night: a, b\n" in shown
    assert f"paused 2 {collection}\n" in shown
    held = json.loads(shell.run(collection, "show", "held", "--json"))
    assert held["paused_until"] == "2099-01-01T00:00:00Z"
    assert "nothing to pause" in shell.run(collection, "pause", "--tag=night")
    assert f"resumed 3 {collection}" in shell.run(collection, "resume", "--tag=night", "--yes")
    assert f"deleted 3 {collection}" in shell.run(collection, "delete", "--tag=night", "--yes")
    assert statuses(shell, collection) == {"other": "active"}


@pytest.mark.parametrize("collection", ["jobs", "monitors"])
def test_a_maintenance_wakes_only_what_it_has_paused(shell, collection):
    create(shell, collection, "a", "b", "parked", "brief")
    shell.run(collection, "pause", "parked", "--note", "Ask the bank first")
    shell.run(collection, "pause", "brief", "--until", "10m")
    end = "2099-01-01T00:00:00Z"
    shown = shell.run(collection, "pause", "--tag=night", "--until", end, "--note=Disks", "--yes")
    assert f"3 of the 4 {collection} that have night: a, b, brief\n" in shown
    assert json.loads(shell.run(collection, "show", "brief", "--json"))["paused_until"] == end
    shown = re.sub(r"\d+s ago", "1s ago", shell.run(collection, "resume", "--tag=night", "--yes"))
    assert '\n  paused 1s ago, "Ask the bank first": parked\n' in shown
    assert f'2 of the 4 {collection} that have night:\n  paused 1s ago, "Disks": a, b\n' in shown
    paused = [name for name, status in statuses(shell, collection).items() if status == "paused"]
    assert sorted(paused) == ["brief", "parked"]
    shown = shell.run(collection, "resume", "--tag=night", "--yes", "--force")
    assert f"resumed 2 {collection}" in shown


def test_resuming_by_tag_names_what_an_import_has_paused(shell):
    create(shell, "jobs", "own")
    shell.run("jobs", "pause", "--tag=night", "--yes")
    imported = {"name": "imported", "tags": ["night"], "status": "paused"}
    shell.write(
        json.dumps({"jobs": [imported | {"schedule": {"every": "30d"}, "target": {"log": "x"}}]})
    )
    shell.apply()
    shown = " ".join(shell.run("jobs", "resume", "--tag=night", "--yes").split())
    assert re.search(r"may still do its work\): paused \w+ ago: imported --force", shown)
    assert statuses(shell) == {"own": "active", "imported": "paused"}
    assert "resumed 1 job" in shell.run("jobs", "resume", "--tag=night", "--yes", "--force")
    assert statuses(shell) == {"own": "active", "imported": "active"}


def test_a_job_that_cannot_be_deleted_fails_the_command(shell):
    create(shell, "jobs", "parent", "spare")
    shell.run("jobs", "create", "child", "--after", "parent", "--log", "x")
    assert "parent: " in shell.run("jobs", "delete", "--tag=night", "--yes", status=5)
    assert sorted(statuses(shell)) == ["child", "parent"]


def test_names_fail_alone_and_may_be_short_ids(shell):
    create(shell, "monitors", "a")
    short = json.loads(shell.run("monitors", "show", "a", "--json"))["id"][:13]
    assert "paused a " in shell.run("monitors", "pause", short)
    shown = shell.run("monitors", "rm", "a", "nope", status=4)
    assert "deleted a\n" in shown
    assert "1 of 2 failed\n  nope: " in shown


def test_an_update_replaces_each_body(shell):
    for name in ("a", "b"):
        body = json.dumps({name: 1})
        call = ("--url", "https://example.com", "--body", body, "--on-demand")
        shell.run("jobs", "create", name, *call, "--tag=night")
    assert "--yes" in shell.run("jobs", "update", "--tag=night", '--body={"c": 2}', status=2)
    shell.run("jobs", "update", "--tag=night", '--body={"c": 2}', "--yes")
    for name in ("a", "b"):
        assert json.loads(shell.run("jobs", "show", name, "--json"))["target"]["body"] == {"c": 2}


def test_hundreds_of_jobs_need_a_few_writes_and_a_wait_is_announced(shell, tmp_path, monkeypatch):
    server = Tocsin(tmp_path, env={"TOCSIN_RATE_LIMIT": "12/minute"}).start()
    try:
        monkeypatch.setenv("TOCSIN_SERVER", f"http://127.0.0.1:{server.port}")
        names = [f"job-{number}" for number in range(120)]
        with Client() as client:
            client.jobs.put_many({name: {**YEARLY, "tags": ["night"]} for name in names})
            shown = shell.run("jobs", "update", "--tag=night", "--description=new", "--yes")
            shown += shell.run("jobs", "pause", "--tag=night", "--yes")
            shown += shell.run("jobs", "resume", *names)
            assert "waiting" not in shown
            assert set(client.jobs.pause_many(names).values()) == {"changed"}
            assert set(client.jobs.resume_many(names[:2]).values()) == {"changed"}
            assert client.jobs.update_many(names[:1], description="new") == {"job-0": "unchanged"}
            with pytest.raises(JobsRefused, match="1 of 121 jobs were refused: nope") as raised:
                client.jobs.delete_many([*names, "nope"])
            assert list(raised.value.saved) == names
            body = {"name": "slow", "role": "admin", "namespace": "*", "rate_limit": "1/second"}
            key = server.post("/keys", body)["key"]
        monkeypatch.setenv("TOCSIN_KEY", key)
        shown = "".join(shell.run("monitors", "create", name) for name in "abcd")
        assert "waiting, because this key has reached the server's rate limit" in shown
    finally:
        server.close()
