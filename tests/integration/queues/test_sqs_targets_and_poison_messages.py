"""A real node sends to and consumes from moto's SQS. botocore is at the other end."""

import json
import sqlite3
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlsplit

import pytest

from tests.integration.queues.jobs import error_kinds, run
from tests.integration.queues.relay import relay_to
from tests.integration.queues.sqs import add_credential, create, receive
from tests.support.processes.process import Tocsin, free_port, wait_until
from tests.support.queues.moto import ISOLATED, moto_server


@pytest.fixture(scope="module")
def moto():
    with moto_server() as started:
        yield started


@pytest.fixture(scope="module")
def sqs(moto):
    with closing(moto.client("sqs")) as client:
        yield client


@pytest.fixture(scope="module")
def inputs(sqs):
    dead = create(sqs, "dead")
    arn = "arn:aws:sqs:us-east-1:123456789012:dead"
    policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 7})
    return {
        "dead": dead,
        "default": create(sqs, "reports", VisibilityTimeout="0"),
        "team": create(sqs, "team", VisibilityTimeout="0", RedrivePolicy=policy),
    }


@pytest.fixture(scope="module")
def node(moto, inputs, tmp_path_factory):
    down = f"http://127.0.0.1:{free_port()}"
    setting = f"down={down}/1/q,aws={inputs['default']},team/aws={inputs['team']}"
    env = {**ISOLATED, "TOCSIN_SQS_INPUTS": setting}
    with closing(Tocsin(tmp_path_factory.mktemp("node"), env=env)) as node:
        add_credential(node.start(), moto, "aws", moto.url)
        add_credential(node, moto, "aws", moto.url, "team")
        add_credential(node, moto, "down", down)
        yield node
        assert node.terminate() == 0
        assert "Traceback" not in node.log()


def send(sqs, url, body):
    text = body if isinstance(body, str) else json.dumps(body, ensure_ascii=False)
    return sqs.send_message(QueueUrl=url, MessageBody=text)["MessageId"]


def depth(sqs, url):
    found = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    return sum(int(value) for name, value in found.items() if name.startswith("Approximate"))


def wait_empty(sqs, url):
    wait_until(lambda: depth(sqs, url) == 0, "the queue is empty", poll=0.2)


@pytest.mark.slow
def test_message_has_the_period_if_its_headers_leave_room(node, sqs):
    url = create(sqs, "periods")
    headers = {f"a{n}": "x" for n in range(5)}
    run(node, {"sqs": url, "credential": "aws", "headers": headers, "body": [1]}, name="periods")
    [attributes] = [message["MessageAttributes"] for message in receive(sqs, url)]
    assert attributes["Tocsin-Period"] == attributes["Tocsin-Fire-Time"]


def test_message_has_its_body_and_attributes(node, sqs):
    url = create(sqs, "orders")
    headers = {f"a{n}": "{{ job_name }}" for n in range(6)}
    target = {"sqs": url, "credential": "aws", "headers": headers, "body": {"ü": "{{ attempt }}"}}
    execution = run(node, target, name="orders")
    [message] = receive(sqs, url)
    attributes = {name: one["StringValue"] for name, one in message["MessageAttributes"].items()}
    assert json.loads(message["Body"]) == {"ü": "1"}
    assert len(attributes) == 10
    assert (attributes["a5"], attributes["Idempotency-Key"]) == ("orders", execution["id"])
    assert execution["attempts"][0]["details"] == {"message_id": message["MessageId"]}


def test_fifo_queue_drops_a_retry_but_not_another_execution(node, moto, sqs):
    url = create(sqs, "payments.fifo", FifoQueue="true")
    with relay_to(urlsplit(url).port) as relay:
        origin = f"http://127.0.0.1:{relay.port}"
        add_credential(node, moto, "relay", origin)
        target = {"sqs": origin + urlsplit(url).path, "credential": "relay", "body_text": "charge"}
        relay.lose_response_to(b"charge")
        first = run(node, target)
        relay.lose_response_to(b"charge")
        grouped = target | {"message_group": "g-{{ job_name }}"}
        second = run(node, grouped, name="pay", delivery="at_most_once")
    assert (error_kinds(first), error_kinds(second)) == (["connection", None], ["connection"])
    found = [one["Attributes"] for one in receive(sqs, url)]
    assert [(one["MessageDeduplicationId"], one["MessageGroupId"]) for one in found] == [
        (first["id"], first["job_id"]),
        (second["id"], "g-pay"),
    ]


def test_a_message_may_be_larger_than_the_body_of_a_call(node, sqs):
    url = create(sqs, "large")
    execution = run(node, {"sqs": url, "credential": "aws", "body_text": "x" * 1_000_000})
    assert error_kinds(execution) == [None]


def test_the_credential_of_an_input_cannot_be_deleted(node):
    response = node.client.delete("/api/v1/credentials/down")
    assert response.json()["code"] == "credential_in_use"
    assert "TOCSIN_SQS_INPUTS" in response.text


def test_missing_queue_fails_without_a_retry(node, moto):
    target = {"sqs": f"{moto.url}/123456789012/absent", "credential": "aws", "body": 1}
    [attempt] = run(node, target)["attempts"]
    assert "queue does not exist" in attempt["error"]


@pytest.mark.slow
def test_throttling_is_retried_and_a_response_without_a_message_id_fails(node, moto):
    responses = [(400, b'{"__type":"com.amazonaws.sqs#RequestThrottled"}'), (200, b"{}")]

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            status, body = responses.pop(0)
            self.wfile.write(b"HTTP/1.0 %d X\r\n\r\n%s" % (status, body))

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        origin = f"http://127.0.0.1:{server.server_port}"
        add_credential(node, moto, "throttled", origin)
        execution = run(node, {"sqs": f"{origin}/1/q", "credential": "throttled", "body": 1})
        server.shutdown()
    assert error_kinds(execution) == ["http_status", "protocol"]


def test_each_queue_reports_to_its_own_namespace(node, sqs, inputs):
    update = {"scheduler_id": "etl", "service_name": "data", "job_name": "load"}
    for namespace, status in (("default", "completed"), ("team", "failed")):
        send(sqs, inputs[namespace], update | {"status": status, "metadata": {"città": 1}})
        wait_empty(sqs, inputs[namespace])
    for namespace, status in (("default", "completed"), ("team", "failed")):
        found = node.client.get("/api/v1/schedulers/etl", headers={"Tocsin-Namespace": namespace})
        assert (found.json()["status"], found.json()["metadata"]) == (status, {"città": 1})


@pytest.mark.slow
def test_poison_is_dead_lettered_or_discarded_and_blocks_nothing(node, sqs, inputs):
    node.post("/monitors", {"name": "backup", "schedule": {"every": "1h"}})
    poison = ["{", [], {"name": "absent", "status": "failed"}, {"name": "backup", "status": "?"}]
    discarded = {send(sqs, inputs["default"], one) for one in poison}
    for _ in range(12):
        send(sqs, inputs["default"], {"name": "backup", "status": "log", "message": "ü" * 20_000})
    send(sqs, inputs["team"], "{")
    wait_empty(sqs, inputs["default"])
    assert len(node.get("/monitors/backup/reports")["items"]) == 12
    assert wait_until(lambda: receive(sqs, inputs["dead"]), "redrive", poll=0.2)[0]["Body"] == "{"
    wait_until(
        lambda: {one["message_id"] for one in node.events("sqs.discarded")} == discarded, "the log"
    )


@pytest.mark.slow
def test_message_survives_a_database_outage_and_a_crash(node, sqs, inputs):
    node.post("/monitors", {"name": "payroll", "schedule": {"every": "1h"}})
    with closing(sqlite3.connect(node.database, timeout=60)) as lock:
        lock.execute("BEGIN IMMEDIATE")
        send(sqs, inputs["default"], {"name": "payroll", "status": "failed"})
        wait_until(
            lambda: any(one.get("loop", "")[:3] == "sqs" for one in node.events("store.failed")),
            "the commit fails",
            poll=0.2,
        )
        node.kill()
    assert depth(sqs, inputs["default"]) == 1
    node.start()
    wait_empty(sqs, inputs["default"])
    assert len(node.get("/monitors/payroll/reports")["items"]) == 1
    assert node.get("/monitors/payroll")["health"] == "down"
