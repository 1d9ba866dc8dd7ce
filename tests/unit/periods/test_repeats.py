"""Which periods may run again."""

from dataclasses import replace

import pytest

from tests.support.build import DAY, HOUR, NOW, SECOND
from tests.unit.periods.runs import JOB, history, mark, period, run
from tocsin.domain.claims.misfire_and_overlap import skipped_execution
from tocsin.domain.executions.model import Reason, TriggerKind
from tocsin.domain.executions.run_context import RunContext
from tocsin.domain.periods.identity import PeriodKey, period_key
from tocsin.domain.periods.recovery import stands_for
from tocsin.domain.periods.repeats import (
    Repeat,
    find_duplicate_run,
    is_missed_run,
    is_range_lost,
    select_undone,
)
from tocsin.domain.periods.reruns import Consent, ExclusionReason, find_exclusion_reason
from tocsin.domain.periods.windows import is_overtaken


@pytest.mark.parametrize(
    ("found", "changed_at", "exclusion"),
    [
        (period(mark=mark("done")), mark("done").at, ExclusionReason.SETTLED),
        (period(run("timed_out")), NOW + SECOND, ExclusionReason.UNCERTAIN),
        (period(run("cancelled")), NOW + SECOND, ExclusionReason.IN_DOUBT),
    ],
)
def test_consent_does_not_extend_to_what_happens_after_the_request(found, changed_at, exclusion):
    consent = Consent(changed_at, settled=True, uncertain=True)
    assert find_exclusion_reason(found, consent) is None
    assert find_exclusion_reason(found, consent._replace(at=changed_at - 1)) is exclusion


def test_a_retry_duplicates_only_a_later_success_that_it_was_not_meant_to_repeat():
    before, success, after = runs = history("failed succeeded cancelled")
    done = period(*runs)
    assert find_duplicate_run(before, done) == success
    assert find_duplicate_run(after, done) is None
    repeat = replace(after, retry_of=success.id, finished_at=success.finished_at)
    assert find_duplicate_run(repeat, done) is None


@pytest.mark.parametrize(
    ("earlier", "retries"),
    [(run("failed"), 1), (run("failed", input="{}"), 2), (run("timed_out"), 2)],
)
def test_a_retried_window_stands_in_for_neither_custom_nor_uncertain_runs(earlier, retries):
    wide = run("failed", 60, original_fire_time=None, context=RunContext(since=NOW - HOUR))
    repeats = [
        Repeat(earlier, period(earlier)),
        Repeat(wide, period(wide, key=PeriodKey(NOW + HOUR))),
    ]
    assert select_undone(repeats, Consent(NOW + DAY, uncertain=True)) == repeats[-retries:]


@pytest.mark.parametrize(
    ("ended", "missed"),
    [
        (run("cancelled"), True),
        (run("misfired"), True),
        (run("cancelled", 1), False),
        (run("paused"), False),
        (run("failed"), False),
        (run("misfired", reason=Reason.REQUESTED), False),
    ],
)
def test_a_missed_run_is_a_scheduled_one_that_was_meant_to_run(ended, missed):
    assert is_missed_run(ended) is missed


@pytest.mark.parametrize(("count", "lost"), [(2, True), (3, False), (5, True)])
def test_a_skipped_range_is_lost_if_the_schedule_has_other_times_within_it(count, lost):
    skipped = run("misfired", skipped_until=NOW + 2 * HOUR, skipped_count=count)
    assert is_range_lost(skipped, JOB) is lost


@pytest.mark.parametrize(
    ("waiting", "overtaken"),
    [
        (run("pending", 1), True),
        (run("pending", 3), False),
        (run("pending", 1, input="{}"), False),
        (run("pending", 1, trigger=TriggerKind.MANUAL), False),
    ],
)
def test_a_success_overtakes_the_usual_runs_that_were_waiting(waiting, overtaken):
    assert is_overtaken(waiting, period(run("succeeded", 2))) is overtaken


@pytest.mark.parametrize(("minute", "decides"), [(60, True), (61, False)])
def test_an_earlier_period_stands_only_for_a_run_that_gave_way_to_it(minute, decides):
    loss = skipped_execution(JOB, [NOW + HOUR], NOW + HOUR, Reason.OVERLAP, NOW + HOUR)
    assert stands_for(run("succeeded", minute), loss) is decides


def test_a_retry_with_a_body_keeps_its_period_without_the_first_run():
    first = run("failed", 1, trigger=TriggerKind.MANUAL, input="{}")
    retry = run("failed", 2, retry_of=first.id, input="{}")
    key = period_key(JOB.spec, first)
    assert period_key(JOB.spec, retry) == PeriodKey.from_id(key.id) == key
