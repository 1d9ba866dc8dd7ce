"""An SQS input reports the messages that it rejects, and its outage causes no false miss."""

import json
from asyncio import sleep

import pytest

from tests.support.stories.installation import MINUTE, simulate
from tocsin.domain.instant import parse_instant
from tocsin.domain.restores.model import RestoreKind

QUEUE = "https://sqs.eu-west-1.amazonaws.com/123456789012/reports"
AWS = {
    "type": "aws",
    "origins": ["https://sqs.eu-west-1.amazonaws.com"],
    "region": "eu-west-1",
    "access_key_id": "AKIAIOSFODNN7EXAMPLE",
    "secret_access_key": "{{ secret.AWS_KEY }}",
}
FAILED = {"name": "job", "status": "failed", "error": "disk full"}


class Queue:
    """Delivers each message once."""

    def __init__(self, site):
        self.site, self.messages, self.is_down = site, [], False
        site.hosts["sqs.eu-west-1.amazonaws.com"] = self.respond

    async def connect(self, **monitor):
        await self.site.api("PUT", "/secrets/AWS_KEY", {"value": "a-secret-access-key"})
        await self.site.api("PUT", "/credentials/aws", AWS)
        await self.site.api("PUT", "/monitors/job", monitor)
        return self

    async def send(self, body):
        clock = await self.site.api(
            "POST", "/monitors/clock/reports", {"status": "succeeded", "monitor": {}}
        )
        at = str(parse_instant(clock["last_report_at"]))
        attributes = {"SentTimestamp": at, "ApproximateReceiveCount": "1"}
        message = {"MessageId": at, "ReceiptHandle": at, "Attributes": attributes}
        self.messages.append(message | {"Body": json.dumps(body)})

    async def respond(self):
        await sleep(5)
        if self.is_down:
            return 503, None, "{}"
        batch, self.messages = self.messages, []
        return 200, None, json.dumps({"Messages": batch})


def alerts(site):
    opened = [each for each in site.messages["ops"] if each["type"] == "incident.opened"]
    return [subject for each in opened for subject in each["data"]["incident"]["subjects"]]


@pytest.mark.parametrize(
    ("body", "name", "cause"),
    [
        (FAILED | {"status": "error"}, f"queue/{QUEUE}", "status"),
        (
            {"name": "new", "status": "succeeded", "monitor": {"grace": "x"}},
            f"queue/{QUEUE}",
            "grace",
        ),
        (
            {"Type": "Notification", "TopicArn": "a", "Message": json.dumps(FAILED)},
            "job",
            "disk full",
        ),
    ],
    ids=["report", "definition", "sns"],
)
def test_a_message_gives_one_alert_with_its_cause(body, name, cause):
    async def story(site):
        await (await Queue(site).connect()).send(body)
        await sleep(1.5 * MINUTE)
        assert [(each["name"], cause in each["error"]) for each in alerts(site)] == [(name, True)]

    simulate(story, sqs_inputs=f"aws={QUEUE}")


@pytest.mark.slow
@pytest.mark.parametrize("has_run", [True, False])
def test_a_deadline_waits_for_a_queue_that_cannot_be_read(has_run):
    async def story(site):
        queue = await Queue(site).connect(schedule={"every": "6m"})
        await queue.send({"name": "job", "status": "succeeded"})
        await sleep(6 * MINUTE)
        queue.is_down = True
        if has_run:
            await queue.send({"name": "job", "status": "succeeded"})
        await sleep(2 * MINUTE)
        queue.is_down = False
        await sleep(4 * MINUTE)
        assert [each["name"] for each in alerts(site)] == [
            f"queue/{QUEUE}",
            *["job"] * (not has_run),
        ]

    simulate(story, sqs_inputs=f"aws={QUEUE}")


async def kinds(site):
    return [problem["kind"] for problem in await site.problems()]


def test_an_sqs_input_that_cannot_be_read_is_reported_by_the_leader_only():
    async def deny():
        return 400, None, '{"message": "not authorized to perform: sqs:receivemessage"}'

    async def receive_nothing():
        await sleep(20)
        return 200, None, "{}"

    async def story(site):
        await sleep(1.5 * MINUTE)
        assert (await kinds(site), site.events()) == (["sqs_input_failing"], ["opened"])
        assert "aws" in (await site.problems())[0]["cause"]
        site.hosts["sqs.eu-west-1.amazonaws.com"] = deny
        await site.api("PUT", "/secrets/AWS_KEY", {"value": "a-secret-access-key"})
        await site.api("PUT", "/credentials/aws", AWS)
        await sleep(MINUTE)
        assert "not authorized" in (await site.problems())[0]["cause"]
        site.hosts["sqs.eu-west-1.amazonaws.com"] = receive_nothing
        await sleep(2 * MINUTE)
        assert (await kinds(site), site.events()) == ([], ["opened", "closed"])
        site.hosts["sqs.eu-west-1.amazonaws.com"] = deny
        await sleep(30)
        assert site.node().parts.components.publish()
        site.node().parts.engine.become_follower()
        assert site.node().parts.components.publish() == []

    simulate(story, sqs_inputs=f"aws={QUEUE}")


@pytest.mark.slow
def test_a_held_node_leaves_the_messages_in_the_queue():
    async def story(site):
        queue = await Queue(site).connect()
        await queue.send(FAILED)
        await site.kill("node-1")
        (message,) = queue.messages
        store, now = site.deployment._stores[-1], site.deployment.clock.now()
        await store.begin_restore(RestoreKind.COMMAND, now=now)
        await site.start("node-1")
        await sleep(2 * MINUTE)
        assert queue.messages == [message]
        await site.api("POST", "/restore/release")
        await sleep(2 * MINUTE)
        assert [subject["name"] for subject in alerts(site)] == ["job"]

    simulate(story, sqs_inputs=f"aws={QUEUE}")
