"""Runs whose runner was away, is full, has forgotten them or has been removed."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import RUNNERS, RUNNING, lab, quick
from tests.support.tables import table
from tocsin.domain.instant import MINUTE, SECOND, parse_instant

__all__ = ["lab", "quick"]


async def test_a_poll_asks_about_runs_without_recent_heartbeats(lab):
    runner, other = await lab.runner("db-1", instance="a"), await lab.runner("db-2", instance="b")
    await lab.job()
    runs = []
    for _ in range(2):
        await lab.trigger()
        runs.append(await runner.start())
    await lab.advance(12 * SECOND)
    assert await runner.unconfirmed() == []
    await runner.send(runs[0], "heartbeat")
    await lab.advance(12 * SECOND)
    assert await other.unconfirmed() == []
    assert await runner.unconfirmed() == [{"id": runs[1], "claim": runner.claim}]
    await runner.send(runs[1], "result", stopped="lost", error="it has no record")
    assert await lab.outcome(runs[1].partition(".")[0]) == ("failed", None, ["runner_lost"])


async def test_a_poll_never_asks_about_a_run_that_reports(lab):
    """The instance that is asked may have taken over from the one that still runs the command."""
    runner = await lab.runner("db-1", instance="a")
    await lab.job({"heartbeat_timeout": "1h"})
    await lab.trigger()
    run = await runner.start()
    for _ in range(3):
        await runner.send(run, "heartbeat")
        await lab.advance(12 * SECOND)
        assert await runner.unconfirmed() == []


async def test_a_long_poll_ends_to_ask_about_a_run(quick):
    runner = await quick.runner("db-1", instance="a")
    await quick.job({"all_runners": True})
    await quick.trigger()
    run = await runner.start()
    await quick.advance(20 * SECOND)
    response = await runner.post("poll", json={**runner.host, "capacity": 8, "wait": 50})
    assert [one["id"] for one in response["unconfirmed"]] == [run]


@pytest.mark.parametrize("interrupted", [False, True])
async def test_removing_a_runner_ends_its_run_as_lost_and_frees_the_job(quick, interrupted):
    runner, other = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job(overlap="skip")
    execution = await quick.trigger()
    await runner.start()
    if interrupted:  # The node died between the two transactions.
        await quick.api.store.delete_runner("default", "db-1")
        await quick.advance(MINUTE)
    else:
        await quick.api.ask("DELETE", f"{RUNNERS}/db-1", status=204)
    assert await quick.troubles() == [
        ("failed", "the outcome is unknown: the runner db-1 was removed")
    ]
    assert await quick.outcome(execution) == ("failed", None, ["runner_lost"])
    await quick.trigger()
    await other.start()


@pytest.mark.slow(except_for=["fields3-started3", "fields2-started2"])
@pytest.mark.parametrize(
    ("fields", "started"),
    [
        ({}, [3]),
        ({"misfire": {"policy": "skip"}}, [3]),
        ({"misfire": {"grace": "100s"}}, [2, 3]),
        ({"misfire": {"policy": "all"}}, [0, 1, 2, 3]),
        ({"overlap": "skip"}, [0]),
    ],
)
async def test_after_an_outage_of_the_host_the_misfire_policy_applies(quick, fields, started):
    runner = await quick.runner("db-1")
    await quick.job(schedule={"every": "1m"}, **fields)
    for _ in range(4):
        await quick.advance(MINUTE)
        await quick.fire()
    await quick.advance(10 * SECOND)
    runs = await runner.poll()
    taken = [n for n, run in enumerate(runs) if "id" in await runner.send(run, "take", None)]
    assert taken == started
    for number, run in enumerate(runs):
        if number in started:
            await runner.send(run, "result", exit_code=0)
        else:
            assert await quick.outcome(run.partition(".")[0]) == ("skipped", "misfire", [])
    assert await quick.troubles() == []


async def test_a_manual_run_is_not_dropped_for_a_newer_one(quick):
    runner = await quick.runner("db-1")
    await quick.job(schedule={"every": "1m"})
    manual = await quick.trigger()
    await quick.advance(3 * MINUTE)
    await quick.fire()
    await runner.send(f"{manual}.1", "take")


async def test_a_job_that_hangs_leaves_slots_for_others(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    await quick.job(name="other")
    for _ in range(4):
        await quick.trigger()
    offers = await runner.poll(capacity=4)
    assert len(offers) == 2
    for run in offers:
        await runner.send(run, "take")
    other = await quick.trigger("other")
    await quick.advance(2 * SECOND)
    assert await runner.poll(capacity=2) == [f"{other}.1"]


@table(
    ("commands", "away", "polls", "reason"),
    {
        "it polls but is full": (["backup"], 0, True, "no free slot, see --max-runs"),
        "it has just stopped polling": (["backup"], 0, False, "not responding"),
        "it has long stopped polling": (["backup"], MINUTE, False, "offline"),
        "its file lacks the command": (["other"], 0, True, "lacks the command backup"),
    },
)
async def test_the_alert_says_why_a_runner_takes_no_run(quick, commands, away, polls, reason):
    runner = await quick.runner("db-1", commands=commands)
    await quick.job()
    await quick.advance(away)
    execution = await quick.trigger()
    for _ in range(6):
        if polls:
            await runner.poll(capacity=0)
        await quick.advance(10 * SECOND)
    assert await quick.troubles() == [("missed", f"waiting for the runner db-1 ({reason}) for 1m")]
    await quick.advance(4 * MINUTE)
    assert "waited 5m for the runner db-1 (offline)" in (await quick.get(execution))["error"]


async def test_processes_that_an_older_runner_stopped_are_a_warning_on_the_attempt(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    execution = await quick.trigger()
    await runner.send(await runner.start(), "result", exit_code=0, stopped_processes=1)
    warning = (await quick.get(execution))["attempts"][0]["details"]["warning"]
    assert "stopped 1 process that the command left running" in warning
    assert "upgrade the runner" in warning


NIGHTLY = {"cron": "0 3 * * *"}


@pytest.mark.parametrize(
    ("schedule", "target", "fields", "minutes"),
    [
        pytest.param(NIGHTLY, {}, {}, 60, id="night work waits an hour, and not until noon"),
        pytest.param({"cron": "*/20 * * * *"}, {}, {}, 19, id="not past the next time"),
        pytest.param({"cron": "*/2 * * * *"}, {}, {"overlap": "skip"}, 5, id="five at least"),
        pytest.param(NIGHTLY, {"start_timeout": "5m"}, {}, 5, id="a stated value holds"),
        pytest.param(NIGHTLY, {"all_runners": True}, {}, 5, id="other hosts would wait too"),
        pytest.param(NIGHTLY, {}, {"misfire": {"policy": "skip"}}, 5, id="no late start is wanted"),
        pytest.param(None, {}, {}, 5, id="somebody waits for a trigger"),
    ],
)
async def test_a_run_waits_for_its_host_and_alerts_after_a_minute(
    quick, schedule, target, fields, minutes
):
    await quick.runner("db-1")
    job = await quick.job(target, schedule=schedule or NIGHTLY, **fields)
    if schedule:
        await quick.advance(parse_instant(job["next_fire_at"]) - quick.now())
        await quick.fire()
        (execution,) = [run["id"] for run in (await quick.api.get(EXECUTIONS))["items"]]
    else:
        execution = await quick.trigger()
    await quick.advance(MINUTE)
    assert [kind for kind, _ in await quick.troubles()] == ["missed"]
    await quick.advance((minutes - 1) * MINUTE - SECOND)
    assert await quick.outcome(execution) == RUNNING
    await quick.advance(SECOND)
    assert (await quick.get(execution))["state"] == "failed"


async def test_a_host_that_returns_within_the_hour_does_its_night_work(quick):
    runner = await quick.runner("db-1")
    job = await quick.job(schedule=NIGHTLY)
    await quick.advance(parse_instant(job["next_fire_at"]) - quick.now())
    await quick.fire()
    await quick.advance(40 * MINUTE)
    run = await runner.start()
    await runner.send(run, "result", exit_code=0)
    assert (await quick.get(run.partition(".")[0]))["state"] == "succeeded"


@pytest.mark.parametrize(
    ("target", "warning"),
    [
        ({}, None),
        ({"runner": ["new"], "command": "anything"}, None),
        ({"runner": ["db1"]}, "no runner has the name or label db1; did you mean db-1?"),
        ({"runner": ["db", "new"]}, "no runner has all of the labels db, new"),
        (
            {"command": "bakup"},
            "the runner's file on db-1, db-2 has no command bakup; did you mean backup?",
        ),
        ({"all_runners": True}, "the runner's file on db-2 has no command backup"),
        (
            {"runner": ["db-1"], "shell": "/bin/sh"},
            "a script needs 'sudo tocsin runner setup --allow-any-command' on db-1",
        ),
    ],
)
async def test_a_job_warns_of_an_unknown_runner_or_command(quick, target, warning):
    await quick.runner("db-1")
    await quick.runner("db-2", commands=[])
    await quick.api.ask("POST", RUNNERS, status=201, json={"name": "new"})
    created, path = await quick.job(target), f"{JOBS}/export"
    read = await quick.api.get(path)
    definition = {"schedule": {"every": "1h"}, "target": read["target"]}
    replaced = (await quick.api.ask("PUT", path, json=definition)).json()
    edited = (await quick.api.ask("PATCH", path, json={"description": "x"})).json()
    assert [one.get("warning") for one in (created, read, replaced, edited)] == [warning] * 4
    for route, name in ("plan", "new"), ("apply", "new"), ("plan", "export"):
        body = {"resources": {"jobs": [{"name": name, **definition}]}}
        (step,) = (await quick.api.ask("POST", f"/api/v1/{route}", json=body)).json()["steps"]
        assert step.get("warning") == warning
