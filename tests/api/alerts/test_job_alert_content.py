"""What an alert about a job tells the person who is on call."""

import re

import pytest

from tests.api.harness import JOB, JOBS
from tests.api.runners.commands import lab, quick
from tests.support import build
from tests.support.alerts.alert_desk import AlertDesk
from tests.support.store.stores import InMemory
from tocsin.channels.alert_body import body_text
from tocsin.channels.links import format_links
from tocsin.cli.jobs.details import print_execution
from tocsin.domain.alerts.incident import Link
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.after_attempt import cancellation_reason
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.executions.retry_policy import RetryPolicy
from tocsin.domain.targets.http import HttpTarget

__all__ = ["lab", "quick"]

ONCE = {"max_attempts": 1}


async def subject_of(lab):
    (incident,) = (await lab.api.get("/api/v1/incidents"))["items"]
    (subject,) = (await lab.api.get(f"/api/v1/incidents/{incident['number']}"))["subjects"]
    return subject


async def test_a_message_has_the_description_target_owner_and_links():
    desk = await AlertDesk(InMemory()).open()
    desk.outbox._public_url = "https://t.example"
    await desk.job(
        "sync",
        description="Sends the invoices. password=hunter2",
        target=HttpTarget(url="https://pay.test/hooks/x7Kq9ZpL2m/run?code=hunter2"),
        owner="Team Billing",
        links=(Link(title="Runbook", url="https://wiki.test/sync"),),
        retry=RetryPolicy(max_attempts=1),
    )
    store, now = desk.store, desk.clock.now()
    await store.register(build.current_node())
    (claim,) = (await store.claim(build.claim_request(now, ahead=0), plan_fires)).claims
    await store.record("inc-a", [build.fail(claim, now)], now=now, cancel_check=cancellation_reason)
    await desk.wait(5_000)
    (news,) = desk.channels.news
    assert body_text(news.notice).splitlines()[1:] == [
        "Description: Sends the invoices. password=***",
        "Target: POST https://pay.test/hooks/********/run",
        "Host: pay.test",
        "Owner: Team Billing",
    ]
    assert format_links(news.notice)[1:] == [
        f"Run: https://t.example/ns/default/executions/{claim.execution.id}",
        "Runbook: https://wiki.test/sync",
    ]


async def test_a_deferred_failure_shows_the_end_of_its_last_attempts_output(quick):
    await quick.create({}, retry={"max_attempts": 2})
    await quick.trigger()
    await quick.report("output", content=b"first attempt\n")
    await quick.finish("failed")
    await quick.retry()
    await quick.report("output", content=b"copied a file\n" * 600 + b"disk full\n")
    await quick.finish("failed")
    output = (await subject_of(quick))["output"]
    assert (len(output), output[-24:]) == (2_000, "copied a file\ndisk full\n")


@pytest.mark.parametrize(("status", "shown"), [(202, None), (500, "body")])
async def test_the_body_of_a_202_is_not_shown_as_the_failure(quick, status, shown):
    await quick.create({}, retry=ONCE)
    quick.status, quick.body = status, "body"
    await quick.trigger()
    await quick.finish("failed")
    assert (await subject_of(quick))["output"] == shown


@pytest.mark.parametrize("everywhere", [False, True])
async def test_a_failed_command_shows_its_output_and_runner(quick, everywhere):
    runners = [await quick.runner(f"db-{number}") for number in range(1 + everywhere)]
    await quick.job({"all_runners": everywhere})
    run = f"{await quick.trigger()}.1"
    for code, runner in zip((12, 0), runners, strict=False):
        await runner.send(run, "take")
        await runner.output(run, 0, b"disk full\n" if code else b"copied a file\n" * 2_000)
        await runner.send(run, "result", exit_code=code)
    subject = await subject_of(quick)
    assert (subject["host"], subject["target"]) == ("db-0 (h)", "backup")
    assert subject["output"] == "db-0 | " * everywhere + "disk full\n"


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"links": [{"title": "Runbook", "url": "javascript:alert(1)"}]}, "links.0.url"),
        ({"links": [{"title": "", "url": "https://example.com"}]}, "links.0.title"),
        ({"links": ["https://example.com"]}, "links.0"),
        ({"owner": "x" * 201}, "owner"),
    ],
)
async def test_an_invalid_owner_or_link_is_named(api, fields, field):
    assert [name for name, _ in await api.problems("POST", JOBS, json=JOB | fields)] == [field]
    batch = {"jobs": [JOB | fields]}
    problems = await api.problems("POST", f"{JOBS}:batch", json=batch)
    assert [name for name, _ in problems] == [f"jobs.0.{field}"]


async def test_a_queue_message_is_grouped_by_the_brokers_error_code(quick):
    api = quick.api
    await api.client.put("/api/v1/secrets/KEY", json={"value": "a secret"})
    auth = {"type": "basic", "username": "tocsin", "password": "{{ secret.KEY }}"}
    target = {"amqp": "amqps://example.com", "routing_key": "jobs", "auth": auth}
    for name, code in (("a", "NO_ROUTE"), ("b", "NO_ROUTE"), ("c", "ACCESS_REFUSED")):
        await api.create(name=name, target=target, retry=ONCE)
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        await quick.fail(error_kind=ErrorKind.PROTOCOL, details={"error_code": code})
    assert await incident_members(quick) == [["a", "b"], ["c"]]


async def test_a_runners_warning_is_shown_after_a_success(quick, capsys):
    runner = await quick.runner("db-1")
    await quick.job()
    execution = await quick.trigger()
    await runner.send(await runner.start(), "result", exit_code=0, stopped_processes=2)
    print_execution(await quick.get(execution))
    assert re.search(
        "^Warning +the runner stopped", capsys.readouterr().out, re.MULTILINE | re.IGNORECASE
    )


@pytest.mark.parametrize(
    ("report", "error", "attempts"),
    [
        (
            {"exit_code": 1, "failed_line": 3},
            "exit status 1 (expected 0) at line 3 of the script",
            2,
        ),
        ({"exit_code": 0, "error": "it left files"}, "it left files", 1),
        (
            {"exit_code": 2, "error": "it left files"},
            "exit status 2 (expected 0); it left files",
            2,
        ),
    ],
)
async def test_a_scripts_alert_says_where_or_why_it_failed(quick, report, error, attempts):
    runner = await quick.runner("db-1", free_form=True)
    retry = {"max_attempts": 2, "on": ["exit"], "initial": "1s"}
    await quick.job({"command": "#!/bin/bash -e\nwork"}, retry=retry)
    execution = await quick.trigger()
    for _ in range(attempts):
        await runner.send(await runner.start(), "result", **report)
        await quick.advance(5_000)
        await quick.fire()
    ended = await quick.get(execution)
    assert (ended["state"], ended["error"], ended["attempt_count"]) == ("failed", error, attempts)
    assert (await subject_of(quick))["error"] == error


async def incident_members(lab):
    items = (await lab.api.get("/api/v1/incidents"))["items"]
    return sorted(sorted(subject["name"] for subject in one["subjects"]) for one in items)


async def test_only_commands_that_fail_alike_share_an_incident(quick):
    runners = {name: await quick.runner(name) for name in ("db-1", "db-2")}
    for name, host, status, output in [
        ("first", "db-1", 1, b"copying\n\x1b[31mno space left for 10 files\x1b[0m\n"),
        ("same", "db-1", 1, b"no space left for 2500 files\n"),
        ("other-line", "db-1", 1, b"permission denied\n"),
        ("other-status", "db-1", 2, b"no space left for 10 files\n"),
        ("other-host", "db-2", 1, b"no space left for 10 files\n"),
    ]:
        await quick.job({"runner": [host]}, name=name)
        run = f"{await quick.trigger(name)}.1"
        await runners[host].send(run, "take")
        await runners[host].output(run, 0, output)
        await runners[host].send(run, "result", exit_code=status)
    separate = [["other-line"], ["other-status"]]
    assert await incident_members(quick) == [["first", "other-host", "same"], *separate]


async def test_only_commands_that_wait_for_the_same_runners_share_an_incident(quick):
    for name, label in (("dump", "db"), ("vacuum", "db"), ("rotate", "web")):
        await quick.job({"runner": [label]}, name=name)
        await quick.trigger(name)
    await quick.advance(60_000)
    assert await incident_members(quick) == [["dump", "vacuum"], ["rotate"]]


async def test_only_functions_that_raise_the_same_exception_share_an_incident(quick):
    api = quick.api
    for name, error in (("a", "KeyError: 1"), ("b", "KeyError: 2"), ("c", "OSError: full")):
        await api.create(name=name, target={"function": f"shop/{name}"}, retry=ONCE)
        await api.ask("POST", f"{JOBS}/{name}/trigger", status=202)
        details = {"exception": error.partition(":")[0]}
        await quick.fail(error_kind=ErrorKind.EXCEPTION, error=error, details=details)
    assert await incident_members(quick) == [["a", "b"], ["c"]]


@pytest.mark.parametrize("everywhere", [False, True])
async def test_an_alert_has_no_escape_codes_or_progress_bars(quick, everywhere):
    runner = await quick.runner("db-1")
    await quick.job({"all_runners": everywhere})
    await quick.trigger()
    run = await runner.start()
    bar = b"".join(b"\r%4d files copied" % number for number in range(2_000))
    start = b"\x1b[31mread error\x1b[0m\r\n" + bar
    await runner.output(run, 0, start)
    await runner.output(run, len(start), bar + b"\n")
    await runner.send(run, "result", exit_code=1)
    prefix = "db-1 | " * everywhere
    assert (await subject_of(quick))["output"] == f"{prefix}read error\n{prefix}1999 files copied\n"


async def test_a_monitors_alert_has_no_escape_codes_or_progress_bars():
    desk = await AlertDesk(InMemory()).open()
    await desk.fail("backup", body=b" 1%\r99%\n\x1b[31mdisk full\x1b[0m\n", exit_status=1)
    (news,) = desk.channels.news
    assert body_text(news.notice).endswith("exit status 1: disk full\nOutput:\n99%\ndisk full")


async def test_a_call_shows_no_host_that_its_job_got_later(quick):
    await quick.api.create(name="sync", retry=ONCE)
    execution = (await quick.api.ask("POST", f"{JOBS}/sync/trigger", status=202)).json()["id"]
    await quick.fail()
    assert (await quick.get(execution))["latest_attempt"]["host"] == "example.com"
    await quick.api.ask("POST", f"{JOBS}/sync/pause")
    assert (await quick.get(execution))["latest_attempt"]["host"] == "example.com"
    await quick.api.ask("PATCH", f"{JOBS}/sync", json={"target": {"url": "https://new.test/"}})
    assert (await quick.get(execution))["latest_attempt"]["host"] is None


async def test_lists_distinguish_a_waiting_command_from_a_running_one(lab):
    runner, job = await lab.runner("db-1"), await lab.job()
    running, waiting = await lab.trigger(), await lab.trigger()
    await runner.send(f"{running}.1", "take")
    for states, expected in [
        (["running"], [running]),
        (["waiting"], [waiting]),
        (["pending"], []),
        (["running", "waiting"], [waiting, running]),
        (["claimed", "waiting"], [waiting, running]),
    ]:
        listed = await lab.api.get(f"{JOBS}/export/executions", state=states)
        assert [one["id"] for one in listed["items"]] == expected, states
    started = [one["latest_attempt"]["started_at"] is not None for one in listed["items"]]
    assert started == [False, True]
    (recent,) = (await lab.api.get(f"{JOBS}:recent", job=job["id"]))["items"]
    assert [one.get("waiting") for one in recent["executions"]] == [True, None]


@pytest.mark.parametrize("spelling", ["fail", "retry"])
async def test_on_silence_has_two_spellings_and_each_kind_keeps_its_own(quick, spelling):
    command = await quick.job({"on_silence": spelling})
    call = await quick.api.create(target=JOB["target"] | {"deferred": {"on_silence": spelling}})
    assert command["target"]["on_silence"] == "retry"
    assert call["target"]["deferred"]["on_silence"] == "fail"
