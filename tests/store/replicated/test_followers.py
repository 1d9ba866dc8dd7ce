"""A follower answers the whole API. One cluster with TLS goes through all of it in turn."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import httpx
import pytest

from tests.support.processes.process import AUTHORIZED, KEY, Receiver, wait_until
from tests.support.processes.replicas import STEADY, Member, Replicas, command
from tocsin.client import Client
from tocsin.cluster.certificates import certificate_paths

pytestmark = [pytest.mark.needs("linux", "etcd"), pytest.mark.alone]

JOB = {"schedule": {"every": "1d"}, "target": {"log": "x"}}


def test_followers_answer_as_the_leader_does(tmp_path: Path) -> None:
    env = {
        **STEADY,
        "TOCSIN_CLUSTER_TLS": str(tmp_path / "tls"),
        "TOCSIN_MAX_JOBS": "3100",
        "TOCSIN_COMPAT": "scheduled-db",
    }
    with Replicas(tmp_path, env=env) as them, closing(Receiver(tmp_path)) as receiver:
        certs = ("cluster", "certs", str(tmp_path / "tls"))
        assert [command(them.nodes[0], *certs).returncode for _ in range(2)] == [0, 1]
        them.start().wait_healthy()
        leader, (one, other) = them.leader(), them.followers()
        each_says_who_leads(them)
        reads_see_writes_of_other_nodes(one, other)
        the_caller_stays_who_it_is(one, other)
        events_come_from_the_leader(leader, one)
        streams_are_answered_while_they_come(one)
        a_repair_is_started_and_read_on_followers(one, other)
        limits_hold(one)
        the_port_of_nodes_is_for_nodes(leader, one)
        commands_on_the_file_go_through_the_leader(one)
        pings_secrets_and_alerts_outlast_the_leader(leader, one, other, receiver)
        other.kill()
        a_node_alone_reads_and_says_why_it_does_not_write(one)


def each_says_who_leads(them: Replicas) -> None:
    leader, node = them.leader(), them.followers()[0]
    cluster = node.get("/cluster")
    names = {one["incarnation"]: one["name"] for one in cluster["nodes"]}
    assert (cluster["coordination"], names[cluster["leader"]]) == ("replication", leader.name)
    assert f"{leader.name} leads" in node.client.get("/readyz").text
    assert "tocsin_cluster_leader 1.0" in leader.client.get("/metrics").text
    metrics = node.client.get("/metrics").text
    assert "tocsin_cluster_leader 0.0" in metrics
    assert all(f'tocsin_copy_healthy{{copy="{one.name}"}} 1.0' in metrics for one in them.nodes)
    shown = command(node, "cluster", "status")
    assert (shown.returncode, shown.stdout.count("follower")) == (0, 2), shown.stdout
    debug = node.client.get("/compat/scheduled-db/debug/cluster").json()
    assert (debug["raft_state"], debug["leader"]) == ("Follower", f"{leader.address}:7380")
    joining = {"node_id": node.name, "address": node.address}
    asked = [one.client.post("/compat/scheduled-db/join", json=joining) for one in (node, leader)]
    assert [one.status_code for one in asked] == [403, 200]


def reads_see_writes_of_other_nodes(one: Member, other: Member) -> None:
    for number in range(20):
        written = one.client.put("/api/v1/jobs/seen", json={**JOB, "description": str(number)})
        read = other.client.get("/api/v1/jobs/seen")
        assert read.json()["description"] == str(number)
        assert int(read.headers["tocsin-position"]) >= int(written.headers["tocsin-position"])
    assert len(written.headers.get_list("x-request-id") + written.headers.get_list("date")) == 2
    assert one.client.delete("/api/v1/jobs/seen").status_code == 204
    assert one.client.post("/api/v1/jobs", content=b"x" * 2_000_000).status_code in {413, 415}


def the_caller_stays_who_it_is(one: Member, other: Member) -> None:
    editor = one.post("/keys", {"name": "deploy", "role": "editor"})["key"]
    elsewhere = httpx.HTTPTransport(local_address="127.0.0.9")
    with httpx.Client(base_url=one.client.base_url, transport=elsewhere) as client:
        assert client.post("/api/v1/jobs", json=JOB).status_code == 401
        csrf = client.post("/api/v1/session", json={"key": editor}).json()["csrf_token"]
        client.headers.update({"Tocsin-CSRF": csrf, "Tocsin-Client": "http 127.0.0.66"})
        assert client.post("/api/v1/keys", json={}).status_code == 403
        assert client.post("/api/v1/jobs", json=JOB).status_code == 201
        entry = next(one for one in other.get("/audit")["items"] if one["action"] == "job.create")
        assert (entry["actor"]["name"], entry["address"]) == ("deploy", "127.0.0.9")
        cookie = {"Cookie": f"tocsin_session={client.cookies['tocsin_session']}"}
        assert client.get("/api/v1/jobs").status_code == 200
        assert client.delete("/api/v1/session").is_success
        assert client.get("/api/v1/jobs", headers=cookie).status_code == 401


def events_come_from_the_leader(leader: Member, one: Member) -> None:
    with one.client.stream("GET", "/api/v1/events") as events:
        leader.post("/jobs", {**JOB, "name": "often", "schedule": {"every": "1s"}})
        assert any("execution.succeeded" in line for line in events.iter_lines())
    assert one.client.delete("/api/v1/jobs/often").is_success


def streams_are_answered_while_they_come(one: Member) -> None:
    def chunk(count: int) -> bytes:
        lines = f"{json.dumps({**JOB, 'description': 'x' * 100})}\n".encode() * count
        return b"%x\r\n%b\r\n" % (len(lines), lines)

    head = (
        f"POST /api/v1/jobs:batch HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {KEY}\r\n"
        "Content-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n"
    )
    with (
        socket.create_connection(("127.0.0.1", one.port), timeout=60) as line,
        line.makefile("rb") as answers,
        ThreadPoolExecutor() as pool,
    ):
        line.sendall(head.encode() + chunk(1))
        assert any(b'"line":1,"status":201' in said for said in answers)
        pool.submit(line.sendall, chunk(2_999) + chunk(0))
        assert any(b'"complete":true,"created":3000' in said for said in answers)


def a_repair_is_started_and_read_on_followers(one: Member, other: Member) -> None:
    def states() -> list[str]:
        rows = other.get("/jobs/dump/periods:grid")["rows"]
        return [cell["state"] for row in rows for cell in row["cells"] if cell]

    one.client.put("/api/v1/pools/db", json={"concurrency": 0}).raise_for_status()
    one.post("/jobs", {"name": "dump", "target": {"log": "x"}, "pool": "db"})
    one.post("/jobs", {"name": "purge", "target": {"log": "x"}, "after": ["dump"]})
    run = one.post("/jobs/dump/trigger", expect=202)
    one.post(f"/executions/{run['id']}/cancel", expect=200)
    assert "  check  " in command(other, "jobs", "periods", "dump").stdout
    one.client.put("/api/v1/pools/db", json={"concurrency": 1}).raise_for_status()
    repaired = command(one, "jobs", "repair", "dump", "--period", "latest", "--wait")
    assert repaired.returncode == 0, repaired.stdout
    assert states() == ["done", "done"]

    one.client.put("/api/v1/pools/db", json={"concurrency": 0}).raise_for_status()
    run = one.post("/jobs/dump/trigger", expect=202)
    one.post(f"/executions/{run['id']}/cancel", expect=200)
    one.client.put("/api/v1/pools/db", json={"concurrency": 1}).raise_for_status()
    with Client(str(other.client.base_url), key=KEY) as library:
        assert [period.state for period in library.periods.list("dump")] == ["open", "done"]
        library.periods.mark("dump", "done", "latest")
    wait_until(lambda: states() == ["done"] * 4, "the mark has started the child")


def limits_hold(one: Member) -> None:
    refused = one.post("/jobs:batch", {"jobs": [JOB] * 200}, expect=507)
    assert "3,100" in refused["detail"]


def the_port_of_nodes_is_for_nodes(leader: Member, one: Member) -> None:
    url = f"https://{leader.address}:7380"
    for stranger in (url, f"https://{leader.address}:7381"):
        with pytest.raises(httpx.TransportError):
            httpx.post(f"{stranger}/_peer/hello", verify=False, trust_env=False)
    certified = certificate_paths(Path(f"{one.database}.cluster")).context(server=False)
    with httpx.Client(base_url=url, verify=certified, trust_env=False) as client:
        assert client.post("/_peer/hello").json()["name"] == leader.name
        assert client.post("/_peer/master_key").status_code == 421
        passed_on = {**AUTHORIZED, "Tocsin-Client": "http 127.0.0.66"}
        assert client.get("/api/v1/jobs", headers=passed_on).status_code == 421
    assert one.client.post("/_peer/master_key").status_code == 404


def commands_on_the_file_go_through_the_leader(one: Member) -> None:
    made = command(one, "keys", "recover", "--database", one.database_url(), "--json")
    assert made.returncode == 0, made.stdout
    key = {"Authorization": f"Bearer {json.loads(made.stdout)['key']}"}
    assert one.client.get("/api/v1/keys", headers=key).status_code == 200
    one.post("/people", {"email": "ops@example.com", "role": "viewer"})
    link = command(one, "people", "recover", "ops@example.com", "--database", one.database_url())
    body = {"token": link.stdout.partition("#link=")[2].split()[0], "password": "a long phrase"}
    with httpx.Client(base_url=one.client.base_url, trust_env=False) as browser:
        assert browser.post("/api/v1/session/password/set", json=body).status_code == 204
        assert browser.get("/api/v1/jobs").status_code == 200
        assert command(one, "people", "remove", "ops@example.com").returncode == 0
        assert browser.get("/api/v1/jobs").status_code == 401
    refused = command(one, "migrate", "--database", one.database_url())
    assert "is a copy in a replicated cluster" in refused.stdout


def pings_secrets_and_alerts_outlast_the_leader(
    leader: Member, one: Member, other: Member, receiver: Receiver
) -> None:
    channel = {"kind": "webhook", "settings": {"url": receiver.url("/alert")}, "default": True}
    one.client.put("/api/v1/channels/ops", json=channel).raise_for_status()
    one.client.put("/api/v1/secrets/PLACE", json={"value": "hidden"}).raise_for_status()
    one.post("/jobs", {**JOB, "name": "s", "target": {"url": receiver.url("/{{ secret.PLACE }}")}})
    ping = one.post("/monitors", {"name": "backup"})["ping_url"]
    assert f":{one.port}/ping/" in ping
    assert [one.client.request(how, ping).status_code for how in ("HEAD", "GET")] == [200, 200]
    assert other.get("/monitors/backup")["health"] == "up"

    leader.kill()
    assert one.client.post(f"{ping}/fail", content=b"no tape").text == "OK"
    one.post("/jobs/s/trigger", expect=202)
    wanted = {"/alert", "/hidden"}
    wait_until(lambda: wanted <= {came.path for came in receiver.arrivals()}, "both have come")
    problem = f"{leader.name} is not responding"
    wait_until(lambda: problem in str(one.replication()["problems"]), "it is missed", poll=0.2)
    shown = command(one, "cluster", "status")
    assert (shown.returncode, problem in shown.stdout) == (1, True)


def a_node_alone_reads_and_says_why_it_does_not_write(one: Member) -> None:
    wait_until(
        lambda: "has no leader" in str(one.replication()["problems"]), "it says why", poll=0.2
    )
    assert one.get("/jobs/s")["name"] == "s"
    refused = one.client.post("/compat/scheduled-db/jobs", json={})
    assert refused.status_code == 503
    assert "reaches no leader; nothing was changed" in refused.json()["error"]
    assert not one.is_ready()
