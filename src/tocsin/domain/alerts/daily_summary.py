"""The daily summary: a message that repeats to a channel its part of what needs attention.

An alert is sent once, and is easily overlooked. The summary says it again each morning, for as long
as it lasts. If nothing needs attention, no message is sent.
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from typing import Any, assert_never

from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.attention.codec import item_json
from tocsin.domain.attention.headline import format_item_title
from tocsin.domain.attention.items import AttentionItem, AttentionKind
from tocsin.domain.attention.merging import merge_items
from tocsin.domain.components.problem import WORK_DROPPED
from tocsin.domain.instant import DAY, MINUTE, SECOND, Millis
from tocsin.domain.reliability.period import Day
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.value import Value
from tocsin.domain.wording.alert_types import STOPPED_WORDS, add_missed_runs
from tocsin.domain.wording.phrases import count_noun, format_phrase, join_names, localize_times
from tocsin.domain.wording.subjects import describe_waiting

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

MAX_LINES = 10
MAX_ITEMS = 100
"""How many items the text of a summary lists, and how many its JSON for webhooks."""

_AFTER_SILENCE: Millis = 2 * MINUTE
"""Time for the alerts that the end of a silence sends, which the summary then leaves out."""

_MAX_ERROR = 200
_EPOCH = date(1970, 1, 1)
_ADVICE = {
    AttentionKind.UNDONE: "`tocsin undone` lists the undone work, and how to rerun or dismiss it.",
    AttentionKind.PAUSED: "`tocsin paused` lists the pauses, and how to mark them as intended.",
}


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
        and not item.muted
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


def build_daily_summary(
    items: Sequence[AttentionItem], timezone: str, lost_calls: int = 0
) -> ReportSummary:
    """Build the message for a channel's items, which are in order and not empty."""
    troubles = merge_items(items)
    zones = {_choose_zone(item, timezone) for item in troubles[:MAX_LINES]}
    common = zones.pop() if len(zones) == 1 else timezone
    # The item about pauses comes last, and is always shown.
    kinds = {item.kind for item in troubles}
    shown = troubles[:MAX_LINES]
    if AttentionKind.PAUSED in kinds:
        shown[-1] = troubles[-1]
    lines = [f"• {_describe(item, timezone, common)}" for item in shown]
    if len(troubles) > MAX_LINES:
        lines.append(f"and {len(troubles) - MAX_LINES:,} more")
    if lost_calls:
        calls = count_noun(lost_calls, "untracked one-off call")
        lines.append(f"In the last week, {calls} failed, too rarely for an alert.")
    lines += [advice for kind, advice in _ADVICE.items() if kind in kinds]
    title = f"Daily summary: {_format_title(troubles[0])}"
    if others := sum(map(_count_subjects, troubles)) - 1:
        title += f", and {others:,} more"
    return ReportSummary(
        title=title,
        lines=tuple(lines),
        path="/incidents" if all(item.incident for item in items) else "/",
        data={"total": len(items), "items": [item_json(item) for item in items[:MAX_ITEMS]]},
        event="attention.summary",
        severity=troubles[0].severity,
        timezone=common,
    )


def build_proof(channel: Mapping[str, Any], idle_for: Millis) -> ReportSummary | None:
    """Build the empty summary with which a long idle channel for people shows that it works."""
    if idle_for < PROVE_AFTER or channel.get("kind") == "webhook":
        return None
    return ReportSummary(
        title="Daily summary: nothing to report",
        lines=(
            f"This channel has had no message for {idle_for // DAY} days, so this one tests it.",
        ),
        path="/",
        data={"total": 0, "items": []},
        event="attention.summary",
    )


def _count_subjects(item: AttentionItem) -> int:
    return 1 if item.kind is AttentionKind.PAUSED else max(1, len(item.subjects) + item.more)


def _choose_zone(item: AttentionItem, default: str) -> str:
    try:
        to_local_datetime(item.since, item.timezone or default)
    except ValueError:  # An unknown zone must not prevent the summary.
        return "UTC"
    return item.timezone or default


def _format_title(item: AttentionItem) -> str:
    name = "".join(item.names[:1])
    match item.kind:
        case AttentionKind.INCIDENT | AttentionKind.DOWN:
            words = STOPPED_WORDS if item.missed_since else item.words
            return item.titles[0] if item.titles else f"{name} ({words.label})"
        case AttentionKind.UNDONE:
            return WORK_DROPPED.title.format(name)
        case AttentionKind.CHANNEL | AttentionKind.PAUSED:
            return format_item_title(item)
    assert_never(item.kind)


def _describe(item: AttentionItem, default_zone: str, common_zone: str) -> str:
    zone = _choose_zone(item, default_zone)

    def format_time(instant: Millis) -> str:
        local = to_local_datetime(instant, zone)
        return f"{local:%a} {local.day} {local:%b %H:%M}" + f" {zone}" * (zone != common_zone)

    error = item.error or ""
    if item.titles or item.kind is AttentionKind.UNDONE:
        error = localize_times(error, format_time)
    if len(error) > _MAX_ERROR:
        error = f"{error[: _MAX_ERROR - 1]}…"
    return ". ".join(filter(None, (_describe_state(item, format_time), error)))


def _describe_state(item: AttentionItem, format_time: Callable[[Millis], str]) -> str:
    names, since = join_names(item.titles or item.names, item.more), format_time(item.since)
    match item.kind:
        case AttentionKind.INCIDENT | AttentionKind.DOWN:
            state = item.words.label
            if item.count > 1 and item.alert_kind.counts_runs and len(item.names) == 1:
                state += f" {item.count:,} runs in a row"
            if item.missed_since:
                state = format_phrase(add_missed_runs((state,), item.missed_since), format_time)
            what = f"{names}," if item.titles else f"{names}: {state}"
            left = f"; {_count_undone(item.undone)}" if item.undone else ""
            incident = f" (incident {item.incident})" if item.incident else ""
            return f"{what} since {since}{left}{_describe_waiting(item)}{incident}"
        case AttentionKind.UNDONE:
            return f"{names}: {_count_undone(item.undone)} since {since}{_describe_waiting(item)}"
        case AttentionKind.CHANNEL:
            return f"The channel {names} could not be notified on {since}"
        case AttentionKind.PAUSED:
            return format_item_title(item)
    assert_never(item.kind)


def _describe_waiting(item: AttentionItem) -> str:
    return f"; {describe_waiting([job.name for job in item.waiting])}" if item.waiting else ""


def _count_undone(count: int) -> str:
    return f"{count_noun(count, 'run')} listed as undone work"
