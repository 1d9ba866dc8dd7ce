"""The first refusal of a local address or a script has every option of the first hour."""

import shlex

import pytest

from tests.support.processes.process import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.needs("linux")]

DEFAULT = {"TOCSIN_EGRESS_ALLOW": ""}
ADDRESSES = "--egress-allow 127.0.0.1,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16"
SCRIPT = {"command": "true", "shell": "/bin/sh", "runner": ["server"]}


def finish(server, name):
    run = server.post(f"/jobs/{name}/trigger", expect=202)["id"]
    wait_until(lambda: server.get(f"/executions/{run}")["finished_at"], "the run ends")
    return server.get(f"/executions/{run}")


def refuse_url(server, url):
    response = server.client.post("/api/v1/jobs", json={"target": {"url": url}})
    [problem] = response.json()["errors"]
    assert (response.status_code, problem["field"], problem["code"]) == (
        422,
        "target.url",
        "blocked",
    )
    return problem["message"]


def test_every_refusal_has_the_line_with_which_everything_works(node, receiver):
    before = node().start()
    before.post("/jobs", {"name": "call", "target": {"url": receiver.url()}})
    before.terminate()
    server = node(database=before.database, env=DEFAULT).start()
    server.post(
        "/channels", {"name": "ops", "kind": "webhook", "settings": {"url": receiver.url()}}
    )
    script = {"name": "script", "target": SCRIPT | {"start_timeout": "1s"}}
    local = "it is on the server's own machine."
    blocked = f"the call to 127.0.0.1:{receiver.port} is blocked: {local}"
    refusals = [
        (f"may not be called: {local}", refuse_url(server, receiver.url())),
        (blocked, finish(server, "call")["error"]),
        (blocked, server.post("/channels/ops/test", expect=200)["error"]),
        ("the server runs no scripts.", server.post("/jobs", script)["warning"]),
        ("the server runs no scripts.", server.get("/runners")["server_refusal"]),
        ("and allows free-form commands.", finish(server, "script")["error"]),
    ]
    for sentence, refusal in refusals:
        first, *_, line = refusal.splitlines()
        assert first.endswith(sentence)
        assert line == f"{ADDRESSES} --run-commands"
        assert "any job can call any service there" in refusal
        assert "read the database and master key" in refusal
    assert finish(server, "call")["latest_attempt"]["cause"] == blocked
    assert receiver.count() == 0
    server.terminate()

    server = node(database=before.database, env=DEFAULT, options=shlex.split(line)).start()
    wait_until(
        lambda: [r for r in server.get("/runners")["items"] if r["free_form"]], "it connects"
    )
    assert server.get("/runners")["server_refusal"] is None
    assert server.post("/channels/ops/test", expect=200)["error"] is None
    assert {finish(server, name)["state"] for name in ("call", "script")} == {"succeeded"}


def test_the_line_leaves_out_what_the_server_has(node, receiver):
    server = node(env=DEFAULT, options=["--run-commands"]).start()
    refusal = refuse_url(server, receiver.url())
    assert (refusal.splitlines()[-1], "Scripts" in refusal) == (ADDRESSES, False)


def test_only_who_could_use_the_servers_runner_is_told_of_its_options(node):
    server = node(env=DEFAULT).start()
    viewer = server.post("/keys", {"name": "viewer", "role": "viewer"})["key"]
    for headers in ({"Authorization": f"Bearer {viewer}"}, {"Tocsin-Namespace": "team"}):
        assert (
            server.client.get("/api/v1/runners", headers=headers).json()["server_refusal"] is None
        )
    job = server.client.post("/api/v1/jobs", json={"target": SCRIPT}, headers=headers).json()
    assert "--" not in job["warning"]


def test_saving_a_channel_with_a_local_address_warns_in_one_line(node, receiver):
    server = node(env=DEFAULT).start()
    relay = {"host": "localhost", "port": receiver.port, "from": "a@b.example", "to": "c@b.example"}
    for kind, settings in (("email", relay), ("webhook", {"url": receiver.url()})):
        body = {"kind": kind, "settings": settings}
        response = server.client.put(f"/api/v1/channels/{kind}", json=body)
        warning = response.headers["Tocsin-Warning"]
        assert response.status_code == 201
        assert warning.startswith("its address may not be called: it is on the server's own")
        assert warning.endswith(f": {ADDRESSES} --run-commands")
    assert receiver.count() == 0
