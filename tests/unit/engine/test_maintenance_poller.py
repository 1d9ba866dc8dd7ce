"""Whole engines in virtual time: idle polling, and how soon they alert."""

import asyncio
from collections import Counter

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import DAY, MINUTE, NOW, SECOND, every
from tests.support.engine.engine_lab import HandCaller, ManualClock, play
from tests.support.engine.engines import make_engine
from tests.support.engine.no_metrics import NoMetrics
from tests.support.monitors.monitors import report
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import Bus
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.monitors.apply_report import apply_report
from tocsin.domain.monitors.state import ReportStatus
from tocsin.domain.secrets.references import SIGNING
from tocsin.engine.engine import Engine
from tocsin.engine.options import EngineOptions
from tocsin.services.common.ids import Uuid7
from tocsin.services.secrets.cache import Vault
from tocsin.services.secrets.master_key_encryption import Cipher
from tocsin.services.secrets.service import SecretService


async def desk_on(store: InMemory) -> AlertDesk:
    desk = await AlertDesk(store).open()
    desk.clock = desk.channels.clock = ManualClock(follows=True)
    return desk


async def started(desk: AlertDesk) -> Engine:
    new_id = Uuid7(desk.clock.now)
    engine = make_engine(
        store=desk.store,
        caller=HandCaller(desk.clock),
        clock=desk.clock,
        bus=Bus(),
        meter=NoMetrics(),
        new_id=new_id,
        new_entry_id=new_id,
        options=EngineOptions(node_name="node"),
        notifier=desk.channels,
    )
    await engine.start()
    return engine


def test_an_idle_node_polls_once_a_second_for_all_its_duties() -> None:
    asked: Counter[str] = Counter()

    async def count(method: str) -> None:
        asked[method] += 1

    async def story() -> None:
        desk = await desk_on(InMemory(before=count))
        await desk.monitor("import", schedule=every(DAY))
        engine = await started(desk)
        await asyncio.sleep(15.3)
        asked.clear()
        await asyncio.sleep(10)
        assert [asked.pop(one, 0) for one in ("claim", "renew", "pending_work")] == [0, 10, 10]
        assert asked.total() < 5, asked
        await desk.rule(late=SECOND)
        await asyncio.sleep(1)
        assert engine.maintenance.alert_timers.policies["default"].rules
        await engine.stop()
        await desk.store.close()

    play(story)


@pytest.mark.slow(except_for=["no hints"])
@pytest.mark.parametrize("trouble", ["none", "no hints", "no outlook", "a node dies"])
def test_a_silent_monitor_alerts_within_two_seconds_of_its_grace(trouble: str) -> None:
    async def refuse(method: str) -> None:
        if trouble == "no outlook" and method == "pending_work":
            raise StoreUnavailable("not now")

    async def story() -> None:
        desk = await desk_on(InMemory(before=refuse))
        await desk.monitor("import", schedule=every(MINUTE), grace=10)
        engines = [await started(desk)]
        if trouble in {"none", "no outlook"}:
            desk.store.add_alert_listener(engines[0].core.poller.wake)
        if trouble == "a node dies":
            await asyncio.sleep(0.5)
            engines.append(await started(desk))
            # It looks first, and dies between the commit and the message.
            desk.store.add_alert_listener(
                lambda: [one.cancel() for one in engines[1]._tasks.values()]
            )
        await asyncio.sleep(65)
        (told,) = desk.channels.news
        assert 0 <= told.at - (NOW + MINUTE + 10) < (1_300 if trouble == "none" else 2_000)
        for engine in engines:
            await engine.stop()
        await desk.store.close()

    play(story)


def test_a_reported_failure_does_not_wait_for_the_next_poll() -> None:
    async def story() -> None:
        desk = await desk_on(InMemory())
        one = await desk.monitor("import")
        engine = await started(desk)
        desk.store.add_alert_listener(engine.core.poller.wake)
        await asyncio.sleep(1.3)
        await desk.store.ingest_reports(
            [(one.id, report(ReportStatus.FAILED, desk.clock.now()))], apply_report
        )
        await asyncio.sleep(0.01)
        assert desk.news() == ["ops opened import"]
        await engine.stop()
        await desk.store.close()

    play(story)


def test_a_secret_from_another_node_is_known_after_the_next_poll() -> None:
    async def story() -> None:
        desk = await desk_on(InMemory())
        shared = {"store": desk.store, "cipher": Cipher([b"k" * 32]), "now": desk.clock.now}
        own, engine = Vault(**shared), await started(desk)
        keeping = asyncio.create_task(own.keep_refreshed(engine.core.poller.wait_for_work))
        await asyncio.sleep(3.3)
        other = SecretService(**shared, vault=Vault(**shared), new_id=Uuid7(desk.clock.now))
        await other.ensure_signing_key("default")
        assert own.get("default", SIGNING) is None
        await asyncio.sleep(1)
        assert own.get("default", SIGNING) is not None
        keeping.cancel()
        await engine.stop()
        await desk.store.close()

    play(story)
