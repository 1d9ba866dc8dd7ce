"""What rules say of jobs: late and long executions, pauses after failures."""

from dataclasses import replace

import pytest

from tests.api.harness import Api
from tests.support import build
from tocsin.domain.alerts.policy.rule_pauses import JobPauseRequest
from tocsin.domain.executions.after_attempt import settle_attempt
from tocsin.domain.executions.model import Attempt, ErrorKind, Execution
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector


async def alarm(api: Api) -> list[JobPauseRequest]:
    done = await api.store.process_alerts(now=api.clock.now)
    return list(done.pauses)


async def run(api: Api, *, late: int = 0, took: int = 100, ok: bool = True) -> Execution:
    """Let the next fire leave late, and take long."""
    (claim,) = await api.claim()
    begun = claim.execution.due + late
    attempt = Attempt(number=1, started_at=begun, duration_ms=float(took), node="n")
    if not ok:
        attempt = replace(attempt, error_kind=build.fail(claim, begun).attempts[-1].error_kind)
    api.clock.now = begun + took
    result = settle_attempt(
        claim.execution, attempt, claim.job.spec, now=api.clock.now, request_written=True
    )
    await api.record(result)
    return result


async def open_incidents(api: Api) -> list[dict]:
    return (await api.ask("GET", "/api/v1/incidents?open=true")).json()["items"]


@pytest.mark.parametrize(
    ("rule", "slow", "trouble"),
    [
        ({"late": "5s"}, {"late": 6_000}, "late"),
        ({"longest_run": "1m"}, {"took": 61_000}, "overrun"),
    ],
)
async def test_an_execution_that_is_late_or_long_opens_an_incident(api, rule, slow, trouble):
    await api.ask("PUT", "/api/v1/rules/slow", json=rule, status=201)
    await api.store.refresh_policies()
    await api.create(schedule={"every": "5m"})
    api.clock.now += 300_000
    await run(api, **slow)
    (incident,) = await open_incidents(api)
    assert (incident["severity"], incident["subjects"][0]["trouble"]) == ("warning", trouble)
    api.clock.now += 300_000
    await run(api)
    assert not await open_incidents(api)


async def test_a_job_is_paused_after_so_many_failures_and_its_incident_stays(api):
    await api.ask("PUT", "/api/v1/rules/give-up", json={"pause_after": 2}, status=201)
    job = await api.create(schedule={"every": "5m"}, retry={"max_attempts": 1})
    for pauses in (0, 1):
        api.clock.now += 300_000
        await run(api, ok=False)
        assert len(await alarm(api)) == pauses
    (incident,) = await open_incidents(api)
    assert incident["subjects"][0]["id"] == job["id"]


async def test_a_job_that_a_person_pauses_or_deletes_leaves_no_incident(api):
    for verb, path in (("POST", "/pause"), ("DELETE", "")):
        job = await api.create(
            name=f"failing{path.replace('/', '-')}",
            schedule={"every": "5m"},
            retry={"max_attempts": 1},
        )
        api.clock.now += 300_000
        await run(api, ok=False)
        assert len(await open_incidents(api)) == 1
        status = 204 if verb == "DELETE" else 200
        await api.ask(verb, f"/api/v1/jobs/{job['id']}{path}", status=status)
        assert not await open_incidents(api)


async def test_the_limit_of_another_rule_hides_no_lateness(api):
    other = {"when": {"names": ["other"]}, "longest_run": "1s"}
    await api.ask("PUT", "/api/v1/rules/other", json=other, status=201)
    await api.ask("PUT", "/api/v1/rules/own", json={"late": "5s"}, status=201)
    await api.store.refresh_policies()
    await api.create(schedule={"every": "5m"})
    api.clock.now += 300_000
    await run(api, late=6_000, took=2_000)
    (incident,) = await open_incidents(api)
    assert incident["subjects"][0]["error"] == "it started 6s late"


@pytest.mark.parametrize(("rule", "limit"), [({"longest_run": "10s"}, 10_000), ({}, 360_000)])
async def test_a_hanging_call_alerts_once_while_it_runs(api, rule, limit):
    await api.ask("PUT", "/api/v1/rules/slow", json=rule, status=201)
    policies = await api.store.refresh_policies()
    await api.create(
        schedule={"every": "5m"},
        overlap="allow",
        target={"url": "https://a.example", "timeout": "1h"},
    )
    began = api.clock.now = api.clock.now + 300_000
    (claim,) = await api.claim()
    duty = OverrunDetector(
        store=api.store, calls=lambda: [(claim, api.clock.now - began)], policies=lambda: policies
    )
    for lasted, found in ((limit, 0), (limit + 1, 1), (limit + 2, 0)):
        api.clock.now = began + lasted
        assert await duty.step(api.clock.now) == found
    (incident,) = await open_incidents(api)
    assert incident["subjects"][0]["trouble"] == "overrun"


@pytest.mark.parametrize(
    ("hosts", "outcome"),
    [("abc", {}), ("aaa", {"http_status": 401, "error_kind": ErrorKind.HTTP_STATUS})],
)
async def test_jobs_that_are_late_together_or_refused_by_one_host_are_one_incident(
    api, hosts, outcome
):
    await api.ask("PUT", "/api/v1/rules/slow", json={"late": "5s"}, status=201)
    await api.store.refresh_policies()
    for number, host in enumerate(hosts):
        target = {"url": f"https://{host}.example/{number}"}
        await api.create(name=f"job-{number}", schedule={"every": "5m"}, target=target)
    now = api.clock.now = api.clock.now + 306_000
    for claim in await api.claim():
        attempt = Attempt(number=1, started_at=now, duration_ms=1.0, node="n", **outcome)
        await api.record(
            settle_attempt(claim.execution, attempt, claim.job.spec, now=now, request_written=True)
        )
    assert [one["down_count"] for one in await open_incidents(api)] == [3]


async def test_an_incident_says_what_was_changed_last(api):
    job = await api.create(schedule={"every": "5m"})
    api.clock.now += 10
    await api.ask("PATCH", f"/api/v1/jobs/{job['id']}", json={"retry": {"max_attempts": 1}})
    api.clock.now += 300_000
    await run(api, ok=False)
    (incident,) = await open_incidents(api)
    assert incident["subjects"][0]["changed"].endswith(" (retry)")


async def test_a_slow_retry_of_a_punctual_run_is_not_late(api):
    await api.ask("PUT", "/api/v1/rules/punctual", json={"late": "5s"}, status=201)
    policies = await api.store.refresh_policies()
    await api.create(schedule={"every": "5m"})
    api.clock.now += 300_000
    await api.run(ok=False)
    api.clock.now += 60_000
    (retry,) = await api.claim()
    detector = OverrunDetector(
        store=api.store, calls=lambda: [(retry, 20_000)], policies=lambda: policies
    )
    assert await detector.step(api.clock.now + 20_000) == 0
