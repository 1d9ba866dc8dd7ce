"""A file becomes a cluster of one, which grows, replaces a machine and shrinks without a stop."""

import shutil
from pathlib import Path

import pytest

from tests.support.processes.process import wait_until
from tests.support.processes.replicas import STEADY, Member, Replicas, command

pytestmark = [pytest.mark.needs("linux", "etcd"), pytest.mark.alone]

JOB = {"name": "kept", "schedule": {"every": "1s"}, "target": {"log": "x"}}


def waits_for(node: Member, words: str) -> None:
    wait_until(lambda: words in node.log() or not node.alive, words)
    assert node.alive, node.log()


def admit_by_command(leader: Member, node: Member) -> None:
    assert f"admitted {node.name}" in command(leader, "cluster", "join", node.address).stdout


def admit_as_scheduled_db(leader: Member, node: Member) -> None:
    path, given = "/compat/scheduled-db/join", {"node_id": node.name, "address": node.address}
    editor = leader.post("/keys", {"name": "deploy", "role": "editor"})["key"]
    refused = leader.client.post(path, json=given, headers={"Authorization": f"Bearer {editor}"})
    assert refused.status_code == 403
    assert leader.client.post(path, json=given).json()["success"]


def added(node: Member) -> list[str]:
    entries = node.get("/audit")["items"]
    return [one["subject"]["name"] for one in entries if one["action"] == "node.add"]


def test_one_node_grows_to_three_and_shrinks(tmp_path: Path) -> None:
    with Replicas(tmp_path, 1, env={**STEADY, "TOCSIN_COMPAT": "scheduled-db"}) as them:
        first = them.nodes[0]
        listed = first.env.pop("TOCSIN_CLUSTER")
        job = first.start().post("/jobs", JOB)
        assert "not replicated" in command(first, "cluster", "leave", "n1").stdout
        assert first.terminate() == 0
        second, third = them.add(), them.add()
        shutil.copyfile(first.database, second.database)
        first.env["TOCSIN_CLUSTER"] = listed
        them.start([first])
        assert "only node" in command(first, "cluster", "leave", "n1").stdout
        assert "start that node" in command(first, "cluster", "join", second.address).stdout

        # A second node that cannot run does not take the majority with it.
        third.env["TOCSIN_SECRET_KEY"] = "ab" * 32
        third.start(ready=False)
        waits_for(third, f"tocsin cluster join {third.address}")
        first.post("/cluster/members", {"address": third.address}, expect=202)
        assert (third.wait(), "lacks the master key" in third.log()) == (2, True), third.log()
        first.post("/jobs/kept/trigger", expect=202)
        del third.env["TOCSIN_SECRET_KEY"]

        # Data is never replaced by joining.
        third.start(ready=False)
        refused = second.run_to_end()
        assert (refused.code, "move the file away" in refused.output) == (2, True), refused.output
        second.database.unlink()

        second.start(ready=False)
        for node, admit in ((third, admit_by_command), (second, admit_as_scheduled_db)):
            waits_for(node, f"tocsin cluster join {node.address}")
            admit(first, node)
            node.wait_ready()
            assert node.get("/jobs/kept")["id"] == job["id"]
        wait_until(lambda: "full list" in str(first.replication()["problems"]), "n1 warns")
        wait_until(lambda: set(added(first)) == {"n1", "n2", "n3"}, "all are audited", poll=0.2)

        # A machine dies, and another one takes its name and its address.
        third.kill()
        assert "no majority" in command(first, "cluster", "leave", "n2").stdout
        assert "its nodes are n1, n2, n3" in command(first, "cluster", "leave", "n9").stdout
        shutil.rmtree(third.home)
        third.home.mkdir()
        them.start()
        wait_until(lambda: not second.replication()["problems"], "all is well", poll=0.2)
        assert third.get("/jobs/kept")["id"] == job["id"]
        assert third.replication()["term"] == 1
        wait_until(lambda: added(first).count("n3") > 1, "the new machine is audited", poll=0.2)

        # The leader leaves, and stays out.
        assert command(second, "cluster", "leave", "n1").returncode == 0
        assert first.wait() == 0
        assert "has left its cluster" in first.run_to_end().output
        wait_until(lambda: len(second.replication()["copies"]) == 2, "two are left", poll=0.2)
        assert "add a third" in str(second.replication()["problems"])
        third.post("/jobs/kept/pause", expect=200)
        done = [(one["action"], one["subject"]["name"]) for one in third.get("/audit")["items"]]
        assert {("node.join", "n2"), ("node.join", "n3"), ("node.leave", "n1")} <= set(done)

        # Two nodes become one, provided that the one which leaves still runs.
        assert command(second, "cluster", "leave", "n3").returncode == 0
        assert third.wait() == 0
        wait_until(lambda: second.client.post("/api/v1/jobs/kept/resume").is_success, "n2 writes")
