"""Which message a channel may send next, given its recent attempts."""

import pytest

from tests.support.build import HOUR, MINUTE, NOW
from tests.support.fields import assert_fields
from tests.support.monitors.states import minute
from tocsin.domain.alerts.outbox.channel_rate_limit import (
    ChannelState,
    MessageBatch,
    next_batch,
    release_channel,
)
from tocsin.domain.alerts.outbox.entry import MessagePriority

ALERT, UPDATE = MessagePriority.ALERT, MessagePriority.UPDATE
ONE_ALERT, MANY_ALERTS = (
    MessageBatch(ALERT, is_combined=False),
    MessageBatch(ALERT, is_combined=True),
)


@pytest.mark.parametrize(
    ("ages", "due", "expected"),
    [
        ([], {}, None),
        ([0] * 3, {ALERT: 1}, ONE_ALERT),
        ([1_000, 0, 0, 0], {ALERT: 1}, NOW + 1),
        ([9_000, 500, 0, 0, 0], {ALERT: 1}, NOW + 501),
        ([1_001, 0, 0, 0], {ALERT: 1}, ONE_ALERT),
        ([9_000] * 11, {ALERT: 1}, ONE_ALERT),
        ([9_000] * 11, {ALERT: 2}, MANY_ALERTS),
        ([9_000] * 7, {UPDATE: 50}, MessageBatch(UPDATE, is_combined=False)),
        ([60_000] + [9_000] * 7, {UPDATE: 1}, NOW + 1),
        ([60_001] + [9_000] * 7, {UPDATE: 1}, MessageBatch(UPDATE, is_combined=False)),
        ([50_000, 40_000] + [9_000] * 7, {UPDATE: 1}, NOW + 20_001),
        ([], {UPDATE: 1, ALERT: 1}, ONE_ALERT),
        ([-HOUR] * 20, {ALERT: 1}, ONE_ALERT),
    ],
)
def test_a_channel_sends_four_messages_a_second_and_its_priorities_limit_a_minute(
    ages, due, expected
):
    assert (
        next_batch(ChannelState(recent=tuple((NOW - age, False) for age in ages)), due, NOW)
        == expected
    )


@pytest.mark.parametrize(
    ("count", "duration", "expected"),
    [
        (1, MINUTE, ONE_ALERT),
        (2, 6_000, ONE_ALERT),
        (2, 6_001, MANY_ALERTS),
    ],
)
def test_a_slow_channel_combines_two_alerts_but_never_one(count, duration, expected):
    assert next_batch(ChannelState(duration=duration), {ALERT: count}, NOW) == expected


@pytest.mark.parametrize(
    ("error", "retry_after", "expected"),
    [
        (None, None, {"blocked_until": 0, "delivered_at": NOW, "worked_at": NOW}),
        (
            "busy",
            MINUTE,
            {"blocked_until": minute(1), "delivered_at": minute(-9), "worked_at": minute(-9)},
        ),
    ],
)
def test_a_release_counts_the_attempt_at_its_end(error, retry_after, expected):
    channel = ChannelState(
        recent=((NOW - 9, False), (NOW - 8, False), (NOW - 7, True)), delivered_at=minute(-9)
    )
    after = release_channel(channel, NOW, error=error, retry_after=retry_after)
    assert_fields(after, expected | {"recent": ((NOW - 9, False), (NOW - 8, False), (NOW, True))})
