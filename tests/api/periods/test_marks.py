"""Which periods a mark names, whom it reaches, and what it records."""

import pytest

from tests.api.dependencies.driver import instant
from tests.api.periods.chain import NIGHTLY, ONCE, local
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.services.common.scope import CallerScope

__all__ = ["local"]

ADMIN = CallerScope()
TAGGED = CallerScope(grant=Grant(role=Role.OPERATOR, tags=frozenset({"etl"})))


@pytest.fixture
async def waiting(local):
    """On the 12th ``dump`` has failed. ``mail`` and the untagged ``purge`` wait for it."""
    await local.job("dump", NIGHTLY, tags=["etl"], **ONCE)
    await local.job("mail", after=["dump"], tags=["etl"], wait="1h")
    await local.job("purge", after=["dump"], wait="1h")
    await local.go("12T01:00")
    await local.end("dump", ok=False)
    return local


async def mark(site, status, *periods, of="dump", scope=ADMIN, preview=False, **fields):
    services = site.api.context.services
    subject = await services.monitors.find(of) or (await services.jobs.get(of)).job
    body = {"status": status, "periods": list(periods), **fields}
    return await services.marks.with_scope(scope).mark(subject, body, preview=preview)


async def audited(site, action):
    entries = (await site.api.get("/api/v1/audit", action=action))["items"]
    return {entry["subject"]["name"]: entry["after"] for entry in entries}


async def test_a_mark_neither_starts_nor_skips_nor_names_a_hidden_child(waiting):
    with pytest.raises(Forbidden):
        await mark(waiting, "done", "next", "latest", scope=TAGGED)
    with pytest.raises(Forbidden):
        await mark(waiting, "skipped", "latest", downstream=True, scope=TAGGED)
    view = await mark(waiting, "skipped", "latest", scope=TAGGED)
    assert ([entry.job.name for entry in view.dependents], view.starts) == (["mail"], [])


async def test_a_skip_is_audited_for_each_job_with_its_note(waiting):
    await mark(waiting, "skipped", "latest", "2027-01-12", downstream=True, note=" holiday ")
    details = {"marked": "skipped", "periods": ["2027-01-12T01:00:00Z"], "note": "holiday"}
    assert await audited(waiting, "job.mark") == dict.fromkeys(("dump", "mail", "purge"), details)


async def test_a_monitors_mark_starts_the_descendants_that_wait_for_its_last_period(local):
    await local.monitor("dump", schedule={"cron": NIGHTLY})
    await local.go("12T12:00")
    await local.job("purge", after=[{"monitor": "dump"}])
    await local.job("mail", after=["purge"])
    await local.go("13T01:00")
    assert (await mark(local, "done", "2027-01-12", preview=True)).starts == []
    assert await audited(local, "monitor.mark") == {}
    assert (await mark(local, "done", "2027-01-12", "2027-01-13")).starts == ["purge", "mail"]
    assert set(await audited(local, "job.trigger")) == {"purge", "mail"}


async def test_a_monitors_period_is_the_latest_from_its_own_time(local):
    await local.monitor("dump", schedule={"cron": NIGHTLY})
    local.api.clock.now = instant("13T01:00")
    view = await mark(local, "skipped", " Latest ", "next", preview=True)
    assert [period.key.time for period in view.periods] == [
        instant("13T01:00"),
        instant("14T01:00"),
    ]


@pytest.mark.parametrize("word", ["latest", "next"])
async def test_an_unscheduled_job_without_runs_has_no_period_to_mark(local, word):
    await local.job("dump")
    with pytest.raises(InvalidInput, match=f"no {word} period"):
        await mark(local, "done", word)


async def test_undone_work_is_listed_by_job_tags_and_namespace(waiting):
    async def listed(scope, job=None):
        periods = waiting.api.context.services.periods.with_scope(scope)
        page = await periods.list_undone(job, before=None, limit=10)
        return {entry.job.name for entry in page.items}

    await waiting.go("12T03:00")
    assert await listed(TAGGED) == {"dump", "mail"}
    assert await listed(ADMIN, "purge") == {"purge"}
    assert await listed(CallerScope(namespace="team")) == set()
