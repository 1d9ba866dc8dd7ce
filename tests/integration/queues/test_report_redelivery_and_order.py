"""Queued reports give the same result however often and in whatever order they arrive."""

import asyncio
import json
from itertools import permutations
from unittest.mock import AsyncMock, patch

import pytest

from tests.api.harness import serving
from tests.support.build import NOW
from tests.support.processes.process import rfc3339
from tests.support.store.stores import make_store
from tocsin.delivery.queues.sqs_consumer import SqsConsumer
from tocsin.domain.errors import Conflict, NotLeader, StoreUnavailable
from tocsin.services.monitors.json_reports import QueuedMessage
from tocsin.services.monitors.queue_reports import ingest_message


async def deliver(api, number, body, prefix=""):
    message = QueuedMessage(
        queue="q", id=f"{prefix}{number}", sent_at=NOW + number, body=json.dumps(body)
    )
    api.clock.now = max(api.clock.now, message.sent_at) + 10
    await ingest_message(message, api.context.services.reports, api.context.services.schedulers)


@pytest.mark.parametrize("kind", ["sqlite", "postgres", "replicated"])
async def test_redelivered_messages_count_once_on_every_store(kind, tmp_path):
    store = make_store(kind, tmp_path)
    await store.open()
    try:
        async with serving(store) as one, serving(store) as other:
            monitor = {"name": "m", "schedule": {"every": "1h"}, "failures": 3}
            await one.ask("POST", "/api/v1/monitors", status=201, json=monitor)
            failed = {"name": "m", "status": "failed", "message": "output"}
            for number in (1, 2, 1, 2):
                await asyncio.gather(*(deliver(api, number, failed) for api in [one, other] * 3))
            assert len((await one.get("/api/v1/monitors/m/reports"))["items"]) == 2
            assert (await one.get("/api/v1/monitors/m"))["health"] == "up"
            await deliver(one, 3, failed)
            assert (await one.get("/api/v1/monitors/m"))["health"] == "down"
    finally:
        await store.close()


@pytest.mark.exhaustive(
    except_for=["failed pending running-down-3600000", "running completed pending-up-3600000"]
)
@pytest.mark.parametrize("delay", [100, 3_600_000])
@pytest.mark.parametrize(
    ("sent", "health"),
    [
        ("pending running completed", "up"),
        ("pending running failed", "down"),
        ("failed running completed", "up"),
        ("completed running failed", "down"),
        ("running completed pending", "up"),
        ("failed pending running", "down"),
        ("pending completed pending", "up"),
        ("completed failed completed", "up"),
    ],
)
async def test_last_sent_status_wins_in_every_order(api, sent, health, delay):
    statuses = sent.split()
    api.clock.now += delay
    for case, order in enumerate(permutations(enumerate(statuses))):
        update = {"scheduler_id": f"s{case}", "service_name": "a", "job_name": "b"}
        for number, status in order:
            await deliver(api, number, update | {"status": status, "metadata": {"n": number}})
        found = await api.get(f"/api/v1/schedulers/s{case}")
        assert (found["status"], found["metadata"]) == (statuses[-1], {"n": 2}), order
        assert (await api.get(f"/api/v1/monitors/s{case}"))["health"] == health, order
        history = await api.get(f"/api/v1/schedulers/s{case}/history")
        assert [one["status"] for one in history] == statuses[::-1]


@pytest.mark.slow
async def test_runs_with_ids_end_in_every_order(api):
    sent = [("a", "started"), ("a", "failed"), ("b", "started"), ("b", "succeeded")]
    for case, order in enumerate(permutations(enumerate(sent))):
        report = {"name": f"m{case}", "monitor": {"schedule": {"every": "1h"}}}
        for number, (run, status) in order:
            await deliver(api, number, report | {"run": run, "status": status})
        state = (await api.context.services.monitors.get(f"m{case}")).state
        assert (state.health, state.runs) == ("up", ()), order


@pytest.mark.slow
async def test_backlog_of_heartbeats_is_not_rate_limited(api):
    update = {"scheduler_id": 7, "service_name": "a", "job_name": "b", "status": "running"}
    await deliver(api, 0, update)
    await asyncio.gather(*(deliver(api, n, {"scheduler_id": 7}) for n in range(1, 610)))
    assert len(await api.get("/api/v1/schedulers/7/history", limit=1_000)) == 610
    assert (await api.get("/api/v1/schedulers/7"))["last_heartbeat"]


def report_of(status, **definition):
    return {"name": "m", "status": status, "monitor": {"schedule": {"every": "1d"}, **definition}}


async def test_old_message_does_not_revert_the_definition(api):
    for number in (1, 3, 2, 1):
        await deliver(api, number, report_of("succeeded", grace=f"{number}h"))
    assert (await api.get("/api/v1/monitors/m"))["grace"] == "3h"


async def test_report_with_a_conflicting_definition_is_not_poison(api):
    await deliver(api, 1, report_of("succeeded"))
    with patch.object(
        api.context.services.monitors, "sync_definition", side_effect=Conflict("x")
    ) as sync:
        await deliver(api, 2, report_of("failed"))
    assert sync.called
    assert (await api.get("/api/v1/monitors/m"))["health"] == "down"


async def test_success_that_the_producer_held_does_not_clear_a_newer_failure(api):
    await deliver(api, 1, report_of("failed"))
    await deliver(api, 2, report_of("succeeded") | {"at": rfc3339(NOW - 7_200_000)})
    assert (await api.get("/api/v1/monitors/m"))["health"] == "down"


async def test_two_failures_in_one_millisecond_both_count(api):
    for prefix in "ab":
        await deliver(api, 1, report_of("failed", failures=2), prefix)
    assert (await api.get("/api/v1/monitors/m"))["health"] == "down"


@pytest.mark.parametrize(("error", "receives"), [(StoreUnavailable, 1), (NotLeader, 2)])
async def test_batch_is_kept_during_an_outage_but_not_across_an_election(error, receives):
    attributes = {"SentTimestamp": "1", "ApproximateReceiveCount": "1"}
    message = {"MessageId": "1", "ReceiptHandle": "1", "Body": "", "Attributes": attributes}
    queue = AsyncMock(call=AsyncMock(return_value={"Messages": [message]}))
    consumer = SqsConsumer(queue, AsyncMock(side_effect=[error("x"), None]))
    with pytest.raises(error):
        await consumer.step(NOW)
    await consumer.step(NOW)
    actions = [one.args[0] for one in queue.call.call_args_list]
    assert actions == ["ReceiveMessage"] * receives + ["DeleteMessageBatch"]


async def test_fields_without_an_effect_are_logged(api):
    update = {"scheduler_id": 7, "service_name": "a", "job_name": "b", "status": "running"}
    await api.ask("POST", "/api/v1/monitors", status=201, json={"name": "m"})
    with patch("tocsin.services.monitors.queue_reports.log") as log:
        for number in (1, 2):
            await deliver(api, number, update | {"schedule": "0 2 * * *"})
        await deliver(api, 3, update | {"team": "data"})
        await deliver(api, 4, report_of("succeeded"))
    assert [call.kwargs["fields"] for call in log.warning.mock_calls] == [
        "team",
        "monitor.schedule",
    ]
