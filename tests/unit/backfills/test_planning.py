"""Which periods a repair or a downstream backfill runs, and which it leaves to a user."""

import pytest

from tests.support.build import DAY, HOUR, NOW, at, every, job, triggered
from tests.support.store import drive
from tocsin.domain.backfills.repair import plan_repair
from tocsin.domain.backfills.selection import select_downstream, select_periods
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.errors import InvalidInput
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.periods.identity import PeriodKey
from tocsin.domain.periods.reruns import Consent
from tocsin.domain.periods.state import Cause, Period, PeriodState
from tocsin.domain.periods.tracking import Entry

LATER = NOW + DAY
LOAD = job("load", every(HOUR))
REGULAR, CUSTOM = PeriodKey(NOW), PeriodKey(NOW, variant="eu")


def child(name, *parents, interval=HOUR, **fields):
    return job(
        name, every(interval), after=tuple(Parent(name=parent) for parent in parents), **fields
    )


def period(state=PeriodState.OPEN, reason=Cause.FAILED, key=REGULAR, **fields):
    return Period(key=key, state=state, reason=reason, **fields)


async def repair(store, jobs, selected, accepts=True):
    await drive.add(store, *jobs, after=LATER)
    entries = [Entry(member, selected) for member in jobs]
    return await store.read_periods(
        lambda reader: plan_repair(reader, jobs[0], lambda *_: accepts, selected=entries),
        now=LATER,
    )


async def downstream(store, jobs, times, planned_until=LATER):
    await drive.add(store, LOAD, after=LATER)
    await drive.add(store, *jobs, after=planned_until)

    def select(reader):
        consent = Consent(LATER)
        root = select_periods(reader, LOAD, times, variant="", consent=consent)
        return select_downstream(
            reader, root, repeat=False, consent=consent, can_see=lambda _: True
        )

    return await store.read_periods(select, now=LATER)


@pytest.mark.parametrize(
    ("fields", "selected"),
    [
        ({"status": JobStatus.COMPLETED}, period()),
        ({"status": JobStatus.COMPLETED}, period(PeriodState.IN_PROGRESS, Cause.RUNNING)),
        ({"schedule": at(NOW)}, period()),
        ({"schedule": at(NOW + HOUR)}, period(key=CUSTOM)),
        ({}, period(PeriodState.UNCERTAIN, Cause.UNCONFIRMED)),
        ({}, period(PeriodState.UNKNOWN, Cause.SCHEDULE_CHANGED)),
        ({}, period(PeriodState.DROPPED, Cause.BEFORE_CREATION)),
    ],
)
async def test_a_repair_takes_a_selected_period(store, fields, selected):
    plan = await repair(store, [job(**fields)], selected)
    assert ([step.wanted for step in plan.steps], plan.leftovers) == ([[selected]], [])


@pytest.mark.parametrize(
    ("fields", "selected", "advice"),
    [
        ({"status": JobStatus.PAUSED}, period(), "Resume the job"),
        ({"status": JobStatus.CANCELLED}, period(), "no longer runs"),
        ({"schedule": at(NOW + HOUR)}, period(), "only run has moved"),
        ({}, period(PeriodState.DROPPED, Cause.NOT_STARTED), "never ran"),
        ({}, period(PeriodState.WAIVED, Reason.REQUESTED), "after all"),
    ],
)
async def test_a_repair_says_why_it_leaves_a_period(store, fields, selected, advice):
    plan = await repair(store, [job(**fields)], selected)
    assert not plan.steps
    assert advice in plan.leftovers[0].advice.text


@pytest.mark.parametrize(
    ("fields", "selected"),
    [
        ({}, period(PeriodState.DONE, Cause.SUCCEEDED)),
        ({}, period(PeriodState.WAIVED, Cause.MARKED)),
        ({}, period(PeriodState.IN_PROGRESS, Cause.EXPECTED, PeriodKey(LATER + HOUR))),
        ({"status": JobStatus.PAUSED}, period(PeriodState.IN_PROGRESS, Cause.RUNNING)),
    ],
)
async def test_a_repair_ignores_what_is_settled_or_cannot_end_yet(store, fields, selected):
    plan = await repair(store, [job(**fields)], selected)
    assert (plan.steps, plan.leftovers) == ([], [])


@pytest.mark.parametrize(
    ("key", "accepts", "runs"),
    [(CUSTOM, True, True), (CUSTOM, False, False), (REGULAR, False, False)],
)
async def test_a_period_needs_its_parameters_accepted(store, key, accepts, runs):
    failed = period(key=key, runs=[triggered(LOAD, state=State.FAILED)])
    assert bool((await repair(store, [LOAD], failed, accepts)).steps) is runs


@pytest.mark.parametrize(
    ("hours", "planned", "wanted"),
    [((1, 3), 24, [1, 1.5, 3, 3.5]), ((1, 3), 3, [1, 1.5, 3]), ((24,), 30, [24])],
)
async def test_a_child_gets_its_past_planned_times_within_the_parents_periods(
    store, hours, planned, wanted
):
    pay, times = child("pay", "load", interval=HOUR // 2), [NOW + hour * HOUR for hour in hours]
    (step,) = await downstream(store, [pay], times, NOW + planned * HOUR)
    assert [(chosen.key.time - NOW) / HOUR for chosen in step.wanted] == wanted


async def test_a_child_of_two_parents_follows_both_and_gets_the_times_of_either(store):
    rare = child("rare", "load", interval=2 * HOUR)
    _, step = await downstream(
        store, [rare, child("pay", "load", "rare")], [NOW + HOUR, NOW + 2 * HOUR]
    )
    assert step.scheduled == [NOW + hour * HOUR for hour in (1, 2, 3)]
    assert set(step.parent_ids) == {LOAD.id, rare.id}


def children(count):
    return [child(f"pay-{number}", "load") for number in range(count)]


async def test_fifty_jobs_can_follow_a_backfill(store):
    assert len(await downstream(store, children(50), [NOW])) == 50


async def test_a_backfill_refuses_more_than_fifty_descendants(store):
    with pytest.raises(InvalidInput, match="at most 50 jobs"):
        await downstream(store, children(51), [NOW])


async def test_fifty_jobs_can_follow_a_repair(store):
    plan = await repair(store, [LOAD, *children(50)], period())
    assert [step.parent_ids for step in plan.steps] == [(), *[(LOAD.id,)] * 50]
