"""The sweep's search for jobs whose work does not start."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, MINUTE, NOW, SECOND, at, every, fail, triggered
from tests.support.store.drive import add, claim_all, trigger
from tests.unit.store.scenarios import finish, hourly, start
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.policy.routing import SubjectSelector
from tocsin.domain.jobs.model import JobStatus, Overlap


async def down_after(desk, millis):
    """Return what a node's first sweep finds after some time without claims."""
    desk.clock.pass_by(millis)
    desk.start()
    await desk.step()
    return {name for found in (await desk.down()).values() for name in found}


@pytest.mark.parametrize(
    ("millis", "expected"),
    [(MINUTE - 1, ""), (MINUTE, "a"), (2 * MINUTE - 1, "a"), (2 * MINUTE, "ab")],
)
async def test_each_job_is_late_from_the_limit_of_its_own_rule(store, millis, expected):
    desk = AlertDesk(store)
    await desk.rule("tagged", scope=SubjectSelector(tags=("urgent",)), late=MINUTE)
    await desk.rule("named", scope=SubjectSelector(names=("b",)), late=2 * MINUTE)
    await add(
        store, hourly("a", tags=("db", "urgent")), hourly("b", overlap=Overlap.SKIP), hourly("c")
    )

    assert await down_after(desk, millis) == set(expected)


async def test_a_job_is_as_late_as_its_oldest_work(store):
    desk = AlertDesk(store)
    await desk.rule("other", scope=SubjectSelector(names=("other",)), late=SECOND)
    await desk.rule("rest", late=MINUTE)
    await add(store, of := hourly("a"))
    await trigger(store, triggered(of, NOW + SECOND))

    assert await down_after(desk, MINUTE) == {"a"}


async def test_a_waiting_child_and_a_paused_job_are_not_late(store):
    desk = AlertDesk(store)
    await desk.rule(late=MINUTE)
    await start(
        store,
        hourly("parent"),
        hourly("child", "parent"),
        paused := hourly("paused", status=JobStatus.PAUSED),
    )
    await claim_all(store)
    await trigger(store, triggered(paused))
    await add(store, hourly("unclaimed"))

    assert await down_after(desk, MINUTE) == {"unclaimed"}


@pytest.mark.parametrize(("millis", "expected"), [(DAY - 1, {"once", "weekly"}), (DAY, {"weekly"})])
async def test_an_unreported_failure_of_a_job_without_further_runs_lapses_after_a_day(
    store, millis, expected
):
    desk = AlertDesk(store)
    await desk.rule(alert_types=(AlertType.LATE,))
    await start(store, hourly("once", schedule=at(NOW)), hourly("weekly", schedule=every(7 * DAY)))
    await finish(store, once=fail, weekly=fail)

    await desk.rule()

    assert await down_after(desk, millis) == expected
