"""Per-channel rate limiting of notifications, which merges a backlog into a combined message.

All kinds of channel share these limits, so that the guarantee is the same everywhere.
"""

from collections.abc import Mapping
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from tocsin.domain.alerts.outbox.entry import MessagePriority
from tocsin.domain.instant import HOUR, MINUTE, SECOND, Millis
from tocsin.domain.value import Value

PER_SECOND = 4
"""The maximum messages per second for any channel, which is the limit of Microsoft Teams."""

PER_MINUTE: Mapping[MessagePriority, int] = {
    MessagePriority.ALERT: 12,
    MessagePriority.RESOLVE: 16,
    MessagePriority.RECOVERY: 10,
    MessagePriority.REMINDER: 10,
    MessagePriority.COMBINED_END: 16,
    MessagePriority.UPDATE: 8,
    MessagePriority.SUMMARY: 4,
}
"""A message is sent only if the channel sent fewer than its priority's limit in the last minute.

Combined messages are not counted. At most four of them fit in a minute, which makes a total of 20,
the limit of a Telegram group. Messages that close or acknowledge an alert cannot be combined, and
have the highest limit so that alerts cannot starve them.
"""

COMBINED_INTERVAL: Millis = 15 * SECOND

MAX_BACKLOG = 10
MAX_BACKLOG_TIME: Millis = 12 * SECOND
"""A backlog of more than ``MAX_BACKLOG`` messages, or slower to send than this, is combined."""

MAX_RETRY_AFTER: Millis = HOUR

_COMBINABLE = frozenset({MessagePriority.ALERT, MessagePriority.RECOVERY, MessagePriority.REMINDER})


class ChannelState(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The sending state of a channel, shared by all nodes."""

    lease: str | None = None
    """The id of the delivery attempt in progress. A channel has one attempt at a time."""
    blocked_until: Millis = 0
    """When sending may resume: the end of the current attempt's lease or of a ``Retry-After``."""
    recent: tuple[tuple[Millis, bool], ...] = ()
    """The time of each delivery attempt in the last minute, and whether it was combined."""
    duration: Millis = 0
    """How long the last delivered alert took."""
    error: str | None = None
    """The error of the last attempt."""
    delivered_at: Millis = 0
    open_combined: tuple[str, ...] = msgspec.field(default=(), name="open_digests")
    """The ids of the combined messages for which a paging service may still have an open alert."""
    acknowledged_combined: tuple[str, ...] = ()
    """Those of them whose alert the channel knows to be acknowledged."""
    unconfirmed_combined: str | None = msgspec.field(default=None, name="unconfirmed_digest")
    """The id of a combined message whose delivery is unconfirmed. The next alerts reuse it."""
    combined_end_at: Millis = msgspec.field(default=0, name="digest_end_at")
    """When to retry closing or acknowledging the alert that a combined message has opened."""

    @property
    def worked_at(self) -> Millis:
        """When the channel last accepted a message. Before 0.8.0, only ``recent`` said that."""
        return self.recent[-1][0] if self.recent and not self.error else self.delivered_at


@dataclass(frozen=True, slots=True)
class MessageBatch:
    """The choice of a channel's next message: one queued message, or several combined."""

    priority: MessagePriority
    is_combined: bool


def next_batch(
    channel: ChannelState, due: Mapping[MessagePriority, int], now: Millis
) -> MessageBatch | Millis | None:
    """Choose what a channel sends next, given the number of ``due`` messages per priority.

    Returns the time to try again if the channel is rate limited, or ``None`` if nothing is due.
    """
    if not due:
        return None
    recent = _attempts_in_last_minute(channel, now)
    if len(recent) >= PER_SECOND and now - recent[-PER_SECOND][0] <= SECOND:
        return recent[-PER_SECOND][0] + SECOND + 1
    singles = [time for time, is_combined in recent if not is_combined]
    combined_at = max(
        (time + COMBINED_INTERVAL + 1 for time, is_combined in recent if is_combined), default=now
    )
    waits = []
    for priority, count in sorted(due.items()):
        limit = PER_MINUTE[priority]
        free = limit - len(singles)
        slow = count > 1 and count * channel.duration > MAX_BACKLOG_TIME
        if priority in _COMBINABLE and (slow or count > min(free, MAX_BACKLOG)):
            if combined_at <= now:
                return MessageBatch(priority, is_combined=True)
            waits.append(combined_at)
        elif free > 0:
            return MessageBatch(priority, is_combined=False)
        else:
            waits.append(singles[-limit] + MINUTE + 1)
    return min(waits)


def acquire_channel(
    channel: ChannelState, batch: MessageBatch, lease: str, *, now: Millis, until: Millis
) -> ChannelState:
    """Lease the channel for one delivery attempt, and count the attempt in the rate limits."""
    recent = (*_attempts_in_last_minute(channel, now), (now, batch.is_combined))
    return replace(channel, lease=lease, blocked_until=until, recent=recent)


def release_channel(
    channel: ChannelState, now: Millis, *, error: str | None, retry_after: Millis | None
) -> ChannelState:
    """End a channel's lease after a delivery attempt.

    Rate limits count the attempt at ``now``, the latest time the service can have received it.
    """
    return replace(
        channel,
        lease=None,
        blocked_until=now + min(retry_after, MAX_RETRY_AFTER) if retry_after else 0,
        recent=(*channel.recent[:-1], (now, channel.recent[-1][1])),
        error=error,
        delivered_at=channel.delivered_at if error else now,
    )


def _attempts_in_last_minute(channel: ChannelState, now: Millis) -> list[tuple[Millis, bool]]:
    # Use the absolute difference, so that attempts recorded before the clock was set back do not
    # block the channel until it catches up.
    return [attempt for attempt in channel.recent if abs(now - attempt[0]) <= MINUTE]
