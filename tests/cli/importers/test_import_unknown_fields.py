"""A field that an importer neither converts nor knows to be harmless is named in a comment."""

import copy
import re

import pytest

from tests.cli.importers.importing import (  # noqa: F401
    convert_fixture,
    cron_job,
    dkron,
    move_fixture,
    runner_file_fixture,
)
from tests.cli.importers.terraform_samples import LAMBDA

URL = "https://shop.example/bill"
WHEN = "2027-01-01T00:00:00Z"
VALUE = "hunter2"

KUBERNETES = cron_job(
    *("curl", "-f", URL),
    spec={"successfulJobsHistoryLimit": 3, "failedJobsHistoryLimit": 1},
    job={"ttlSecondsAfterFinished": 60},
    name="bill",
    imagePullPolicy="Always",
    terminationMessagePath="/dev/termination-log",
) | {"status": {"lastScheduleTime": WHEN}}
DKRON = dkron("http", url=URL, debug="true") | {"id": "bill", "success_count": 3, "next": WHEN}
GOOGLE = {
    "name": "projects/p/locations/l/jobs/bill",
    "schedule": "0 3 * * *",
    "status": {"code": -1},
    "userUpdateTime": WHEN,
    "retryConfig": {"maxDoublings": 5},
    "httpTarget": {"uri": URL, "oidcToken": {"serviceAccountEmail": "a@p.example"}},
}
AWS = {
    "Name": "bill",
    "ScheduleExpression": "rate(1 hour)",
    "CreationDate": WHEN,
    "ActionAfterCompletion": "NONE",
    "FlexibleTimeWindow": {"Mode": "OFF"},
    "Target": {"Arn": LAMBDA, "RoleArn": "arn:role", "Input": "{}"},
}
AWS_MONITOR = AWS | {"Target": {"Arn": "arn:aws:ecs:x", "EcsParameters": {"TaskCount": 1}}}
AWS_RULE = [
    {"Rules": [{"Name": "bill", "ScheduleExpression": "rate(1 hour)", "EventBusName": "default"}]},
    {"Rule": "bill", "Targets": [{"Id": "1", "Arn": "arn:d", "HttpParameters": {}}]},
    {"ApiDestinations": [{"ApiDestinationArn": "arn:d", "InvocationEndpoint": URL}]},
]
APP_ENGINE = {
    "cron": [
        {"url": "/bill", "schedule": "every 5 minutes", "retry_parameters": {"job_retry_limit": 1}}
    ]
}
VERCEL = {"crons": [{"path": "/bill", "schedule": "0 3 * * *"}]}
VERCEL_SCHEDULES = {"schedules": {"bill": {"path": "/bill", "schedule": "0 3 * * *"}}}
GITHUB = {
    "on": {"schedule": [{"cron": "0 3 * * *"}]},
    "jobs": {"bill": {"runs-on": "ubuntu-latest", "steps": [{"id": "a", "run": f"curl {URL}"}]}},
}
GITHUB_LOGGING = GITHUB | {"jobs": {"bill": {"steps": [{"run": "echo"}, {"run": f"curl {URL}"}]}}}
PING_URL = "https://hc-ping.com/803f680d-e89b-492b-82ef-2be7b774a92d"
HEALTHCHECKS = {"checks": [{"name": "bill", "timeout": 60, "n_pings": 7, "ping_url": PING_URL}]}
POD = "spec.jobTemplate.spec.template.spec"

CASES = {
    "kubernetes_schedule": (KUBERNETES, "spec.timezone", None),
    "kubernetes_pod": (KUBERNETES, f"{POD}.hostAliases", None),
    "kubernetes_container": (KUBERNETES, f"{POD}.containers.0.lifecycle", None),
    "kubernetes_monitor": (cron_job("/opt/bill"), "spec.timezone", None),
    "dkron_job": (DKRON, "ephemeral", None),
    "dkron_request": (DKRON, "executor_config.proxy", None),
    "dkron_monitor": (dkron("shell", command="/opt/bill"), "ephemeral", None),
    "google_job": (GOOGLE, "legacyAppEngineCron", None),
    "google_token": (GOOGLE, "httpTarget.oidcToken.lifetime", None),
    "aws_target": (AWS, "Target.DeadLetterConfig", None),
    "aws_monitor": (AWS_MONITOR, "FlexibleTimeWindow.Offset", None),
    "aws_rule": (AWS_RULE, "1.Targets.0.HttpParameters.Body", "Target.HttpParameters.Body"),
    "app_engine_retries": (APP_ENGINE, "cron.0.retry_parameters.x", "retry_parameters.x"),
    "vercel_entry": (VERCEL, "crons.0.method", "method"),
    "vercel_schedule": (VERCEL_SCHEDULES, "schedules.bill.service", "service"),
    "github_workflow": (GITHUB, "hooks", "workflow.hooks"),
    "github_job": (GITHUB, "jobs.bill.snapshot", "job.snapshot"),
    "github_dropped_step": (GITHUB_LOGGING, "jobs.bill.steps.0.then", "then"),
    "github_schedule": (GITHUB, "on.schedule.0.jitter", "schedule.jitter"),
    "github_step": (GITHUB, "jobs.bill.steps.0.continue-on-error", "continue-on-error"),
    "healthchecks_check": (HEALTHCHECKS, "checks.0.tolerance", "tolerance"),
}
"""For each: an export with harmless fields, a field to add, and its name if not its path."""


def named(result):
    return re.findall(r"not imported, so check what they did: (.*)", result.output)


def with_field(document, path, value):
    part = document = copy.deepcopy(document)
    *parents, name = path.split(".")
    for key in parents:
        part = part[int(key) if key.isdecimal() else key]
    part[name] = value
    return document


@pytest.mark.parametrize(("export", "path", "name"), CASES.values(), ids=CASES)
def test_only_an_unknown_field_is_named_and_the_definition_stays(convert, export, path, name):
    base = ("--base", "https://shop.example")
    plain = convert(export, *base)
    assert (plain.status, named(plain)) == (0, [])
    result = convert(with_field(export, path, VALUE), *base)
    assert named(result) == [name or path.replace(".0", "")]
    assert VALUE not in result.text
    assert (result.jobs, result.monitors) == (plain.jobs, plain.monitors)


def test_a_command_job_gets_the_comment_too(move):
    assert named(move(dkron("shell", command="/opt/bill", su="ann"))) == ["executor_config.su"]


def test_an_empty_field_is_not_named(convert):
    assert named(convert(DKRON | {"ephemeral": False, "processors": {}})) == []


def test_a_name_cannot_end_its_comment(convert):
    assert len(convert(DKRON | {"a\njobs: []": 1}).jobs) == 1


def test_terraform_arguments_keep_their_spelling(convert):
    result = convert(f"""
resource "google_cloud_scheduler_job" "a" {{
  project    = "p"
  schedule   = "0 3 * * *"
  depends_on = [google_project_service.scheduler]
  http_target {{
    uri        = "{URL}"
    proxy_host = "{VALUE}"
  }}
}}
resource "aws_cloudwatch_event_rule" "b" {{
  schedule_expression = "rate(1 hour)"
  is_enabled          = true
  tags                = {{ team = "shop" }}
}}
resource "aws_cloudwatch_event_target" "b" {{
  rule      = aws_cloudwatch_event_rule.b.name
  target_id = "b"
  arn       = "{LAMBDA}"
  dead_letter_config {{ arn = "arn:queue" }}
}}
""")
    assert named(result) == ["http_target.proxy_host", "target.dead_letter_config"]
