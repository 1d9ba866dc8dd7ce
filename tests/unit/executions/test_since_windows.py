"""The window and the parameters that a run is bound to."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every, execution, job, triggered
from tests.support.tables import table
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.executions.since_windows import (
    bind_context,
    first_window_start,
    period_start,
    window_includes,
)
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.jobs.parameters import Parameter

JOB = job(schedule=cron("0 * * * *"), params={"region": Parameter(default="eu")})


@pytest.mark.parametrize(
    ("fields", "length"),
    [
        ({}, 0),
        ({"original_fire_time": NOW}, HOUR),
        ({"context": RunContext(wait=ParentWait(since=NOW))}, HOUR),
        ({"context": RunContext(period_start=NOW - DAY)}, DAY),
    ],
)
def test_a_covered_period_has_an_empty_window_unless_its_run_repeats_or_has_waited(fields, length):
    assert bind_context(execution(JOB, **fields), JOB, NOW).context.since == NOW - length


@table(
    ("build", "region", "flags", "partial"),
    {
        "a trigger with other parameters does other work": (triggered, "us", {}, True),
        "the default values do the usual work": (triggered, "eu", {}, False),
        "a partial run stays partial": (triggered, "eu", {"partial": True}, True),
        "a run for children does the usual work": (triggered, "us", {"for_children": True}, False),
        "a scheduled run only has an old default": (execution, "us", {}, False),
    },
)
def test_a_run_is_partial_by_its_own_parameters_and_not_by_an_edited_default(
    build, region, flags, partial
):
    run = build(JOB, context=RunContext(params={"region": region}, **flags))
    assert bind_context(run, JOB, None).context.partial is partial


@pytest.mark.parametrize(
    ("delivery", "has_run", "start"),
    [
        ("at_least_once", False, NOW),
        ("at_least_once", True, NOW + DAY),
        ("at_most_once", False, NOW + DAY),
    ],
)
def test_the_first_window_leaves_out_expired_times_that_may_be_done(delivery, has_run, start):
    hourly = job(schedule=JOB.spec.schedule, delivery=DeliveryMode(delivery))
    assert first_window_start(hourly, NOW + DAY + 1, has_run) == start


@pytest.mark.parametrize(
    ("schedule", "length"),
    [(every(MINUTE), MINUTE), (cron("0 * * * *", starts_at=NOW), HOUR), (at(NOW), DAY)],
)
def test_the_first_period_is_as_long_as_the_others_or_a_day(schedule, length):
    assert period_start(schedule, NOW) == NOW - length


@pytest.mark.parametrize("released", [True, False])
def test_an_old_window_of_a_child_includes_only_released_periods(released):
    run = execution(JOB, context=RunContext(since=NOW - DAY, wait=ParentWait(since=NOW)))
    assert window_includes(run, NOW - HOUR, was_released=released) is released
