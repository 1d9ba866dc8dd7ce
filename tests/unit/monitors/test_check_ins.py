"""The rules that apply only to monitors with check-ins from Sentry's SDKs."""

import pytest

from tests.support.build import HOUR, cron, every
from tests.support.monitors.states import CHECK_IN, hourly, monitor_state, sent
from tocsin.domain.monitors.check_ins import (
    counts_lost_run_as_miss,
    find_miss_hint,
    is_overtaken_start,
)


@pytest.mark.parametrize(
    ("fields", "report", "expected"),
    [
        (CHECK_IN, sent("started", run="a"), True),
        (CHECK_IN, sent("started", run="b"), False),
        (CHECK_IN, sent("failed", run="a"), False),
        ({}, sent("started", run="a"), False),
        ({"scheduler_id": "other"}, sent("started", run="a"), False),
    ],
)
def test_a_check_ins_start_after_its_result_is_overtaken(fields, report, expected):
    assert is_overtaken_start(hourly(**fields), monitor_state(ended=("a",)), report) is expected


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (CHECK_IN | {"misses": 2}, True),
        (CHECK_IN | {"misses": 3}, True),
        (CHECK_IN, False),
        ({"misses": 2}, False),
        (CHECK_IN | {"misses": 2, "schedule": None}, False),
        (CHECK_IN | {"misses": 2, "longest_run": HOUR}, False),
    ],
)
def test_a_lost_run_is_a_miss_only_for_a_task_that_tolerates_misses(fields, expected):
    assert counts_lost_run_as_miss(hourly(**fields)) is expected


@pytest.mark.parametrize(
    ("fields", "advice", "text"),
    [
        (CHECK_IN, "it is invalid", "because it is invalid."),
        ({}, "it is invalid", None),
        (CHECK_IN, None, "UTC was assumed"),
        (CHECK_IN | {"schedule": cron("0 * * * *", "Etc/UTC")}, None, None),
        (CHECK_IN | {"schedule": cron("0 * * * *", "Zulu")}, None, None),
        (CHECK_IN | {"schedule": every(HOUR)}, None, None),
        (CHECK_IN | {"schedule": None}, None, None),
    ],
)
def test_a_tasks_miss_names_a_refused_schedule_or_an_assumed_zone(fields, advice, text):
    hint = find_miss_hint(hourly(**fields), monitor_state(advice=advice))
    assert hint is None if text is None else text in hint
