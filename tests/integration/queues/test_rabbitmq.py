"""A real node publishes to a real RabbitMQ."""

import json
import uuid
from contextlib import AsyncExitStack, closing, suppress

import aio_pika
import pytest

from tests.api.harness import JOB
from tests.integration.queues.jobs import definition, error_kinds, finished, put, run
from tests.integration.queues.relay import relay_to
from tests.support.processes.process import Tocsin, free_port, wait_until
from tests.support.queues.rabbitmq import MAX_CONNECTIONS, PASSWORD, USER, VHOST, rabbitmq_server
from tocsin.delivery.executors.amqp import AmqpExecutor
from tocsin.delivery.http import AllowAll, SystemResolver
from tocsin.engine.caller_port import NotStarted

pytestmark = pytest.mark.needs("rabbitmq")

AUTH = {"type": "basic", "username": USER, "password": "{{ secret.RABBIT }}"}


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with rabbitmq_server(tmp_path_factory.mktemp("rabbitmq")) as started:
        yield started


@pytest.fixture(scope="module")
def node(broker, tmp_path_factory):
    env = {"SSL_CERT_FILE": str(broker.ca), "TOCSIN_EGRESS_ALLOW": "127.0.0.1"}
    with closing(Tocsin(tmp_path_factory.mktemp("node"), env=env)) as node:
        put(node.start(), "/secrets/RABBIT", {"value": PASSWORD})
        yield node
        assert node.terminate() == 0
        assert PASSWORD not in node.log()
        assert "Traceback" not in node.log()


@pytest.fixture
async def channel(broker):
    async with await aio_pika.connect(
        host="127.0.0.1", port=broker.port, login=USER, password=PASSWORD, virtualhost=VHOST
    ) as connection:
        yield await connection.channel()


@pytest.fixture
async def queue(channel):
    return await channel.declare_queue(uuid.uuid4().hex, durable=True)


def target(server, queue, **fields):
    url = f"amqp://127.0.0.1:{server.port}/shop%2Feu"
    return {"amqp": url, "routing_key": queue.name, "auth": AUTH, **fields}


async def drain(queue):
    messages = []
    while message := await queue.get(no_ack=True, fail=False, timeout=60):
        messages.append(message)
    return messages


async def test_message_is_routed_persistent_and_rendered(node, broker, queue):
    await queue.bind("amq.topic", "jobs.invoices")
    fields = {
        "exchange": "amq.topic",
        "routing_key": "jobs.{{ job_name }}",
        "headers": {"X-Pin": "{{ secret.RABBIT }}"},
        "body": {"città": "{{ execution_id }}"},
    }
    execution = run(node, target(broker, queue, **fields), name="invoices")
    assert error_kinds(execution) == [None]
    [message] = await drain(queue)
    assert json.loads(message.body) == {"città": execution["id"]}
    assert (message.message_id, message.delivery_mode) == (execution["id"], 2)
    assert message.content_type == "application/json"
    assert (message.headers["X-Pin"], message.headers["Tocsin-Job-Name"]) == (PASSWORD, "invoices")

    triggered = node.post("/jobs/invoices/trigger", {"body": [1]}, expect=202)
    wait_until(lambda: node.get(f"/executions/{triggered['id']}")["state"] == "succeeded", "sent")
    assert [one.body for one in await drain(queue)] == [b"[1]"]


async def test_tls_verifies_the_host_name(node, broker, queue):
    for host, expected in (("localhost", None), ("127.0.0.1", "tls")):
        url = f"amqps://{host}:{broker.tls_port}/shop%2Feu"
        execution = run(node, target(broker, queue, amqp=url, body_base64="AP8="))
        assert error_kinds(execution) == [expected]
    assert [one.body for one in await drain(queue)] == [b"\x00\xff"]


async def test_failures_state_their_cause_and_only_transient_ones_are_retried(
    node, broker, channel, queue
):
    full = {"x-max-length": 0, "x-overflow": "reject-publish"}
    await channel.declare_queue("full", durable=True, arguments=full)
    for fields, kinds, text in (
        ({"routing_key": "absent"}, ["protocol"], "the queue 'absent' does not exist"),
        ({"exchange": "amq.direct"}, ["protocol"], "no queue is bound"),
        ({"exchange": "absent"}, ["protocol"], "no exchange 'absent'"),
        ({"routing_key": "{{ job_id }}" * 9}, ["protocol"], "too long"),
        ({"auth": AUTH | {"username": "other"}}, ["protocol"], "ACCESS_REFUSED"),
        ({"amqp": f"amqp://127.0.0.1:{broker.port}/absent"}, ["protocol"], "virtual host"),
        ({"routing_key": "full"}, ["protocol"] * 2, "may be full"),
        ({"amqp": f"amqp://127.0.0.1:{free_port()}"}, ["connection"] * 2, "refused"),
    ):
        execution = run(node, target(broker, queue, **fields))
        assert text in execution["attempts"][0]["error"]
        assert (execution["state"], error_kinds(execution)) == ("failed", kinds)
    assert await drain(queue) == []


async def test_the_connection_limit_is_named_and_retried(node, broker, queue):
    login = {"login": USER, "password": PASSWORD, "virtualhost": VHOST}
    async with AsyncExitStack() as connections:
        with suppress(aio_pika.exceptions.InvalidFrameError):
            for _ in range(MAX_CONNECTIONS):
                opened = await aio_pika.connect(host="127.0.0.1", port=broker.port, **login)
                await connections.enter_async_context(opened)
        with relay_to(broker.port) as relay:  # The node has no connection to this address yet.
            execution = run(node, target(relay, queue))
    assert error_kinds(execution) == ["connection"] * 2
    assert f"connection limit ({MAX_CONNECTIONS}) is reached" in execution["attempts"][0]["error"]


async def test_burst_shares_one_connection_and_isolates_channel_errors(node, broker, queue):
    with relay_to(broker.port) as relay:
        good, bad = target(relay, queue), target(relay, queue, exchange="absent")
        jobs = node.create([definition(one) for one in [good, bad] * 30])
        executions = [finished(node, job) for job in jobs]
        assert [error_kinds(one) for one in executions] == [[None], ["protocol"]] * 30
        received = sorted(one.message_id for one in await drain(queue))
        assert received == sorted(one["id"] for one in executions[::2])
        assert len(relay.clients) == 1
        relay.cut()
        wait_until(lambda: relay.clients[0].fileno() < 0, "the connection is closed")
        assert error_kinds(run(node, good)) == [None]


@pytest.mark.parametrize(
    ("delivery", "kinds"),
    [("at_least_once", ["connection", None]), ("at_most_once", ["connection"])],
)
async def test_lost_confirm_follows_the_delivery_mode(node, broker, queue, delivery, kinds):
    with relay_to(broker.port) as relay:
        relay.lose_response_to(b"payment")
        execution = run(node, target(relay, queue, body_text="payment"), delivery=delivery)
    assert error_kinds(execution) == kinds
    assert [one.message_id for one in await drain(queue)] == [execution["id"]] * len(kinds)


async def test_hanging_broker_times_out_and_delays_no_other_job(node, broker, queue):
    with relay_to(broker.port) as relay:
        relay.lose_response_to(b"payment", hang=True)
        hanging = target(relay, queue, body_text="payment", timeout="1h")
        job = node.post("/jobs", definition(hanging))
        wait_until(lambda: relay.marker is None, "the message is sent")
        assert error_kinds(run(node, target(broker, queue))) == [None]
        impatient = run(node, target(relay, queue, timeout="200ms"), retry={"max_attempts": 1})
        assert error_kinds(impatient) == ["timeout"]
        assert error_kinds(run(node, target(relay, queue))) == [None]
        relay.cut()
        assert error_kinds(finished(node, job)) == ["connection", None]


async def test_nothing_is_sent_to_a_blocked_address_or_without_a_lease(api, broker, queue):
    class DenyLoopback:
        def check(self, host, port, address):
            return "loopback" if address == "127.0.0.1" else None

    async def execute(guard, *, lease):
        executor = AmqpExecutor(
            guard, SystemResolver(lookup=lambda _: ["127.0.0.1"]), lambda: lease
        )
        try:
            return await executor.execute(claim, {"secret.RABBIT": PASSWORD})
        finally:
            await executor.close()

    with relay_to(broker.port) as relay:
        await api.client.put("/api/v1/secrets/RABBIT", json={"value": PASSWORD})
        named = target(relay, queue, amqp=f"amqp://rabbit.test:{relay.port}/shop%2Feu")
        await api.client.post("/api/v1/jobs:try", json=JOB | {"target": named})
        [claim] = api.tried
        outcome = await execute(DenyLoopback(), lease=True)
        assert (outcome.error_kind, outcome.started, relay.clients) == ("blocked", False, [])
        with pytest.raises(NotStarted):
            await execute(AllowAll(), lease=False)
    assert await drain(queue) == []
