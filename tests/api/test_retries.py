"""Running again many executions that failed."""

from typing import Any

import pytest

from tests.api.harness import EXECUTIONS, JOBS, Api
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.instant import format_instant

RETRIES = f"{EXECUTIONS}:retry"
ALL = {"since": format_instant(NOW - HOUR)}


async def fail(api: Api, name: str, times: int = 1, **fields: Any) -> None:
    """A job whose executions have failed, a minute apart."""
    await api.create(name=name, retry={"max_attempts": 1}, **fields)
    for _ in range(times):
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        await api.run(ok=False)
        api.clock.now += MINUTE


async def retry(api: Api, **given: Any) -> dict[str, Any]:
    answer: dict[str, Any] = (await api.ask("POST", RETRIES, json={**ALL, **given})).json()
    return answer


async def waiting(api: Api) -> list[str]:
    found = await api.get(EXECUTIONS, state="pending")
    return sorted(one["job_name"] for one in found["items"])


async def test_they_are_counted_first_and_run_once(api: Api) -> None:
    await fail(api, "import", 2)
    await fail(api, "report", delivery="at_most_once")
    counted = {"found": 3, "more": False, "jobs": 2, "at_most_once": 1}
    assert await retry(api, dry_run=True) == {**counted, "started": 0, "left_out": 0}
    assert await waiting(api) == []
    assert await retry(api) == {**counted, "started": 3, "left_out": 0}
    assert await waiting(api) == ["import", "import", "report"]
    # A second click does nothing.
    assert (await retry(api))["started"] == 0
    assert len(await waiting(api)) == 3


async def test_what_fails_again_can_be_run_again(api: Api) -> None:
    await fail(api, "import", 2)
    await retry(api)
    await api.run(ok=False)
    assert (await retry(api, dry_run=True))["found"] == 2


@pytest.mark.parametrize("headers", [{}, {"Idempotency-Key": "k"}])
async def test_what_somebody_ran_again_is_left_out(api: Api, headers: dict[str, str]) -> None:
    await fail(api, "import", 2)
    newest = (await api.get(EXECUTIONS))["items"][0]["id"]
    await api.ask("POST", f"{EXECUTIONS}/{newest}/retry", status=202, headers=headers)
    assert (await retry(api, dry_run=True))["found"] == 1
    await api.run(ok=True)
    assert (await retry(api))["started"] == 1


async def test_by_time_error_job_and_tag(api: Api) -> None:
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


async def test_the_overlap_policy_of_a_job_holds(api: Api) -> None:
    await fail(api, "import", 3, overlap="skip")
    done = await retry(api)
    assert (done["started"], done["left_out"]) == (1, 2)
    await api.run(ok=True)
    assert (await retry(api, dry_run=True))["found"] == 2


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
    monkeypatch.setattr("tocsin.services.executions.retries.MAX_RETRIED", 2)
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
async def test_what_is_wrong_is_named(api: Api, body: Any, problem: tuple[str, str]) -> None:
    assert await api.problems("POST", RETRIES, json=body) == [problem]


async def test_an_unknown_job(api: Api) -> None:
    await api.ask("POST", RETRIES, status=404, json={**ALL, "job": "nobody"})
