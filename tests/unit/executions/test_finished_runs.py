"""What a batch of finished runs means for their jobs."""

from dataclasses import replace

import pytest

from tests.support.build import MINUTE, NOW, execution, job
from tests.support.tables import table
from tocsin.domain.executions.finished_runs import Outcomes, Streaks
from tocsin.domain.executions.model import Reason, State, TriggerKind
from tocsin.domain.executions.run_context import RunContext

JOB = job()


def ended(state, at=NOW, of=JOB, **fields):
    return execution(of, at, state=State(state), finished_at=at, **fields)


def test_a_streak_begins_at_the_first_failure_after_the_last_success_of_its_job():
    states = "failed", "succeeded", "failed", "failed"
    runs = [ended(state, NOW + index) for index, state in enumerate(states)]
    streaks = Streaks([*runs, ended("succeeded", of=job())], {}, lambda *_: True)
    assert (streaks.failures, streaks.failing_since) == ({JOB.id: 2}, {JOB.id: NOW + 2})
    assert (streaks.reset_by, streaks.last[JOB.id]) == ({JOB.id: runs[1]}, runs[3])


@pytest.mark.parametrize("unrepaired", [0, 1])
def test_a_success_must_make_up_for_earlier_failures_and_those_of_its_batch(unrepaired):
    failures, success = [ended("failed"), ended("failed", NOW + 1)], ended("succeeded", NOW + 2)
    streaks = Streaks(
        [failures[1], success],
        {JOB.id: failures[:1]},
        lambda _, runs: failures[unrepaired] not in runs,
    )
    assert (streaks.ignored, streaks.failures) == ({success.id}, {JOB.id: 1})


@pytest.mark.parametrize(
    ("reason", "running", "missed"),
    [
        ("misfire", set(), True),
        ("misfire", {JOB.id}, False),
        ("expired", {JOB.id}, True),
        ("upstream", {JOB.id}, True),
        ("overlap", set(), False),
    ],
)
def test_a_run_that_catches_up_excuses_only_a_misfire(reason, running, missed):
    outcomes = Outcomes([ended("skipped", reason=Reason(reason))], running, lambda _: True)
    assert (JOB.id in outcomes.missed) is missed


def test_only_a_claimed_run_counts_as_an_aborted_call():
    runs = [ended("cancelled", reason=Reason.REPLACED, owner=owner) for owner in ("inc-a", None)]
    assert Outcomes(runs, set(), lambda _: True).replaced == {JOB.id: runs[0]}


@table(
    ("state", "repair", "accepted", "counts"),
    {
        "a success counts if its period bears on the job's health": (
            "succeeded",
            False,
            True,
            True,
        ),
        "even a repair's success counts only for such a period": ("succeeded", True, False, False),
        "a plain backfill's failure does not count": ("failed", False, True, False),
        "a failed repair counts": ("failed", True, False, True),
    },
)
def test_a_backfill_concerns_its_job_with_accepted_successes_and_failed_repairs(
    state, repair, accepted, counts
):
    run = ended(
        state,
        trigger=TriggerKind.BACKFILL,
        original_fire_time=NOW,
        context=RunContext(repair=repair),
    )
    outcomes = Outcomes([run], set(), lambda _: accepted)
    assert (outcomes.reruns, run in outcomes.results) == ([run], counts)


def test_runs_are_counted_by_the_minute_of_their_end_their_namespace_and_their_excuse():
    runs = [
        replace(ended("failed"), finished_at=NOW + MINUTE + 1),
        ended("succeeded", namespace="ops"),
        ended("skipped", reason=Reason.PAUSED),
    ]
    assert list(Outcomes(runs, set(), lambda _: True).counts) == [
        (NOW + MINUTE, "default", False),
        (NOW, "ops", False),
        (NOW, "default", True),
    ]
