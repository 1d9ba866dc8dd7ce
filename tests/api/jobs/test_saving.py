"""Saving jobs one at a time, in batches and by upsert."""

import pytest

from tests.api.harness import JOB
from tests.support.build import HOUR, NOW
from tocsin.domain.access.permissions import Grant, Role
from tocsin.domain.errors import Forbidden, InvalidInput
from tocsin.services.common.scope import CallerScope
from tocsin.services.jobs.upserts import CONCURRENCY, JobUpserter

COMMAND = {"target": {"command": "backup", "runner": ["db"]}}


@pytest.fixture
def jobs(api):
    return api.context.services.jobs


@pytest.mark.parametrize(
    "fields",
    [
        {"pool": "absent"},
        {"schedule": {"cron": "0 1 * * *", "calendar": "absent"}},
        {"after": ["absent"]},
        {"notify_output": ["absent"], **COMMAND},
        {"target": JOB["target"] | {"credential": "absent"}},
        {"target": JOB["target"] | {"headers": {"X-Token": "{{ secret.ABSENT }}"}}},
    ],
)
async def test_neither_an_edit_nor_a_later_job_of_a_batch_can_name_what_is_missing(jobs, fields):
    await jobs.put("load", JOB)
    with pytest.raises(InvalidInput, match=r"(?i)absent|existing channel") as edit:
        await jobs.put("load", JOB | fields)
    with pytest.raises(InvalidInput) as batch:
        await jobs.create_batch({"jobs": [JOB, JOB | fields]})
    assert batch.value.problems == edit.value.with_prefix("jobs.1").problems


async def test_a_pool_serves_only_its_own_namespace(api, jobs):
    await api.ask("PUT", "/api/v1/pools/db", status=201, json={"concurrency": 1})
    team = jobs.with_scope(CallerScope(namespace="team"))
    await team.put("old", JOB)
    for name in ("old", "new"):
        with pytest.raises(InvalidInput, match="pool"):
            await team.put(name, JOB | {"pool": "db"})


async def test_an_edit_must_keep_one_of_the_tags_of_its_key(jobs):
    own = jobs.with_scope(CallerScope(grant=Grant(role=Role.EDITOR, tags=frozenset("ab"))))
    await own.put("load", JOB | {"tags": ["a"]})
    await own.patch("load", {"tags": ["c", "b"]})
    with pytest.raises(Forbidden):
        await own.patch("load", {"tags": ["c"]})


async def test_the_audit_log_has_the_skipped_time_and_the_end_of_a_pause(api, jobs):
    await jobs.put("load", JOB)
    await jobs.skip("load")
    await jobs.unskip("load")
    await jobs.pause("load", until=NOW + HOUR)
    entries = {entry["action"]: entry for entry in (await api.get("/api/v1/audit"))["items"]}
    assert entries["job.skip"]["after"]["skipped_fire_at"] == "2026-01-01T00:15:00Z"
    assert entries["job.unskip"]["before"]["skipped_fire_at"] == "2026-01-01T00:15:00Z"
    assert entries["job.pause"]["after"]["paused_until"] == "2026-01-01T01:00:00Z"


async def test_an_upsert_names_removed_fields_and_user_data_as_a_whole(jobs):
    target = JOB["target"] | {"body": {"day": 1}, "headers": {"X-Team": "ops"}}
    await jobs.put("load", JOB | {"target": target, "metadata": {"team": "ops"}})
    (outcome,) = await JobUpserter(jobs).put([JOB | {"name": "load"}])
    assert outcome.changes == ("metadata", "target.body", "target.headers")


async def test_a_long_upsert_keeps_its_order_and_finds_a_distant_duplicate(jobs):
    names = [f"job-{number}" for number in range(CONCURRENCY + 1)]
    items = [JOB | {"name": name} for name in names]
    *saved, repeated = await JobUpserter(jobs).put([*items, items[0] | {"after": ["job-1"]}])
    assert [outcome.job.name for outcome in saved] == names
    assert "given twice" in str(repeated)


async def test_an_id_finds_no_deleted_or_foreign_job(jobs):
    live, deleted = [(await jobs.create(JOB)).view.job.id for _ in range(2)]
    await jobs.delete(deleted)
    assert list(await jobs.find_by_refs([live.upper(), deleted])) == [live.upper()]
    team = jobs.with_scope(CallerScope(namespace="team"))
    assert await team.find_by_refs([live]) == await team.find_by_ids([live]) == {}


async def test_a_long_batch_announces_its_earliest_run_and_is_replayed_whole(
    api, jobs, monkeypatch
):
    monkeypatch.setattr("tocsin.services.jobs.creation.REPLAYED_PER_READ", 2)
    batch = {"jobs": [JOB | {"schedule": {"every": every}} for every in ("2h", "1h", "3h")]}
    first, again = [await jobs.create_batch(batch, key="once") for _ in range(2)]
    assert [view.job.id for view in again.replayed] == [new.job.id for new in first.fresh]
    assert [event.due_at for event in api.news] == [NOW + HOUR]
