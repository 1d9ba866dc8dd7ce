"""The health of a job or monitor is described with the times that matter."""

import pytest
from msgspec.structs import replace

from tests.support import build
from tests.support.monitors.monitors import monitor
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.instant import HOUR, MINUTE
from tocsin.domain.jobs.health import UNDONE, JobCondition, JobHealth
from tocsin.domain.jobs.lifecycle import JobView
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.monitors.model import Health
from tocsin.domain.monitors.state import MonitorState, Run
from tocsin.domain.wording.health import describe_job, describe_job_failures, describe_monitor
from tocsin.domain.wording.phrases import format_phrase

NOW = 9 * HOUR
FAILED = {"health": Health.DOWN, "trouble": AlertType.FAILED}
MISSED = {"health": Health.DOWN, "trouble": AlertType.MISSED, "due_at": 0}
OVERRUN = {"health": Health.DOWN, "trouble": AlertType.OVERRUN}
RUNNING = (Run(id="a", started_at=NOW, seen_at=NOW),)


def show(phrase):
    return format_phrase(phrase, lambda at: f"{at // HOUR}:{at % HOUR // MINUTE:02}")


@pytest.mark.parametrize(
    ("state", "words"),
    [
        (FAILED | {"failures": 2}, "failing since 1:00, 2 in a row"),
        (FAILED | {"due_at": NOW - MINUTE}, "failed 1:00"),
        (FAILED | {"due_at": 2 * HOUR}, "missed every run since 2:00; before that, failed 1:00"),
        (FAILED | {"due_at": 2 * HOUR, "runs": RUNNING}, "failed 1:00"),
        (MISSED | {"due_at": 30 * MINUTE}, "missed the run of 0:30"),
        (MISSED | {"seen_at": 2 * HOUR}, "down since 1:00: missed a run"),
        (OVERRUN, "running too long since 1:00"),
        (OVERRUN | {"is_estimate": True}, "longer than usual since 1:00"),
        ({"health": Health.UP}, "up since 1:00"),
        ({"health": Health.UP, "failures": 2}, "the last 2 runs failed, too few for an alert"),
        (
            {"health": Health.UP, "due_at": NOW - 5 * MINUTE},
            "late: expected 8:55, down at 9:05 without a report",
        ),
        ({"health": Health.UNKNOWN, "no_result": "skipped: a lock"}, "unknown since 1:00: skipped"),
        ({"health": Health.PAUSED, "wait_until": 10 * HOUR}, "paused until 10:00"),
        ({}, "waiting for the first report"),
        ({"due_at": NOW}, "waiting for the first report, due by 9:10"),
        ({"due_at": 2 * HOUR}, "never reported, expected by 2:10"),
    ],
)
def test_a_monitor_is_described_with_its_times(state, words):
    hourly = monitor(schedule=build.cron("0 * * * *"), grace=10 * MINUTE)
    assert show(describe_monitor(hourly, MonitorState(since=HOUR, **state), NOW)) == words


@pytest.mark.parametrize(
    ("condition", "words"),
    [
        ({"reason": AlertType.FAILED}, "failing since 1:00, 3 in a row"),
        ({"reason": AlertType.MISSED}, "missed the run of 1:00"),
        ({"reason": AlertType.LATE}, "late: expected 1:00"),
        ({"reason": AlertType.LATE, "waits_for_parent": True}, "due 1:00"),
        ({"reason": UNDONE}, "the work for 1:00 is still not done"),
    ],
)
def test_an_unhealthy_job_is_described_by_its_reason(condition, words):
    view = JobView(job=build.job(), next_fire_at=None, last_execution=None, failures=3)
    unhealthy = JobCondition(health=JobHealth.DOWN, since=HOUR, **condition)
    assert show(describe_job(view, unhealthy)) == words


def test_a_paused_job_still_has_words_for_its_failure():
    job = replace(build.job(), status=JobStatus.PAUSED, paused_until=NOW)
    view = JobView(job=job, next_fire_at=None, last_execution=None, failing_since=HOUR, failures=1)
    paused = JobCondition(health=JobHealth.PAUSED)
    assert show(describe_job(view, paused)) == "paused until 9:00; the last run failed"
    assert show(describe_job_failures(view, paused)) == "failed 1:00"
