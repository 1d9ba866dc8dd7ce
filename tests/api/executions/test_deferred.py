"""Executions that finish later, and their output, on every real store."""

import asyncio
import json

import pytest
from msgspec.structs import replace
from sqlalchemy import func, select

from tests.api.executions.deferred import BEATING, Lab, NodeDied, lab
from tests.api.harness import EXECUTIONS, JOB, JOBS, serving
from tests.support.store import drive
from tests.support.store.stores import InMemory
from tocsin.domain.deferred.attempts import Phase, WorkerResult, assign_worker, finish, heartbeat
from tocsin.domain.deferred.settings import Deferral, OnSilence
from tocsin.domain.instant import DAY, HOUR, MINUTE, SECOND
from tocsin.domain.targets.http import HttpTarget
from tocsin.services.executions.masking import encrypt_tokens
from tocsin.store.sql.deferred.tables import deferred_attempts
from tocsin.store.sql.executions.tables import output_chunks
from tocsin.store.sql.maintenance import retention

__all__ = ["lab"]

WAITING = BEATING | {"on_silence": "wait"}
RUNNING = ("claimed", None, [])
KIB = 1_024


@pytest.fixture
async def quick():
    """For rules in which the store has no part."""
    store = InMemory()
    async with serving(store) as api:
        yield Lab(api)
    await store.close()


async def test_202_means_running_until_the_result_arrives(lab):
    await lab.create(BEATING, overlap="skip")
    first = await lab.trigger()
    assert await lab.outcome(first) == RUNNING
    assert await lab.api.store.owned_job_versions("inc-a") == {}
    await lab.api.store.leave("inc-a")
    assert not (await lab.api.store.pending_work(lab.now(), key="")).orphans
    assert not await drive.rescue_all(lab.api.store)

    for _ in range(4):
        await lab.advance(50 * SECOND)
        assert await lab.report("heartbeat") == {"cancel": False, "state": "claimed", "offset": 0}
    assert (await lab.get(first))["open_attempt"]["phase"] == "running"
    assert await lab.outcome(await lab.trigger()) == ("skipped", "overlap", [])

    await lab.finish("succeeded", details={"rows": 12})
    found = await lab.get(first)
    assert "open_attempt" not in found
    assert (found["state"], found["http_status"]) == ("succeeded", 202)
    assert (found["duration_ms"], found["attempts"][0]["details"]) == (200_001, {"rows": 12})
    assert (await lab.api.store.pending_work(lab.now(), key="")).deferred_at is None
    assert await lab.outcome(await lab.trigger()) == RUNNING


@pytest.mark.parametrize(
    ("status", "on_silence", "outcome"),
    [
        (200, "fail", ("succeeded", None, [None])),
        (404, "fail", ("failed", None, ["http_status"])),
        (503, "wait", ("pending", None, ["http_status"])),
        (None, "fail", ("pending", None, ["timeout"])),
        (None, "wait", RUNNING),
        (504, "wait", RUNNING),
    ],
)
async def test_a_response_other_than_202_decides_the_outcome(quick, status, on_silence, outcome):
    await quick.create({"on_silence": on_silence})
    quick.status = status
    assert await quick.outcome(await quick.trigger()) == outcome


@pytest.mark.parametrize("status", [202, 500, None])
async def test_a_result_that_precedes_the_response_counts(lab, status):
    await lab.create({})
    lab.status, lab.during_call = status, lambda url: lab.finish("succeeded", url)
    assert await lab.outcome(await lab.trigger()) == ("succeeded", None, [None])


async def test_a_heartbeat_makes_up_for_a_lost_response(quick):
    await quick.create({})
    quick.status, quick.during_call = None, lambda url: quick.report("heartbeat", url)
    assert await quick.outcome(await quick.trigger()) == RUNNING


async def test_of_concurrent_and_repeated_results_one_counts(lab):
    await lab.create({})
    execution = await lab.trigger()
    await asyncio.gather(*(lab.finish("failed", error="disk full") for _ in range(8)))
    await lab.finish("succeeded")
    assert await lab.outcome(execution) == ("pending", None, ["exception"])
    await lab.retry()
    await lab.finish("failed", lab.urls[0])
    assert await lab.outcome(execution) == ("claimed", None, ["exception"])
    await asyncio.gather(*(lab.finish("failed", error="no", retry=False) for _ in range(8)))
    assert await lab.outcome(execution) == ("failed", None, ["exception", "exception"])
    assert await lab.troubles() == [("failed", "no")]
    assert (await lab.api.store.stats(since=0, now=lab.now())).totals.failed == 1


async def test_an_overdue_heartbeat_fails_the_attempt_and_a_late_success_replaces_the_retry(lab):
    await lab.create(BEATING)
    execution = await lab.trigger()
    await lab.advance(MINUTE - 1)
    assert await lab.outcome(execution) == RUNNING
    await lab.advance(1)
    assert (await lab.get(execution))["error"] == "no heartbeat for 1m"
    assert (await lab.report("heartbeat"))["cancel"]
    await lab.finish("succeeded")
    assert await lab.outcome(execution) == ("succeeded", None, [None])
    await lab.advance(MINUTE)
    assert await lab.fire() == 0


@pytest.mark.parametrize(
    ("deferred", "state"),
    [(BEATING, "pending"), ({"deadline": "1m"}, "failed")],
    ids=["a silent worker is dead", "an overdue one may be at work"],
)
async def test_which_timeout_is_retried_by_default(quick, deferred, state):
    await quick.create(deferred, retry={"on": None})
    execution = await quick.trigger()
    await quick.advance(MINUTE)
    assert await quick.outcome(execution) == (state, None, ["timeout"])


async def test_a_result_that_comes_after_the_retry_started_is_only_recorded(lab):
    await lab.create({"deadline": "10m"})
    execution = await lab.trigger()
    await lab.advance(10 * MINUTE)
    await lab.retry()
    assert (await lab.finish("succeeded", lab.urls[0], details={"rows": 1}))["cancel"]
    assert not (await lab.report("heartbeat", lab.urls[1]))["cancel"]
    assert await lab.outcome(execution) == ("claimed", None, ["timeout"])
    (first,) = (await lab.get(execution))["attempts"]
    assert first["error"] == "no result within the deadline of 10m"
    assert first["details"] == {"late_result": {"status": "succeeded", "error": None, "rows": 1}}


async def test_at_most_once_is_not_retried(quick):
    await quick.create(BEATING, delivery="at_most_once")
    execution = await quick.trigger()
    await quick.advance(MINUTE)
    assert await quick.outcome(execution) == ("failed", None, ["timeout"])


async def test_a_silent_attempt_can_keep_its_slot_and_open_an_incident(lab):
    await lab.create(WAITING, overlap="queue")
    first, second = await lab.trigger(), await lab.trigger()
    await lab.advance(HOUR)
    assert await lab.fire() == 0
    assert (await lab.get(first))["open_attempt"]["silent"]
    assert await lab.troubles() == [("stale", "no heartbeat for 1m; the work may still be running")]
    await lab.finish("succeeded")
    assert await lab.troubles() == []
    assert await lab.fire() == 1
    await lab.advance(2 * HOUR)
    assert await lab.outcome(second) == ("failed", None, ["timeout"])


async def test_a_silent_attempt_is_not_forgotten_when_a_later_run_succeeds(lab):
    await lab.create(WAITING)
    await lab.trigger()
    await lab.advance(2 * MINUTE)
    await lab.trigger()
    await lab.finish("succeeded")
    assert [trouble for trouble, _ in await lab.troubles()] == ["stale"]
    await lab.finish("succeeded", lab.urls[0])
    assert await lab.troubles() == []


async def test_time_without_any_node_is_not_silence(lab):
    await lab.create(BEATING)
    reporting, dead = await lab.trigger(), await lab.trigger()
    await lab.advance(3 * HOUR, outage=True)
    await lab.advance(MINUTE - 1)
    assert await lab.outcome(dead) == RUNNING
    await lab.finish("succeeded", lab.urls[0])
    await lab.advance(1)
    assert await lab.outcome(reporting) == ("succeeded", None, [None])
    assert await lab.outcome(dead) == ("pending", None, ["timeout"])


@pytest.mark.parametrize(
    ("deferred", "reports", "outcome"),
    [({}, False, ("pending", None, ["lost"])), ({}, True, RUNNING), (WAITING, False, RUNNING)],
)
async def test_after_a_node_dies_in_a_call_the_outcome_depends_on_reports(
    quick, deferred, reports, outcome
):
    async def die(_):
        raise NodeDied

    await quick.create(deferred)
    quick.during_call = die
    with pytest.raises(NodeDied):
        await quick.trigger()
    if reports:
        await quick.report("heartbeat")
    await quick.advance(45 * SECOND)
    assert await quick.outcome((await quick.api.get(EXECUTIONS))["items"][0]["id"]) == outcome


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "outcome"),
    [
        ("cancelled", ("cancelled", "requested", ["cancelled"])),
        ("failed", ("cancelled", "requested", ["exception"])),
        ("succeeded", ("succeeded", None, [None])),
    ],
)
async def test_a_cancelled_execution_keeps_its_slot_until_the_target_confirms(lab, status, outcome):
    await lab.create({}, overlap="queue")
    first, _ = await lab.trigger(), await lab.trigger()
    for _ in range(2):
        await lab.api.ask("POST", f"{EXECUTIONS}/{first}/cancel")
        assert await lab.outcome(first) == ("claimed", "requested", [])
    assert (await lab.report("heartbeat"))["cancel"]
    assert await lab.fire() == 0
    await lab.finish(status)
    assert await lab.outcome(first) == outcome
    assert await lab.fire() == 1


async def test_a_cancellation_that_nobody_asked_for_is_a_failure(lab):
    await lab.create({})
    execution = await lab.trigger()
    await lab.finish("cancelled")
    assert await lab.outcome(execution) == ("failed", None, ["exception"])
    assert await lab.troubles()


async def test_an_unconfirmed_cancellation_ends_by_force_or_at_the_deadline(lab):
    await lab.create(WAITING)
    forced, patient = await lab.trigger(), await lab.trigger()
    await lab.api.ask("POST", f"{JOBS}/export/cancel")
    await lab.api.ask("POST", f"{EXECUTIONS}/{forced}/cancel", params={"force": True})
    assert await lab.outcome(forced) == ("cancelled", "requested", ["cancelled"])
    assert (await lab.report("heartbeat", lab.urls[0]))["cancel"]
    await lab.advance(HOUR)
    assert await lab.outcome(patient) == ("claimed", "requested", [])
    await lab.advance(HOUR)
    assert await lab.outcome(patient) == ("cancelled", "requested", ["timeout"])


@pytest.mark.parametrize("by", ["schedule", "trigger"])
async def test_the_replacement_waits_for_the_replaced_run(lab, by):
    await lab.create({}, overlap="replace", schedule={"every": "10m"})
    first = await lab.trigger()
    for _ in range(2):
        await lab.advance(10 * MINUTE if by == "schedule" else 0)
        await (lab.fire() if by == "schedule" else lab.trigger())
    assert len(lab.urls) == 1
    assert (await lab.report("heartbeat"))["cancel"]
    await lab.finish("cancelled")
    assert await lab.fire() == 1
    assert await lab.outcome(first) == ("cancelled", "replaced", ["cancelled"])
    states = [one["state"] for one in (await lab.api.get(EXECUTIONS))["items"]]
    assert states == ["claimed", "cancelled", "cancelled"]


async def test_a_deleted_job_is_not_retried(quick):
    await quick.create({})
    execution = await quick.trigger()
    await quick.api.ask("DELETE", f"{JOBS}/export", status=204)
    await quick.finish("failed")
    assert await quick.outcome(execution) == ("cancelled", "deleted", ["exception"])


async def test_a_run_beyond_its_rule_opens_an_incident_while_it_runs(quick):
    await quick.api.ask("PUT", "/api/v1/rules/slow", status=201, json={"longest_run": "10m"})
    await quick.create({})
    await quick.trigger()
    await quick.advance(9 * MINUTE)
    assert await quick.troubles() == []
    await quick.advance(2 * MINUTE)
    assert await quick.troubles() == [("overrun", "it has been running for more than 10m")]


async def test_a_worker_pulls_its_work(lab, monkeypatch):
    pulled = Deferral(
        deadline=None,
        heartbeat_timeout=MINUTE,
        on_silence=OnSilence.WAIT,
        pickup_timeout=5 * MINUTE,
        waits_for="a printer",
    )
    monkeypatch.setattr(HttpTarget, "deferral", pulled)
    update, store = lab.api.context.services.deferred.update, lab.api.store

    async def listed(namespace, phase, **filters):
        return [run.execution.id for run in await store.list_runs(namespace, phase, **filters)]

    async def take(execution, name):
        return (
            await update(execution, 1, lambda run, now: assign_worker(run, name, now))
        ).attempt.worker

    await lab.create({})
    taken, cancelled, left = [await lab.trigger() for _ in range(3)]
    assert await listed("default", Phase.WAITING) == [taken, cancelled, left]
    assert not lab.urls
    assert not await listed("other", Phase.WAITING)

    (worker,) = set(await asyncio.gather(*(take(taken, name) for name in "abcd")))
    assert await listed("default", Phase.RUNNING, worker=worker) == [taken]
    assert not await listed("default", Phase.RUNNING, worker="e")

    await lab.api.ask("POST", f"{EXECUTIONS}/{cancelled}/cancel")
    assert await take(cancelled, worker) is None
    await lab.advance(30 * SECOND)
    await update(taken, 1, heartbeat)
    await lab.advance(30 * SECOND)
    assert await lab.troubles() == [("missed", "waiting for a printer for 1m")]
    await lab.advance(2 * DAY)
    assert (await lab.get(left))["error"] == "not started: waited 5m for a printer"
    assert await lab.outcome(left) == ("failed", None, ["not_started"])
    await update(taken, 1, lambda run, now: finish(run, WorkerResult(), now))
    assert (await lab.get(taken))["attempts"][0]["details"] == {"worker": worker}


async def test_a_token_opens_only_its_own_attempt(quick):
    await quick.create({})
    first, second = await quick.trigger(), await quick.trigger()
    url = quick.urls[0]
    for wrong in (
        url.replace(first, second),
        url.replace(".1.", ".2."),
        url[:-1],
        url[:-43] + "x" * 43,
    ):
        for what in ("heartbeat", "output", "result"):
            await quick.report(what, wrong, status=404, json={"status": "succeeded"})
    assert [await quick.outcome(one) for one in (first, second)] == [RUNNING, RUNNING]
    assert url.rpartition(".")[2] not in repr(quick.api.store.table("deferred_attempts"))


async def test_invalid_reports_and_settings_change_nothing(quick):
    await quick.create({})
    execution = await quick.trigger()
    result = f"{quick.urls[0]}/result"
    deep = json.loads('{"a":' * 70 + "1" + "}" * 70)
    for body, field in (
        ({}, "status"),
        ({"status": "done"}, "status"),
        ({"status": "failed", "eror": "x"}, "eror"),
        ({"status": "succeeded", "error": "x"}, "error"),
        ({"status": "succeeded", "details": deep}, "details"),
    ):
        assert [name for name, _ in await quick.api.problems("POST", result, json=body)] == [field]
    await quick.report("output", status=413, content=b"x" * (256 * KIB + 1))
    await quick.report("output", status=422, params={"offset": -1}, content=b"x")
    assert await quick.outcome(execution) == RUNNING
    for deferred, field in (
        ({"deadline": "31d"}, "deadline"),
        ({"heartbeat_timeout": "5s"}, "heartbeat_timeout"),
        ({"heartbeat_timeout": "1h"}, "heartbeat_timeout"),
        ({"on_silence": "ignore"}, "on_silence"),
    ):
        job = JOB | {"target": JOB["target"] | {"deferred": deferred}}
        ((name, _),) = await quick.api.problems("POST", JOBS, json=job)
        assert name == f"target.deferred.{field}"


async def test_output_is_ordered_by_offset_across_attempts(lab):
    await lab.create({})
    execution = await lab.trigger()
    for offset, data in ((0, b"one\n"), (0, b"one\n"), (2, b"e\ntwo\n"), (108, b"\0\xff\n")):
        status = await lab.report("output", params={"offset": offset}, content=data)
    assert status["offset"] == 111
    await lab.finish("failed")
    await lab.retry()
    await lab.report("output", content=b"again\n")
    assert await lab.output(execution) == "one\ntwo\n<100>\0\ufffd\nagain\n"
    assert await lab.output(execution, 4) == "two\n<100>\0\ufffd\nagain\n"
    page = await lab.api.get(f"{EXECUTIONS}/{execution}/output")
    assert [item["attempt"] for item in page["items"]] == [1, 1, 2]


@pytest.mark.slow
async def test_the_beginning_and_end_of_long_output_are_kept_until_the_retention(lab, monkeypatch):
    await lab.create({})
    execution, live = await lab.trigger(), await lab.trigger()
    sent = "".join(f"{number:07}\n" for number in range(256 * KIB))
    for start in range(0, len(sent), 256 * KIB):
        await lab.report("output", lab.urls[0], content=sent[start : start + 256 * KIB])
    assert await lab.output(execution) == f"{sent[: 256 * KIB]}<{1024 * KIB}>{sent[-768 * KIB :]}"

    await lab.finish("succeeded", lab.urls[0])
    await lab.report("output", content="kept")
    store, before = lab.api.store, lab.now() + 3 * DAY
    assert await store.delete_run_history(before=before, limit=100) == 0
    monkeypatch.setattr(retention, "OUTPUT_BATCH", 50)
    assert [await store.delete_history(before=before, limit=9) for _ in "abcd"] == [9, 9, 1, 0]
    for table in (output_chunks, deferred_attempts):
        count = select(func.count()).select_from(table)
        assert await store._db.read(lambda conn, count=count: conn.scalar(count)) == 1
    assert await lab.output(live) == "kept"


@pytest.mark.slow(except_for=["1000"])
@pytest.mark.parametrize("size", [1, 2, 5, 1_000])
async def test_secrets_are_masked_wherever_the_output_is_split(quick, size):
    await quick.api.client.put("/api/v1/secrets/DB", json={"value": "pässword-4711"})
    await quick.create({}, target={"headers": {"X-Db": "{{ secret.DB }}"}})
    execution = await quick.trigger()
    await quick.api.ask("PATCH", f"{JOBS}/export", json={"target": {"headers": None}})
    token = quick.urls[0].rpartition(".")[2]
    await quick.report("output", content=token)
    sent = "€ pässword-4711, päss p%C3%A4ssword-4711 pä".encode()
    for start in range(0, len(sent), size):
        await quick.report("output", content=sent[start : start + size])
        assert "ssword" not in repr(quick.api.store.table("deferred_attempts"))
    await quick.finish("failed", error="pässword-4711?", details={"a": ["pässword-4711"]})
    assert await quick.output(execution) == "[secret]€ [secret], päss [secret] pä"
    (attempt,) = (await quick.get(execution))["attempts"]
    assert (attempt["error"], attempt["details"]) == ("[secret]?", {"a": ["[secret]"]})


async def test_a_silent_attempt_is_reported_once_no_rule_hides_it(lab):
    await lab.api.ask("PUT", "/api/v1/rules/quiet", status=201, json={"on": ["failed"]})
    await lab.create(WAITING)
    await lab.trigger()
    await lab.advance(MINUTE)
    assert await lab.troubles() == []
    await lab.api.ask("DELETE", "/api/v1/rules/quiet", status=204)
    await lab.api.store.reconcile_alerts(lab.now(), full=True)
    assert [trouble for trouble, _ in await lab.troubles()] == ["stale"]
    await lab.api.ask("POST", "/api/v1/incidents/1/close")
    await lab.api.store.reconcile_alerts(lab.now(), full=True)
    assert await lab.troubles() == []


async def test_timeouts_apply_after_the_clock_is_set_back(lab):
    await lab.create(BEATING)
    lab.api.clock.now += 30 * DAY
    execution = await lab.trigger()
    lab.api.clock.now -= 30 * DAY
    await drive.rewind_all(lab.api.store, lab.now())
    await lab.advance(MINUTE - 1)
    assert await lab.outcome(execution) == RUNNING
    await lab.advance(1)
    assert (await lab.get(execution))["error"] == "no heartbeat for 1m"


async def test_a_workers_error_text_does_not_decide_whether_it_started(quick):
    await quick.create({})
    execution = await quick.trigger()
    await quick.api.ask("POST", f"/api/v1/executions/{execution}/cancel")
    await quick.finish("cancelled", error="cancelled before it started the upload")
    found = await quick.get(execution)
    assert (found["state"], found["started_at"] is not None) == ("cancelled", True)


async def test_a_split_character_is_joined_without_a_master_key_and_a_gap_is_kept(store):
    async with serving(store, master_key=False) as api:
        lab = Lab(api)
        await lab.create(BEATING)
        execution = await lab.trigger()
        for offset, byte in enumerate("é".encode(), 5):
            await lab.report("output", params={"offset": offset}, content=bytes([byte]))
        assert await lab.output(execution) == "<5>é"


async def test_an_access_token_that_the_target_got_is_masked_in_its_output(api):
    lab = Lab(api)
    await lab.create(BEATING)
    run = await api.store.get_run(await lab.trigger(), 1)
    run = replace(
        run, attempt=replace(run.attempt, encrypted_tokens=encrypt_tokens(["ya29.x"], "url"))
    )
    masker = await api.context.services.deferred.build_masker(run, "url")
    for chunk in (b"got ya2", b"9.x\n"):
        run = masker.append(run, chunk, None)
    assert "".join(part.text for part in run.output) == "got [secret]\n"
