"""Which jobs that forbid overlap are claimed ahead, and when their fire is left to its due time."""

import pytest
from msgspec.structs import replace

from tests.support.build import MINUTE, NOW, SECOND, at, cron, every, execution, job, spec, timer
from tocsin.domain.alerts.incident import SubjectKind
from tocsin.domain.claims.claiming_ahead import (
    blocks_next_run_soon,
    is_claimed_ahead_if_idle,
    may_start_after_edit,
)
from tocsin.domain.claims.misfire_and_overlap import ClaimWindow, LiveCounts, plan_fires
from tocsin.domain.claims.queue_limits import admit_trigger
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.jobs.model import DeliveryMode, Overlap
from tocsin.domain.targets.command import CommandTarget
from tocsin.domain.targets.http import HttpTarget

SKIP, QUEUE, ALLOW = ({"overlap": Overlap(name)} for name in ("skip", "queue", "allow"))
SINCE = {"target": HttpTarget(url="https://example.com/?from={{ since }}")}
PARENT = Parent(kind=SubjectKind.JOB, name="export")


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        pytest.param({}, True, id="skip"),
        pytest.param(QUEUE, True, id="queue"),
        pytest.param({"schedule": at(NOW)}, True, id="once"),
        pytest.param({"schedule": every(SECOND)}, True, id="every second"),
        pytest.param({"overlap": Overlap.REPLACE}, False, id="replace would stop a run early"),
        pytest.param({"delivery": DeliveryMode.AT_MOST_ONCE}, False, id="no start in doubt"),
        pytest.param({"pool": "db"}, False, id="a pool decides at the due time"),
        pytest.param({"after": (PARENT,)}, False, id="so do parents"),
        pytest.param(SINCE, False, id="a window begins at the last success"),
        pytest.param({"target": CommandTarget(command="dump", runner=("db",))}, False, id="runner"),
    ],
)
def test_only_a_job_whose_start_depends_on_nothing_else_is_claimed_ahead(fields, expected):
    assert is_claimed_ahead_if_idle(spec(**SKIP | fields)) is expected


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        pytest.param({"schedule": every(SECOND)}, True, id="the next run would be skipped"),
        pytest.param({"schedule": cron("*/30 * * * * *")} | QUEUE, True, id="or would wait"),
        pytest.param({"schedule": every(SECOND)} | ALLOW, False, id="runs may overlap"),
        pytest.param({"schedule": cron("* * * * *")}, False, id="such jobs make the bursts"),
        pytest.param({"schedule": at(NOW)}, False, id="no next run"),
        pytest.param({"schedule": cron("* * * * * *", "No/Zone")}, False, id="unknown zone"),
    ],
)
def test_a_result_is_hurried_if_the_next_run_depends_on_it_within_a_minute(fields, expected):
    own = job("a", **SKIP | fields)
    assert blocks_next_run_soon(execution(own, NOW), own.spec) is expected


def plan_ahead(of, live, now, until):
    ahead = replace(timer(of), exact=False)
    window = ClaimWindow(now=now, until=until, owner="inc-a", capacity=10)
    return ahead, plan_fires(of, ahead, live, window)


@pytest.mark.parametrize("policy", [SKIP, QUEUE], ids=["skip", "queue"])
@pytest.mark.parametrize(
    ("live", "now", "until"),
    [
        pytest.param(LiveCounts(running=1), NOW - SECOND, NOW, id="the run may end in time"),
        pytest.param(LiveCounts(queued=1), NOW - SECOND, NOW, id="a queued run goes first"),
        pytest.param(LiveCounts(), NOW - SECOND, NOW + MINUTE, id="two fires would overlap"),
        pytest.param(LiveCounts(), NOW + 5 * MINUTE, NOW + 5 * MINUTE, id="so would a catch-up"),
    ],
)
def test_a_claim_ahead_judges_no_overlap_and_makes_the_timer_exact(policy, live, now, until):
    ahead, plan = plan_ahead(job(**policy), live, now, until)
    assert (plan.executions, plan.next) == ((), replace(ahead, exact=True))


@pytest.mark.parametrize(
    ("live", "reason"),
    [
        pytest.param(LiveCounts(running=1, is_early=True), None, id="nothing runs yet"),
        pytest.param(LiveCounts(running=1), "overlap", id="the run is due"),
        pytest.param(LiveCounts(running=1, queued=1, is_early=True), "overlap", id="one waits"),
    ],
)
def test_a_trigger_is_not_skipped_for_a_run_that_is_not_due(live, reason):
    decision = admit_trigger(spec(**SKIP), live)
    assert (decision.reason, decision.queued) == (reason, reason is None)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        pytest.param(SKIP, SKIP, True, id="it was claimed as the only run"),
        pytest.param(SKIP, QUEUE, True, id="and still is"),
        pytest.param(SKIP, ALLOW, True, id="nothing is left to check"),
        pytest.param(ALLOW, SKIP, False, id="other runs may have been claimed"),
        pytest.param(None, SKIP, False, id="that is not known"),
        pytest.param(SKIP, SKIP | SINCE, False, id="only a claim gives it a window"),
    ],
)
def test_a_run_that_was_claimed_ahead_survives_an_edit_if_its_check_holds(before, after, expected):
    run = execution(job(), exact=False)
    assert may_start_after_edit(run, before and spec(**before), spec(**after)) is expected
