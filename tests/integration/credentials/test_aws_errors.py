"""AWS's signing names, and the errors that its HTTP status does not show."""

import gzip
import json
import re
import threading
from itertools import count
from pathlib import Path

import botocore
import pytest
from botocore.endpoint_provider import EndpointProvider
from botocore.exceptions import EndpointResolutionError
from botocore.retries.standard import ThrottledRetryableChecker, TransientRetryableChecker

from tests.integration.credentials.conftest import LATER, save, secret
from tests.integration.queues.jobs import definition, error_kinds, run
from tests.support.channels.service import Answer, answering
from tests.support.processes.process import wait_until
from tests.support.tables import table
from tocsin.domain.calls.aws import equivalent_status
from tocsin.domain.credentials.model import Credential
from tocsin.domain.instant import parse_instant

THROWN = Answer(
    200, {"errorMessage": "boom", "errorType": "TypeError"}, {"X-Amz-Function-Error": "Unhandled"}
)


@pytest.fixture
def aws(node, target):
    keys = {"access_key_id": "AKID", "secret_access_key": secret(node, "KEY", "secret-key")}
    scope = {"region": "eu-west-1", "service": "lambda"}
    save(node, "lambda", type="aws", origins=[target.url], **keys, **scope)
    return {"url": target.url, "credential": "lambda"}


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{}, {"deferred": {}}], ids=["direct", "deferred"])
def test_a_lambda_function_that_throws_fails_like_status_500(node, target, aws, fields):
    target.first += [THROWN] * 3
    execution = run(node, aws | fields)
    assert (execution["state"], error_kinds(execution)) == ("failed", ["exception"] * 2)
    assert execution["attempts"][0]["error"] == "the Lambda function failed: TypeError: boom"
    once = run(node, aws | fields, retry={"on": ["429"]})
    assert error_kinds(once) == ["exception"]


@pytest.mark.slow
@pytest.mark.parametrize("fields", [{}, {"deferred": {}}], ids=["direct", "deferred"])
def test_throttling_is_retried_in_each_protocol(node, target, aws, fields):
    target.first += [
        Answer(400, None, {"x-amzn-ErrorType": "ThrottlingException:http://internal.amazon.com/"}),
        Answer(400, {"__type": "com.amazonaws.dynamodb#ProvisionedThroughputExceededException"}),
        Answer(400, "<ErrorResponse><Error><Code>Throttling</Code></Error></ErrorResponse>"),
        Answer(400, {"__type": "ValidationException", "message": "Throttling is not a field"}),
    ]
    execution = run(node, aws | fields, retry={"initial": "1ms", "max_attempts": 9})
    assert execution["state"] == "failed"
    assert [one["error"].partition(": HTTP 400")[0] for one in execution["attempts"]] == [
        *("ThrottlingException", "ProvisionedThroughputExceededException", "Throttling"),
        "ValidationException",
    ]


@pytest.mark.slow(except_for=["http-403-ExpiredToken"])
@pytest.mark.parametrize(
    ("status", "code"), [(400, "ExpiredTokenException"), (403, "ExpiredToken")]
)
@pytest.mark.parametrize("kind", ["http", "sqs"])
def test_expired_keys_are_replaced_and_retried_once(node, target, kind, status, code):
    def assume_role(_):
        parts = {
            "AccessKeyId": f"KEY{next(ids)}",
            "SecretAccessKey": "s",
            "SessionToken": "session",
        }
        return Answer(200, "".join(f"<{name}>{text}</{name}>" for name, text in parts.items()))

    ids, name = count(1), f"role-{kind}-{status}"
    keys = {"access_key_id": "AKID", "secret_access_key": secret(node, "KEY", "secret-key")}
    scope = {"region": "eu-west-1", "service": "sqs", "origins": [target.url]}
    queue = {"sqs": f"{target.url}/123456789012/work", "body": {"a": 1}}
    target.first += [Answer(status, {"__type": code})] * 3
    with answering(assume_role) as sts:
        role = {"role_arn": "arn:aws:iam::123456789012:role/work", "sts_url": sts.url}
        save(node, name, type="aws", **keys, **scope, **role)
        fields = queue if kind == "sqs" else {"url": target.url}
        run(node, fields | {"credential": name}, retry={"initial": "1ms", "max_attempts": 3})
    signatures = " ".join(request.headers["authorization"] for request in target.asked)
    assert re.findall(r"KEY\d", signatures) == ["KEY1", "KEY2"]


INVOKE = "/2015-03-31/functions/report/invocations"
RUN_TASK, PUT_EVENTS = "AmazonEC2ContainerServiceV20141113.RunTask", "AWSEvents.PutEvents"
RUN_SYNC = "AWSStepFunctions.StartSyncExecution"
THROTTLED = {"ErrorCode": "ThrottlingException"}


@pytest.mark.slow(except_for=["throttled events were not sent"])
@table(
    ("operation", "body", "cause", "attempts"),
    {
        "a started task is a success": (RUN_TASK, {"tasks": [{}], "failures": []}, None, 1),
        "a lack of capacity is temporary": (
            RUN_TASK,
            {"tasks": [], "failures": [{"reason": "RESOURCE:MEMORY"}]},
            "no task: RES",
            2,
        ),
        "a missing attribute is permanent": (
            RUN_TASK,
            {"tasks": [], "failures": [{"reason": "ATTRIBUTE"}]},
            "ATTRIBUTE",
            1,
        ),
        "a retry would repeat the started tasks": (
            RUN_TASK,
            {"tasks": [{}], "failures": [{"reason": "AGENT"}]},
            "only some",
            1,
        ),
        "all events were accepted": (PUT_EVENTS, {"FailedEntryCount": 0, "Entries": [{}]}, None, 1),
        "throttled events were not sent": (
            PUT_EVENTS,
            {"FailedEntryCount": 1, "Entries": [THROTTLED]},
            "Throttling",
            2,
        ),
        "a retry would repeat the accepted events": (
            PUT_EVENTS,
            {"FailedEntryCount": 1, "Entries": [{}, THROTTLED]},
            "1 of 2",
            1,
        ),
        "a workflow's output is not its status": (
            RUN_SYNC,
            {"status": "SUCCEEDED", "output": '{"status": "FAILED"}'},
            None,
            1,
        ),
        "a failure is found behind a long input": (
            RUN_SYNC,
            {"input": "x" * 200_000, "status": "FAILED", "error": "Boom"},
            "Boom",
            1,
        ),
    },
)
def test_a_failure_with_status_200_is_retried_only_if_no_work_was_done(
    node, target, aws, operation, body, cause, attempts
):
    target.first += [Answer(200, body)] * attempts
    execution = run(node, aws | {"headers": {"X-Amz-Target": operation}})
    assert error_kinds(execution) == [cause and "exception"] * attempts
    assert (cause or "") in (execution["error"] or "")
    assert len(execution["attempts"][0]["response"]["excerpt"]) < 100_000


def test_success_keywords_replace_the_rule_of_an_operation(node, target, aws):
    target.first.append(Answer(200, {"status": "FAILED", "error": "NothingToDo"}))
    fields = {"headers": {"X-Amz-Target": RUN_SYNC}, "success_keywords": ["NothingToDo"]}
    assert run(node, aws | fields)["state"] == "succeeded"


@pytest.mark.slow(except_for=["/-fields3-5m30s"])
@pytest.mark.parametrize(
    ("path", "fields", "timeout"),
    [
        (INVOKE, {}, "15m30s"),
        (INVOKE, {"timeout": "30s"}, "30s"),
        (INVOKE, {"headers": {"X-Amz-Invocation-Type": "Event"}}, "5m"),
        ("/", {"headers": {"x-amz-target": RUN_SYNC}}, "5m30s"),
        ("/", {}, "5m"),
    ],
)
def test_the_default_timeout_is_as_long_as_aws_may_work(node, aws, path, fields, timeout):
    job = {"schedule": {"every": "24h"}, "target": aws | fields | {"url": aws["url"] + path}}
    jobs = node.post("/jobs", job), *node.post("/jobs:batch", {"jobs": [job] * 2})["items"]
    assert {node.get(f"/jobs/{job['id']}")["target"]["timeout"] for job in jobs} == {timeout}


@pytest.mark.slow
def test_a_function_that_outlasts_the_timeout_runs_again_only_on_request(node):
    released = threading.Event()
    keys = {"access_key_id": "AKID", "secret_access_key": secret(node, "KEY", "secret-key")}
    with answering(lambda _: released.wait(60) and Answer(200)) as slow:
        scope = {"region": "eu-west-1", "service": "lambda", "origins": [slow.url]}
        save(node, "slow", type="aws", **keys, **scope)
        fields = {"url": slow.url + INVOKE, "credential": "slow", "timeout": "1s"}
        retry = {"on": ["timeout"], "initial": "1ms", "max_attempts": 2}
        twice, once = run(node, fields, retry=retry), run(node, fields)
        released.set()
    assert (error_kinds(once), error_kinds(twice)) == (["timeout"], ["timeout"] * 2)
    assert "set target.timeout to 15m30s" in once["error"]


def test_an_idle_function_gets_time_to_wake(node, target, aws):
    waking = Answer(409, None, {"x-amzn-ErrorType": "CodeArtifactUserPendingException"})
    target.first += [waking] * 2
    fields = aws | {"url": target.url + INVOKE}
    job = node.post("/jobs", definition(fields, retry=None))

    def find_waiting():
        runs = node.get(f"/jobs/{job['id']}/executions")["items"]
        return next((each for each in runs if each["attempts"]), None)

    waiting = wait_until(find_waiting, "the first attempt")
    node.client.delete(f"/api/v1/jobs/{job['id']}")
    assert parse_instant(waiting["available_at"]) - parse_instant(waiting["due"]) >= 60_000
    assert error_kinds(run(node, fields)) == ["http_status", None]


def test_every_code_that_botocore_retries_is_temporary():
    throttled = ThrottledRetryableChecker._THROTTLED_ERROR_CODES
    assert set(map(equivalent_status, throttled)) == {429}
    assert all(map(equivalent_status, TransientRetryableChecker._TRANSIENT_ERROR_CODES))


def read_data(folder, name, size=-1):
    [file] = folder.glob(f"{name}.json*")
    with (gzip.open if file.suffix == ".gz" else open)(file, "rt", encoding="utf-8") as text:
        return text.read(size)


@pytest.mark.exhaustive
def test_the_scope_of_every_service_host_is_the_one_that_botocore_signs_for():
    data, region = Path(botocore.__file__).parent / "data", "eu-west-1"
    partitions = json.loads(read_data(data, "partitions"))
    expected = {}
    for service in filter(Path.is_dir, data.iterdir()):
        folder = max(service.iterdir())
        head = read_data(folder, "service-2", 2_000).partition('"operations"')[0]
        metadata = dict(re.findall(r'"(\w+)": ?"([^"]*)"', head))
        rules = EndpointProvider(json.loads(read_data(folder, "endpoint-rule-set-1")), partitions)
        try:
            endpoint = rules.resolve_endpoint(Region=region, UseFIPS=False, UseDualStack=False)
        except EndpointResolutionError:  # It needs a parameter of the request.
            continue
        signed = metadata.get("signatureVersion") != "bearer"
        if signed and re.search(r"\.(amazonaws\.com|api\.aws)$", endpoint.url):
            schemes = endpoint.properties.get("authSchemes", ())
            scheme = next((one for one in schemes if one["name"] == "sigv4"), {})
            name = metadata.get("signingName") or metadata["endpointPrefix"]
            expected[endpoint.url] = (
                scheme.get("signingName", name),
                scheme.get("signingRegion", region),
            )
    credential = Credential(type="aws", origins=())
    assert len(expected) > 350
    assert {url: credential.aws_scope(url) for url in expected} == expected


def test_a_public_function_url_gets_the_timeout_of_lambda(node):
    target = {"url": "https://abc123.lambda-url.eu-west-1.on.aws/"}
    job = {"schedule": LATER, "target": target}
    jobs = node.post("/jobs", job), *node.post("/jobs:batch", {"jobs": [job] * 2})["items"]
    assert {node.get(f"/jobs/{job['id']}")["target"]["timeout"] for job in jobs} == {"15m30s"}
