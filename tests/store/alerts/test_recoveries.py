"""Recovered means that the job works now. A rule's pause alerts, and a user's ends the paging."""

import pytest

from tests.support import build
from tests.support.alerts.job_alerts import ONE_ATTEMPT, lab, store_kind  # noqa: F401  # fixtures
from tests.support.build import HOUR, IMPATIENT, MINUTE, SECOND

# ruff: noqa: F811  # the fixtures

SLOW = {"url": "https://example.com/slow", "timeout": "1h"}


async def retry(lab, claim, status=200):
    await lab.post(f"executions/{claim.execution.id}/retry")
    assert await lab.run(1, status, step=0)


@pytest.mark.common_sql
@pytest.mark.slow(except_for=["sqlite"])
async def test_an_older_run_does_not_recover_a_newer_failure(lab):
    await lab.job("sync", retry=ONE_ATTEMPT, target=SLOW, overlap="allow")
    (slow,) = await lab.claim_after()
    older, newer = await lab.run(2, 500)
    await lab.end(slow)
    await retry(lab, older)
    assert await lab.troubles() == {"sync": "failed"}
    assert (await lab.api.get("/api/v1/jobs/sync"))["failing_since"]
    await retry(lab, newer)
    assert await lab.down() == {}


@pytest.mark.parametrize(("failed", "down"), [(0, {}), (1, {"sync": "failed"})])
async def test_results_that_are_stored_together_follow_the_same_rule(lab, failed, down):
    await lab.job("sync", retry=ONE_ATTEMPT, target=SLOW, overlap="allow")
    claims = [*await lab.claim_after(), *await lab.claim_after()]
    now = lab.api.clock.now
    await lab.api.record(build.fail(claims[failed], now), build.succeed(claims[1 - failed], now))
    assert await lab.troubles() == down


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("loss", ["misfire", "cancelled"])
async def test_a_retry_of_an_earlier_period_does_not_recover_a_missed_one(lab, loss):
    await lab.job("sync", "1h", **IMPATIENT | {"retry": ONE_ATTEMPT}, misfire={"policy": "skip"})
    (old,) = await lab.run(1, 500, step=HOUR)
    await lab.run(1, step=HOUR)
    for claim in await lab.claim_after(HOUR + 2 * MINUTE * (loss == "misfire")):
        await lab.post(f"executions/{claim.execution.id}/cancel")
    await lab.wait(3 * MINUTE)
    assert await lab.troubles() == {"sync": "missed"}
    await retry(lab, old, 500)
    await retry(lab, old)
    assert "sync" in await lab.down()
    await lab.post("jobs/sync/trigger")
    await lab.run(1, step=0)
    assert await lab.down() == {}


async def test_a_recovery_follows_when_the_overdue_run_is_cancelled(lab):
    await lab.job("sync", **IMPATIENT)
    (stuck,) = await lab.run(1, 503, retry_after=HOUR)
    await lab.run(2)
    assert await lab.troubles() == {"sync": "failed"}
    await lab.post(f"executions/{stuck.execution.id}/cancel")
    await lab.wait(2 * MINUTE)
    assert await lab.down() == {}


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("rule", [{}, {"failures": 5}, {"on": ["late"]}])
async def test_a_job_that_a_rule_has_paused_is_announced_and_down_until_it_is_resumed(lab, rule):
    await lab.put("rules/breaker", pause_after=2, **rule)
    await lab.job("settle", retry=ONE_ATTEMPT)
    _, last = await lab.run(2, 500)
    await lab.wait(SECOND)
    message = lab.messages()[-1]
    assert message.startswith("Failed and paused: settle")
    assert "Paused by the rule breaker, after 2 failures in a row" in message
    await retry(lab, last)
    await lab.wait(HOUR)
    assert (await lab.troubles(), lab.messages()) == ({"settle": "failed"}, [])
    await lab.post("jobs/settle/resume")
    await lab.wait(SECOND)
    assert lab.messages()[0].startswith("Recovered: settle, after 1 h 5 min")


async def test_the_incident_of_a_one_off_job_that_a_rule_has_paused_does_not_expire(
    lab, monkeypatch
):
    monkeypatch.setattr("tocsin.domain.alerts.grouping.membership.ONE_OFF_EXPIRY", MINUTE)
    await lab.put("rules/breaker", pause_after=1)
    await lab.api.create(name="payout", schedule={"at": "2099-01-01T00:00:00Z"}, retry=ONE_ATTEMPT)
    await lab.post("jobs/payout/trigger")
    await lab.run(1, 500, step=0)
    await lab.wait(2 * MINUTE)
    assert (await lab.api.get("/api/v1/jobs/payout"))["status"] == "paused"
    assert await lab.troubles() == {"payout": "failed"}


async def test_closing_the_incident_takes_over_the_pause_of_a_rule(lab):
    await lab.put("rules/breaker", pause_after=1)
    await lab.job("settle", retry=ONE_ATTEMPT)
    await lab.run(1, 500)
    await lab.wait(SECOND)
    assert (await lab.api.get("/api/v1/jobs/settle/pause"))["pause"]["by"] == "rule breaker"
    lab.messages()
    (subject,) = (await lab.post("incidents/1/close"))["subjects"]
    assert (subject["recovered_at"], subject["changed"][:18]) == (None, "paused by the rule")
    pause = (await lab.api.get("/api/v1/jobs/settle/pause"))["pause"]
    assert pause["note"] == "Kept paused when incident 1 was closed"
    events = (await lab.api.get("/api/v1/incidents/1/timeline"))["items"]
    by = [(one["kind"], one["by"]) for one in events if one["kind"] in {"paused", "closed"}]
    assert by == [("paused", "rule breaker"), ("paused", pause["by"]), ("closed", pause["by"])]
    (message,) = lab.messages()
    assert "it does not run until it is resumed" in message


async def test_a_resumed_job_recovers_only_with_a_success(lab):
    await lab.put("rules/breaker", pause_after=1)
    await lab.job("settle", retry=ONE_ATTEMPT)
    await lab.run(1, 500)
    await lab.post("jobs/settle/resume")
    await lab.wait(MINUTE)
    assert (await lab.down())["settle"]["changed"] is None
    await lab.run(1, step=4 * MINUTE)
    assert await lab.down() == {}


async def test_a_pause_by_rule_is_announced_in_an_acknowledged_shared_incident(lab):
    await lab.put("rules/breaker", when={"names": ["b"]}, pause_after=2)
    for name in "ab":
        await lab.job(name, retry=ONE_ATTEMPT)
    await lab.run(1, 500)
    await lab.post("incidents/1/acknowledge")
    await lab.run(1, 500)
    await lab.wait(SECOND)
    headline, line, *_ = lab.messages()[-1].splitlines()
    assert "b and 1 more on example.com, 1 paused by a rule" in headline
    assert line.startswith("b: paused by the rule breaker")


@pytest.mark.common_sql
@pytest.mark.parametrize("rule", [{}, {"pause_after": 1}])
async def test_a_pause_by_a_user_ends_the_paging_also_after_that_of_a_rule(lab, rule):
    await lab.put("rules/nagging", remind="5m", **rule)
    await lab.job("sync", retry=ONE_ATTEMPT, target=SLOW)
    (running,) = await lab.claim_after()
    await lab.run(1, 500)
    await lab.post("jobs/sync/pause")
    lab.messages()
    await lab.end(running, 500)
    await lab.wait(HOUR)
    assert (await lab.down(), lab.messages()) == ({}, [])
    await lab.post("jobs/sync/trigger")
    await lab.wait(SECOND)
    await lab.api.ask("PATCH", "/api/v1/jobs/sync", json={"description": "edited meanwhile"})
    await lab.run(1, 500, step=0)
    assert await lab.troubles() == {"sync": "failed"}, "the user asked for this run"


@pytest.mark.slow
async def test_a_paused_job_is_neither_announced_nor_recovered_in_a_shared_incident(lab):
    for name in "ab":
        await lab.job(name, retry=ONE_ATTEMPT)
    first, second = await lab.claim_after()
    await lab.end(first, 500)
    await lab.wait(10 * SECOND)
    await lab.end(second, 500)
    await lab.post("jobs/b/pause")
    await lab.run(1)
    headlines = [message.partition(",")[0].splitlines()[0] for message in lab.messages()]
    assert headlines == ["Failed: a", "Recovered: a"]
