"""What the outbox hands to a channel, and what it does with the answer."""

import asyncio

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE, NOW, SECOND, cron
from tocsin.engine.maintenance.outbox import Outbox
from tocsin.engine.notifier_port import NotificationError
from tocsin.services.common.ids import Uuid7
from tocsin.store.port.maintenance import PendingWork


@pytest.fixture
async def desk(store):
    return await AlertDesk(store).open()


def notices(desk):
    return [news.notice for news in desk.channels.news]


async def test_a_recovery_refers_to_the_message_of_its_alert(desk):
    await desk.fail("import")
    await desk.wait(MINUTE)
    await desk.succeed("import")
    await desk.wait(HOUR)
    opened, *_, closed = notices(desk)
    assert (opened.notified, opened.reference, opened.repeated) == (False, None, False)
    assert (closed.notified, closed.reference, closed.repeated) == (True, "ops-message", False)
    assert opened.key == f"{opened.incident.id}.ops.1-opened"
    assert closed.key.removeprefix(f"{opened.incident.id}.ops.").isdecimal()


@pytest.mark.parametrize("answer", [{"retry_after": 5 * MINUTE}, {"permanent": True}])
async def test_a_refused_message_waits_and_continues_its_partial_delivery(desk, answer):
    desk.channels.broken["ops"] = NotificationError("refused", reference="half", **answer)
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(MINUTE)
    assert notices(desk) == []
    await desk.wait(HOUR)
    assert (notices(desk)[0].reference, notices(desk)[0].repeated) == ("half", True)


@pytest.mark.parametrize("error", [TimeoutError, KeyError])
async def test_a_message_is_repeated_after_a_timeout_or_a_bug(desk, error):
    desk.channels.broken["ops"] = error()
    await desk.fail("import")
    desk.channels.broken.clear()
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened import"]


async def test_a_slow_message_is_taken_over_only_after_its_node_stops(desk):
    desk.outbox_sleeps = True
    desk.channels.notify = lambda *_: asyncio.Event().wait()
    await desk.fail("import")
    for _ in range(4):
        await desk.outbox.step(desk.clock.now())
        desk.clock.pass_by(6 * SECOND)
        assert desk.outbox.has_work(PendingWork(), desk.clock.now())
        assert not await desk.claim_messages()
    await desk.outbox.finish(0)
    desk.clock.pass_by(5 * SECOND)
    assert len(await desk.claim_messages()) == 1


async def test_a_node_sends_to_a_limited_number_of_channels_at_once(store, monkeypatch):
    monkeypatch.setattr("tocsin.engine.maintenance.outbox.MAX_CHANNELS", 2)
    desk = await AlertDesk(store, channels=("a", "b", "c")).open()
    desk.outbox_sleeps = True
    await desk.fail("import")
    assert [await desk.outbox.step(desk.clock.now()) for _ in range(2)] == [2, 0]
    await desk.outbox.finish(10)
    await desk.wait(MINUTE)
    assert await desk.outbox.step(desk.clock.now()) == 1
    await desk.outbox.finish(10)


async def test_the_alert_of_a_missed_monitor_gives_its_last_success(desk):
    await desk.monitor("import", schedule=cron("0 * * * *"))
    await desk.succeed("import")
    await desk.wait(3 * HOUR)
    assert notices(desk)[0].incident.subjects[0].last_success_at == NOW


async def test_an_alert_uses_the_address_and_time_zone_of_the_server(desk):
    url = "https://tocsin.example"
    desk.outbox = Outbox(
        store=desk.store,
        clock=desk.clock,
        notifier=desk.channels,
        new_id=Uuid7(desk.clock.now),
        public_url=url,
        timezone="Asia/Tokyo",
    )
    await desk.fail("import")
    [sent] = notices(desk)
    assert (sent.public_url, sent.timezone) == (url, "Asia/Tokyo")
    assert sent.url == f"{url}/ns/default/incidents/1"
