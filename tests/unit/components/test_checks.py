"""When backfills, calendars, certificates, retired jobs and runners have a problem."""

from dataclasses import replace

import pytest

from tests.support import build
from tests.support.build import DAY, HOUR, NOW, every
from tocsin.domain.backfills.model import Backfill
from tocsin.domain.calendars.model import Calendar
from tocsin.domain.components.backfills import check_backfill
from tocsin.domain.components.calendars import check_calendar
from tocsin.domain.components.capacity import check_limit
from tocsin.domain.components.certificates import Validity, check_certificate
from tocsin.domain.components.retired_jobs import check_retirement
from tocsin.domain.components.runners import check_runners
from tocsin.domain.components.undone_work import incomplete_parent_problem
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.runners.model import Runner, RunnerHost
from tocsin.domain.schedule.jitter_and_bounds import Schedule
from tocsin.domain.schedule.kinds import OnDemand

JOB = build.job("load")
BACKFILL = Backfill(
    id="1",
    job_id=JOB.id,
    namespace="default",
    job_version=1,
    first=NOW,
    last=NOW,
    timezone="UTC",
    created_at=NOW,
    created_by="ana",
    progress_at=NOW,
    patience=HOUR,
    check_at=None,
)


@pytest.mark.parametrize(("run", "awaited"), [(None, "a node"), ("7", "run 7 to end")])
def test_a_backfill_is_stalled_beyond_its_patience(run, awaited):
    backfill = replace(BACKFILL, execution_id=run)
    assert check_backfill(backfill, JOB, NOW + HOUR) is None
    assert (
        check_backfill(backfill, JOB, NOW + HOUR + 1).cause
        == f"The backfill is stalled, waiting for {awaited}"
    )


@pytest.mark.parametrize(
    ("status", "fields", "alerts"),
    [
        (JobStatus.PAUSED, {}, False),
        (JobStatus.PAUSED, {"failed": 1}, True),
        (JobStatus.CANCELLED, {"failed": 1}, False),
        (JobStatus.DELETED, {"failed": 1}, False),
        (JobStatus.ACTIVE, {"dismissed": True}, False),
    ],
)
def test_a_backfill_alerts_unless_it_is_given_up_or_paused_without_a_failure(
    status, fields, alerts
):
    job = replace(JOB, status=status, paused_version=2)
    assert (check_backfill(replace(BACKFILL, **fields), job, NOW + DAY) is not None) is alerts


@pytest.mark.parametrize(
    ("days", "expected"),
    [
        (91, []),
        (90, [(False, False)]),
        (8, [(False, False)]),
        (7, [(True, False)]),
        (0, [(True, False)]),
        (-1, [(True, True)]),
    ],
)
def test_a_calendar_warns_ninety_days_before_its_end_and_is_critical_at_seven(days, expected):
    found = check_calendar("bank", Calendar(until=NOW // DAY + days), NOW, namespace="default")
    assert [(problem.critical, "ended" in problem.cause) for problem in found] == expected


@pytest.mark.parametrize(
    ("left", "expected"),
    [
        (14 * DAY + 1, []),
        (14 * DAY, [(False, False)]),
        (2 * DAY + 1, [(False, False)]),
        (2 * DAY, [(True, False)]),
        (0, [(True, True)]),
    ],
)
def test_a_certificate_warns_fourteen_days_before_its_end_and_is_critical_at_two(left, expected):
    validity = Validity(subject="shop", starts_at=NOW - 365 * DAY, ends_at=NOW + left)
    found = check_certificate("tls", validity, NOW, remedy="")
    assert [(problem.critical, "expired" in problem.cause) for problem in found] == expected


@pytest.mark.parametrize(
    ("schedule", "pause", "alerts"),
    [
        (Schedule(kind=OnDemand()), {}, True),
        (build.at(NOW - 1), {}, False),
        (every(HOUR), {"paused_version": 1}, False),
        (every(HOUR), {"paused_version": 1, "paused_until": NOW + DAY}, True),
    ],
)
def test_a_retirement_is_reported_for_a_day_if_the_job_would_have_run_again(
    schedule, pause, alerts
):
    job = replace(build.job("load", schedule, status=JobStatus.RETIRED, retired_at=NOW), **pause)
    assert (check_retirement(job, NOW + DAY - 1) is not None) is alerts
    assert check_retirement(job, NOW + DAY) is None


@pytest.mark.parametrize(
    ("host", "causes"),
    [
        (RunnerHost(clock_offset=5_000), []),
        (RunnerHost(clock_offset=5_001), ["The host's clock is more than 5 s ahead of Tocsin's"]),
        (RunnerHost(clock_offset=-5_001), ["The host's clock is more than 5 s behind Tocsin's"]),
        (RunnerHost(cron_drift="is back in cron"), ["The adopted command is back in cron"]),
    ],
)
def test_a_wrong_clock_or_a_changed_crontab_is_a_problem_of_its_runner(host, causes):
    runner = Runner(
        namespace="default", name="db", key_hash="", created_at=NOW, last_seen_at=NOW, host=host
    )
    assert [
        problem.cause.partition(",")[0] for problem in check_runners([runner], (), NOW)
    ] == causes


def test_an_incomplete_parent_is_described_by_its_oldest_period():
    several, oldest = (
        incomplete_parent_problem(JOB, times, NOW) for times in ([NOW + DAY, NOW], [NOW])
    )
    assert several.cause == f"{oldest.cause} and 1 more"


@pytest.mark.parametrize(
    ("used", "limit", "critical"),
    [(89, 100, []), (90, 100, [False]), (99, 100, [False]), (100, 100, [True]), (0, 0, [])],
)
def test_a_limit_warns_at_ninety_percent_and_is_critical_when_reached(used, limit, critical):
    assert [problem.critical for problem in check_limit("jobs", used, limit, remedy="")] == critical


@pytest.mark.parametrize(("left", "warns"), [(DAY + 1, False), (DAY, True)])
def test_a_short_lived_certificate_warns_in_its_last_fifth(left, warns):
    validity = Validity(subject="shop", starts_at=NOW - 5 * DAY, ends_at=NOW)
    assert any(check_certificate("tls", validity, NOW - left, remedy="")) is warns


def test_a_runner_that_is_gone_for_a_week_alerts_only_if_it_already_did():
    runner = Runner(namespace="default", name="db", key_hash="", created_at=0, last_seen_at=NOW)
    [offline] = check_runners([runner], (), NOW + 7 * DAY - 1)
    assert list(check_runners([runner], (), NOW + 7 * DAY)) == []
    assert list(check_runners([runner], [offline], NOW + 7 * DAY)) == [offline]


@pytest.mark.parametrize(
    ("name", "remedy"), [("server-vm", "--run-commands"), ("db", "systemctl status")]
)
def test_the_servers_own_runner_needs_an_option_and_no_service(name, remedy):
    runner = Runner(
        namespace="default",
        name=name,
        labels=("server",),
        key_hash="",
        created_at=0,
        last_seen_at=NOW,
    )
    [offline] = check_runners([runner], (), NOW + DAY)
    assert remedy in offline.remedy
