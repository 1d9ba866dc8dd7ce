"""Terraform files. The expected values of expressions are those of ``tofu console``."""

import pytest

from tests.cli.importers.importing import convert_fixture
from tests.cli.importers.terraform_samples import EXPRESSIONS, MODULE, job, show_json

convert = convert_fixture


@pytest.mark.parametrize(("expression", "expected"), EXPRESSIONS)
def test_an_expression_has_terraforms_value(convert, expression, expected):
    result = convert(job(expression))
    assert [one["target"]["body_text"] for one in result.jobs] == [expected], result.text


@pytest.mark.parametrize(
    ("expression", "reason"),
    [
        ("timestamp()", "the function timestamp()"),
        ('try(file("a"), "")', "the function file()"),
        ('try(var.a.b, "")', "--set var.a.b=VALUE"),
        ("var.a ? 1 : 2", "--set var.a=VALUE"),
        ("{ (var.a) = 1 }", "--set var.a=VALUE"),
        ("upper(var.token)", "--set var.token=VALUE"),
        ('base64encode("a:${var.password}")', "--set var.password=VALUE"),
        ('"%{ if true }a%{ endif }"', "a template directive"),
        ("1 / 3", "the number 0.333"),
        ("local.loop", "refers to itself"),
        ("local.twice", "defined twice"),
        ("google_storage_bucket.out.id", "--set google_storage_bucket.out.id=VALUE"),
    ],
)
def test_an_unknown_value_skips_the_entry_with_the_reason(convert, expression, reason):
    others = 'locals { loop = local.loop }\nresource "google_storage_bucket" "out" {}\n'
    result = convert(others + "locals { twice = 1 }\n" * 2 + job(expression))
    assert result.status == 2
    assert reason in result.text


def test_count_for_each_and_dynamic_blocks_are_expanded(convert):
    result = convert(MODULE)
    assert [
        (one["name"], *one["schedule"].values(), one["target"]["url"], one["retry"]["max_attempts"])
        for one in result.jobs
        if "status" not in one
    ] == [
        ("shop-bill", "0 1 * * *", "Asia/Tokyo", "https://a.example/bill", 3),
        ("shop-mail", "0 2 * * *", "UTC", "https://a.example/mail", 1),
        ("shard-0", "0 3 * * *", "UTC", "https://a.example/0", 100),
        ("shard-1", "30 3 * * *", "UTC", "https://a.example/1", 100),
    ]
    assert "used the default of var.jobs, var.live" in result.text
    assert "AWS retried up to 185 times" in result.text


def test_set_and_tfvars_override_defaults(convert):
    jobs = '{ one = { cron = "0 5 * * *", tries = "1" } }'
    for result in (
        convert(MODULE, "--set", "live=false", "--set", f"var.jobs={jobs}"),
        convert(f"{MODULE}\nlive = false\njobs = {jobs}\n"),
    ):
        assert [(one["name"], one["status"]) for one in result.jobs] == [("shop-one", "paused")]
        assert "used the default" not in result.text


def test_a_block_that_does_not_parse_is_reported_and_the_rest_imported(convert):
    result = convert(
        "\n" * 1_000
        + 'output "a" {\n  value = ?\n}'
        + job("1")
        + 'module "cron" { source = "./a" }'
    )
    assert len(result.jobs) == 1
    assert 'output "a": line 1002: cannot parse' in result.text
    assert "module.cron: modules are not read" in result.text


def test_empty_values_in_the_state_are_unset(convert):
    state = show_json(
        aws_cloudwatch_event_rule={
            "name": "daily",
            "event_pattern": "",
            "schedule_expression": "rate(1 day)",
        },
        aws_cloudwatch_event_api_destination={
            "arn": "arn:a",
            "invocation_endpoint": "https://a.example",
        },
        aws_cloudwatch_event_target={
            "rule": "daily",
            "arn": "arn:a",
            "input": "",
            "input_path": "",
            "input_transformer": [],
        },
    )
    assert [one["target"] for one in convert(state).jobs] == [
        {"url": "https://a.example", "method": "POST", "timeout": "30s"}
    ]


def test_a_value_that_a_plan_omits_is_not_dropped(convert):
    plan = show_json(
        google_cloud_scheduler_job={
            "schedule": "0 3 * * *",
            "http_target": [{"uri": "https://a.example"}],
        }
    )
    unknown = {"id": True, "state": True, "paused": True, "http_target": [{}]}
    plan["resource_changes"] = [
        {"address": "google_cloud_scheduler_job.a", "change": {"after_unknown": unknown}}
    ]
    assert len(convert(plan).jobs) == 1
    unknown["http_target"] = [{"body": True}]
    result = convert(plan)
    assert result.jobs == []
    assert "body depends on" in result.text
