"""The refusal of a local address or a script has the smallest option that allows it."""

import re
import shlex

import pytest

from tests.support.processes.process import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.needs("linux")]

DEFAULT = {"TOCSIN_EGRESS_ALLOW": ""}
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


def test_every_refusal_has_only_the_option_that_it_needs(node, receiver):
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
    address = f"--egress-allow 127.0.0.1:{receiver.port}"
    advice = 3 * [(address, "any job can then call")]
    advice += 3 * [("--run-commands", "read the database and master key")]
    for (sentence, refusal), (option, risk) in zip(refusals, advice, strict=True):
        first, explanation, line = refusal.splitlines()
        assert (first.endswith(sentence), risk in explanation, line) == (True, True, option)
    assert finish(server, "call")["latest_attempt"]["cause"] == blocked
    assert receiver.count() == 0
    server.terminate()

    options = [*shlex.split(address), "--run-commands"]
    server = node(database=before.database, env=DEFAULT, options=options).start()
    wait_until(
        lambda: [r for r in server.get("/runners")["items"] if r["free_form"]], "it connects"
    )
    assert server.get("/runners")["server_refusal"] is None
    assert server.post("/channels/ops/test", expect=200)["error"] is None
    assert {finish(server, name)["state"] for name in ("call", "script")} == {"succeeded"}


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
        assert re.search(rf": --egress-allow \S+:{receiver.port}$", warning)
    assert receiver.count() == 0
