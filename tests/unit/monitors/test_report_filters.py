"""How a monitor's method, exit codes, keywords and numbers change the status of a report."""

import pytest

from tests.support.build import DAY, NOW, SECOND
from tests.support.fields import assert_fields
from tests.support.monitors.states import hourly, sent
from tests.support.tables import table
from tocsin.domain.monitors.model import MonitorSpec, UnmatchedPolicy
from tocsin.domain.monitors.report_filters import (
    check_duration,
    check_numbers,
    classify_report,
    excuse_unseen_output,
)

KEYWORDS = {
    "start_keywords": ("BEGIN",),
    "success_keywords": ("DONE",),
    "failure_keywords": ("ERROR",),
}


@pytest.mark.parametrize(
    ("spec", "report", "expected"),
    [
        ({"post_only": True}, sent("succeeded"), {"status": "succeeded", "ignored": False}),
        ({"post_only": True}, sent("succeeded", method="GET"), {"status": "log", "ignored": True}),
        ({"post_only": True}, sent("succeeded", method="PUT"), {"status": "log"}),
        ({}, sent("succeeded", method="GET"), {"status": "succeeded"}),
        (
            {"success_codes": (3,)},
            sent("failed", exit_status=3, error="3"),
            {"status": "succeeded", "error": None},
        ),
        ({"success_codes": (3,)}, sent("failed", exit_status=4), {"status": "failed"}),
        ({"success_codes": (0,)}, sent("failed", exit_status=0), {"status": "failed"}),
        ({"success_codes": (1,)}, sent("ended", exit_status=1), {"status": "ended"}),
        (
            {"success_codes": (1,)},
            sent("ended", exit_status=1, guarded=True),
            {"status": "succeeded", "guarded": False},
        ),
        (
            {"accept_status_1": True},
            sent("ended", guarded=True),
            {"status": "skipped", "skip_reason": "nothing_to_do", "guarded": False},
        ),
        ({"accept_status_1": True}, sent("failed", exit_status=1), {"status": "failed"}),
        ({}, sent("ended", guarded=True), {"status": "ended", "guarded": True}),
    ],
)
def test_the_method_and_the_exit_code_decide_a_reports_status(spec, report, expected):
    assert_fields(classify_report(MonitorSpec(**spec), report), expected)


@pytest.mark.parametrize(
    ("spec", "report", "status"),
    [
        (KEYWORDS, sent("succeeded", body=b"DONE"), "succeeded"),
        (KEYWORDS, sent("succeeded", body=b"BEGIN DONE"), "succeeded"),
        (KEYWORDS, sent("succeeded", body=b"DONE ERROR"), "failed"),
        (KEYWORDS, sent("succeeded", body=b"BEGIN"), "started"),
        (KEYWORDS, sent("succeeded", body=b"BEGIN", exit_status=0), "failed"),
        (KEYWORDS, sent("succeeded"), "failed"),
        (KEYWORDS, sent("failed", body=b"DONE"), "failed"),
        (KEYWORDS, sent("started"), "started"),
        (KEYWORDS, sent("log", body=b"ERROR"), "failed"),
        (KEYWORDS, sent("log", body=b"ERROR", will_retry=True), "log"),
        (KEYWORDS, sent("ended", body=b"ERROR"), "ended"),
        (KEYWORDS, sent("ended", body=b"ERROR", has_unknown_word=True), "failed"),
        (KEYWORDS | {"ignore_keywords": True}, sent("succeeded", body=b"ERROR"), "succeeded"),
        (KEYWORDS | {"unmatched": UnmatchedPolicy.IGNORE}, sent("succeeded"), "log"),
        (KEYWORDS | {"unmatched": UnmatchedPolicy.SUCCEED}, sent("succeeded"), "succeeded"),
        ({"unmatched": UnmatchedPolicy.FAIL}, sent("succeeded"), "failed"),
        ({"failure_keywords": ("ERROR",)}, sent("succeeded"), "succeeded"),
        ({"failure_keywords": ("ERROR",)}, sent("succeeded", body=b"ERROR"), "failed"),
        ({"start_keywords": ("BEGIN",)}, sent("succeeded", body=b"BEGIN"), "started"),
        ({"success_keywords": ("DONE",)}, sent("succeeded"), "failed"),
    ],
)
def test_keywords_decide_a_reports_status(spec, report, status):
    assert classify_report(MonitorSpec(**spec), report).status == status


@pytest.mark.parametrize(
    ("spec", "report", "status"),
    [
        ({}, sent("succeeded"), "succeeded"),
        (KEYWORDS, sent("succeeded"), "ended"),
        (KEYWORDS, sent("failed"), "failed"),
        (KEYWORDS, sent("succeeded", body=b"DONE"), "succeeded"),
        (KEYWORDS, sent("succeeded", body=b"ERROR"), "succeeded"),
        ({"failure_keywords": ("ERROR",)}, sent("succeeded"), "succeeded"),
        ({"expect": ("rows>=5",)}, sent("succeeded"), "ended"),
        ({"expect": ("rows>=5",)}, sent("succeeded", body=b"rows=9"), "succeeded"),
        ({"expect": ("rows>=5", "bytes>=1")}, sent("succeeded", body=b"rows=9"), "ended"),
        ({"expect": ("rows>=5", "bytes>=1")}, sent("succeeded", body=b"rows=1"), "succeeded"),
    ],
)
def test_a_success_is_unknown_if_only_its_unseen_output_could_judge_it(spec, report, status):
    assert excuse_unseen_output(MonitorSpec(**spec), report).status == status


def test_an_unknown_result_names_what_could_not_be_checked():
    spec = MonitorSpec(expect=("rows>=5",), **KEYWORDS)
    error = "its output was not seen, so a success keyword, rows could not be checked"
    assert_fields(
        excuse_unseen_output(spec, sent("succeeded", manual=True)),
        {"error": error, "manual": False},
    )


@pytest.mark.parametrize(
    ("minimum", "duration", "status"),
    [
        (None, 1, "succeeded"),
        (SECOND, None, "succeeded"),
        (SECOND, 999, "failed"),
        (SECOND, 1000, "succeeded"),
        (SECOND, 1001, "succeeded"),
    ],
)
def test_a_success_below_the_shortest_run_is_a_failure(minimum, duration, status):
    assert (
        check_duration(MonitorSpec(shortest_run=minimum), sent("succeeded"), duration).status
        == status
    )


@table(
    ("report", "duration", "status", "expected"),
    {
        "a number at its bound succeeds": (
            sent("succeeded", body=b"rows=5"),
            None,
            "succeeded",
            {"succeeded": True, "is_regular": True, "day": NOW // DAY},
        ),
        "a manual run is irregular and has its start's day": (
            sent("succeeded", body=b"rows=5", manual=True),
            1,
            "succeeded",
            {"is_regular": False, "day": NOW // DAY - 1},
        ),
        "a broken bound fails the run": (
            sent("succeeded", body=b"rows=4"),
            None,
            "failed",
            {"succeeded": False, "readings": {"rows": 4}},
        ),
        "a failure's numbers are not read": (sent("failed", body=b"rows=5"), None, "failed", None),
    },
)
def test_the_numbers_of_a_success_are_checked_and_count_for_the_day_of_its_start(
    report, duration, status, expected
):
    checked, measurement = check_numbers(hourly(expect=("rows>=5",)), report, duration)
    assert checked.status == status
    assert_fields(measurement, expected)


@pytest.mark.parametrize(
    ("body", "is_blamed"),
    [
        (None, True),
        (b"hello", False),
    ],
)
def test_a_missing_number_is_blamed_on_missing_output_only_if_there_is_none(body, is_blamed):
    checked, _ = check_numbers(hourly(expect=("rows>=5",)), sent("succeeded", body=body), None)
    assert ("had no output" in checked.error) is is_blamed
