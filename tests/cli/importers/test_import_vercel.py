"""The ``schedules`` of a ``vercel.json``, alone or beside its ``crons``."""

import pytest

from tests.cli.importers.importing import convert_fixture

convert = convert_fixture

BASE = ("--base", "https://shop.example")
CRONS = {"crons": [{"path": "/api/tidy", "schedule": "0 1 * * *"}]}
PAYROLL = {"schedule": "0 7 25 * *", "path": "/api/pay", "requestMethod": "GET"}


@pytest.mark.parametrize(("rest", "names"), [({}, ["payroll"]), (CRONS, ["tidy", "payroll"])])
def test_a_schedule_with_a_path_becomes_a_job(convert, rest, names):
    entry = PAYROLL | {"timezone": "Asia/Tokyo", "jitter": 5}
    result = convert(rest | {"schedules": {"payroll": entry}}, *BASE)
    assert [job["name"] for job in result.jobs] == names
    assert result.jobs[-1] == {
        "name": "payroll",
        "schedule": {"cron": "0 7 25 * *", "timezone": "Asia/Tokyo", "jitter": "5m"},
        "target": {"url": "https://shop.example/api/pay", "method": "GET", "timeout": "15m"},
        "retry": {"max_attempts": 1},
        "overlap": "allow",
    }
    assert "requestMethod" not in result.text


def test_a_schedule_without_a_method_posts_and_says_so(convert):
    result = convert({"schedules": {"pay": PAYROLL | {"requestMethod": None}}}, *BASE)
    assert result.jobs[0]["target"]["method"] == "POST"
    assert "it has no requestMethod" in result.text


@pytest.mark.parametrize(
    ("rest", "message"),
    [
        ({"schedules": {"a": {"schedule": "0 * * * *", "function": "api/a"}}}, "schedules.a: it"),
        ({"schedules": {"a": {"schedule": "0 * * * *", "topic": "mail"}}}, "schedules.a: it"),
        ({"schedules": {"a": 1}}, "schedules.a: the entry must be a mapping"),
        ({"schedules": [PAYROLL]}, "schedules: schedules must be a mapping"),
        ({"services": {"a": {"schedule": "0 * * * *"}}}, "services.a: only"),
    ],
)
def test_any_other_schedule_is_listed_as_skipped(convert, rest, message):
    result = convert(CRONS | rest, *BASE)
    assert [job["name"] for job in result.jobs] == ["tidy"]
    assert f"Not imported: {message}" in result.text


def test_the_rest_of_the_file_is_not_mentioned(convert):
    rest = {"functions": {"api/a.ts": {"maxDuration": 9}}, "regions": ["fra1"], "version": 2}
    assert "Not imported" not in convert(CRONS | rest, *BASE).text


def test_another_products_list_of_schedules_is_not_taken_for_vercels(convert):
    assert "its format is not supported" in convert("schedules:\n- cron: 0 1 * * *\n", *BASE).text
