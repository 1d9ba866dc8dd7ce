"""Cloud schedules that need a token or a signature become jobs with credentials."""

import re

import pytest

from tests.cli.importers.importing import convert_fixture
from tests.cli.importers.terraform_samples import LAMBDA, SCHEDULE
from tocsin.domain.instant import format_instant
from tocsin.domain.schedule import parse_schedule

convert = convert_fixture


def test_google_jobs_share_a_key_for_each_service_account(convert):
    def job(uri, account, kind="oidcToken", **token):
        token["serviceAccountEmail"] = account
        request = {"uri": uri, "headers": {"Authorization": "overwritten"}, kind: token}
        return {"schedule": "0 3 * * *", "httpTarget": request}

    result = convert(
        [
            job("https://a.example/1?day=1", "cron@one"),
            job("https://a.example/2", "cron@one"),
            job("https://a.example/3", "cron@two", audience="shop"),
            job("https://b.example/4", "cron@one", "oauthToken", scope="read write"),
            job("https://c.example/5", "cron@one", audience="${URL}"),
        ]
    )
    names = [one["target"]["credential"] for one in result.jobs]
    assert (names[0], len(set(names))) == (names[1], 3)
    assert all(re.fullmatch(r"cron-\w{6}", name) for name in names)
    first, second, third = (one.pop("service_account_key") for one in result.credentials)
    assert first == third != second
    identity = {"type": "google_id_token", "origins": ["https://a.example"]}
    access = {"type": "google_access_token", "origins": ["https://b.example"]}
    assert result.credentials == [
        {"name": names[0], **identity},
        {"name": names[2], **identity, "audience": "shop"},
        {"name": names[3], **access, "scopes": ["read", "write"]},
    ]
    assert "overwritten" not in result.text
    assert result.text.count("Google included the query") == 1
    assert "audience would contain ${URL}" in result.text


@pytest.mark.slow
def test_a_pubsub_target_is_a_job_once_its_topic_is_known(convert):
    source = """resource "google_cloud_scheduler_job" "tick" {
      schedule = "0 3 * * *"
      pubsub_target {
        topic_name = google_pubsub_topic.ticks.id
        data = base64encode("go")
        attributes = { run_mode = "full" }
      }
    }"""
    unknown = convert(source)
    assert len(unknown.monitors) == 1
    assert "--set google_pubsub_topic.ticks.id=VALUE" in unknown.text
    known = convert(source, "--set", "google_pubsub_topic.ticks.id=projects/shop/topics/ticks")
    assert known.jobs[0]["target"] == {
        "url": "https://pubsub.googleapis.com/v1/projects/shop/topics/ticks:publish",
        "method": "POST",
        "body": {"messages": [{"data": "Z28=", "attributes": {"run_mode": "full"}}]},
        "credential": known.credentials[0]["name"],
        "timeout": "30s",
    }


def test_a_lambda_is_invoked_asynchronously_with_its_input_or_a_scheduled_event(convert):
    rule = {"Name": "bill", "ScheduleExpression": "rate(1 day)", "Arn": "arn:rule"}
    text = '{"at": "<aws.scheduler.scheduled-time>", "by": "<aws.scheduler.schedule-arn>"}'
    targets = {"Rule": "bill", "Targets": [{"Arn": LAMBDA}, {"Arn": LAMBDA, "InputPath": "$.id"}]}
    result = convert([rule | {"Target": {"Arn": LAMBDA, "Input": text}}, rule, targets])
    with_input, with_event = (job["target"] for job in result.jobs)
    path = f"/2015-03-31/functions/{LAMBDA.replace(':', '%3A')}/invocations"
    assert with_input["url"] == f"https://lambda.eu-west-1.amazonaws.com{path}"
    assert with_input["headers"]["X-Amz-Invocation-Type"] == "Event"
    assert with_input["body_text"] == '{"at": "{{ fire_time }}", "by": "arn:rule"}'
    expected = {"source": "aws.events", "time": "{{ fire_time }}", "resources": ["arn:rule"]}
    assert with_event["body"].items() >= expected.items()
    assert [one["type"] for one in result.credentials] == ["aws"]
    assert len(result.monitors) == 1


@pytest.mark.slow
def test_an_sqs_target_keeps_its_message_and_group(convert):
    result = convert("""resource "aws_scheduler_schedule" "tick" {
      schedule_expression = "rate(1 day)"
      target {
        arn = "arn:aws:sqs:eu-west-1:123456789012:orders.fifo"
        input = "run <aws.scheduler.execution-id>"
        sqs_parameters { message_group_id = "daily" }
      }
    }""")
    assert result.jobs[0]["target"] == {
        "sqs": "https://sqs.eu-west-1.amazonaws.com/123456789012/orders.fifo",
        "message_group": "daily",
        "body_text": "run {{ execution_id }}",
        "credential": "aws-123456789012",
    }
    assert result.credentials[0]["origins"] == ["https://sqs.eu-west-1.amazonaws.com"]


DESTINATION = """
resource "aws_cloudwatch_event_rule" "r" { schedule_expression = "rate(1 day)" }
resource "aws_cloudwatch_event_target" "t" {
  rule = aws_cloudwatch_event_rule.r.name
  arn = aws_cloudwatch_event_api_destination.d.arn
}
resource "aws_cloudwatch_event_api_destination" "d" {
  invocation_endpoint = "https://a.example/run"
  connection_arn = aws_cloudwatch_event_connection.shop.arn
}
resource "aws_cloudwatch_event_connection" "shop" {
  auth_parameters {
    AUTH
  }
}
"""


@pytest.mark.parametrize(
    ("auth", "expected"),
    [
        (
            'api_key {;key = "X-Shop";value = "hunter2";}',
            {"headers": {"X-Shop": "{{ secret.shop-API-key }}"}},
        ),
        (
            'basic {;username = "me";password = "hunter2";}',
            {"auth": {"type": "basic", "username": "me", "password": "{{ secret.shop-password }}"}},
        ),
        (
            (
                'invocation_http_parameters {;query_string {;key = "q";value = "a b";};'
                'body {;key = "pin";value = "hunter2";is_value_secret = true;};}'
            ),
            {"url": "https://a.example/run?q=a+b", "body": {"pin": "{{ secret.shop-pin }}"}},
        ),
        (
            (
                'oauth {;authorization_endpoint = "https://login.example";'
                'client_parameters {;client_id = "id";client_secret = "hunter2";};}'
            ),
            {"credential": "shop"},
        ),
    ],
)
def test_a_connection_authenticates_its_destination(convert, auth, expected):
    result = convert(DESTINATION.replace("AUTH", auth.replace(";", "\n")))
    request = {"url": "https://a.example/run", "method": "POST", "timeout": "30s"}
    assert result.jobs[0]["target"] == request | expected
    assert "hunter2" not in result.text


def test_an_oauth_connection_from_the_aws_command_becomes_a_credential(convert):
    form = {"grant_type": "client_credentials", "scope": "a b", "resource": "r"}
    oauth = {
        "AuthorizationEndpoint": "https://login.example/token",
        "HttpMethod": "POST",
        "ClientParameters": {"ClientID": "id"},
        "OAuthHttpParameters": {
            "BodyParameters": [{"Key": k, "Value": v} for k, v in form.items()]
        },
    }
    destination = {"ApiDestinationArn": "d", "InvocationEndpoint": "https://a.example/run"}
    result = convert(
        [
            {"Rules": [{"Name": "r", "ScheduleExpression": "rate(1 day)"}]},
            {"Rule": "r", "Targets": [{"Arn": "d"}]},
            {"ApiDestinations": [destination | {"ConnectionArn": "c"}]},
            {"Name": "shop", "ConnectionArn": "c", "AuthParameters": {"OAuthParameters": oauth}},
        ]
    )
    assert "Not imported" not in result.text
    assert result.credentials == [
        {
            "name": "shop",
            "type": "oauth2",
            "origins": ["https://a.example"],
            "token_url": "https://login.example/token",
            "client_id": "id",
            "client_secret": "{{ secret.shop-client_secret }}",
            "scopes": ["a", "b"],
            "parameters": {"resource": "r"},
        }
    ]


RULE = f"""
resource "aws_cloudwatch_event_rule" "r" {{
  NAME
  schedule_expression = "rate(1 minute)"
}}
resource "aws_cloudwatch_event_target" "t" {{
  rule = aws_cloudwatch_event_rule.r.name
  arn = "{LAMBDA}"
}}
"""


@pytest.mark.parametrize(
    ("source", "arn"),
    [
        (RULE, "arn:aws:events:eu-west-1:123456789012:rule/Nightly"),
        (SCHEDULE, "arn:aws:scheduler:eu-west-1:123456789012:schedule/default/Nightly"),
    ],
    ids=["rule", "schedule"],
)
@pytest.mark.parametrize("name", ['name = "Nightly"', "name = var.name", ""])
def test_the_event_of_a_lambda_has_the_arn_and_whole_seconds(convert, source, arn, name):
    result = convert(source.replace("NAME", name))
    if "Nightly" not in name:
        assert result.jobs[0]["status"] == "paused"
        (missing,) = set(re.findall(r"--set (\S+)=VALUE", result.text))
        result = convert(source.replace("NAME", name), "--set", f"{missing}=Nightly")
    (job,) = result.jobs
    assert (job["target"]["body"]["resources"], job.get("status")) == ([arn], None)
    fire = parse_schedule(job["schedule"], now=1_767_225_600_962).next_after(1_767_225_600_962)
    assert format_instant(fire) == "2026-01-01T00:01:00Z"
    assert not re.search("Warning|Not imported", result.text)


def test_a_schedule_without_a_name_is_refused_for_that_reason(convert):
    schedule = {"ScheduleExpression": "rate(1 hour)", "Target": {"Arn": LAMBDA}}
    result = convert(schedule)
    assert (result.status, "Name is missing" in result.text) == (2, True)
    result = convert(schedule | {"Name": None})
    assert (result.jobs[0]["status"], "Name is missing" in result.text) == ("paused", True)
