"""The daily summary: a message that repeats to a channel its part of what needs attention.

An alert is sent once, and is easily overlooked. The summary says it again each morning, for as long
as it lasts. If nothing needs attention, no message is sent.
"""

from collections.abc import Mapping, Sequence
from datetime import date, datetime, time, timedelta
from typing import Any

from tocsin.domain.attention.items import AttentionItem, AttentionKind
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.domain.reliability.period import Day
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.value import Value

SETTING = "daily_summary"
"""The name of the channel setting that turns the summary on or off."""

ON_BY_DEFAULT = frozenset({"email", "slack", "slack_webhook", "teams", "discord", "telegram"})
"""The kinds of channel that people read. The others may feed a program, or page somebody."""

SEND_AT = time(8)
"""The local time of day at which the summary is due."""

STALE_AFTER: Millis = 7 * DAY
"""What has not changed for this long is repeated only in the first summary of each week."""

PROVE_AFTER: Millis = 60 * DAY
"""Microsoft turns off a Teams workflow that has been idle for 90 days."""


_AFTER_SILENCE: Millis = 2 * MINUTE
"""Time for the alerts that the end of a silence sends, which the summary then leaves out."""

_EPOCH = date(1970, 1, 1)


def gets_daily_summary(channel: Mapping[str, Any]) -> bool:
    """Whether a channel, given as its stored definition, is to get the daily summary."""
    chosen = (channel.get("settings") or {}).get(SETTING)
    return chosen if isinstance(chosen, bool) else channel.get("kind") in ON_BY_DEFAULT


def local_day_of(now: Millis, timezone: str) -> Day:
    """Return the local date of an instant, in days since 1970."""
    return (to_local_datetime(now, timezone).date() - _EPOCH).days


def summary_time(day: Day, timezone: str) -> Millis:
    """Return when the summary of a local date is due."""
    zone = to_local_datetime(day * DAY, timezone).tzinfo
    return round(datetime.combine(_EPOCH + timedelta(day), SEND_AT, zone).timestamp()) * SECOND


def is_summarized(day: Day, last: Day | None) -> bool:
    """Whether a day needs no further summary, given the ``last`` day that had one.

    Another node's time zone can be a day ahead. A later day comes from a clock that was wrong, and
    must not stop the summaries until then.
    """
    return last is not None and day <= last <= day + 1


def starts_week(day: Day, last: Day | None) -> bool:
    """Whether a day's summary is the first of its week, which begins on Monday."""
    return last is None or (day + 3) // 7 != (last + 3) // 7


def select_items(
    items: Sequence[AttentionItem],
    channel: str,
    alerted: Mapping[str, Millis],
    now: Millis,
    *,
    weekly: bool,
    is_delayed: bool = False,
) -> list[AttentionItem]:
    """Return the items to repeat to a channel today.

    ``alerted`` gives, by incident id, when the channel last got an alert or a reminder. The items
    that a recurring silence covers are included, for ``delay_quiet_items``.
    """
    own = [
        item
        for item in items
        if (item.id != channel if item.kind is AttentionKind.CHANNEL else channel in item.channels)
    ]

    def is_known(item: AttentionItem) -> bool:
        if item.kind is AttentionKind.CHANNEL:
            return False
        known_for = STALE_AFTER if item.alert_kind.is_doubtful else DAY
        # A job's first entry of undone work came with an alert, or a rule tolerates it. In a
        # silence, it came with none.
        told_at = alerted.get(item.id) or (0 if is_delayed else item.since)
        return item.acknowledged or now - told_at < known_for

    # An alert or an acknowledgement also stands for the undone work of the incident's jobs, and
    # for the failing channels that the alert has named.
    known = {
        key for item in own if is_known(item) for key in (item.id, *item.covers, *item.unreached)
    }
    return [
        item
        for item in own
        if (item.quiet_until or not (item.silenced or item.is_excused or item.id in known))
        and not (item.muted or item.is_quiet)
        and (weekly or now - item.changed_at < STALE_AFTER)
    ]


class KeptOut(Value, frozen=True):
    """The items that recurring silences have kept out of a day's summary, and when they follow."""

    at: Millis
    ids: frozenset[str]


def delay_quiet_items(items: Sequence[AttentionItem], now: Millis) -> KeptOut | None:
    """Plan the one further summary of a day: after the last of its silences that end within it."""
    ends = {item.id: item.quiet_until for item in items if item.quiet_until}
    near = [end for end in ends.values() if end < now + DAY]
    return KeptOut(max(near) + _AFTER_SILENCE, frozenset(ends)) if near else None
