"""A job that was due and has no success by its deadline is down, whatever became of its runs."""

import pytest

from tests.store.rows import sql
from tests.support import build
from tests.support.build import DAY, HOUR, MINUTE, NOW, SECOND, every
from tests.support.store import drive
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.executions.model import Reason
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.jobs.model import Misfire, Overlap

SLOW_RETRIES = RetryPolicy(max_attempts=100, initial=5 * MINUTE)


async def run(desk, minutes, result=None):
    """Claim each minute. Calls end with ``result``, or hang."""
    for _ in range(minutes):
        now = desk.clock.now()
        for claim in await drive.claim_all(desk.store, now):
            if result:
                await drive.record(desk.store, result(claim, now), now=now)
        await desk.wait(MINUTE)


async def only_subject(desk):
    (view,) = await desk.incidents()
    (subject,) = view.subjects
    return subject


@pytest.fixture(autouse=True)
async def node(desk):
    await drive.join(desk.store)


@pytest.mark.common_sql
@pytest.mark.parametrize("result", [None, build.fail], ids=["hangs", "retries"])
async def test_a_job_whose_runs_are_all_replaced_is_down(desk, result):
    await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.REPLACE, retry=SLOW_RETRIES)
    await run(desk, 2, result)
    assert desk.news() == []
    await run(desk, 1, result)
    assert desk.news() == ["ops opened sync"]
    subject = await only_subject(desk)
    assert (subject.trouble, subject.count, subject.since) == ("failed", 2, NOW)
    assert "replaced by the next run" in subject.error
    assert subject.host
    assert await desk.store.get_execution(subject.execution_id)
    await run(desk, 3, build.succeed)
    assert desk.news() == ["ops closed"]


async def test_replaced_runs_count_towards_the_threshold_and_a_success_resets_it(desk):
    await desk.rule(failures=4)
    await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.REPLACE)
    await run(desk, 3)
    await run(desk, 1, build.succeed)
    await run(desk, 4)
    assert desk.news() == []
    await run(desk, 1)
    assert desk.news() == ["ops opened sync"]


@pytest.mark.slow(except_for=["sqlite-queue"])
@pytest.mark.common_sql
@pytest.mark.parametrize("overlap", list(Overlap))
async def test_a_job_whose_first_run_never_ends_is_down(desk, overlap):
    await desk.job("sync", schedule=every(MINUTE), overlap=overlap)
    await run(desk, 7)
    assert desk.news() == ["ops opened sync"]


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_run_that_outlasts_its_timeout_has_the_longest_run_of_its_rule(desk):
    await desk.rule(longest=25 * MINUTE)
    await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.SKIP)
    await run(desk, 25)
    assert desk.news() == []
    await run(desk, 2)
    assert (await only_subject(desk)).trouble == "missed"


async def test_a_one_off_job_ignores_the_failure_threshold(desk):
    await desk.rule(failures=2)
    await desk.job("once", schedule=build.at(NOW), retry=RetryPolicy(max_attempts=1))
    await run(desk, 1, build.fail)
    assert desk.news() == ["ops opened once"]


async def test_skips_behind_a_slow_success_raise_no_alert(desk):
    await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.SKIP)
    slow = await drive.claim_one(desk.store)
    await run(desk, 2)
    await drive.record(desk.store, build.succeed(slow, desk.clock.now()))
    await run(desk, 6, build.succeed)
    assert await desk.incidents() == []
    assert await sql(desk.store, "SELECT * FROM job_deadlines") == []


@pytest.mark.slow(except_for=["sqlite-3600000-3600000-pending"])
@pytest.mark.common_sql
@pytest.mark.parametrize("given_back", [False, True], ids=["timer", "pending"])
@pytest.mark.parametrize(("grace", "limit"), [(None, 5 * MINUTE), (HOUR, HOUR)])
async def test_a_run_that_no_node_starts_is_missed(desk, given_back, grace, limit):
    await desk.job("sync", schedule=every(DAY), misfire=Misfire(grace=grace))
    if given_back:
        claim = await drive.claim_one(desk.store)
        await desk.store.release_claims("inc-a", [claim.execution.id], now=NOW)
    await desk.wait(limit - 1)
    assert desk.news() == []
    await desk.wait(30 * SECOND)
    subject = await only_subject(desk)
    assert (subject.trouble, subject.error) == ("missed", "no node has started the run")
    await run(desk, 1, build.succeed)
    assert desk.news() == ["ops opened sync", "ops closed"]


@pytest.mark.slow(except_for=["sqlite"])
async def test_a_job_that_cannot_be_read_is_missed(desk):
    await desk.job("sync", schedule=every(DAY))
    await sql(desk.store, "UPDATE jobs SET spec = '{}', version = 9")
    await run(desk, 5)
    assert desk.news() == ["ops opened sync"]


async def test_a_pause_ends_the_deadline(desk):
    job = await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.REPLACE)
    await run(desk, 2)
    await drive.pause(desk.store, job, now=desk.clock.now())
    await desk.wait(HOUR)
    assert await desk.incidents() == []


async def test_nodes_get_five_minutes_to_catch_up_after_an_outage(desk):
    await desk.job("sync", schedule=every(DAY))
    await desk.wait(0)
    await desk.sleep(HOUR)
    await desk.wait(4 * MINUTE)
    assert desk.news() == []
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened sync"]


@pytest.mark.parametrize("outage", [15 * SECOND, 5 * MINUTE])
async def test_repeated_outages_do_not_suspend_deadlines(desk, outage):
    await desk.job("sync", schedule=every(MINUTE), overlap=Overlap.REPLACE)
    await run(desk, 1)
    for _ in range(3):
        await desk.sleep(outage)
        await run(desk, 1)
    assert desk.news() == ["ops opened sync"]


async def test_catching_up_over_several_claims_raises_no_alert(desk):
    await desk.job("sync", schedule=every(SECOND))
    await desk.wait(0)
    await desk.sleep(HOUR)
    await run(desk, 1, build.succeed)
    assert await desk.incidents() == []


async def test_a_changed_rule_applies_to_a_job_that_is_already_down(desk):
    await desk.rule(alert_types=(AlertType.LATE,))
    await desk.job("failed", schedule=every(DAY), retry=RetryPolicy(max_attempts=1))
    await run(desk, 1, build.fail)
    await desk.job("unclaimed", schedule=every(DAY))
    await desk.fail("monitor")
    await desk.monitor("new", schedule=every(MINUTE))
    await desk.wait(10 * MINUTE)
    assert desk.news() == []
    await desk.rule()
    desk.timers.has_work(await desk.store.pending_work(NOW, key=""), NOW)
    await desk.wait(30 * SECOND)
    names = "failed", "monitor", "new", "unclaimed"
    assert sorted(desk.news()) == [f"ops opened {one}" for one in names]


@pytest.mark.parametrize("rerun", [False, True])
async def test_a_run_that_a_user_cancels_is_missed_unless_another_succeeds(desk, rerun):
    job = await desk.job("sync", schedule=every(DAY))
    await drive.claim_one(desk.store)
    await desk.store.cancel_executions(reason=Reason.REQUESTED, now=NOW, job_id=job.id)
    await desk.wait(2 * MINUTE)
    assert desk.news() == []
    if rerun:
        now = desk.clock.now()
        await drive.trigger(desk.store, build.triggered(job, now), now=now)
    await run(desk, 2, build.succeed)
    errors = [view.subjects[0].error for view in await desk.incidents()]
    assert errors == ([] if rerun else ["the run was cancelled"])
