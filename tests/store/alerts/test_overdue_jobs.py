"""Each due period has one deadline, whatever its run waits for, and healthy jobs raise no alert."""

import pytest

from tests.support.alerts.job_alerts import ONE_ATTEMPT, lab, store_kind  # noqa: F401  # fixtures
from tests.support.build import DAY, HOUR, IMPATIENT, MINUTE, SECOND
from tocsin.domain.instant import format_instant
from tocsin.engine.maintenance.late_and_long_runs import OverrunDetector

# ruff: noqa: F811  # the fixtures

SWEEP = 30 * SECOND


@pytest.mark.common_sql
@pytest.mark.slow
async def test_a_run_that_waits_for_a_late_retry_is_reported_although_later_runs_succeed(lab):
    await lab.job("often", "1m", **IMPATIENT)
    await lab.run(1, 503, step=MINUTE, retry_after=HOUR)
    await lab.run(6, step=MINUTE)
    assert await lab.down() == {}
    await lab.run(2, step=MINUTE)
    (subject,) = (await lab.down()).values()
    assert (subject["trouble"], subject["severity"]) == ("failed", "critical")
    assert subject["error"] == "HTTP 503; waiting for a retry, 1h after the run was due"
    await lab.run(1, step=52 * MINUTE)
    assert await lab.down() == {}


@pytest.mark.slow
@pytest.mark.common_sql
async def test_overdue_retries_reach_a_threshold_but_pause_no_job(lab):
    await lab.put("rules/tolerant", failures=3, pause_after=2)
    await lab.job("often", "1m", **IMPATIENT)
    await lab.run(9, 429, step=MINUTE, retry_after=HOUR)
    assert await lab.down() == {}
    await lab.run(2, 429, step=MINUTE, retry_after=HOUR)
    assert await lab.troubles() == {"often": "failed"}
    assert (await lab.api.get("/api/v1/jobs/often"))["status"] == "active"


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize(
    ("path", "fields"),
    [
        ("rules/only-real-trouble", {"on": ["failed", "missed"]}),
        ("silences/night", {"passes": "critical"}),
    ],
)
async def test_skips_behind_a_stuck_pool_are_missed_where_warnings_are_hidden(lab, path, fields):
    await lab.put("pools/db", concurrency=0, max_wait="5s")
    await lab.put(path, **fields)
    target = {"url": "https://example.com/ok", "timeout": "2s"}
    await lab.job("sync", "20s", overlap="skip", pool="db", retry=ONE_ATTEMPT, target=target)
    await lab.run(5, step=20 * SECOND)
    assert lab.messages() == []
    await lab.run(2, step=20 * SECOND)
    (message,) = lab.messages()
    assert message.startswith("Missed: sync")
    assert "had not finished; waiting for the pool db" in message


@pytest.mark.slow
@pytest.mark.common_sql
@pytest.mark.parametrize("once", [False, True])
async def test_an_acknowledged_warning_about_a_pool_does_not_hide_the_deadline(lab, once):
    await lab.put("pools/db", concurrency=0)
    schedule = {"at": format_instant(lab.api.clock.now + DAY)} if once else {"every": "1d"}
    await lab.api.create(name="sync", schedule=schedule, pool="db")
    await lab.claim_after(DAY)
    await lab.wait(15 * MINUTE)
    await lab.post("incidents/1/acknowledge")
    await lab.wait(4 * MINUTE)
    assert [one.partition(",")[0][:10] for one in lab.messages()] == ["Late: sync", "Acknowledg"]
    await lab.wait(MINUTE)
    assert "Missed the run" in lab.messages()[0]
    await lab.wait(10 * MINUTE)
    await lab.wait(10 * MINUTE)
    assert (await lab.down())["sync"]["severity"] == "critical"
    assert lab.messages() == []


async def test_a_run_that_expires_in_its_pool_is_reported_at_once(lab):
    await lab.put("pools/db", concurrency=0, expire_after="1m")
    await lab.job("sync", "1h", pool="db")
    await lab.post("jobs/sync/trigger")
    await lab.claim_after(0)
    await lab.claim_after(2 * MINUTE)
    assert (await lab.down())["sync"]["error"] == "the run expired while it waited for its pool"


@pytest.mark.slow
@pytest.mark.parametrize(("purge", "troubles"), [(True, {}), (False, {"sync": "missed"})])
async def test_the_backlog_of_a_paused_pool_is_reported_unless_it_is_purged(lab, purge, troubles):
    await lab.put("pools/db", concurrency=1)
    await lab.post("pools/db/pause")
    await lab.job("sync", overlap="skip", pool="db")
    await lab.run(3)
    if purge:
        await lab.post("pools/db/purge")
    await lab.run(3)
    assert await lab.troubles() == troubles


@pytest.mark.slow
async def test_a_run_that_a_user_skips_or_postpones_is_not_missed(lab):
    await lab.put("pools/db", concurrency=0)
    await lab.job("skipped", "1h")
    await lab.post("jobs/skipped/skip")
    now = lab.api.clock.now
    await lab.api.create(name="moved", schedule={"at": format_instant(now + HOUR)}, pool="db")
    await lab.claim_after(HOUR)
    later = {"schedule": {"at": format_instant(now + DAY)}}
    await lab.api.ask("PATCH", "/api/v1/jobs/moved", json=later)
    await lab.wait(30 * MINUTE)
    assert await lab.down() == {}


async def test_after_a_manual_close_only_the_next_overdue_period_alerts(lab):
    await lab.job("sync", "20m", **IMPATIENT)
    await lab.run(1, 503, step=20 * MINUTE, retry_after=HOUR)
    await lab.wait(7 * MINUTE)
    await lab.post("incidents/1/close")
    await lab.run(1, 503, step=13 * MINUTE, retry_after=HOUR)
    await lab.wait(6 * MINUTE)
    assert await lab.down() == {}
    await lab.wait(MINUTE)
    assert await lab.troubles() == {"sync": "failed"}


async def test_a_late_run_is_reported_while_it_waits(lab):
    await lab.put("pools/db", concurrency=0)
    await lab.put("rules/prompt", when={"names": ["p*"]}, late="5s")
    for name in ("pooled", "other"):
        await lab.job(name, pool="db")
    await lab.job("plain", "310s")
    await lab.claim_after()
    await lab.wait(SWEEP)
    assert await lab.troubles() == {"pooled": "late", "plain": "late"}


async def test_a_late_run_is_reported_once_while_it_runs(lab):
    await lab.put("rules/prompt", late="5s")
    await lab.job("sync")
    await lab.wait(5 * MINUTE)
    (claim,) = await lab.claim_after(6 * SECOND)
    await lab.wait(2 * SECOND)
    policies = await lab.api.store.refresh_policies()
    detector = OverrunDetector(
        store=lab.api.store, calls=lambda: [(claim, 2 * SECOND)], policies=lambda: policies
    )
    assert [await detector.step(lab.api.clock.now) for _ in range(2)] == [1, 0]
    assert (await lab.down())["sync"]["error"] == "it started 6s late"


async def test_the_longest_run_does_not_include_retry_delays(lab):
    await lab.put("rules/quick", longest_run="5s")
    await lab.job("blip", retry={"initial": "10s"})
    await lab.run(1, 503)
    assert await lab.run(1, step=11 * SECOND)
    assert lab.messages() == []


async def drain(lab, rounds):
    """Run a job whose calls take 170 s, and check it for overruns each minute."""
    policies = await lab.api.store.refresh_policies()
    (claim,) = await lab.claim_after(MINUTE)
    for _ in range(rounds):
        detector = OverrunDetector(
            store=lab.api.store,
            calls=lambda claim=claim: [(claim, 169 * SECOND)],
            policies=lambda: policies,
        )
        await lab.run(2, step=MINUTE)
        await lab.wait(50 * SECOND)
        await detector.step(lab.api.clock.now)
        await lab.end(claim, took=170 * SECOND)
        (claim,) = await lab.claim_after(10 * SECOND)
    await lab.end(claim)


@pytest.mark.common_sql
@pytest.mark.slow
async def test_skips_behind_slow_successes_alert_only_above_the_share_of_a_rule(lab):
    target = {"url": "https://example.com/drain", "timeout": "10m"}
    await lab.put("rules/busy", skipped_percent=30)
    await lab.job("drain", "1m", overlap="skip", target=target)
    await drain(lab, 3)
    assert lab.messages() == []
    await drain(lab, 2)
    (message,) = lab.messages()
    assert "of the last 20 runs were skipped or replaced; the rule busy allows 30%" in message
    await lab.run(7, step=MINUTE)
    assert await lab.troubles() == {"drain": "missed"}
    await lab.run(3, step=MINUTE)
    assert await lab.down() == {}


async def test_the_share_of_skipped_runs_is_optional_and_validated(lab):
    api, url = lab.api, "/api/v1/rules/busy"
    for value in (None, 0, 99):
        await lab.put("rules/busy", skipped_percent=value)
        assert (await api.get(url))["skipped_percent"] == value
    for value in (100, -1, 0.5, "half"):
        ((field, _),) = await api.problems("PUT", url, json={"skipped_percent": value})
        assert field == "skipped_percent"


@pytest.mark.slow(except_for=["sqlite-replace-0 3 1 1 *-troubles2"])
@pytest.mark.common_sql
@pytest.mark.parametrize(
    ("overlap", "cron", "troubles"),
    [
        ("allow", "0 3 1 1 *", {}),
        ("skip", "0 3 1 1 *", {}),
        ("replace", "0 3 1 1 *", {}),
        ("skip", "2 * * * *", {"sync": "missed"}),
    ],
)
async def test_only_periods_that_a_new_schedule_keeps_can_be_missed(lab, overlap, cron, troubles):
    await lab.put("pools/db", concurrency=0, max_wait="10m")
    fields = IMPATIENT | {"pool": "db", "overlap": overlap}
    await lab.api.create(name="sync", schedule={"cron": "* * * * *"}, **fields)
    await lab.run(2, step=MINUTE)
    await lab.wait(MINUTE)  # No node has planned the third fire time yet.
    await lab.api.ask("PATCH", "/api/v1/jobs/sync", json={"schedule": {"cron": cron}})
    await lab.wait(20 * MINUTE)
    assert await lab.troubles() == troubles
    assert len(lab.messages()) == len(troubles)


@pytest.mark.slow
async def test_a_queue_of_triggers_alerts_only_when_it_stops_moving(lab):
    await lab.api.create(name="busy", schedule=None, **IMPATIENT | {"overlap": "queue"})
    for _ in range(25):
        await lab.api.ask("POST", "/api/v1/jobs/busy/trigger", status=202)
    for _ in range(10):
        (claim,) = await lab.claim_after(SECOND)
        await lab.wait(MINUTE)
        await lab.end(claim)
    (claim,) = await lab.claim_after(SECOND)
    await lab.wait(6 * MINUTE)
    assert lab.messages() == []
    await lab.wait(MINUTE + SWEEP)
    assert (await lab.down())["busy"]["error"] == "the run has not finished"
    await lab.end(claim)
    assert await lab.down() == {}
