"""A new target kind on two real nodes, of which only one has it."""

import base64
from contextlib import closing

import pytest

from tests.chaos.installations import PrinterNode
from tests.support.postgres.postgres import new_database
from tests.support.processes.cluster import LONG_LEASES
from tests.support.processes.process import Tocsin, now_ms, rfc3339, wait_until
from tests.support.scale import sampled

TARGET = {"printer": "lobby", "page": "PIN {{ secret.PIN }}"}


@pytest.fixture(params=sampled(["sqlite", "postgres"], "sqlite"))
def nodes(request, tmp_path):
    options = ["--database", new_database()] if request.param == "postgres" else []

    def make(cls, name):
        key = base64.b64encode(bytes(range(32))).decode()
        env = LONG_LEASES | {"TOCSIN_NODE_NAME": name, "TOCSIN_SECRET_KEY": key}
        return closing(cls(tmp_path, name=name, options=options, env=env))

    with make(Tocsin, "plain") as plain, make(PrinterNode, "capable") as capable:
        yield plain.start(), capable.start()


def test_only_the_node_with_the_kind_executes_it_and_the_other_preserves_it(nodes, tmp_path):
    plain, capable = nodes

    def job(name, target, at="2099-01-01T00:00:00Z"):
        retry = {"initial": "10ms"}
        return {"name": name, "schedule": {"at": at}, "target": target, "retry": retry}

    def errors(node, target):
        response = node.post("/jobs", job("invalid", target), expect=422)
        return {(one["field"], one["code"]) for one in response["errors"]}

    assert errors(plain, {"printer": "lobby"}) == {("target.printer", "unknown_field")}
    assert errors(capable, TARGET) == {("target.page", "unknown_secret")}
    assert errors(capable, {"printer": "1", "method": "GET"}) == {
        ("target.printer", "pattern"),
        ("target.method", "conflict"),
    }
    capable.client.put("/api/v1/secrets/PIN", json={"value": "s3cr3t-4711"}).raise_for_status()
    now = rfc3339(now_ms())
    capable.create(
        [job("orphan", {"printer": "cellar"}, now), *(job(f"j{n}", TARGET, now) for n in range(5))]
    )
    capable.post("/jobs", job("edited", TARGET))
    assert capable.get("/audit")["items"][0]["after"]["target"]["page"] == "(redacted)"
    trial = capable.post("/jobs:try", job("trial", {"printer": "cellar"}), expect=409)
    assert trial["code"] == "not_supported"

    # The node without the kind can edit and trigger the job, but cannot edit its target.
    path = "/api/v1/jobs/edited"
    assert plain.client.patch(path, json={"target": {"page": "x"}}).status_code == 422
    assert plain.client.patch(path, json={"schedule": {"at": now}}).json()["target"] == TARGET
    plain.post("/jobs/edited/trigger", expect=202)
    assert len(plain.get("/jobs", text="lobby")["items"]) == 6

    wait_until(lambda: len(plain.get("/executions", state="succeeded")["items"]) == 7, "7 pages")
    for execution in plain.get("/executions")["items"]:
        attempts = [one for one in execution["attempts"] if one["error_kind"] != "lost"]
        assert [(one["node"], one["error_kind"], one.get("details")) for one in attempts] == [
            ("capable", "paper_jam", None),
            ("capable", None, {"printed": ["PIN [secret]"]}),
        ]
        assert (tmp_path / execution["id"]).read_text() == "PIN s3cr3t-4711"
    assert plain.get("/jobs/orphan")["last_execution"] is None
    assert {one["name"]: one["capabilities"] for one in plain.get("/cluster")["nodes"]} == {
        "plain": ["amqp", "command", "credential", "deferred", "sqs"],
        "capable": ["amqp", "command", "credential", "deferred", "printer:lobby", "sqs"],
    }

    changed = plain.client.patch("/api/v1/jobs/orphan", json={"target": {"log": "hello"}})
    assert changed.json()["target"] == {"log": "hello"}
    wait_until(lambda: plain.get("/jobs/orphan/status")["last_succeeded"], "the orphan runs")
    assert [line for line in plain.events() if line["level"] == "error"] == []
