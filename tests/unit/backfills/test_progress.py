"""How the results of its runs and the changes of its job affect a backfill."""

from dataclasses import replace

import pytest

from tests.support.build import (
    DAY,
    HOUR,
    MINUTE,
    NO_LIMITS,
    NOW,
    attempt,
    every,
    execution,
    failed_attempt,
    job,
    new_job,
)
from tests.support.store.stores import InMemory
from tests.support.tables import table
from tests.unit.periods.runs import JOB, run
from tocsin.domain.backfills.model import (
    Backfill,
    BackfillState,
    add_failure,
    apply_result,
    end_if_done,
)
from tocsin.domain.backfills.pacing import (
    OpenWait,
    PoolDemand,
    Surroundings,
    advance,
    estimate_duration,
    expect_releases,
    is_paused_by_job,
)
from tocsin.domain.executions.model import ErrorKind, Reason, TriggerKind
from tocsin.domain.jobs.model import JobStatus, Overlap
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.pools.model import Pool, PoolLoad

LOST = attempt(error_kind=ErrorKind.LOST)


def backfill(**fields):
    """A backfill of three hours, which was requested at version 3 of its job."""
    return Backfill(
        id="1",
        job_id=JOB.id,
        namespace="default",
        job_version=3,
        first=NOW,
        last=NOW + 2 * HOUR,
        periods=((NOW, HOUR, 3),),
        timezone="UTC",
        created_at=NOW,
        created_by="ada",
        progress_at=NOW,
        patience=HOUR,
        check_at=NOW,
        **fields,
    )


@pytest.mark.parametrize("reason", [Reason.PAUSED, Reason.DELETED, Reason.SUPERSEDED])
@pytest.mark.parametrize(
    ("attempts", "failed"), [((), 0), ((LOST, failed_attempt()), 0), ((failed_attempt(), LOST), 1)]
)
def test_a_stopped_run_keeps_its_period_unless_it_may_have_worked(reason, attempts, failed):
    stopped = run("cancelled", reason=reason, attempts=attempts)
    after = apply_result(backfill(execution_id=stopped.id), stopped)
    assert (after.failed, after.remaining, after.execution_id) == (failed, 3 - failed, None)


def test_each_period_runs_once_more_after_it_is_replaced():
    progress, replaced = backfill(), run("cancelled", reason=Reason.REPLACED)
    for failed in (0, 1, 1, 2):
        progress = apply_result(progress, replaced)
        assert (progress.failed, progress.next_period) == (failed, NOW + failed * HOUR)


@pytest.mark.parametrize(("counter", "limit"), [("failed", 100), ("failed_in_a_row", 10)])
def test_a_backfill_stops_at_its_limit_of_failures(counter, limit):
    almost = apply_result(backfill(**{counter: limit - 2}), run("failed"))
    assert almost.running
    assert apply_result(almost, run("failed")).state == "failed"
    assert apply_result(almost, run("succeeded")).failed_in_a_row == 0


def test_a_backfill_lists_only_its_first_100_failures():
    progress = backfill()
    for number in range(1, 102):
        progress = add_failure(progress, str(number), "blocked")
    assert progress.failures[-1].execution_id == "100"


@pytest.mark.parametrize(
    ("ended", "error"),
    [
        (run("failed", attempts=(failed_attempt(), failed_attempt(2, error="no disk"))), "no disk"),
        (run("failed", attempts=()), "failed"),
        (run("cancelled", attempts=(failed_attempt(),)), "cancelled (requested)"),
    ],
)
def test_a_failure_says_how_its_run_ended(ended, error):
    assert [failure.error for failure in apply_result(backfill(), ended).failures] == [error]


def test_scheduled_and_triggered_periods_run_in_order_of_time():
    trigger = PeriodKey(NOW + MINUTE, "trigger")
    progress = backfill(others=(trigger,))
    for key in (PeriodKey(NOW), trigger, PeriodKey(NOW + HOUR), PeriodKey(NOW + 2 * HOUR)):
        assert (progress.next_key, progress.will_run(key)) == (key, True)
        progress = apply_result(progress, run("succeeded"))
        assert not progress.will_run(key)
    assert (progress.state, progress.total) == ("succeeded", 4)


@pytest.mark.parametrize(
    ("status", "paused_version", "held"),
    [("paused", 4, True), ("paused", 3, False), ("retired", None, True), ("active", None, False)],
)
def test_a_retirement_or_a_pause_after_the_request_holds_a_backfill(status, paused_version, held):
    assert (
        is_paused_by_job(
            backfill(), replace(JOB, status=JobStatus(status), paused_version=paused_version)
        )
        is held
    )


def test_the_estimate_is_twice_the_longest_successful_attempt():
    retried = (failed_attempt(duration_ms=9_000), attempt(2, duration_ms=2_000))
    successes = [run("succeeded", attempts=attempts) for attempts in (retried, (attempt(),), ())]
    assert 4_000 < estimate_duration(JOB.spec, successes, waited=0) < 5_000


@pytest.mark.parametrize(
    "fields", [{"failed": 1}, {"uncertain": 1}, {"blocked": ((NOW, HOUR, 1),)}]
)
def test_a_backfill_fails_if_any_period_is_left_undone(fields):
    assert end_if_done(replace(backfill(**fields), periods=()), NOW).state == "failed"


@pytest.mark.parametrize(
    ("fields", "allowed"),
    [
        ({}, {"in_doubt"}),
        ({"repair": True}, set()),
        ({"repeat_uncertain": True}, {"uncertain", "in_doubt"}),
        ({"repair": True, "selected": True}, {"uncertain", "unknown", "in_doubt"}),
        ({"all": True}, {"settled", "uncertain", "unknown", "in_doubt"}),
    ],
)
def test_a_backfill_repeats_only_what_its_request_allows(fields, allowed):
    consent = backfill(**fields).consent
    assert {
        name for name in ("settled", "uncertain", "unknown", "in_doubt") if getattr(consent, name)
    } == allowed


@pytest.mark.parametrize(
    ("second_runs", "releases"), [(True, (NOW, NOW)), (False, (NOW + 1, NOW + 3))]
)
def test_a_chain_is_about_to_start_only_if_every_parent_expects_a_result(second_runs, releases):
    waits = [
        OpenWait("1", "merge", "eu", NOW + 1, True),
        OpenWait("1", "merge", "us", NOW + 2, second_runs),
        OpenWait("2", "report", "merge", NOW + 3, False),
    ]
    found = expect_releases(waits, NOW)
    assert (found["merge"], found["report"]) == releases


async def advanced(job, progress=None, **fields):
    """Check a backfill once, whose runs take a second."""
    quiet = Surroundings(
        job=job, unfinished=(), next_due=None, gap_began=None, estimate=1_000, pool=None, parents=()
    )
    store = InMemory()
    await store.create_jobs([new_job(job, after=NOW + DAY)], limits=NO_LIMITS)
    after, _ = await store.read_periods(
        lambda reader: advance(reader, progress or backfill(all=True), replace(quiet, **fields)),
        now=NOW + DAY,
    )
    return after


LATER = "scheduled_run"


def hourly(**fields):
    return job("load", every(HOUR), created_at=NOW + DAY, **fields)


@table(
    ("overlap", "hour", "trigger", "wait"),
    {
        "another time may run beside it": ("allow", 5, "schedule", None),
        "the same time must not run twice at once": ("allow", 0, "schedule", "other_run"),
        "it waits for a backfill's run": ("allow", 5, "backfill", "other_run"),
        "it joins the queue of a job that forbids overlap": ("skip", 5, "schedule", None),
        "replace has no queue": ("replace", 5, "schedule", "other_run"),
    },
)
async def test_a_backfill_waits_for_any_run_that_it_must_not_overlap(overlap, hour, trigger, wait):
    load = hourly(overlap=Overlap(overlap))
    runs = (
        execution(load, NOW + DAY),
        execution(load, NOW + hour * HOUR, trigger=TriggerKind(trigger)),
    )
    assert (await advanced(load, unfinished=runs)).waiting_for == wait


@table(
    ("overlap", "takes", "gap", "wait"),
    {
        "a queue needs no gap": ("queue", 55, None, None),
        "nor does skip, under which the next run queues behind it": ("skip", 55, None, None),
        "it lets the next run pass first, as a longer gap may follow": ("replace", 20, None, LATER),
        "it has come too late for a long gap, and waits for the next": ("replace", 20, 60, LATER),
        "it takes a gap that lacks only the safety margin": ("replace", 20, 30, None),
        "it takes a long gap whose start a check could miss": ("replace", 15.005, 30.02, None),
        "replace bears no delay, which would cancel the run": ("replace", 31, 30, LATER),
    },
)
async def test_only_replace_waits_for_the_run_in_half_an_hour(overlap, takes, gap, wait):
    """``takes`` and ``gap`` are in minutes."""
    load, due = hourly(overlap=Overlap(overlap)), NOW + DAY + 30 * MINUTE
    began, estimate = gap and due - round(gap * MINUTE), round(2 * takes * MINUTE)
    after = await advanced(load, next_due=due, gap_began=began, estimate=estimate)
    assert after.waiting_for == wait


@pytest.mark.parametrize(
    ("has_waiters", "due", "wait"), [(False, 1, None), (False, 2, "pool"), (True, 0, "pool")]
)
async def test_a_backfill_leaves_the_slots_that_other_runs_need(has_waiters, due, wait):
    load = PoolLoad(pool=Pool(concurrency=3), running=1, bucket=None, now=NOW)
    demand = PoolDemand(load, has_waiters, lambda _until: due)
    assert (await advanced(hourly(pool="db"), pool=demand)).waiting_for == wait


@pytest.mark.parametrize("status", [JobStatus.CANCELLED, JobStatus.DELETED])
async def test_a_backfill_ends_with_its_job(status):
    assert (await advanced(hourly(status=status))).state == "cancelled"


@pytest.mark.parametrize(("running", "state"), [(None, "cancelled"), ("7", "running")])
async def test_a_backfill_ends_after_its_run_if_any_followed_one_is_cancelled(running, state):
    parents = backfill(), backfill(state=BackfillState.CANCELLED)
    progress = backfill(upstream=("eu", "us"), execution_id=running)
    assert (await advanced(hourly(), progress, parents=parents)).state == state
