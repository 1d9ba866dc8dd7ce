"""A channel that joins a silenced incident waits for the end of the silence."""

import pytest

from tests.support.alerts.alert_desk import AlertDesk
from tests.support.build import HOUR, MINUTE
from tocsin.domain.alerts.announcements.status import AlertStatus
from tocsin.domain.alerts.incident_lifecycle import record_silence


async def silence_incident(desk):
    now = desk.clock.now()
    await desk.quiet(ends_at=now + HOUR)
    await desk.by_hand(lambda state: record_silence(state, now))


@pytest.mark.parametrize("replaces", [False, True], ids=["a new default", "a fallback"])
async def test_a_new_channel_gets_the_alert_when_the_silence_ends(store, replaces):
    desk = await AlertDesk(store).open()
    await desk.channel("spare", default=False)
    await desk.fail("pg")
    await desk.wait(MINUTE)
    assert desk.news() == ["ops opened pg"]
    await silence_incident(desk)
    await (desk.channel("ops", enabled=False) if replaces else desk.channel("spare"))
    await desk.wait(59 * MINUTE)
    assert desk.news() == []
    (incident,) = await desk.incidents()
    (alert,) = (await store.explain_alerts(incident, now=desk.clock.now())).values()
    assert alert.status is (AlertStatus.SILENCED if replaces else AlertStatus.SENT)
    await desk.wait(2 * MINUTE)
    assert desk.news() == ["spare opened pg"]


async def test_only_the_earlier_channel_gets_the_alert_that_a_silence_owes(store):
    desk = await AlertDesk(store).open()
    desk.outbox_sleeps = True
    await desk.fail("pg")
    await silence_incident(desk)
    await desk.channel("new")
    desk.outbox_sleeps = False
    await desk.wait(2 * MINUTE)
    assert desk.news() == ["ops opened pg"]
