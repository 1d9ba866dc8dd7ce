"""``on_failure``: which runs trigger the handler, what it gets, and what the failed run says."""

import pytest

from tests.api.harness import EXECUTIONS, JOBS
from tests.api.runners.commands import lab, quick
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.instant import DAY, MINUTE, SECOND

__all__ = ["lab", "quick"]

ON_DEMAND = {"on_demand": True}
ONCE = {"retry": {"max_attempts": 1}}
DETAILS = {name: {} for name in ("failed_job", "failed_run", "failed_fire_time", "failed_error")}


async def set_up(lab, handler=(), **fields):
    """A job ``export`` on the runner ``a``, whose handler ``cleanup`` runs on ``b``."""
    a, b = await lab.runner("a"), await lab.runner("b", labels=["ops"])
    await lab.job(
        {"runner": ["ops"]}, **{"name": "cleanup", "schedule": ON_DEMAND, **ONCE, **dict(handler)}
    )
    await lab.job(**{"on_failure": "cleanup", **ONCE, **fields})
    return a, b


async def runs(lab, job="cleanup"):
    await lab.api.store.check_dependencies(now=lab.now() + 1)
    return (await lab.api.get(EXECUTIONS, job=job))["items"]


async def finish(lab, runner, **result):
    await lab.advance(SECOND)
    await lab.fire()
    run = await runner.start()
    await runner.send(run, "result", **result or {"exit_code": 1})
    return run.partition(".")[0]


async def fail_once(lab, runner):
    await lab.trigger()
    return await finish(lab, runner)


async def test_a_failure_triggers_the_handler_with_its_details_and_alerts_as_before(lab):
    a, b = await set_up(lab, {"params": DETAILS})
    failed_id = await fail_once(lab, a)
    failed, (handled,) = await lab.get(failed_id), await runs(lab)
    assert handled["params"] == {
        "failed_job": "export",
        "failed_run": failed_id,
        "failed_fire_time": failed["fire_time"],
        "failed_error": "exit status 1 (expected 0)",
    }
    assert (handled["handles"], handled["trigger"]) == (failed_id, "manual")
    assert "parents" not in handled
    assert failed["handler"] == {"execution_id": handled["id"], "reason": None, "reason_text": None}
    assert await finish(lab, b, exit_code=0) == handled["id"]
    assert await lab.troubles() == [("failed", "exit status 1 (expected 0)")]
    assert len(await runs(lab)) == 1


@pytest.mark.parametrize(
    ("result", "count"),
    [
        ({"exit_code": 0}, 0),
        ({"exit_code": 3}, 1),
        ({"stopped": "timeout"}, 1),
        ({"stopped": "lost"}, 1),
        ({"signal": "SIGKILL"}, 1),
        ({"error": "no such user"}, 1),
    ],
)
async def test_each_way_to_fail_triggers_it_once_also_for_a_scheduled_run(quick, result, count):
    a, _ = await set_up(quick, schedule={"every": "1h"})
    await quick.advance(60 * MINUTE)
    await finish(quick, a, **result)
    assert len(await runs(quick)) == count


async def test_a_run_that_no_runner_takes_triggers_it(quick):
    await set_up(quick)
    execution = await quick.trigger()
    await quick.advance(6 * MINUTE)
    assert await quick.outcome(execution) == ("failed", None, ["not_started"])
    assert [run["handles"] for run in await runs(quick)] == [execution]


async def test_only_the_last_attempt_triggers_it(quick):
    a, _ = await set_up(quick, retry={"max_attempts": 2, "on": ["exit"]})
    await fail_once(quick, a)
    assert await runs(quick) == []
    await quick.advance(MINUTE)
    await finish(quick, a)
    assert len(await runs(quick)) == 1


async def test_a_cancelled_skipped_or_missed_run_triggers_nothing(quick):
    missed = {"schedule": {"every": "1h"}, "misfire": {"policy": "skip"}, "overlap": "skip"}
    a, _ = await set_up(quick, **missed)
    execution = await quick.trigger()
    offer = await a.start()
    await quick.trigger()
    await quick.api.ask("POST", f"{EXECUTIONS}/{execution}/cancel")
    await a.send(offer, "result", stopped="cancel")
    await quick.advance(DAY + 30 * MINUTE)
    await quick.fire()
    reasons = {run["reason"] for run in await runs(quick, "export")}
    assert (reasons, await runs(quick)) == ({"requested", "overlap", "misfire"}, [])


async def test_a_retry_that_fails_triggers_it_again(quick):
    a, _ = await set_up(quick)
    first = await fail_once(quick, a)
    await quick.api.ask("POST", f"{EXECUTIONS}/{first}/retry", status=202)
    second = await finish(quick, a)
    assert {run["handles"] for run in await runs(quick)} == {first, second}


async def test_neither_a_handlers_run_nor_its_retry_nor_its_child_triggers_a_handler(quick):
    a, b = await set_up(quick)
    await quick.api.ask("PATCH", f"{JOBS}/cleanup", json={"on_failure": "export"})
    child = {"name": "mail", "schedule": ON_DEMAND, "after": ["cleanup"], "on_failure": "export"}
    await quick.job({"runner": ["ops"]}, **child, **ONCE)
    await fail_once(quick, a)
    handled = await finish(quick, b)
    await quick.api.ask("POST", f"{EXECUTIONS}/{handled}/retry", status=202)
    retried = await finish(quick, b)
    await quick.api.ask("POST", f"{EXECUTIONS}/{retried}/retry", status=202)
    await finish(quick, b, exit_code=0)
    await finish(quick, b)
    assert [run["state"] for run in await runs(quick, "mail")] == ["failed"]
    assert len(await runs(quick, "export")) == 1
    # Its own trigger is no handler's run.
    await quick.trigger("cleanup")
    await finish(quick, b)
    assert len(await runs(quick, "export")) == 2


async def test_a_handler_that_also_runs_after_the_job_does_not_wait_for_it(quick):
    a, b = await set_up(quick)
    await quick.api.ask("PATCH", f"{JOBS}/cleanup", json={"after": ["export"]})
    failed = await fail_once(quick, a)
    assert (await quick.get(await finish(quick, b, exit_code=0)))["handles"] == failed


@pytest.mark.parametrize(
    ("request_", "reason", "words"),
    [
        (("POST", "/pause", None), "paused", "it was paused"),
        (("POST", "/cancel", None), "requested", "a user had cancelled it"),
        (("PATCH", "", {"params": {"failed_job": {"pattern": "x"}}}), "changed", "no valid value"),
    ],
)
async def test_the_failed_run_says_why_its_handler_did_not_start(quick, request_, reason, words):
    a, b = await set_up(quick)
    method, path, body = request_
    await quick.api.ask(method, f"{JOBS}/cleanup{path}", json=body)
    handler = (await quick.get(await fail_once(quick, a)))["handler"]
    await quick.fire()
    assert (handler["reason"], await b.poll()) == (reason, [])
    assert words in handler["reason_text"]
    assert words in str(await quick.api.get("/api/v1/incidents"))


async def undone(lab):
    items = (await lab.api.get("/api/v1/undone", job="cleanup"))["items"]
    return [item["period"]["status"] for item in items]


OWN = {"params": {"failed_run": {}}}
NIGHTLY = {"schedule": {"cron": "0 3 * * *"}, "preset": "latest"}


@pytest.mark.parametrize(
    ("handler", "states"),
    [
        pytest.param({"overlap": "allow"}, "claimed claimed claimed", id="all run at once"),
        pytest.param({"overlap": "queue"}, "claimed pending pending", id="a queue keeps all"),
        pytest.param({"overlap": "skip"}, "claimed pending skipped", id="one of the alike waits"),
        pytest.param({"overlap": "replace"}, "claimed pending skipped", id="and replaces nothing"),
        pytest.param({"overlap": "skip", **OWN}, "claimed pending pending", id="own work queues"),
        pytest.param({"overlap": "replace", **OWN}, "claimed pending pending", id="also so"),
        pytest.param(
            {"overlap": "skip", "params": {"failed_job": {}}},
            "claimed pending skipped",
            id="a failing poll queues one restart",
        ),
    ],
)
async def test_no_overlap_policy_drops_a_handlers_work(lab, handler, states):
    a, b = await set_up(lab, handler)
    await fail_once(lab, a)
    await lab.fire()
    await b.start()
    for _ in range(2):
        last = await fail_once(lab, a)
        await runs(lab)
        await lab.fire()
    assert [run["state"] for run in (await runs(lab))[::-1]] == states.split()
    reason = (await lab.get(last))["handler"]["reason"]
    assert (reason, await undone(lab)) == ("overlap" if "skipped" in states else None, [])


async def test_a_trigger_does_not_replace_a_handlers_run(lab):
    a, b = await set_up(lab, {"overlap": "replace", "params": {"failed_run": {"default": "-"}}})
    await fail_once(lab, a)
    await runs(lab)
    await lab.trigger("cleanup")
    assert (await lab.get(await finish(lab, b, exit_code=0)))["handles"]


@pytest.mark.parametrize(
    "handler",
    [
        pytest.param(OWN, id="on demand"),
        pytest.param(OWN | {"track": "latest"}, id="whatever it tracks"),
        pytest.param({"params": {"failed_job": {}}}, id="although the next has its parameters"),
        pytest.param({"params": {"mode": {"default": "all"}}} | NIGHTLY, id="a nightly clean-up"),
    ],
)
async def test_a_failed_clean_up_stays_listed_until_it_is_repeated(quick, handler):
    a, b = await set_up(quick, handler)
    await fail_once(quick, a)
    await runs(quick)
    failed = await finish(quick, b)
    await fail_once(quick, a)
    await runs(quick)
    await finish(quick, b, exit_code=0)
    assert len(await undone(quick)) == 1
    await quick.api.ask("POST", f"{EXECUTIONS}/{failed}/retry", status=202)
    await finish(quick, b, exit_code=0)
    assert await undone(quick) == []


TELLS = {"params": {"failed_outcome": {}}}
ONLY_FAILED = {"params": {"failed_outcome": {"default": "failed", "pattern": "failed"}}}
KILLED, NEVER_TWICE = {"stopped": "timeout"}, {"delivery": "at_most_once"}


@pytest.mark.parametrize(
    ("job", "result", "handler", "outcome"),
    [
        pytest.param(NEVER_TWICE, {"exit_code": 1}, TELLS, "failed", id="a clear failure"),
        pytest.param(NEVER_TWICE, KILLED, TELLS, "unknown", id="the handler can tell"),
        pytest.param({}, KILLED, TELLS, "unknown", id="also for a job that may repeat"),
        pytest.param({}, KILLED, {}, None, id="whose handler always starts"),
        pytest.param(NEVER_TWICE, {"exit_code": 1}, {}, None, id="as after a clear failure"),
        pytest.param(NEVER_TWICE, KILLED, {}, "held", id="it would cancel a paid order"),
        pytest.param(NEVER_TWICE, KILLED, NIGHTLY, "held", id="an untracked one is listed too"),
        pytest.param(NEVER_TWICE, KILLED, ONLY_FAILED, "held", id="its default would lie"),
    ],
)
async def test_a_handler_starts_for_an_unknown_outcome_only_if_it_can_tell(
    quick, job, result, handler, outcome
):
    a, b = await set_up(quick, handler, **job)
    await quick.trigger()
    await finish(quick, a, **result)
    (run,) = await runs(quick)
    if outcome != "held":
        assert (run["state"], (run.get("params") or {}).get("failed_outcome")) == (
            "pending",
            outcome,
        )
        return
    assert (run["reason"], await undone(quick)) == ("unknown_outcome", ["check"])
    incidents = await quick.api.get("/api/v1/incidents")
    assert f"`tocsin runs retry {run['id']}`" in str(incidents)
    plan = await quick.api.client.post(f"{JOBS}/cleanup/repairs", json={})
    assert plan.status_code != 404
    await quick.fire()
    assert await b.poll() == []
    await quick.api.ask("POST", f"{EXECUTIONS}/{run['id']}/retry", status=202)
    await finish(quick, b, exit_code=0)
    assert await undone(quick) == []


@pytest.mark.parametrize(
    ("declared", "end"),
    [
        pytest.param({}, ": pg_dump: disk full, PGPASSWORD=***", id="masked"),
        pytest.param({"pattern": "[a-z0-9 ()]+"}, "", id="unless a pattern refuses the output"),
    ],
)
async def test_a_commands_error_ends_with_its_last_line(quick, declared, end):
    a, _ = await set_up(quick, {"params": {"failed_error": declared}})
    await quick.trigger()
    await quick.fire()
    run = await a.start()
    await a.output(run, 0, b"dumping\npg_dump: disk full, PGPASSWORD=hunter2\n\n")
    await a.send(run, "result", exit_code=1)
    error = f"exit status 1 (expected 0){end}"
    assert (await runs(quick))[0]["params"] == {"failed_error": error}


@pytest.mark.parametrize(
    ("error", "declared", "value"),
    [
        ("one\r\n\ttwo\x1b[0m\u2028", {}, "one two [0m"),
        ("x" * 1_500, {}, "x" * 1_000),
        ("{{ secret.TOKEN }} $(id)", {}, "{{ secret.TOKEN }} $(id)"),
        ("..", {"default": "none"}, "none"),
        ("no; way", {"default": "none", "pattern": "[a-z]+"}, "none"),
    ],
    ids=["control characters", "long", "placeholder", "path", "pattern"],
)
async def test_the_error_is_cut_and_cleaned_and_stays_text(quick, error, declared, value):
    runner = await quick.runner("b")
    target = {"env": {"WHY": "{{ param.failed_error }}"}}
    await quick.job(target, name="cleanup", schedule=ON_DEMAND, params={"failed_error": declared})
    await quick.api.create(
        name="call", schedule={"at": "2027-06-01T00:00:00Z"}, on_failure="cleanup"
    )
    await quick.api.ask("POST", f"{JOBS}/call/trigger", status=202)
    await quick.fail(error=error, error_kind=ErrorKind.CONNECTION)
    await quick.fire()
    (offer,) = await runner.poll()
    assert (await runner.send(offer, "take"))["env"]["WHY"] == value
