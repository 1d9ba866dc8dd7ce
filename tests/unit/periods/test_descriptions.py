"""A period's state in words."""

import pytest
from msgspec.structs import replace

from tests.support.build import HOUR, attempt, failed_attempt
from tests.unit.periods.facts import (
    DAILY,
    EVERY,
    STRICT,
    YESTERDAY,
    Facts,
    T,
    job,
    marked,
    need,
    ran,
)
from tocsin.domain.dependencies.model import ParentWait
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.periods.descriptions import describe_period, format_period

C = T + HOUR
OUT_OF_BOUNDS = attempt(3, error_kind=ErrorKind.EXPECT, error="rows is 0")
BROKEN = {"attempts": (failed_attempt(), failed_attempt(2), OUT_OF_BOUNDS)}
OWED = {"owed_since": YESTERDAY}


def waits(*needs):
    return {"wait": ParentWait(since=T, needs=needs)}


@pytest.mark.parametrize(
    ("runs", "values", "text"),
    [
        ([], {"marks": marked("done")}, "ada marked it as done."),
        ([], {"marks": marked("skipped", note="holiday")}, "ada marked it as skipped: holiday"),
        ([], {"evidence": OWED}, "The job was paused at this time. No call was made."),
        ([], {"evidence": OWED, "marks": marked("restored")}, "Tocsin was restored from a backup"),
        ([ran("skipped")], {"marks": marked("moved", at=T - 1)}, "Tocsin held back this run"),
        ([ran("overlap", finished_at=C)], {}, "Tocsin was down or too late"),
        ([ran("overlap")], {}, "It was skipped because the previous run had not finished."),
        ([ran("pending")], {}, "A run waits for its turn."),
        ([ran("running")], {}, "A run is in progress."),
        ([ran("waiting", **waits())], {}, "Its run waits for its parents."),
        ([ran("blocked")], {}, "Its run waits for pay. That work is undone."),
        ([ran("gave_up", **waits(need("load")))], {}, "Its run gave up waiting for load."),
        ([ran("failed", **BROKEN)], {}, "Its run ended normally, but rows is 0."),
        (
            [ran("failed", C, since=T - 1, **BROKEN)],
            {},
            "A later run, whose window included it, ended",
        ),
        ([ran("timed_out", C, since=T - 1)], STRICT, "The window of a later call included it"),
        ([ran("timed_out")], STRICT, "The call may have reached the target"),
        ([ran("timed_out")], EVERY, "Its run failed. A call may have worked all the same."),
    ],
)
def test_a_description_begins_with_the_cause_that_matters_most(runs, values, text):
    assert describe_period(Facts(job(DAILY, *runs, **values)).period()).startswith(text)


def test_the_mark_of_an_extra_run_is_not_described_twice():
    period = Facts(job(DAILY, ran("failed"), marks=marked("extra_run"))).period()
    assert describe_period(period) == "A run that was started by hand may have done this work."


@pytest.mark.parametrize(("former", "text"), [(None, "06:00 UTC"), ("Asia/Tokyo", "15:00 JST")])
def test_a_period_is_shown_in_the_zone_that_gave_it_its_date(former, text):
    facts = Facts(job())
    period = replace(facts.period(), former_timezone=former)
    assert format_period(facts.job, period) == f"2027-01-12 {text}"
