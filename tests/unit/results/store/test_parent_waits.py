"""How the wait of a run for its parents ends."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW, every, succeed, timer
from tests.support.store.drive import change, claim_all, claim_one
from tests.support.store.statement_counts import count_statements
from tests.unit.store.scenarios import check_waits, finish, hourly, parents, runs_of, start
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.jobs.model import Overlap


@pytest.mark.parametrize("order", ["ab", "ba"])
async def test_a_child_is_due_when_its_last_parent_succeeds(store, order):
    await start(store, hourly("a"), hourly("b"), child := hourly("child", "a", "b"))
    await finish(store, **{order[0]: succeed})
    assert [need.name for need in runs_of(store, child)[0].parent_wait.unmet] == [order[1]]

    await finish(store, NOW + MINUTE, **{order[1]: succeed})

    (run,) = runs_of(store, child)
    assert (run.due, run.available_at, run.reason) == (NOW + MINUTE, NOW + MINUTE, None)


@pytest.mark.parametrize(
    ("overlap", "expected"),
    [
        (Overlap.ALLOW, ["due", "due", "due"]),
        (Overlap.QUEUE, ["due", "queued", "queued"]),
        (Overlap.SKIP, ["due", Reason.OVERLAP, Reason.OVERLAP]),
        (Overlap.REPLACE, [Reason.REPLACED, Reason.REPLACED, "due"]),
    ],
)
async def test_runs_that_are_released_together_meet_the_overlap_policy_in_order(
    store, overlap, expected
):
    child = hourly("child", "a", schedule=every(MINUTE), wait=HOUR, overlap=overlap)
    await start(store, hourly("a"), child)
    for minute in range(3):
        await claim_all(store, now := NOW + minute * MINUTE)

    await finish(store, now, a=succeed)
    for step in range(1, 4):
        await check_waits(store, now + step)

    assert [
        run.reason or ("queued" if run.queued else "due") for run in runs_of(store, child)
    ] == expected


@pytest.mark.parametrize(("waited", "skipped"), [(MINUTE - 1, 0), (MINUTE, 1)])
async def test_a_run_counts_as_skipped_from_the_end_of_its_wait(store, waited, skipped):
    await start(store, hourly("a"), hourly("child", "a", wait=MINUTE))
    await claim_all(store)

    await check_waits(store, NOW + waited)

    assert (await store.stats(since=NOW, now=NOW + HOUR)).totals.skipped == skipped


async def test_a_skipped_run_names_each_ancestor_that_held_it_up_once(store):
    a, b, c, d = hourly("a"), hourly("b", "a"), hourly("c", "b"), hourly("d", "c")
    await start(
        store, a, b, c, d, hourly("done"), child := hourly("child", "done", "d", "c", wait=MINUTE)
    )
    await finish(store, done=succeed)

    await check_waits(store, NOW + MINUTE)

    assert runs_of(store, child)[0].parent_wait.causes == (d.id, c.id, b.id, a.id)


async def test_children_that_give_up_together_share_the_lookup_of_their_parents(store):
    names, frequent = [f"job-{number}" for number in range(20)], {"schedule": every(MINUTE)}
    children = [hourly(f"after-{name}", name, wait=MINUTE, **frequent) for name in names]
    await start(store, *(hourly(name, **frequent) for name in names), *children)
    await claim_all(store)

    with count_statements() as statements:
        await check_waits(store, NOW + MINUTE)

    assert {runs_of(store, child)[0].state for child in children} == {State.SKIPPED}
    for table in ("job_parents", "job_hooks"):
        assert max(times for sql, times in statements.items() if table in sql) < len(children) / 2


async def test_a_backlog_of_waits_ends_in_every_namespace(store, monkeypatch):
    monkeypatch.setattr("tocsin.store.sql.dependencies.store.WAITS_PER_TRANSACTION", 2)
    children = [hourly(name, "a", wait=MINUTE, namespace=space) for name in "bcd" for space in "xy"]
    await start(store, hourly("a", namespace="x"), hourly("a", namespace="y"), *children)
    await claim_all(store)
    await check_waits(store, NOW + 1)

    await check_waits(store, NOW + MINUTE)

    assert [runs_of(store, child)[0].state for child in children] == [State.SKIPPED] * 6


async def test_a_success_releases_more_children_than_one_step_wakes(store, monkeypatch):
    for limit in ("WOKEN_PER_TRANSACTION", "WOKEN_PER_STEP"):
        monkeypatch.setattr(f"tocsin.store.sql.dependencies.wakeups.{limit}", 1)
    await start(store, hourly("a"), *(hourly(name, "a") for name in "bcd"))

    await finish(store, a=succeed)
    await check_waits(store, NOW + 1)

    assert len(await claim_all(store, NOW + 1)) == 3


async def test_results_for_different_periods_release_their_children_together(store):
    later = every(HOUR, anchor=NOW + MINUTE)
    await start(
        store,
        hourly("a"),
        hourly("b", schedule=later),
        hourly("c", "a"),
        hourly("d", "b", schedule=later),
    )
    await claim_all(store)

    await finish(store, NOW + MINUTE, a=succeed, b=succeed)

    assert {call.job.name for call in await claim_all(store, NOW + MINUTE)} == {"c", "d"}


@pytest.mark.parametrize("after", [(), parents("b")])
async def test_removing_the_unmet_parent_releases_a_run(store, after):
    await start(store, hourly("a"), hourly("b"), child := hourly("child", "a", "b"))
    await finish(store, b=succeed)

    await change(store, child, after=after, timer=timer(child, after=NOW))

    assert (await claim_one(store)).job.name == "child"
