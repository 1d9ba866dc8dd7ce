"""Command jobs and the runner protocol, with a manual clock and runners that only speak HTTP."""

import asyncio
import json
from unittest.mock import AsyncMock

import pytest

from tests.api.harness import EXECUTIONS, JOB, JOBS
from tests.api.runners.commands import RUNNERS, RUNNING, FakeRunner, lab, quick
from tests.support.tables import table
from tocsin.domain.instant import DAY, MINUTE, SECOND
from tocsin.domain.secrets.references import SecretNotReadYet
from tocsin.services.secrets.cache import Vault

__all__ = ["lab", "quick"]


async def test_a_command_is_taken_reported_and_recorded(lab):
    runner = await lab.runner("db-1", free_form=True)
    await lab.api.ask("PUT", "/api/v1/secrets/PW", status=201, json={"value": "$(reboot); x'y"})
    text = "docker ps --format '{{.ID}}' \"$1\""
    await lab.job(
        {"command": text, "shell": "/bin/sh", "user": "postgres", "directory": "/srv"}
        | {"args": ["{{ job_name }} {{{{"], "env": {"PW": "{{ secret.PW }}"}, "stdin": "a\n"}
        | {"timeout": "2h", "exit_codes": [0, 24]}
    )
    execution = await lab.trigger()
    (run,) = await runner.poll()
    taken = await runner.send(run, "take")
    assert taken == await runner.send(run, "take")
    expected = {"command": text, "args": ["export {{"], "env": {"PW": "$(reboot); x'y"}}
    expected |= {"user": "postgres", "directory": "/srv", "stdin": "a\n", "timeout_ms": 7_200_000}
    assert taken | expected | {"mask": ["$(reboot); x'y"], "execution_id": execution} == taken
    listed = await lab.api.get(f"{RUNNERS}/db-1")
    assert (listed["status"], listed["running"][0]["execution_id"]) == ("online", execution)

    for offset, data in ((0, b"pw $(reb"), (0, b"pw $(reb"), (8, b"oot); x'y\n")):
        assert await runner.output(run, offset, data) == {"cancel": False}
    await lab.advance(3 * SECOND)
    usage = {"exit_code": 24, "cpu_ms": 80, "peak_memory_bytes": 4_096}
    await runner.send(run, "result", duration_ms=1_234, **usage)
    await runner.send(run, "result", exit_code=1)
    found = await lab.get(execution)
    assert (found["state"], found["attempts"][0]["duration_ms"]) == ("succeeded", 1_234)
    assert found["attempts"][0]["details"] == {"worker": "db-1", "host": "h", **usage}
    assert await lab.output(execution) == "pw [secret]\n"
    assert (await lab.api.get(f"{RUNNERS}/db-1"))["running"] == []


async def test_a_take_is_repeated_while_the_node_reads_a_secret_for_the_first_time(
    lab, monkeypatch
):
    runner = await lab.runner("db-1")
    await lab.job()
    execution = await lab.trigger()
    (run,) = await runner.poll()
    with monkeypatch.context() as patch:
        patch.setattr(Vault, "ensure_loaded", AsyncMock(side_effect=SecretNotReadYet("not yet")))
        await runner.send(run, "take", 503)
    await runner.send(run, "take")
    await runner.send(run, "result", exit_code=0)
    assert [one["error_kind"] for one in (await lab.get(execution))["attempts"]] == [None]


@pytest.mark.slow
async def test_of_concurrent_claims_exactly_one_wins(lab):
    runners = [await lab.runner(f"db-{n}") for n in range(3)]
    runners += [FakeRunner(lab.api, one.key) for one in runners]  # Clones of the same hosts.
    await lab.job()
    run = f"{await lab.trigger()}.1"

    async def take(runner):
        headers = {"Authorization": f"Bearer {runner.key}"}
        path, body = f"/api/v1/runner/runs/{run}/take", {"claim": runner.claim}
        return (await lab.api.client.post(path, json=body, headers=headers)).status_code

    statuses = await asyncio.gather(*map(take, runners))
    assert sorted(statuses) == [200, 409, 409, 409, 409, 409]
    for runner, status in zip(runners, statuses, strict=True):
        await runner.send(run, "heartbeat", status)
        await runner.output(run, 0, b"x", status)
        await runner.send(run, "result", status, exit_code=0)


async def test_without_a_runner_an_incident_opens_and_the_execution_fails(quick):
    await quick.job()
    execution = await quick.trigger()
    await quick.advance(MINUTE)
    ((_, error),) = await quick.troubles()
    assert "a runner that matches db and allows the command backup" in error
    await quick.advance(4 * MINUTE)
    assert await quick.outcome(execution) == ("failed", None, ["not_started"])
    await (await quick.runner("db-1")).send(f"{execution}.1", "take", 409)


async def test_a_run_that_waited_through_an_outage_still_starts(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    await quick.trigger()
    await quick.advance(DAY, outage=True)
    await runner.start()


async def test_a_silent_runner_keeps_its_slot_and_its_late_result_counts(lab):
    first, second = await lab.runner("db-1"), await lab.runner("db-2")
    await lab.job(overlap="skip")
    execution = await lab.trigger()
    run = await first.start()
    for _ in range(4):
        await lab.advance(29 * SECOND)
        await first.send(run, "heartbeat")
    assert await lab.troubles() == []
    await lab.advance(MINUTE)
    assert "no heartbeat for 1m from db-1;" in (await lab.troubles())[0][1]
    assert (await lab.get(execution))["open_attempt"]["details"] == {"worker": "db-1", "host": "h"}
    await lab.advance(10 * DAY)
    assert await lab.outcome(await lab.trigger()) == ("skipped", "overlap", [])
    assert (await lab.outcome(execution), await second.poll()) == (RUNNING, [])
    await first.send(run, "result", exit_code=0)
    assert (await lab.outcome(execution))[0] == "succeeded"
    assert await lab.troubles() == []


async def test_a_job_can_ask_for_a_retry_after_silence(quick):
    first, second = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job({"on_silence": "retry", "heartbeat_timeout": "10s"})
    execution = await quick.trigger()
    run = await first.start()
    await quick.advance(10 * SECOND)
    await quick.retry()
    assert await second.start() == f"{execution}.2"
    assert await first.send(run, "heartbeat") == {"cancel": True}
    await first.send(run, "take", 409)


@pytest.mark.slow(
    except_for=["report3-timeout-True", "report6-runner_lost-False", "report0-None-False"]
)
@pytest.mark.parametrize(
    ("report", "kind", "retried"),
    [
        ({"exit_code": 3, "success_codes": [3]}, None, False),
        ({"exit_code": 3}, "exit", True),
        ({"signal": "SIGKILL"}, "exit", True),
        ({"exit_code": 0, "stopped": "timeout"}, "timeout", True),
        ({"error": "argument not allowed"}, "not_started", False),
        ({"stopped": "lost"}, "runner_lost", False),
        ({}, "runner_lost", False),
    ],
)
async def test_a_failure_is_retried_only_on_request(quick, report, kind, retried):
    runner = await quick.runner("db-1")
    await quick.job()
    await quick.job(name="again", retry={"on": ["exit", "command_timeout"]})
    for name, retries in (("export", False), ("again", retried)):
        execution = await quick.trigger(name)
        await runner.send(await runner.start(), "result", **report)
        state = "pending" if retries else "failed" if kind else "succeeded"
        assert await quick.outcome(execution) == (state, None, [kind])


async def test_a_replacement_waits_until_the_cancelled_command_has_ended(quick):
    runner = await quick.runner("db-1")
    await quick.job(overlap="replace")
    old = await quick.trigger()
    run = await runner.start()
    new = await quick.trigger()
    assert await runner.send(run, "heartbeat") == {"cancel": True}
    await runner.send(run, "take", 409)  # A delayed duplicate must not end it.
    assert (await quick.fire(), await runner.poll()) == (0, [])
    await runner.send(run, "result", stopped="cancel", signal="SIGTERM")
    assert await quick.outcome(old) == ("cancelled", "replaced", ["cancelled"])
    await quick.fire()
    assert await runner.start() == f"{new}.1"


async def test_a_take_that_is_repeated_after_a_cancellation_starts_nothing(quick):
    runner = await quick.runner("db-1")
    await quick.job()
    execution = await quick.trigger()
    run = await runner.start()
    await quick.api.client.post(f"{EXECUTIONS}/{execution}/cancel")
    await runner.send(run, "take", 409)
    assert await quick.outcome(execution) == ("cancelled", "requested", ["cancelled"])


async def test_a_missing_secret_fails_the_run_before_it_starts(quick):
    runner = await quick.runner("db-1")
    await quick.api.ask("PUT", "/api/v1/secrets/PW", status=201, json={"value": "hunter2-long"})
    await quick.job({"args": ["{{ secret.PW }}"]})
    await quick.api.ask("DELETE", "/api/v1/secrets/PW", status=409)
    await quick.api.ask("DELETE", "/api/v1/secrets/PW?force=true", status=204)
    execution = await quick.trigger()
    await runner.send(f"{execution}.1", "take", 409)
    assert await quick.outcome(execution) == ("failed", None, ["not_started"])


async def test_values_that_add_up_to_too_much_fail_the_run_before_it_starts(quick):
    runner = await quick.runner("db-1")
    await quick.api.ask("PUT", "/api/v1/secrets/PW", status=201, json={"value": "x" * 60_000})
    await quick.job({"args": ["{{ secret.PW }}"] * 5})
    execution = await quick.trigger()
    await runner.send(f"{execution}.1", "take", 409)
    assert await quick.outcome(execution) == ("failed", None, ["not_started"])


async def test_a_runner_is_registered_relabelled_rotated_and_removed(lab):
    api, path = lab.api, f"{RUNNERS}/db-1"
    made = (await api.ask("POST", RUNNERS, status=201, json={"name": "db-1"})).json()
    assert (made["status"], made["last_seen_at"]) == ("new", None)
    await api.ask("POST", RUNNERS, status=409, json={"name": "db-1"})
    assert await api.problems("PATCH", path, json={"labels": ["A"]}) == [("labels.0", "pattern")]
    await api.ask("PATCH", path, json={"labels": ["db"]})
    await api.ask("GET", path, status=404, params={"namespace": "other"})
    runner = FakeRunner(api, made["key"])
    await lab.job()
    await lab.trigger()
    run = await runner.start()
    rotated = (await api.ask("POST", f"{path}/rotate")).json()
    await runner.send(run, "heartbeat", 401)
    runner.key = rotated["key"]
    await runner.send(run, "heartbeat")
    await lab.advance(90 * SECOND)
    (listed,) = (await api.get(RUNNERS))["items"]
    assert (listed["status"], listed["commands"], "key" in listed) == ("offline", ["backup"], False)
    await api.ask("DELETE", path, status=204)
    await runner.send(run, "heartbeat", 401)
    audit = await api.get("/api/v1/audit")
    actions = [one["action"] for one in audit["items"] if one["subject"]["type"] == "runner"]
    assert actions == ["runner.delete", "runner.rotate", "runner.update", "runner.create"]
    assert "tcs_" not in json.dumps(audit)


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"runner": None}, ("runner", "required")),
        ({"runner": []}, ("runner", "required")),
        ({"runner": ["db=main"]}, ("runner.0", "pattern")),
        ({"command": "rm -r /tmp/x"}, ("command", "pattern")),
        ({"command": "echo {{ secret.PW }}", "shell": "/bin/sh"}, ("command", "placeholder")),
        ({"command": "echo {{fire_time}}", "shell": "/bin/sh"}, ("command", "placeholder")),
        ({"stdin": "{{ job_name }}"}, ("stdin", "placeholder")),
        ({"shell": "bash"}, ("shell", "pattern")),
        ({"shell": "/bin/sh", "directory": "srv"}, ("directory", "pattern")),
        ({"user": "root"}, ("user", "conflict")),
        ({"args": ["{{ nothing }}"]}, ("args.0", "placeholder")),
        ({"env": {"A=B": "c"}}, ("env.A=B", "pattern")),
        ({"env": {"A": "{{ secret.NONE }}"}}, ("env.A", "unknown_secret")),
        ({"timeout": "31d"}, ("timeout", "out_of_range")),
        ({"all_runners": True, "on_silence": "retry"}, ("on_silence", "conflict")),
        ({"body": {}}, ("body", "conflict")),
    ],
)
async def test_an_invalid_target_is_rejected(api, fields, problem):
    job = {**JOB, "target": {"command": "backup", "runner": ["db"], **fields}}
    assert await api.problems("POST", JOBS, json=job) == [(f"target.{problem[0]}", problem[1])]


async def test_a_command_accepts_no_trigger_input_and_no_trial(quick):
    job = await quick.job()
    path = f"{JOBS}/export/trigger"
    assert await quick.api.problems("POST", path, json={"body": 1}) == [("body", "conflict")]
    await quick.api.ask("POST", f"{JOBS}:try", status=409, json={**JOB, "target": job["target"]})
    assert quick.api.tried == []


async def test_a_command_does_not_inherit_the_timeout_of_a_call(api):
    await api.create(name="job")

    async def patch(**target):
        return (await api.ask("PATCH", f"{JOBS}/job", json={"target": target})).json()["target"]

    assert "timeout" not in await patch(command="backup", runner=["db"])
    await patch(timeout="2h")
    assert (await patch(command="other"))["timeout"] == "2h"


async def test_an_edit_applies_to_a_run_that_is_still_waiting(quick):
    runner = await quick.runner("db-1")
    await quick.api.ask("PUT", "/api/v1/secrets/PW", status=201, json={"value": "hunter2-long"})
    await quick.job({"timeout": "1s"})
    execution = await quick.trigger()
    change = {"timeout": "7d", "env": {"PW": "{{ secret.PW }}"}}
    await quick.api.ask("PATCH", f"{JOBS}/export", json={"target": change})
    run = await runner.start()
    await quick.advance(DAY)
    assert await runner.output(run, 0, b"hunter2-long\n") == {"cancel": False}
    assert await quick.output(execution) == "[secret]\n"


@pytest.mark.slow
@pytest.mark.parametrize("heartbeats", [False, True])
async def test_a_run_keeps_its_slot_beyond_its_timeout_and_its_result_counts(quick, heartbeats):
    runner = await quick.runner("db-1")
    await quick.job({"timeout": "1m"}, overlap="queue", retry={"max_attempts": 1})
    first, second = await quick.trigger(), await quick.trigger()
    run = await runner.start()
    for _ in range(40):
        await quick.advance(30 * SECOND)
        if heartbeats:
            await runner.send(run, "heartbeat")
    assert await runner.poll() == []
    assert await quick.troubles()
    await runner.send(run, "result", exit_code=0)
    assert [(await quick.outcome(one))[0] for one in (first, second)] == ["succeeded", "pending"]


async def test_the_audit_log_has_a_command_but_not_its_credentials(quick):
    await quick.job(
        {"command": "mysqldump -phunter1 shop", "shell": "/bin/sh"}
        | {"args": ["--password", "hunter2", "--token=hunter3", "--day", "monday"]}
        | {"env": {"MYSQL_PWD": "hunter4", "DB": "postgres://app:hunter5@db/app", "TZ": "UTC"}}
    )
    log = str(await quick.api.get("/api/v1/audit", action="job.create"))
    assert "hunter" not in log
    assert all(text in log for text in ("mysqldump", "--password", "monday", "@db/app", "UTC"))


@pytest.mark.slow
@table(
    ("method", "path", "status", "reason"),
    {
        "a pause spares only the started run": ("POST", "/pause", 200, "paused"),
        "a deletion spares only the started run": ("DELETE", "", 204, "deleted"),
    },
)
async def test_pausing_or_deleting_cancels_a_run_that_no_runner_has_taken(
    lab, method, path, status, reason
):
    runner = await lab.runner("db-1")
    await lab.job()
    started = await lab.trigger()
    run = await runner.start()
    waiting = await lab.trigger()
    await lab.api.ask(method, f"{JOBS}/export{path}", status=status)
    await runner.send(f"{waiting}.1", "take", 409)
    assert await lab.outcome(waiting) == ("cancelled", reason, ["cancelled"])
    assert await runner.send(run, "heartbeat") == {"cancel": False}
    await runner.send(run, "result", exit_code=0)
    assert (await lab.outcome(started))[0] == "succeeded"


async def test_the_time_limit_counts_from_the_take_that_reached_the_runner(quick):
    runner = await quick.runner("db-1")
    target = {"timeout": "10m", "on_silence": "retry", "heartbeat_timeout": "1h"}
    await quick.job(target, retry={"max_attempts": 1})
    execution = await quick.trigger()
    run = await runner.start()  # The response is lost, and the network stays down.
    await quick.advance(14 * MINUTE)
    await runner.send(run, "take")
    await quick.advance(9 * MINUTE)
    assert await runner.send(run, "heartbeat") == {"cancel": False}
    await runner.send(run, "take")  # A delayed duplicate changes nothing.
    await quick.advance(6 * MINUTE)
    assert await quick.outcome(execution) == ("failed", None, ["timeout"])


@pytest.mark.parametrize("everywhere", [False, True])
@pytest.mark.parametrize(
    ("report", "started"),
    [({"error": "no such program"}, False), ({"signal": "SIGKILL"}, True)],
)
async def test_a_command_has_started_if_any_runner_started_it(quick, everywhere, report, started):
    runners = [await quick.runner(f"db-{number}") for number in range(1 + everywhere)]
    await quick.job({"all_runners": everywhere})
    execution = await quick.trigger()
    for runner in runners:
        await runner.send(f"{execution}.1", "take")
        last = runner is runners[-1]
        await runner.send(f"{execution}.1", "result", **(report if last else {"error": "refused"}))
    found = await quick.get(execution)
    assert (found["state"], found["started_at"] is not None) == ("failed", started)


async def test_a_namesake_in_another_namespace_cannot_report_on_a_run(quick):
    runner, namesake = await quick.runner("db-1"), await quick.runner("db-1", namespace="shop")
    await quick.job()
    execution = await quick.trigger()
    run, namesake.claim = await runner.start(), runner.claim
    await namesake.send(run, "result", 409, exit_code=0)
    await runner.send(f"{execution}.2", "result", 409, exit_code=0)
    await runner.send(f"{execution}.2", "take", 409)
    assert await quick.outcome(execution) == RUNNING


async def test_a_host_cannot_take_its_finished_run_again(quick):
    runner, _ = await quick.runner("db-1"), await quick.runner("db-2")
    await quick.job({"all_runners": True})
    await quick.trigger()
    run = await runner.start()
    await runner.send(run, "result", exit_code=0)
    await runner.send(run, "take", 409)
