"""Every due period counts, in the reliability report and in the statistics alike."""

from typing import Any

import pytest
from msgspec.structs import replace

from tests.api.harness import JOBS, Api, serving
from tests.api.reliability.world import World
from tests.api.runners.commands import CommandLab
from tests.support import build
from tests.support.build import MINUTE, NOW, SECOND
from tests.support.store.stores import STORES, InMemory
from tocsin.cluster.messages import (
    ExecutionItem,
    build_message,
    decode_message,
    encode_item,
    encode_message_prefix,
)
from tocsin.domain.alerts.incident_lifecycle import acknowledge_incident
from tocsin.domain.executions.missed_runs import count_missed
from tocsin.domain.executions.model import Reason, State, close_execution
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.stats.counters import ExecutionCounters, lateness
from tocsin.store.port import Store

URL = "/api/v1/reliability"
BY_USER = {"paused", "deleted", "retired", "changed", "requested", "purged", "not_needed"}


async def figures(api: Api, *names: str) -> tuple[Any, ...]:
    current = (await api.get(URL))["current"]
    return tuple(current[name] for name in names)


@pytest.mark.parametrize("store", STORES, indirect=True)
async def test_replaced_runs_lower_every_rate_and_a_users_cancel_does_not(store: Store) -> None:
    world = World(store)
    job = build.job("sync", build.every(MINUTE), overlap=Overlap.REPLACE)
    await world.join()
    await world.maintain()
    await world.add(job)
    await world.run()
    for _ in range(4):
        world.desk.clock.pass_by(MINUTE)
        await world.claim()
    world.desk.clock.pass_by(10 * MINUTE)
    await store.cancel_executions(reason=Reason.REQUESTED, now=world.now, job_id=job.id)
    async with serving(store) as api:
        api.clock.now = world.now
        assert await figures(api, "success_rate", "on_time_rate", "skipped") == (0.25, 0.25, 3)
        for path in ("/api/v1/stats", f"{JOBS}/sync/stats"):
            stats = await api.get(path)
            found = stats["success_ratio"], stats["missed"], stats["executions"]["cancelled"]
            assert found == (0.25, 3, 4)
        (recent,) = (await api.get(f"{JOBS}:recent", job=job.id))["items"]
        assert recent["success_ratio"] == 0.25
        (summary,) = (await api.get("/api/v1/namespaces:summary"))["items"]
        assert summary["missed"] == 3


@pytest.mark.parametrize("state", [State.SKIPPED, State.CANCELLED])
def test_a_superseded_run_is_not_missed_however_long_it_waited(state: State) -> None:
    run = build.execution(build.job("sync"))
    assert count_missed(close_execution(run, state, Reason.SUPERSEDED, NOW + 9 * MINUTE)) == 0


@pytest.mark.parametrize(
    "reason", sorted(set(Reason) - {Reason.SUPERSEDED, Reason.RESTORED, Reason.UNKNOWN_OUTCOME})
)
def test_a_user_excuses_only_a_run_that_was_not_in_trouble(reason: Reason) -> None:
    job, by_tocsin = build.job("sync"), reason not in BY_USER

    def missed(state: State, after: int, make: Any = build.execution, **fields: Any) -> int:
        return count_missed(close_execution(make(job, **fields), state, reason, NOW + after))

    assert missed(State.SKIPPED, 9 * MINUTE, skipped_count=9) == 9 * by_tocsin
    assert missed(State.CANCELLED, MINUTE) == by_tocsin
    assert missed(State.CANCELLED, MINUTE + 1) == 1
    assert missed(State.CANCELLED, MINUTE + 1, owner="node") == (reason is not Reason.REQUESTED)
    assert missed(State.CANCELLED, SECOND, attempts=(build.failed_attempt(),)) == 1
    assert missed(State.CANCELLED, 9 * MINUTE, build.triggered) == 0


def test_minute_counts_keep_the_fields_that_older_nodes_read() -> None:
    stored = ExecutionCounters(cancelled=1, excused=1).to_json()
    assert set(stored) == {"succeeded", "failed", "cancelled", "skipped", "attempts", "lateness"}


async def test_a_command_that_no_runner_took_has_not_started() -> None:
    async with serving(InMemory()) as api:
        lab = CommandLab(api)
        await lab.job({"start_timeout": "90s"}, schedule={"every": "1h"})
        await lab.advance(60 * MINUTE)
        assert await lab.fire() == 1
        assert (await api.get("/api/v1/stats"))["waiting_for_runner"] == 1
        await lab.advance(90 * SECOND)
        assert await figures(api, "failed", "on_time_rate") == (1, 0)
        last = (await api.get(f"{JOBS}/export"))["last_execution"]
        assert (last["started_at"], last["lateness_ms"], last["duration_ms"]) == (None, None, None)
        for path in ("/api/v1/stats", f"{JOBS}/export/stats"):
            assert (await api.get(path))["lateness_ms"]["p50"] is None


@pytest.mark.parametrize("started", [(False,), (False, False), (False, True)])
def test_other_nodes_learn_when_a_run_first_started(started: tuple[bool, ...]) -> None:
    attempts = tuple(
        replace(build.failed_attempt(), started_at=NOW + index * MINUTE, started=one)
        for index, one in enumerate(started)
    )
    sent = build.execution(build.job("sync"), attempts=attempts)
    items = [encode_item(ExecutionItem(sent, False))]
    (item,) = decode_message(build_message(encode_message_prefix("a", 1), items)).items
    assert isinstance(item, ExecutionItem)
    assert lateness(item.execution) == lateness(sent)


async def test_a_relapse_keeps_the_acknowledgement_and_adds_only_its_own_downtime() -> None:
    world = World(InMemory())
    desk = await world.desk.open()
    await desk.fail("backup")
    await desk.wait(9 * SECOND)
    await desk.by_hand(lambda one: acknowledge_incident(one, world.now, by="ana"))
    await desk.wait(20 * SECOND)
    for seconds_down in (5, 7):
        await desk.succeed("backup")
        await desk.wait(109 * SECOND)
        await desk.fail("backup")
        await desk.wait((seconds_down - 1) * SECOND)
    await desk.succeed("backup")
    async with serving(world.store) as api:
        found = await figures(api, "incidents", "time_to_acknowledge_ms", "time_to_recover_ms")
        assert found == (1, 10 * SECOND, 42 * SECOND)
        (incident,) = (await api.get("/api/v1/incidents"))["items"]
        assert incident["downtime_ms"] == 42 * SECOND
