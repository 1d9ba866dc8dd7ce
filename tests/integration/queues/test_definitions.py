"""Queue targets in the API, the CLI and the client, and the setting of the SQS input."""

import sys

import aiormq
import pytest
import typer

from tests.api.harness import JOB, JOBS, serving
from tocsin.cli.jobs.create import create
from tocsin.cli.jobs.definition import build_job_definition
from tocsin.client.definitions import JobFields, job_of
from tocsin.delivery.executors.amqp import AmqpExecutor
from tocsin.delivery.executors.sqs import SqsExecutor
from tocsin.delivery.queues.amqp_pool import MAX_CHANNELS
from tocsin.node.settings import Settings
from tocsin.services.jobs.definitions import JobDefaults
from tocsin.services.jobs.targets.registry import read_target

AUTH = {"type": "basic", "username": "u", "password": "{{ secret.KEY }}"}
AMQP = {"amqp": "amqps://mq.test/shop", "exchange": "e", "routing_key": "k", "auth": AUTH}
SQS = {"sqs": "https://sqs.test/1/q.fifo", "message_group": "g", "credential": "aws", "body": 1}


@pytest.fixture
async def api(store):
    def check_host(host, port):
        return "denied" if host == "denied.test" or port == 5672 else None

    defaults = JobDefaults(check_host=check_host, require_extras=True)
    async with serving(store, defaults=defaults) as api:
        await api.client.put("/api/v1/secrets/KEY", json={"value": "s3cr3t"})
        credential = {
            "type": "aws",
            "origins": ["https://sqs.test"],
            "region": "eu-west-1",
            "access_key_id": "AKIAIOSFODNN7EXAMPLE",
            "secret_access_key": "{{ secret.KEY }}",
        }
        (await api.client.put("/api/v1/credentials/aws", json=credential)).raise_for_status()
        yield api


async def test_invalid_targets_name_the_field(api):
    for base, field, values in (
        (AMQP, "amqp", ["https://mq.test", "amqps://u:p@mq.test", "amqps://mq.test/?cafile=x"]),
        (AMQP, "amqp", ["amqps://mq.test:0", "amqps://mq.test:", "amqp://[", "amqps://:1"]),
        (AMQP, "amqp", ["amqps://denied.test", "amqp://mq.test"]),
        (AMQP, "auth", [None, {"type": "bearer", "token": "{{ secret.KEY }}"}]),
        (AMQP, "routing_key", ["ü" * 128, "{{ secret.KEY }}", "{{ unknown }}"]),
        (AMQP | {"exchange": ""}, "routing_key", [None]),
        (AMQP, "exchange", ["{{ job_name }}"]),
        (AMQP, "method", ["GET"]),
        (AMQP, "body", ["{{ secret.ABSENT }}"]),
        (SQS, "sqs", ["arn:aws:sqs:eu-west-1:1:q", "https://sqs.test", "https://denied.test/1/q"]),
        (SQS, "credential", [None, "absent"]),
        (SQS | {"sqs": "https://other.test/1/q"}, "credential", ["aws"]),
        (SQS, "body", [None]),
        (SQS | {"body": None}, "body_text", ["\x01"]),
        (SQS, "message_group", ["a b", "g" * 129]),
        (SQS, "headers", [dict.fromkeys("abcdefg", "1"), {"AWS.x": "1"}, {"a": ""}]),
    ):
        for value in values:
            found = await api.problems("POST", JOBS, json=JOB | {"target": base | {field: value}})
            assert {name.split(".")[1] for name, _ in found} == {field}, value


@pytest.mark.parametrize("field", ["body", "body_text"])
def test_a_message_above_the_limit_of_sqs_has_one_error(field):
    problems = []
    read_target(SQS | {"body": None, field: "x" * (2**20 + 1)}, problems, JobDefaults())
    [problem] = problems
    assert (problem.field, problem.code) == (f"target.{field}", "too_long")
    assert "1,048,576 bytes" in problem.message


async def test_cli_client_and_patch_build_the_same_targets(api):
    app = typer.Typer()
    app.command()(create)
    await api.create(name="job", target={"url": "https://a.test", "body": 1})
    for target, options in (
        (AMQP, f"--amqp {AMQP['amqp']} --exchange e --routing-key k --basic u:KEY"),
        (SQS, f"--sqs {SQS['sqs']} --message-group g --credential aws --body 1"),
    ):
        given = typer.main.get_command(app).make_context("create", options.split()).params
        assert (
            build_job_definition(given, as_patch=True)["target"]
            == job_of(target)["target"]
            == target
        )
        assert target.keys() <= JobFields.__annotations__.keys()
        await api.ask("PATCH", f"{JOBS}/job", json={"target": target})
        stored = (await api.get(f"{JOBS}/job"))["target"]
        assert stored == target | {"body": 1, "headers": {}, "timeout": "30s"}
        assert (await api.create(target=stored))["target"] == stored


async def test_missing_extra_names_the_install_command(api, monkeypatch):
    def capabilities():
        return AmqpExecutor(None, None, bool).capabilities | SqsExecutor(None, bool).capabilities

    assert capabilities() == {"amqp", "sqs"}
    monkeypatch.setitem(sys.modules, "aio_pika", None)
    monkeypatch.setitem(sys.modules, "botocore", None)
    assert not capabilities()
    response = await api.ask("POST", JOBS, status=422, json=JOB | {"target": AMQP})
    assert " 'aio-pika>=" in response.text
    with pytest.raises(ValueError, match=r"pip install .*'botocore<2,>="):
        Settings(sqs_inputs=f"aws={SQS['sqs']}")


@pytest.mark.parametrize("text", ["URL", "aws=q", "*/aws=URL", "aws=URL,team/aws=URL"])
def test_invalid_inputs_are_rejected(text):
    with pytest.raises(ValueError, match=r"CREDENTIAL=QUEUE_URL|listed twice"):
        Settings(sqs_inputs=text.replace("URL", SQS["sqs"]))


async def test_the_frame_queue_of_aiormq_has_room_for_every_channel():
    connection = aiormq.Connection("amqp://localhost")  # It does not connect.
    assert connection.write_queue.maxsize >= 4 * MAX_CHANNELS
