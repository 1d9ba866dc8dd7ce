"""The daily summary: a message that repeats to a channel its part of what needs attention.

An alert is sent once, and is easily overlooked. The summary says it again each morning, for as long
as it lasts. If nothing needs attention, no message is sent.
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from typing import Any, assert_never

from tocsin.domain.alerts.attention import AttentionItem, AttentionKind
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.alerts.wording import add_missed_runs, label_alert_type, localize_times
from tocsin.domain.components.problem import WORK_DROPPED
from tocsin.domain.instant import DAY, SECOND, Millis, format_instant, format_optional
from tocsin.domain.reliability.period import Day
from tocsin.domain.schedule.zones import to_local_datetime

SETTING = "daily_summary"
"""The name of the channel setting that turns the summary on or off."""

ON_BY_DEFAULT = frozenset({"email", "slack", "slack_webhook", "teams", "discord", "telegram"})
"""The kinds of channel that people read. The others may feed a program, or page somebody."""

SEND_AT = time(8)
"""The local time of day at which the summary is due."""

STALE_AFTER: Millis = 7 * DAY
"""What has not changed for this long is repeated only in the first summary of each week."""

MAX_LINES = 10
MAX_ITEMS = 100
"""How many items the text of a summary lists, and how many its JSON for webhooks."""

_MAX_ERROR = 200
_EPOCH = date(1970, 1, 1)
_IN_A_ROW = frozenset({AlertType.FAILED, AlertType.MISSED})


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
) -> list[AttentionItem]:
    """Return the items to repeat to a channel today.

    ``alerted`` gives, by incident id, when the channel last got an alert or a reminder.
    """
    own = [
        item
        for item in items
        if (item.id != channel if item.kind is AttentionKind.CHANNEL else channel in item.channels)
    ]

    def is_known(item: AttentionItem) -> bool:
        if item.kind is AttentionKind.CHANNEL:
            return False
        # A report that was lost in an outage of Tocsin is settled by the next run, if that is near.
        known_for = STALE_AFTER if item.problem == AlertType.SILENT else DAY
        # A job's first entry of undone work came with an alert, or a rule tolerates it.
        return item.acknowledged or now - (alerted.get(item.id) or item.since) < known_for

    # An alert or an acknowledgement also stands for the undone work of the incident's jobs, and
    # for the failing channels that the alert has named.
    known = {key for item in own if is_known(item) for key in (item.id, *item.covers)}
    return [
        item
        for item in own
        if not (item.silenced or item.muted or item.id in known)
        and (weekly or now - item.changed_at < STALE_AFTER)
    ]


def build_daily_summary(items: Sequence[AttentionItem], timezone: str) -> ReportSummary:
    """Build the message for a channel's items, which are in order and not empty."""
    entries = _merge_undone_work(items)
    zones = {_choose_zone(item, timezone) for item, _ in entries[:MAX_LINES]}
    common = zones.pop() if len(zones) == 1 else timezone
    lines = [f"• {_describe(*entry, timezone, common)}" for entry in entries[:MAX_LINES]]
    if len(entries) > MAX_LINES:
        lines.append(f"and {len(entries) - MAX_LINES:,} more")
    if any(item.kind is AttentionKind.UNDONE for item, _ in entries):
        lines.append("`tocsin undone` lists the undone work, and how to rerun or dismiss it.")
    names = {name for item, _ in entries for name in item.names}
    others = len(names) + sum(item.more for item in items) - 1
    return ReportSummary(
        title=f"Daily summary: {_format_title(entries[0][0])}"
        + f", and {others:,} more" * (others > 0),
        lines=tuple(lines),
        path="/incidents" if all(item.incident for item in items) else "/",
        data={"total": len(items), "items": [item_json(item) for item in items[:MAX_ITEMS]]},
        event="attention.summary",
        severity=items[0].severity,
        timezone=common,
    )


def item_json(item: AttentionItem) -> dict[str, Any]:
    """Render an item for the API and for webhooks."""
    return {
        "kind": item.kind.value,
        "severity": item.severity.value,
        "incident": item.incident,
        "names": list(item.names),
        "titles": list(item.titles),
        "more": item.more,
        "problem": item.problem,
        "count": item.count,
        "error": item.error,
        "waits_for_parent": item.waits_for_parent,
        "since": format_instant(item.since),
        "missed_since": format_optional(item.missed_since),
        "acknowledged": item.acknowledged,
        "silenced": item.silenced,
        "muted": item.muted,
    }


def _merge_undone_work(items: Sequence[AttentionItem]) -> list[tuple[AttentionItem, int]]:
    """Pair each item with the number of undone runs that it stands for, to list a failure once."""
    undone = {item.id: item for item in items if item.kind is AttentionKind.UNDONE}
    warnings = {f"{WORK_DROPPED.component}/{item.names[0]}" for item in undone.values()}
    counts = {
        item.id: sum(undone.pop(job).count for job in item.covers & undone.keys())
        for item in items
        if item.kind is AttentionKind.INCIDENT
    }

    def is_repeated(item: AttentionItem) -> bool:
        if item.kind is AttentionKind.UNDONE:
            return item.id not in undone
        return bool(item.titles) and not item.more and warnings.issuperset(item.names)

    return [(item, counts.get(item.id, 0)) for item in items if not is_repeated(item)]


def _choose_zone(item: AttentionItem, default: str) -> str:
    try:
        to_local_datetime(item.since, item.timezone or default)
    except ValueError:  # An unknown zone must not prevent the summary.
        return "UTC"
    return item.timezone or default


def _format_title(item: AttentionItem) -> str:
    name = "".join(item.names[:1])
    match item.kind:
        case AttentionKind.INCIDENT:
            problem = AlertType.MISSED if item.missed_since else item.problem
            return item.titles[0] if item.titles else f"{name} ({label_alert_type(problem)})"
        case AttentionKind.UNDONE:
            return WORK_DROPPED.title.format(name)
        case AttentionKind.CHANNEL:
            return f"Cannot notify the channel {name}"
    assert_never(item.kind)


def _describe(item: AttentionItem, undone: int, default_zone: str, common_zone: str) -> str:
    zone = _choose_zone(item, default_zone)

    def format_time(instant: Millis) -> str:
        local = to_local_datetime(instant, zone)
        return f"{local:%a} {local.day} {local:%b %H:%M}" + f" {zone}" * (zone != common_zone)

    error = item.error or ""
    if item.titles or item.kind is AttentionKind.UNDONE:
        error = localize_times(error, format_time)
    if len(error) > _MAX_ERROR:
        error = f"{error[: _MAX_ERROR - 1]}…"
    return ". ".join(filter(None, (_describe_state(item, undone, format_time), error)))


def _describe_state(item: AttentionItem, undone: int, format_time: Callable[[Millis], str]) -> str:
    names, since = _join_names(item.titles or item.names, item.more), format_time(item.since)
    match item.kind:
        case AttentionKind.INCIDENT:
            repeated = item.count > 1 and item.problem in _IN_A_ROW and len(item.names) == 1
            state = label_alert_type(item.problem) + f" {item.count:,} runs in a row" * repeated
            if item.missed_since:
                state = add_missed_runs(state, format_time(item.missed_since))
            what = f"{names}," if item.titles else f"{names}: {state}"
            left = f"; {_count_undone(undone)}" if undone else ""
            return f"{what} since {since}{left} (incident {item.incident})"
        case AttentionKind.UNDONE:
            return f"{names}: {_count_undone(item.count)} since {since}"
        case AttentionKind.CHANNEL:
            return f"The channel {names} could not be notified on {since}"
    assert_never(item.kind)


def _count_undone(count: int) -> str:
    return f"{count:,} run{'s' * (count > 1)} listed as undone work"


def _join_names(names: Sequence[str], more: int) -> str:
    return ", ".join(names) + f" and {more:,} more" * (more > 0)
