"""The requests for a repair. Which periods it takes is the subject of simulation/periods."""

import asyncio

import pytest

from tests.api.harness import JOBS
from tests.api.periods.chain import (
    chain,
    create_chain,
    finish_runs,
    local,
    on_day,
    run_night,
    site,
    states,
    steps,
)

__all__ = ["chain", "local", "site"]

REPAIRS = f"{JOBS}/dump/repairs"
PREVIEW = f"{REPAIRS}:preview"
ALL_STEPS = [("dump", 1), ("purge", 2), ("mail", 2)]


@pytest.fixture
async def failed(local):
    """``dump`` failed on the 12th."""
    await create_chain(local)
    await run_night(local, 12, failing="dump")
    return local


async def post(site, path, status=200, **options):
    return (await site.api.ask("POST", path, status=status, **options)).json()


async def count_backfills(site):
    names = ("dump", "purge", "mail")
    return [len((await site.api.get(f"{JOBS}/{name}/backfills"))["items"]) for name in names]


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_repair_runs_what_its_preview_lists_and_leaves_nothing_open(chain):
    preview = await post(chain, PREVIEW)
    assert (steps(preview), preview["total"], preview["remaining"]) == (ALL_STEPS, 5, [])
    assert steps(await post(chain, PREVIEW, json={"to": "2027-01-12"})) == []
    last_day = await post(chain, PREVIEW, json={"from": "2027-01-14"})
    assert steps(last_day) == [("purge", 1), ("mail", 1)]
    assert await count_backfills(chain) == [0, 0, 0]

    repair = await post(chain, REPAIRS, 202)
    assert [step | {"backfill_id": None} for step in repair["steps"]] == preview["steps"]
    started = await finish_runs(chain)
    for expected in (on_day(13, "dump", "purge", "mail"), on_day(14, "purge", "mail")):
        assert [run for run in started if run[1] == expected[0][1]] == expected
    assert len(started) == 5
    assert {state for _, state, _ in await states(chain, "mail")} == {"done"}
    (backfill,) = (await chain.api.get(f"{JOBS}/dump/backfills"))["items"]
    assert (backfill["id"], backfill["repair"]) == (repair["steps"][0]["backfill_id"], True)
    children = [(child["job_name"], child["succeeded"]) for child in backfill["children"]]
    assert children == ALL_STEPS[1:]

    assert steps(await post(chain, REPAIRS, 202)) == []
    assert await count_backfills(chain) == [1, 1, 1]
    audited = (await chain.api.get("/api/v1/audit", action="job.repair"))["items"]
    periods = {entry["subject"]["name"]: entry["after"]["periods"] for entry in audited}
    assert periods == dict(ALL_STEPS)


@pytest.mark.slow
async def test_requests_with_one_idempotency_key_start_one_repair(chain):
    def request(status=202, **body):
        headers = {"Idempotency-Key": "monday"}
        return chain.api.ask("POST", REPAIRS, status=status, json=body, headers=headers)

    responses = list(await asyncio.gather(request(), request(), request()))
    await finish_runs(chain, failing="dump")
    responses.append(await request())
    assert sum("Idempotency-Replayed" not in response.headers for response in responses) == 1
    repairs = [response.json() for response in responses]
    assert [steps(repair) for repair in repairs] == [ALL_STEPS] * 4
    assert len({tuple(step["backfill_id"] for step in repair["steps"]) for repair in repairs}) == 1
    assert await count_backfills(chain) == [1, 1, 1]
    assert "Idempotency-Key" in (await request(422, to="2027-01-13")).text


async def test_a_replayed_repair_still_lists_what_needs_a_decision(chain):
    await post(chain, f"{JOBS}/mail/pause")
    once = {"headers": {"Idempotency-Key": "monday"}}
    first, replayed = [await post(chain, REPAIRS, 202, **once) for _ in range(2)]
    assert replayed["remaining_total"] == first["remaining_total"] > 0


@pytest.mark.slow
@pytest.mark.common_sql
async def test_a_running_backfill_of_one_job_refuses_the_whole_repair(chain):
    await post(chain, f"{JOBS}/mail/backfills", 202, json={"from": "2027-01-10"})
    refusal = await post(chain, REPAIRS, 409)
    assert (refusal["code"], "'mail'" in refusal["detail"]) == ("backfill_running", True)
    assert await count_backfills(chain) == [0, 0, 1]
    await post(chain, f"{JOBS}/mail/backfills:cancel")
    assert steps(await post(chain, REPAIRS, 202)) == ALL_STEPS


async def test_a_paused_job_and_its_child_remain_with_advice(failed):
    await post(failed, f"{JOBS}/purge/pause")
    repair = await post(failed, REPAIRS, 202)
    assert (steps(repair), repair["remaining_total"]) == ([("dump", 1)], 2)
    purge, mail = repair["remaining"]
    assert (purge["job_name"], purge["advice"]) == ("purge", "Resume the job, and repair again.")
    assert "`tocsin jobs trigger mail --for 2027-01-12T01:00:00+00:00`" in mail["advice"]
    assert await finish_runs(failed) == on_day(12, "dump")


@pytest.mark.slow(except_for=["body0-from-/api/v1/jobs/dump/repairs"])
@pytest.mark.parametrize("path", [REPAIRS, PREVIEW])
@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({"from": "yesterday"}, "from"),
        ({"from": "2027-01-13"}, "from"),
        ({"from": "2027-01-12", "to": "2027-01-11"}, "to"),
        ({"to": 12}, "to"),
        ({"dry_run": True}, "dry_run"),
    ],
)
async def test_an_invalid_request_names_its_field_and_starts_nothing(failed, path, body, field):
    assert [name for name, _ in await failed.api.problems("POST", path, json=body)] == [field]
    assert await count_backfills(failed) == [0, 0, 0]


@pytest.mark.parametrize("path", [REPAIRS, PREVIEW])
async def test_a_cancelled_job_cannot_be_repaired(failed, path):
    await post(failed, f"{JOBS}/mail/cancel")
    assert (await post(failed, path.replace("dump", "mail"), 409))["code"] == "wrong_status"
    assert steps(await post(failed, PREVIEW)) == [("dump", 1), ("purge", 1)]


@pytest.mark.parametrize("limit", ["MAX_DOWNSTREAM", "MAX_SEARCHED"])
async def test_a_repair_of_too_many_jobs_is_refused(failed, monkeypatch, limit):
    monkeypatch.setattr(f"tocsin.domain.backfills.repair.{limit}", 1)
    for path in (PREVIEW, REPAIRS):
        assert await failed.api.problems("POST", path) == [("job", "too_large")]
    assert await count_backfills(failed) == [0, 0, 0]


@pytest.mark.slow
async def test_periods_beyond_the_limit_are_left_to_the_next_repair(failed, monkeypatch):
    await run_night(failed, 13, failing="dump")
    monkeypatch.setattr("tocsin.domain.backfills.repair.MAX_PERIODS", 1)
    started = []
    for more in (True, False):
        assert (await post(failed, REPAIRS, 202, json={"from": "2020-01-01"}))["more"] is more
        started += await finish_runs(failed)
    assert started == on_day(13, "dump", "purge", "mail") + on_day(12, "dump", "purge", "mail")
