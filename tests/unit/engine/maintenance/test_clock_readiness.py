"""Maintenance that depends on the time waits for the clock to be synchronized."""

import asyncio

import pytest

from tests.support.build import NOW
from tests.support.engine.engine_lab import ManualClock
from tests.support.engine.engines import ignore_pause_request
from tests.support.engine.no_metrics import NoMetrics
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import Bus
from tocsin.engine.maintenance.alert_timers import AlertTimers
from tocsin.engine.maintenance.backfills import BackfillStarter
from tocsin.engine.maintenance.components import ComponentWatcher
from tocsin.engine.maintenance.dependencies import DependencyChecker
from tocsin.engine.maintenance.monitor_deadlines import MonitorDeadlines
from tocsin.engine.maintenance.outbox import Outbox
from tocsin.engine.maintenance.reliability_digests import DigestScheduler
from tocsin.engine.maintenance.silent_sources import SilentSources


@pytest.mark.parametrize(
    ("task", "arguments"),
    [
        (AlertTimers, {"pause": ignore_pause_request}),
        (BackfillStarter, {"bus": Bus()}),
        (ComponentWatcher, {"stored_checks": [], "node_checks": []}),
        (DependencyChecker, {"bus": Bus(), "meter": NoMetrics(), "wake": lambda: None}),
        (DigestScheduler, {}),
        (MonitorDeadlines, {}),
        (SilentSources, {}),
        (Outbox, {"notifier": None, "new_id": str, "public_url": "", "timezone": "UTC"}),
    ],
)
async def test_a_task_uses_the_store_only_once_the_clock_is_ready(task, arguments):
    clock, requests = ManualClock(), asyncio.Queue()
    store = InMemory(before=requests.put)
    for ready in (False, True):
        clock.ready = ready
        await task(store=store, clock=clock, **arguments).step(NOW)
        assert requests.empty() is not ready
    await store.close()
