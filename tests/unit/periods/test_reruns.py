"""Which periods a retry, backfill or repair takes, and what their new runs keep."""

import pytest
from msgspec.structs import replace

from tests.support.build import HOUR, MINUTE, SECOND, failed_attempt
from tests.support.tables import table
from tests.unit.periods.facts import (
    DAILY,
    EVERY,
    HOURLY,
    LATEST,
    NOW,
    STRICT,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    daily,
    job,
    key_of,
    marked,
    ran,
    retried,
    triggered,
)
from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.periods.hosts import add_hosts
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.repeats import (
    Repeat,
    find_covering_run,
    find_duplicate_run,
    find_repeats,
    is_range_lost,
    omit_further_tries,
    repeat_context,
)
from tocsin.domain.periods.reruns import Consent, build_rerun, find_exclusion_reason, join_period
from tocsin.domain.targets.command import CommandTarget

C = T + HOUR
EXTRA, HELD = triggered("succeeded", NOW), marked("moved", at=T - 1)


def period(*runs, **values):
    return Facts(job(DAILY, *runs, **values)).period()


@pytest.mark.parametrize(
    ("found", "consent", "reason"),
    [
        (period(ran("running")), {"settled": True}, "IN_PROGRESS"),
        (period(ran("succeeded")), {}, "SETTLED"),
        (period(ran("succeeded")), {"settled": True, "at": T}, None),
        (period(ran("skipped")), {}, "SETTLED"),
        (period(ran("timed_out"), **STRICT), {}, "UNCERTAIN"),
        (period(ran("timed_out"), **STRICT), {"uncertain": True}, None),
        (period(ran("skipped"), marks=HELD), {}, "UNCERTAIN"),
        (period(ran("skipped"), marks=HELD), {"uncertain": True}, None),
        (period(evidence={"expired": True}), {}, "UNKNOWN"),
        (period(evidence={"expired": True}), {"unknown": True}, None),
        (period(ran("misfired")), {}, None),
        (period(ran("failed")), {"in_doubt": False, "at": T}, None),
        (period(ran("failed"), EXTRA, **EVERY), {}, None),
        (period(ran("failed"), EXTRA, **EVERY), {"at": T}, None),
        (period(ran("failed"), EXTRA, **EVERY), {"in_doubt": False}, "IN_DOUBT"),
        (period(ran("failed"), EXTRA, **EVERY), {"later_doubts": False}, None),
        (period(ran("failed"), EXTRA, **EVERY), {"later_doubts": False, "at": NOW + 1}, None),
        (period(ran("failed"), EXTRA, **EVERY), {"later_doubts": False, "at": NOW - 1}, "IN_DOUBT"),
        (period(ran("timed_out")), {"later_doubts": False, "at": T}, None),
    ],
)
def test_a_period_is_left_out_unless_the_request_consents(found, consent, reason):
    excluded = find_exclusion_reason(found, Consent(**{"at": NOW, **consent}))
    assert (excluded and excluded.name) == reason


@pytest.mark.parametrize("before", [None, ran("failed", input="{}")])
def test_a_rerun_is_due_now_and_has_the_body_of_the_run_before_it(before):
    options = {"trigger": TriggerKind.RETRY, "context": None, "salt": "", "now": NOW}
    run = build_rerun(job().subject, period(), before, **options)
    assert (run.due, run.logical_time) == (NOW, T)
    assert (run.retry_of, run.input) == ((before.id, "{}") if before else (None, None))


@pytest.mark.parametrize(
    ("earlier", "key"),
    [
        ([], ran("failed").id),
        ([ran("failed", period_key="first")], "first"),
        ([ran("misfired", period_key="range", skipped_count=2)], ran("failed").id),
        ([ran("succeeded")], retried("pending").id),
    ],
)
def test_a_rerun_keeps_the_periods_key_unless_it_repeats_a_success(earlier, key):
    assert join_period(retried("pending"), period(*earlier), job().subject, []).period_key == key


def test_a_retry_takes_each_period_once_with_its_newest_run():
    first, second = ran("failed"), retried("failed", NOW)
    skipped = ran("misfired", C, skipped_until=C + HOUR, skipped_count=2)
    lost = ran("misfired", YESTERDAY, skipped_until=T - HOUR, skipped_count=2)
    facts = Facts(job(HOURLY, first, second, skipped))
    found = find_repeats(facts, [second, skipped, lost, first], {"pay": facts.job})
    assert [(run, own.key.time) for run, own in found] == [
        (second, T),
        (skipped, C),
        (skipped, C + HOUR),
    ]


@table(
    ("runs", "values", "with_period", "is_kept"),
    {
        "a further try of the failed period is left out": ([ran("failed")], EVERY, False, False),
        "an untracked job's extra run stands alone": ([ran("failed")], LATEST, False, True),
        "after the period's success it is work of its own": ([ran("succeeded")], EVERY, True, True),
        "a failure at the trigger's instant makes it a further try": (
            [ran("failed", finished_at=C)],
            EVERY,
            False,
            False,
        ),
        "a trigger before the failure was no further try": (
            [ran("failed", finished_at=C + 1)],
            EVERY,
            False,
            True,
        ),
        "a trigger beside a running call was no further try": (
            [ran("running")],
            EVERY,
            False,
            True,
        ),
        "after a successful retry it is work of its own": (
            [ran("failed"), retried("succeeded", C - MINUTE)],
            EVERY,
            False,
            True,
        ),
        "a misfire is no failed try": ([ran("misfired")], EVERY, False, True),
        "it is left out if the request also runs the undone period": (
            [ran("misfired")],
            EVERY,
            True,
            False,
        ),
    },
)
def test_an_extra_run_after_a_failure_is_a_further_try_of_it(runs, values, with_period, is_kept):
    extra = triggered("failed", C)
    facts = Facts(job(DAILY, *runs, extra, **values))
    own = [Repeat(runs[0], facts.period())] if with_period else []
    repeats = [*own, Repeat(extra, facts.period(key_of(extra)))]
    assert omit_further_tries(facts, repeats, {"pay": facts.job}) == (repeats if is_kept else own)


def test_the_run_that_excludes_a_period_is_the_deciding_one_or_else_the_newest():
    done, failed, consent = ran("succeeded"), retried("cancelled"), Consent(NOW)
    assert find_covering_run(period(done, failed), consent) == done
    assert find_covering_run(period(failed, marks=marked("done")), consent) == failed
    assert find_covering_run(period(ran("failed")), consent) is None


@pytest.mark.parametrize(
    ("before", "other", "is_duplicate"),
    [
        (ran("failed"), retried("running"), True),
        (ran("failed"), retried("waiting"), False),
        (ran("failed"), retried("failed"), False),
        (ran("succeeded"), retried("succeeded"), False),
        (ran("failed", finished_at=C + SECOND), retried("succeeded"), True),
    ],
)
def test_a_retry_duplicates_a_run_under_way_or_a_success_since(before, other, is_duplicate):
    assert find_duplicate_run(before, period(before, other)) == (other if is_duplicate else None)


def shares(**statuses):
    runners = {name: {"status": status} for name, status in statuses.items()}
    return (failed_attempt(details={"runners": runners}),)


HALF_DONE, PARAMS = shares(a="succeeded", b="failed", c="unsent"), {"region": "eu"}
VARIANT = PeriodKey(T, variant="abc")


@pytest.mark.parametrize(
    ("before", "key", "context"),
    [
        (ran("failed"), T, None),
        (ran("failed", repair=True, covers=(), at_most_once=True, handler_run="1"), T, None),
        (
            ran("failed", since=YESTERDAY, nominal_time=C),
            T,
            RunContext(since=YESTERDAY, nominal_time=C),
        ),
        (ran("failed", params=PARAMS), T, RunContext(params=PARAMS, for_children=True)),
        (
            ran("failed", params=PARAMS, partial=True, variant="abc"),
            VARIANT,
            RunContext(params=PARAMS, partial=True, variant="abc"),
        ),
        (ran("failed", input="{}"), VARIANT, None),
        (ran("failed", partial=True), T, None),
        (
            ran("failed", trigger_id="1", origin="load"),
            PeriodKey(T, "1"),
            RunContext(trigger_id="1", origin="load"),
        ),
        (ran("misfired", skipped_count=2, nominal_time=C), T, RunContext(nominal_time=C)),
        (ran("misfired", skipped_count=2, nominal_time=C), TOMORROW, None),
        (ran("misfired", skipped_count=2, since=C), TOMORROW, RunContext(since=C)),
    ],
)
def test_what_a_new_run_keeps_from_an_earlier_one(before, key, context):
    facts = Facts(job(DAILY, before))
    assert repeat_context(facts.job, before, facts.period(key)) == context


@pytest.mark.parametrize(
    ("runs", "done"),
    [
        pytest.param([ran("failed", attempts=HALF_DONE)], ("a",), id="after a failure"),
        pytest.param([ran("succeeded", attempts=HALF_DONE)], (), id="a success is repeated"),
        pytest.param(
            [
                ran("succeeded", attempts=shares(b="succeeded")),
                retried("failed", attempts=HALF_DONE),
            ],
            ("a",),
            id="only since the last whole success",
        ),
    ],
)
def test_which_runners_a_new_run_leaves_out(runs, done):
    target = CommandTarget(command="deploy", runner=("web",), all_runners=True)
    facts = Facts(job(DAILY, *runs))
    deploy = replace(facts.job, spec=replace(facts.job.spec, target=target))
    (judged,) = add_hosts(facts, deploy, {PeriodKey(T): facts.period()}).values()
    assert (repeat_context(deploy, runs[-1], judged) or RunContext()).done_runners == done


def test_a_single_run_is_no_lost_range_whatever_the_schedule():
    assert not is_range_lost(ran("misfired"), job(daily(7)).subject)
