"""Edits, pauses and retirements of a job."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, MINUTE, NOW, URL, at, every, job, spec
from tests.support.tables import table
from tocsin.domain.errors import InvalidInput
from tocsin.domain.jobs.lifecycle import (
    JobDefinition,
    JobView,
    first_fire,
    plan_edit,
    plan_pause,
    plan_resume,
    plan_retire,
    rebase_change,
)
from tocsin.domain.jobs.model import JobStatus, same_json, same_spec
from tocsin.domain.runners import managed_jobs
from tocsin.domain.targets.http import BodyKind, HttpTarget

HOURLY = job("report", every(HOUR))


def view(of, next_fire_at=None):
    return JobView(job=of, next_fire_at=next_fire_at, last_execution=None)


def edit_in_file(old, now, last_planned=None, **fields):
    definition = JobDefinition(name=None, spec=replace(old.spec, retired_at=None, **fields))
    return managed_jobs.plan_edit(
        view(old), definition, now=now, last_planned=last_planned, wake=True
    )


def paused(of, until=None):
    return plan_pause(view(of), now=NOW, until=until).job


def retired(of):
    return plan_retire(view(of), now=NOW).job


def test_a_pause_must_end_in_the_future():
    assert paused(HOURLY, NOW + 1).paused_until == NOW + 1
    with pytest.raises(InvalidInput, match="future"):
        paused(HOURLY, NOW)


@pytest.mark.parametrize(("planned", "following"), [(0, 3), (3, 4)])
def test_a_resumed_job_repeats_neither_its_pause_nor_a_planned_time(planned, following):
    change = plan_resume(
        view(paused(HOURLY)), now=NOW + 2 * HOUR, last_planned=NOW + planned * HOUR
    )
    assert change.timer.fire_at == NOW + following * HOUR


@pytest.mark.parametrize(("planned", "skipped"), [(NOW, [NOW + HOUR]), (NOW + HOUR, [])])
def test_a_one_off_time_in_a_pause_is_recorded_once(planned, skipped):
    once = paused(job(schedule=at(NOW + HOUR)))
    change = plan_resume(view(once), now=NOW + DAY, last_planned=planned)
    assert [run.fire_time for run in change.closing] == skipped


def test_saving_a_finished_job_again_changes_nothing():
    assert edit_in_file(job(schedule=at(NOW), status=JobStatus.COMPLETED), NOW + DAY) is None


def test_a_job_is_retired_only_once():
    assert plan_retire(view(retired(HOURLY)), now=NOW + DAY) is None


def test_a_retirement_survives_a_claim_that_moves_the_timer():
    due = view(HOURLY, NOW)
    change = rebase_change(
        due, plan_retire(due, now=NOW), fire_at=NOW + HOUR, last_planned=NOW, now=NOW
    )
    assert (change.job.status, change.timer, change.closing) == ("retired", None, ())


@pytest.mark.parametrize(
    ("until", "status"), [(None, "paused"), (NOW + MINUTE + 1, "paused"), (NOW + MINUTE, "active")]
)
def test_a_job_returns_from_retirement_with_what_is_left_of_its_pause(until, status):
    assert edit_in_file(retired(paused(HOURLY, until)), NOW + MINUTE).job.status == status


@table(
    ("away", "planned", "following", "skipped"),
    {
        "within an hour the missed run is due": (HOUR, None, 1, []),
        "a planned time is not repeated": (HOUR, NOW + HOUR, 2, []),
        "after an hour the run is skipped": (HOUR + 1, None, 2, [None]),
        "several missed runs are one skipped range": (3 * HOUR, None, 4, [3]),
    },
)
def test_only_a_brief_retirement_is_caught_up(away, planned, following, skipped):
    change = edit_in_file(retired(HOURLY), NOW + away, planned)
    assert change.timer.fire_at == NOW + following * HOUR
    assert [run.skipped_count for run in change.closing] == skipped


def test_a_pause_in_the_file_removes_the_end_of_a_timed_pause():
    after = edit_in_file(paused(HOURLY, NOW + DAY), NOW, paused_in_file=True).job
    assert (after.status, after.paused_until) == ("paused", None)


@pytest.mark.parametrize(("one", "other"), [(0, False), (0, 0.0), ({"a": 1}, {"a": True})])
def test_numbers_and_booleans_differ_in_a_definition(one, other):
    assert not same_json(one, other)
    targets = (HttpTarget(url=URL, body_kind=BodyKind.JSON, body=body) for body in (one, other))
    assert not same_spec(*(spec(target=target) for target in targets))


@pytest.mark.parametrize("status", [JobStatus.COMPLETED, JobStatus.CANCELLED, JobStatus.PAUSED])
@pytest.mark.parametrize(
    ("interval", "wake", "revives"), [(HOUR, False, False), (HOUR, True, True), (DAY, False, True)]
)
def test_a_new_schedule_or_a_replacement_revives_only_an_ended_job(status, interval, wake, revives):
    definition = JobDefinition(name="renamed", spec=spec(every(interval)))
    change = plan_edit(
        view(replace(HOURLY, status=status)), definition, now=NOW, last_planned=None, wake=wake
    )
    expected = ("active", True) if revives and status != "paused" else (status, False)
    assert (change.job.status, change.timer is not None) == expected


@pytest.mark.parametrize(("grace", "age"), [(None, MINUTE), (0, 0), (HOUR, HOUR)])
def test_a_new_one_off_job_may_be_as_old_as_its_grace(grace, age):
    assert first_fire(at(NOW), grace, now=NOW + age) == NOW
    with pytest.raises(InvalidInput, match="no future run"):
        first_fire(at(NOW), grace, now=NOW + age + 1)


def test_a_pause_that_is_ended_late_resumes_from_its_own_end():
    change = plan_resume(view(paused(HOURLY, NOW + HOUR)), now=NOW + DAY, last_planned=None)
    assert change.timer.fire_at == NOW + HOUR
    assert change.job == replace(HOURLY, version=3, updated_at=NOW + DAY)
