"""The leases and retries of messages, with two channels."""

from dataclasses import replace
from uuid import uuid4

import pytest

from tests.support.alerts.alert_desk import AlertDesk, delivered
from tests.support.build import HOUR, MINUTE, NOW
from tocsin.domain.alerts.outbox.entry import FIRST_RETRY, PERMANENT_ERROR_RETRY

START = NOW + MINUTE


@pytest.fixture(autouse=True)
async def incident(store):
    desk = await AlertDesk(store, channels=("a", "b")).open()
    desk.outbox_sleeps = True
    await desk.fail("import")


async def claim(store, now, *, lease=HOUR, limit=9):
    found = await store.claim_messages(str(uuid4()), now=now, until=now + lease, limit=limit)
    return {message.channel: message for message in found}


async def test_a_renewal_extends_only_the_lease_of_its_channel(store):
    messages = await claim(store, START, lease=MINUTE)

    await store.renew_message(messages["a"], until=START + 2 * MINUTE)

    assert set(await claim(store, START + 2 * MINUTE - 1)) == {"b"}
    assert set(await claim(store, START + 2 * MINUTE)) == {"a"}


async def test_the_channel_that_is_longest_due_goes_first(store):
    messages = await claim(store, START, lease=MINUTE)
    await store.renew_message(messages["a"], until=START + 2 * MINUTE)

    assert set(await claim(store, START + 3 * MINUTE, limit=1)) == {"b"}


async def test_a_lost_lease_neither_renews_nor_confirms_its_message(store):
    stale = await claim(store, START, lease=MINUTE)
    await claim(store, START + MINUTE, lease=MINUTE)

    await store.renew_message(stale["a"], until=START + HOUR)
    await store.record_attempt(stale["b"], delivered(stale["b"], START + MINUTE))

    assert set(await claim(store, START + 2 * MINUTE)) == {"a", "b"}


@pytest.mark.parametrize(
    ("failure", "delays"),
    [
        ({}, [FIRST_RETRY, 2 * FIRST_RETRY]),
        ({"permanent": True}, [PERMANENT_ERROR_RETRY]),
        ({"retry_after": MINUTE}, [MINUTE]),
    ],
)
async def test_a_failed_message_waits_according_to_its_error(store, failure, delays):
    now, message = START, (await claim(store, START))["a"]
    for delay in delays:
        await store.record_attempt(message, replace(delivered(message, now), error="no"), **failure)
        now += delay

        assert "a" not in await claim(store, now - 1)
        message = (await claim(store, now))["a"]
