"""Bulk retries of failed executions."""

import asyncio
from typing import Any

import pytest

from tests.api.harness import EXECUTIONS, JOBS, Api
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.executions.model import Execution
from tocsin.domain.instant import format_instant

RETRIES = f"{EXECUTIONS}:retry"
ALL = {"since": format_instant(NOW - HOUR)}


async def fail(api: Api, name: str, times: int = 1, **fields: Any) -> None:
    """A job whose executions have failed, a minute apart."""
    fields = {"overlap": "allow", **fields}
    await api.create(name=name, retry={"max_attempts": 1}, **fields)
    for _ in range(times):
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        await api.run(ok=False)
        api.clock.now += MINUTE


async def retry(api: Api, **given: Any) -> dict[str, Any]:
    answer: dict[str, Any] = (await api.ask("POST", RETRIES, json={**ALL, **given})).json()
    return answer


async def retry_one(api: Api, execution_id: str, status: int = 202) -> dict[str, Any]:
    return (await api.ask("POST", f"{EXECUTIONS}/{execution_id}/retry", status=status)).json()


def periods(executions: list[Execution]) -> list[int]:
    """The fire times that the target received."""
    return sorted(one.logical_time for one in executions)


async def waiting(api: Api) -> list[str]:
    found = await api.get(EXECUTIONS, state="pending")
    return sorted(one["job_name"] for one in found["items"])


async def test_failed_executions_are_counted_first_and_retried_once(api: Api) -> None:
    await fail(api, "import", 2)
    await fail(api, "report", delivery="at_most_once")
    counted = {"found": 3, "more": False, "jobs": 2, "at_most_once": 1, "uncertain": 0}
    assert await retry(api, dry_run=True) == {**counted, "started": 0, "left_out": 0}
    assert await waiting(api) == []
    assert await retry(api) == {**counted, "started": 3, "left_out": 0}
    assert await waiting(api) == ["import", "import", "report"]
    # A second click does nothing.
    assert (await retry(api))["started"] == 0
    assert len(await waiting(api)) == 3


async def test_a_failed_retry_can_be_retried(api: Api) -> None:
    await fail(api, "import", 2)
    await retry(api)
    await api.run(ok=False)
    assert (await retry(api, dry_run=True))["found"] == 2


@pytest.mark.parametrize("headers", [{}, {"Idempotency-Key": "k"}])
async def test_an_already_retried_execution_is_left_out(api: Api, headers: dict[str, str]) -> None:
    await fail(api, "import", 2)
    newest = (await api.get(EXECUTIONS))["items"][0]["id"]
    await api.ask("POST", f"{EXECUTIONS}/{newest}/retry", status=202, headers=headers)
    assert (await retry(api, dry_run=True))["found"] == 1
    await api.run(ok=True)
    assert (await retry(api))["started"] == 1


async def test_bulk_retries_are_filtered_by_time_error_job_and_tag(api: Api) -> None:
    await fail(api, "import", 3, tags=["nightly"])
    await fail(api, "report")
    first = format_instant(NOW + MINUTE)
    for given, found in (
        ({"since": first}, 3),
        ({"until": first}, 1),
        ({"job": "import"}, 3),
        ({"tags": ["nightly"]}, 3),
        ({"tags": ["daily"]}, 0),
        ({"error_kind": "http_status"}, 4),
        ({"error_kind": "timeout"}, 0),
    ):
        assert (await retry(api, dry_run=True, **given))["found"] == found, given


@pytest.mark.slow(except_for=["10s-queue"])
@pytest.mark.parametrize("overlap", ["skip", "queue", "replace"])
@pytest.mark.parametrize("interval", [None, "10s"])
async def test_retries_run_in_turn_and_outlast_the_next_fire(
    api: Api, overlap: str, interval: str | None
) -> None:
    await fail(api, "import", 3, overlap=overlap)
    done = await retry(api, interval=interval)
    assert (done["started"], done["left_out"]) == (3, 0)
    api.clock.now = NOW + 15 * MINUTE
    await api.ask("POST", f"{JOBS}/import/trigger", status=202)
    for minute in range(3):
        assert periods(await api.run()) == [NOW + minute * MINUTE]
    assert len(await api.run()) == (overlap != "skip")


async def test_retries_beyond_the_queue_are_left_out(api: Api) -> None:
    await fail(api, "import", 13, overlap="replace")
    done = await retry(api)
    assert (done["found"], done["started"], done["left_out"]) == (13, 11, 2)


async def test_concurrent_bulk_retries_start_each_period_once(api: Api) -> None:
    await fail(api, "import", 3)
    both = await asyncio.gather(retry(api), retry(api, interval="1s"))
    assert [one["found"] - one["started"] - one["left_out"] for one in both] == [0, 0]
    assert sum(one["started"] for one in both) == len(await waiting(api)) == 3


async def test_a_period_has_one_retry_at_a_time_and_none_after_a_success(api: Api) -> None:
    await fail(api, "import", 2)
    failed = (await api.get(EXECUTIONS))["items"][0]["id"]
    await retry(api, interval="1m")
    paced = await retry_one(api, failed)
    assert (paced["due"], len(await waiting(api))) == (format_instant(api.clock.now + MINUTE), 2)
    api.clock.now += MINUTE
    await api.run(ok=False)
    api.clock.now += 1
    twice = await asyncio.gather(retry_one(api, failed), retry_one(api, paced["id"]))
    assert twice[0]["id"] == twice[1]["id"]
    assert periods(await api.run()) == [NOW + MINUTE]
    assert (await retry_one(api, failed, 409))["code"] == "already_retried"
    await retry_one(api, twice[0]["id"])


async def skip_range(api: Api, count: int, **fields: Any) -> str:
    """Let a minutely job miss ``count`` fire times; return the id of the skipped execution."""
    misfire = {"policy": "skip", "grace": "1s"}
    await api.create(name="import", schedule={"every": "1m"}, misfire=misfire, **fields)
    api.clock.now += count * MINUTE + 2_000
    await api.claim()
    (skipped,) = (await api.get(EXECUTIONS))["items"]
    return skipped["id"]


async def test_a_default_overlap_leaves_no_retry_out(api: Api) -> None:
    retries = (await retry_one(api, await skip_range(api, 31)))["retries"]
    assert (retries["started"], retries["left_out"]) == (31, 0)
    assert periods(await api.run()) == [NOW + MINUTE]


async def test_a_skipped_range_is_retried_period_by_period(api: Api) -> None:
    skipped = await skip_range(api, 31, retry={"max_attempts": 1}, overlap="allow")
    first = await retry_one(api, skipped)
    assert (first["retries"]["started"], first["retries"]["left_out"]) == (31, 0)
    assert (await retry_one(api, skipped))["retries"]["started"] == 0
    assert periods(await api.run(ok=False)) == [NOW + MINUTE]
    api.clock.now += 30_000
    assert periods(await api.run()) == [NOW + minute * MINUTE for minute in range(2, 32)]
    assert (await retry_one(api, skipped))["retries"]["started"] == 1
    assert periods(await api.run()) == [NOW + MINUTE]
    assert (await retry_one(api, skipped, 409))["code"] == "already_retried"


async def test_a_skipped_range_counts_what_does_not_fit_or_is_unknown(api: Api) -> None:
    skipped = await skip_range(api, 31, overlap="skip")
    counts = (await retry_one(api, skipped))["retries"]
    assert (counts["found"], counts["started"], counts["left_out"]) == (31, 11, 20)
    await api.ask("PATCH", f"{JOBS}/import", json={"schedule": {"every": "1h"}})
    assert (await retry_one(api, skipped, 409))["code"] == "schedule_changed"
    counts = (await api.ask("POST", "/api/v1/incidents/1/retry")).json()
    assert (counts["found"], counts["left_out"]) == (31, 31)


@pytest.mark.parametrize(("latest_only", "minutes"), [(False, [1, 2, 3]), (True, [3])])
async def test_an_incident_retries_the_runs_that_it_reports_as_missed(
    api: Api, latest_only: bool, minutes: list[int]
) -> None:
    skipped = await skip_range(api, 3, overlap="allow")
    (subject,) = (await api.get("/api/v1/incidents/1"))["subjects"]
    assert (subject["trouble"], subject["execution_id"]) == ("missed", skipped)
    body = {"latest_only": latest_only, "interval": 0}
    await api.ask("POST", "/api/v1/incidents/1/retry", json=body)
    assert periods(await api.run()) == [NOW + minute * MINUTE for minute in minutes]


async def test_paced_retries_queue_if_the_job_forbids_overlap(api: Api) -> None:
    await fail(api, "import", 3, overlap="skip")
    done = await retry(api, interval="10s")
    assert (done["started"], done["left_out"]) == (3, 0)
    found = await api.get(EXECUTIONS, state="pending")
    assert sorted(one["due"] for one in found["items"]) == [
        format_instant(api.clock.now + wait) for wait in (0, 10_000, 20_000)
    ]


async def test_deleted_and_cancelled_jobs_do_not_run_again(api: Api) -> None:
    for name in ("gone", "over", "left"):
        await fail(api, name)
    await api.ask("DELETE", f"{JOBS}/gone", status=204)
    await api.ask("POST", f"{JOBS}/over/cancel")
    assert (await retry(api))["found"] == 1
    assert await waiting(api) == ["left"]


async def test_one_request_is_bounded(api: Api, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tocsin.services.executions.retry_scheduler.MAX_RETRIED", 2)
    await fail(api, "import", 3)
    first = await retry(api)
    assert (first["started"], first["more"]) == (2, True)
    rest = await retry(api)
    assert (rest["started"], rest["more"]) == (1, False)


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ({}, ("since", "required")),
        ({"since": None}, ("since", "required")),
        ({"since": "yesterday"}, ("since", "invalid")),
        ({**ALL, "error_kind": "gremlins"}, ("error_kind", "not_one_of")),
        ({**ALL, "interval": "2m"}, ("interval", "out_of_range")),
        ({**ALL, "state": "succeeded"}, ("state", "unknown_field")),
    ],
)
async def test_an_invalid_field_is_named(api: Api, body: Any, problem: tuple[str, str]) -> None:
    assert await api.problems("POST", RETRIES, json=body) == [problem]


async def test_an_unknown_job_returns_404(api: Api) -> None:
    await api.ask("POST", RETRIES, status=404, json={**ALL, "job": "nobody"})


async def test_only_the_triggered_runs_that_a_pause_dropped_are_owed(api):
    for name in ("scheduled", "triggered", "cancelled"):
        await api.create(name=name, schedule={"every": "1m"} if name == "scheduled" else None)
    api.clock.now += MINUTE
    await api.run(ok=False)
    for name in ("triggered", "cancelled"):
        run = (await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)).json()
    await api.ask("POST", f"{EXECUTIONS}/{run['id']}/cancel")
    for name in ("scheduled", "triggered"):
        for action in ("pause", "resume"):
            await api.ask("POST", f"{JOBS}/{name}/{action}")
    await retry(api, paused=True)
    assert await waiting(api) == ["triggered"]


@pytest.mark.parametrize(("limit", "more"), [(1, True), (2, False)])
async def test_more_is_reported_only_beyond_the_limit(api, monkeypatch, limit, more):
    monkeypatch.setattr("tocsin.services.executions.retry_scheduler.MAX_RETRIED", limit)
    await fail(api, "import", 2)
    result = await retry(api, dry_run=True)
    assert (result["found"], result["more"]) == (limit, more)


async def test_a_search_that_reaches_its_limit_reports_more(api, monkeypatch):
    await fail(api, "import", 2)
    await retry_one(api, (await api.get(EXECUTIONS))["items"][-1]["id"])
    for limit in ("MAX_SCANNED", "MAX_RETRIED"):
        monkeypatch.setattr(f"tocsin.services.executions.manual_retries.{limit}", 1)
    result = await retry(api, dry_run=True)
    assert (result["found"], result["more"]) == (0, True)
