"""``tocsin import`` reports what it leaves out or cannot decide."""

import json
import re

import hcl2.parser
import pytest

from tests.cli.importers.importing import convert_fixture, cron_job, manifests
from tests.cli.importers.terraform_samples import job, show_json

convert = convert_fixture

BILL = cron_job("curl", "https://a.example")
WORKFLOW = {"kind": "CronWorkflow", "metadata": {"name": "etl"}, "spec": {"schedule": "@daily"}}
RULE = {"Rules": [{"Name": "a", "ScheduleExpression": "rate(1 day)"}]}
STAGED = 'variable "stage" { default = "dev" }\n' + job("var.stage")


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (job("1") + 'module "billing" { source = "./a" }', "Not imported: module.billing"),
        (job("1") + 'resource "kubernetes_cron_job" "a" {}', "kubernetes_cron_job.a: this"),
        (show_json(kubernetes_cron_job={}), "kubernetes_cron_job.a: this"),
        (job("1") + 'resource "aws_cloudwatch_event_target" "a" { rule = var.r }', "rule var.r"),
        (job("1") + job("2"), "is defined 2 times"),
        ([RULE, {"Targets": [{"Arn": "a"}]}], "they name no rule"),
        (manifests(BILL, WORKFLOW), "Not imported: CronWorkflow etl"),
        (manifests(BILL, BILL), "CronJob bill is defined 2 times"),
        ({"schedule": "0 9 */2 * 1", "pubsubTarget": {}}, "both day fields must match"),
        (job('{ password = "a" }'), "password: readable here"),
        ("@daily curl -d 'a=1&token=b' a.example", "token: readable here"),
        ("@daily curl -H 'Idempotency-Key: a' a.example", "a header (Idempotency-Key) is set"),
        ("@daily flock -w 5 /run/a curl a.example", "flock waited up to 5 s"),
    ],
)
def test_a_difference_is_reported(convert, content, message):
    assert message in convert(content).text


@pytest.mark.parametrize(
    ("other", "is_reported"),
    [
        pytest.param(BILL, True, id="one reader would ignore the other's schedule"),
        pytest.param(RULE, False, id="documents of one format belong together"),
        pytest.param({"Rule": "a", "Targets": []}, False, id="also one that has no schedule"),
    ],
)
def test_a_document_of_another_format_is_reported(convert, other, is_reported):
    result = convert(f"---\n{json.dumps(RULE)}\n---\n{json.dumps(other)}\n")
    assert ("document 2: its format is kubernetes" in result.text) == is_reported


def test_an_unused_timezone_is_reported(convert):
    assert "--timezone has no effect" in convert(BILL, "--timezone", "Asia/Tokyo").text


@pytest.mark.parametrize(
    "tfvars",
    [
        'stage = "live"\nstage = "test"\n',
        'output "a" {\n  value = ?\n}\nstage = "live"\n',
    ],
    ids=["two environments", "after a syntax error"],
)
def test_an_ambiguous_variable_needs_set(convert, tfvars):
    result = convert(STAGED + tfvars)
    assert result.jobs == []
    assert "pass --set var.stage=VALUE" in result.text
    expected = convert(job('"live"')).jobs
    assert len(expected) == 1
    assert convert(STAGED + tfvars, "--set", "stage=live").jobs == expected
    assert convert(STAGED + 'stage = "live"\n' * 2).jobs == expected


def test_a_lock_without_waiting_skips_overlapping_runs(convert):
    command = "flock -w 0 /run/a curl a.example"
    for content in (f"@daily {command}", cron_job(*command.split())):
        assert convert(content).jobs[0]["overlap"] == "skip"


@pytest.mark.slow
def test_an_unwritable_installation_caches_the_grammar_for_the_user(convert, tmp_path, monkeypatch):
    monkeypatch.setattr(hcl2.parser, "PARSER_FILE", tmp_path / "missing" / "grammar")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    hcl2.parser.parser.cache_clear()
    assert len(convert(job("1")).jobs) == 1
    assert (tmp_path / "tocsin" / "hcl2-grammar.bin").stat().st_size


GOOGLE = """resource "google_cloud_scheduler_job" "a" {
  count = var.count
  region = var.region
  schedule = var.cron
  time_zone = format("%s/%s", var.continent, var.city)
  http_target {
    uri = "https://${var.host}/a"
    headers = { Authorization = "Bearer ${var.pin}" }
    body = base64encode(jsonencode({ a = var.body }))
    oidc_token { service_account_email = var.account }
  }
}"""
AWS = """resource "aws_scheduler_schedule" "a" {
  name = var.name
  schedule_expression = var.rate
  target {
    arn = aws_lambda_function.a.arn
    role_arn = aws_iam_role.a.arn
    retry_policy { maximum_retry_attempts = var.tries }
  }
}"""


@pytest.mark.parametrize(
    ("content", "values"),
    [
        (
            GOOGLE,
            {"var.count": "1", "var.cron": "0 3 * * *", "var.host": "a.example", "var.body": "b"}
            | {"var.continent": "Asia", "var.city": "Tokyo"},
        ),
        (
            AWS,
            {"var.name": "a", "var.rate": "rate(1 day)", "var.tries": "1"}
            | {"aws_lambda_function.a.arn": "arn:aws:lambda:eu-west-1:123456789012:function:a"},
        ),
        (
            '@daily curl -m $T -H "X-Key: $K" https://$HOST/$PART',
            {"T": "5", "HOST": "a.example", "PART": "a"},
        ),
    ],
    ids=["google", "aws", "crontab"],
)
def test_all_missing_values_are_named_at_once(convert, content, values):
    assert set(re.findall(r"--set (\S+)=VALUE", convert(content).text)) == values.keys()
    options = (f"--set={name}={value}" for name, value in values.items())
    assert [job.get("status") for job in convert(content, *options).jobs] == [None]


def test_the_missing_values_of_all_entries_are_in_one_line(convert):
    result = convert("@daily curl $A/a\n@daily curl $B/$A\n")
    assert "All missing values: --set A=VALUE --set B=VALUE\n" in result.output


@pytest.mark.parametrize("arn", ["aws_ecs_cluster.a.arn", '"arn:aws:states:${var.region}:1:a"'])
def test_no_value_is_asked_for_a_target_that_stays_a_monitor(convert, arn):
    source = AWS.replace("aws_lambda_function.a.arn", arn).replace("var.rate", '"rate(1 day)"')
    result = convert(source)
    assert (len(result.monitors), "--set" in result.text) == (1, False)


def test_the_attributes_of_nested_blocks_are_read(convert):
    service = 'resource "a" "b" {\n template {\n spec { seconds = 900 }\n }\n}\n'
    expected = convert(job("960")).jobs
    assert convert(service + job("a.b.template[0].spec[0].seconds + 60")).jobs == expected != []
    assert "--set 'a.b.template[0].url=VALUE'" in convert(service + job("a.b.template[0].url")).text


@pytest.mark.parametrize(
    ("text", "name"),
    [
        (
            "Resources:\n  A:\n    Type: AWS::Events::Rule\n    Arn: !GetAtt B.Arn\n",
            "CloudFormation",
        ),
        ("service: a\nfunctions:\n  a: {role: !GetAtt B.Arn}\n", "Serverless Framework"),
        ('name = "a"\n[triggers]\ncrons = ["0 3 * * *"]\n', "Wrangler"),
        ('[job-exec "a"]\nschedule = @daily\n', "Ofelia"),
        ("services:\n  - {type: cron, schedule: '@daily'}\n", ""),
        ("[tool]\nschedule = 1\n", ""),
    ],
)
def test_an_unsupported_format_is_called_that(convert, text, name):
    result = convert(text)
    assert result.status == 2
    assert f"its format{f', {name},' if name else ''} is not supported" in result.text
