"""When a success makes a failing job healthy again."""

import pytest

from tests.support.build import DAY, HOUR
from tests.support.tables import table
from tests.unit.periods.facts import (
    DAILY,
    NOW,
    ON_DEMAND,
    TOMORROW,
    YESTERDAY,
    Facts,
    T,
    job,
    marked,
    ran,
    retried,
    triggered,
)
from tocsin.domain.executions.model import TriggerKind
from tocsin.domain.periods.recovery import (
    backfill_counts,
    can_recover,
    custom_run_covers,
    makes_up_for,
    stands_for,
)

BACKFILL = {"trigger": TriggerKind.BACKFILL}


@table(
    ("failure", "values", "others", "recovers"),
    {
        "an earlier failure is made up for": (ran("failed", YESTERDAY), {}, [], True),
        "the period's own failure is made up for": (ran("failed"), {}, [], True),
        "a later failure remains": (ran("failed", TOMORROW), {}, [], False),
        "a later failure was marked as skipped": (
            ran("failed", TOMORROW),
            {"marks": marked("skipped", TOMORROW, at=T + 2 * DAY)},
            [],
            True,
        ),
        "a later failure was repaired": (
            ran("failed", TOMORROW),
            {},
            [retried("succeeded", TOMORROW + HOUR, TOMORROW)],
            True,
        ),
        "an extra run repeats the same work": (triggered("failed", T + 1), {}, [], True),
        "an extra run repeats that work up to the next time": (
            triggered("failed", TOMORROW),
            {},
            [],
            True,
        ),
        "a later extra run does later work": (triggered("failed", TOMORROW + 1), {}, [], False),
        "a failed trigger at the period's own time is made up for": (
            triggered("failed", T, extra=False),
            {},
            [],
            True,
        ),
        "a later trigger is other work": (triggered("failed", T + 1, extra=False), {}, [], False),
    },
)
def test_a_success_makes_up_for_all_but_later_undone_periods(failure, values, others, recovers):
    success = retried("succeeded", T + 2 * DAY)
    facts = Facts(job(DAILY, success, failure, *others, **values), now=T + 3 * DAY)
    assert makes_up_for(facts, facts.job, success, [failure]) is recovers


CUSTOM = triggered("succeeded", input="{}")


def narrowed(*runners):
    return triggered("succeeded", partial=True, narrowed=True, runners=runners)


@pytest.mark.parametrize(
    ("schedule", "run", "recovers"),
    [
        (DAILY, ran("succeeded"), True),
        (DAILY, ran("failed"), False),
        (DAILY, CUSTOM, False),
        (ON_DEMAND, CUSTOM, True),
        (ON_DEMAND, narrowed("a"), False),
    ],
)
def test_only_a_success_of_the_usual_work_makes_a_job_healthy(schedule, run, recovers):
    assert can_recover(job(schedule).subject, run) is recovers


@pytest.mark.parametrize(
    ("success", "trouble", "covers"),
    [
        (CUSTOM, None, False),
        (CUSTOM, ran("failed"), False),
        (CUSTOM, CUSTOM, True),
        (CUSTOM, narrowed("a"), True),
        (narrowed("a"), CUSTOM, False),
        (narrowed("a"), narrowed("a"), True),
        (narrowed("a", "b"), narrowed("a"), True),
        (narrowed("a"), narrowed("a", "b"), False),
    ],
)
def test_a_custom_success_ends_the_trouble_of_a_custom_run_on_its_hosts(success, trouble, covers):
    assert custom_run_covers(success, trouble) is covers


@table(
    ("earlier", "latest", "skipped", "counts"),
    {
        "a period after the latest one shows the job's present health": ([], T - 1, None, True),
        "the latest period shows the job's present health": ([], T, None, True),
        "an older period says nothing about health": ([], T + 1, None, False),
        "a period that was never due does not count": ([], None, None, False),
        "it makes up for a misfire": ([], None, ran("misfired"), True),
        "it makes up for a failure": ([ran("failed")], None, None, True),
        "a period that had succeeded has nothing to make up for": (
            [ran("succeeded")],
            None,
            ran("misfired"),
            False,
        ),
        "a period that a retry has repaired has nothing to make up for": (
            [ran("failed"), retried("succeeded")],
            None,
            None,
            False,
        ),
        "an earlier backfill's failure has left nothing to make up for": (
            [retried("failed", **BACKFILL)],
            None,
            None,
            False,
        ),
        "it makes up for a failed repair": (
            [retried("failed", repair=True, **BACKFILL)],
            None,
            None,
            True,
        ),
        "a cancelled repair is no failure": (
            [retried("cancelled", repair=True, **BACKFILL)],
            None,
            None,
            False,
        ),
    },
)
def test_a_backfill_counts_for_the_latest_period_or_one_that_went_wrong(
    earlier, latest, skipped, counts
):
    success = retried("succeeded", NOW, **BACKFILL)
    facts = Facts(job(DAILY, *earlier, success))
    assert backfill_counts(facts, facts.job, success, latest, skipped) is counts


@pytest.mark.parametrize(
    ("time", "loss", "stands"),
    [
        (T - 1, ran("misfired"), False),
        (T, ran("misfired"), True),
        (T + 1, ran("misfired"), True),
        (T, ran("misfired", skipped_until=T + 1), False),
        (T - 1, ran("queue_full"), True),
    ],
)
def test_a_result_stands_for_a_loss_of_its_own_or_an_earlier_period(time, loss, stands):
    assert stands_for(ran("succeeded", time), loss) is stands
