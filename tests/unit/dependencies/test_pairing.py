"""Which of a parent's periods a run needs, and which a monitor's reports are for."""

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, at, cron, every, job
from tests.support.monitors.monitors import Watching, monitor, report
from tests.unit.schedule import office
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.dependencies.pairing import (
    LinkedParent,
    find_monitor_results,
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


@pytest.mark.parametrize(
    ("when_closed", "period"),
    [("next", "04-25T07:00"), ("skip", "03-25T07:00"), (None, "04-25T07:00")],
)
def test_a_postponed_run_is_needed_instead_of_the_one_before(when_closed, period):
    due = office.at("04-25T07:00")
    payroll = monitor("payroll", office.schedule("0 7 25 * *", when_closed))
    parent = LinkedParent(
        kind=SubjectKind.MONITOR, id="1", subject=payroll, rescheduled_at=due + 1, last_period=due
    )
    need = find_need(job("mail", HOURLY, after=(Parent(name="payroll"),)), 0, parent, due + HOUR)
    assert (need.period, need.since) == (office.at(period), due)


def test_a_success_does_not_count_for_a_later_run_that_goes_on():
    watching = Watching(HOURLY).start(NOW, "a").start(NOW + 1, "b").start(NOW + HOUR, "c")
    results = find_monitor_results(FEED, watching.succeed(NOW + HOUR + MINUTE, "a").state)
    assert [result.period for result in results if result.succeeded] == [NOW]


@pytest.mark.parametrize(("standby", "since"), [(False, NOW + HOUR + 1), (True, NOW + 2 * HOUR)])
def test_a_parent_without_fixed_times_counts_since_the_childs_last_time(standby, since):
    child = job("mail", HOURLY, after=(Parent(name="load"), Parent(name="feed", standby=standby)))
    parent = LinkedParent(kind=SubjectKind.MONITOR, id="1", subject=monitor("feed", every(HOUR)))
    need = find_need(child, 1, parent, NOW + 2 * HOUR)
    assert (need.accepts(since - 1), need.accepts(since)) == (False, True)


@pytest.mark.parametrize(("early", "period"), [(5 * MINUTE, NOW), (5 * MINUTE + 1, NOW - HOUR)])
def test_a_run_that_begins_a_little_early_is_for_the_coming_period(early, period):
    assert period_of_run(FEED.spec, NOW - early) == period
