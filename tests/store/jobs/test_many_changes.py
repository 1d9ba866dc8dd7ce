"""Changing several jobs in one call, and reading what their changes are planned from."""

from dataclasses import replace

from tests.support.build import HOUR, NO_LIMITS, NOW, changed, every, job, timer
from tests.support.store.drive import add, claim, join
from tocsin.domain.dependencies.model import Parent
from tocsin.domain.errors import CapacityExceeded, Conflict, InvalidInput
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import Job, JobStatus
from tocsin.store.port import JobQuery, StorageLimits, Store
from tocsin.store.port.jobs import JobWrite


def edit(old: Job, *, name: str | None = None, **fields: object) -> JobWrite:
    new = changed(old, now=NOW, name=name or old.name, spec=replace(old.spec, **fields))
    return JobWrite(job=new, if_version=old.version, timer=timer(new), now=NOW)


def deletion(old: Job) -> JobWrite:
    new = changed(old, now=NOW, status=JobStatus.DELETED)
    return JobWrite(job=new, if_version=1, timer=None, cancel_waiting=Reason.DELETED, now=NOW)


async def list_versions(store: Store, **filters: object) -> dict[str, int]:
    page = await store.list_jobs(JobQuery(now=NOW, **filters))
    return {view.job.name: view.job.version for view in page.items}


async def test_each_job_gets_its_own_definition_tags_and_timer(store: Store) -> None:
    first, second, third = jobs = [job(name, tags=("old", "kept")) for name in "abc"]
    await add(store, *jobs)
    later = edit(second, schedule=every(HOUR, anchor=NOW + HOUR))
    writes = [edit(first, tags=("new", "kept")), later, deletion(third)]
    assert await store.change_jobs(writes, limits=NO_LIMITS) == [[], [], []]
    assert await store.get_jobs([own.id for own in jobs]) == {w.job.id: w.job for w in writes}
    assert await list_versions(store, tags=("new",)) == {"a": 2}
    assert await list_versions(store, tags=("old",)) == {"b": 2}
    views = await store.get_job_views([own.id for own in jobs], now=NOW)
    assert [views[own.id].next_fire_at for own in jobs] == [NOW, NOW + HOUR, None]
    assert (await store.storage_usage()).jobs == 2


async def test_a_refusal_or_a_failed_condition_affects_no_other_job(store: Store) -> None:
    jobs = {name: job(name) for name in ("first", "renamed", "stale", "parent", "last")}
    await add(store, *jobs.values())
    await add(store, job("child", after=(Parent(name="parent"),)))
    writes = [
        edit(jobs["first"], description="new"),
        edit(jobs["renamed"], name="child"),
        replace(edit(jobs["stale"], description="new"), if_version=7),
        deletion(jobs["parent"]),
        edit(jobs["last"], description="new"),
    ]
    first, renamed, stale, parent, last = await store.change_jobs(writes, limits=NO_LIMITS)
    assert (first, stale, last) == ([], None, [])
    assert isinstance(renamed, InvalidInput)
    assert isinstance(parent, Conflict)
    unchanged = dict.fromkeys(("renamed", "stale", "parent", "child"), 1)
    assert await list_versions(store) == unchanged | {"first": 2, "last": 2}


async def test_the_jobs_that_fit_into_the_limit_of_bytes_are_changed(store: Store) -> None:
    await add(store, *(jobs := [job(name) for name in "abc"]))
    limits = StorageLimits(max_jobs=3, max_bytes=(await store.storage_usage()).bytes + 250)
    writes = [edit(own, description="x" * 100) for own in jobs]
    *fitting, last = await store.change_jobs(writes, limits=limits)
    assert fitting == [[], []]
    assert isinstance(last, CapacityExceeded)


async def test_each_deletion_returns_the_runs_that_it_has_ended(store: Store) -> None:
    await add(store, *(jobs := [job(name) for name in "ab"]))
    await join(store)
    runs = {own.job.id: own.execution.id for own in (await claim(store)).claims}
    await store.release_claims("inc-a", list(runs.values()), now=NOW)
    await add(store, idle := job("idle"))
    outcomes = await store.change_jobs(list(map(deletion, [*jobs, idle])), limits=NO_LIMITS)
    assert [[run.id for run in ended] for ended in outcomes] == [
        *([runs[own.id]] for own in jobs),
        [],
    ]


async def test_a_state_says_what_a_change_of_its_job_has_to_consider(store: Store) -> None:
    await add(store, running := job("running"))
    await join(store)
    await claim(store)
    parent, handler, hidden = job("parent"), job("handler"), job("running", namespace="other")
    child = job("child", after=(Parent(name="parent"),), on_failure="handler")
    await add(store, parent, handler, hidden)
    await add(store, child)
    ids = [own.id for own in (running, parent, handler, child, hidden)]
    states = await store.get_job_states("default", [*ids, "no id"], now=NOW, planned_until=NOW)
    assert {
        state.view.job.name: (state.last_planned, state.is_named, state.has_work)
        for state in states.values()
    } == {
        "running": (NOW, False, True),
        "parent": (None, True, False),
        "handler": (None, True, False),
        "child": (None, False, False),
    }
    assert states[running.id].view == await store.get_job("default", "running", now=NOW)
    earlier = await store.get_job_states("default", ids, now=NOW, planned_until=NOW - 1)
    assert earlier[running.id].last_planned is None
