"""Which of a parent's periods a run needs, and which a monitor's reports are for."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, job
from tests.support.monitors import monitor, report
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.dependencies.pairing import (
    LinkedParent,
    find_need,
    find_past_results,
    find_standby_time,
    period_of_run,
)
from tocsin.domain.monitors.state import ReportStatus

HOURLY = cron("0 * * * *")
FEED = monitor("feed", HOURLY)


@pytest.mark.parametrize(("parent", "period"), [(None, None), (job("load", HOURLY), NOW)])
def test_no_later_success_counts_for_an_unreadable_or_just_created_parent(parent, period):
    child = job("mail", HOURLY, after=(Parent(name="load"),))
    need = find_need(child, 0, LinkedParent(kind=SubjectKind.JOB, id="1", subject=parent), NOW)
    assert (need.name, need.period, need.since) == ("load", period, None)


def test_a_standby_whose_schedule_has_ended_has_no_time_for_a_period():
    assert find_standby_time(at(NOW), HOURLY, NOW + HOUR) is None


def test_a_run_after_the_last_scheduled_time_is_for_that_time():
    last = monitor("feed", cron("0 * * * *", ends_at=NOW + MINUTE))
    assert period_of_run(last.spec, NOW + DAY) == NOW


def test_an_ignored_success_counts_only_as_a_run_of_the_periods_that_it_spans():
    ignored = report(ReportStatus.SUCCEEDED, NOW + 70 * MINUTE, duration=HOUR, ignored=True)
    results = {result.period: result.succeeded for result in find_past_results(FEED, [ignored])}
    assert results == {NOW: False, NOW + HOUR: False}
