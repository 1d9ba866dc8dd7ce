"""The text of a daily summary."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, assert_never

from tocsin.domain.alerts.notification import ReportSummary
from tocsin.domain.alerts.summaries.daily_summary import (
    PROVE_AFTER,
)
from tocsin.domain.attention.codec import item_json
from tocsin.domain.attention.headline import format_item_title
from tocsin.domain.attention.items import AttentionItem, AttentionKind
from tocsin.domain.attention.merging import merge_items
from tocsin.domain.components.problem import WORK_DROPPED
from tocsin.domain.instant import DAY, Millis
from tocsin.domain.schedule.zones import to_local_datetime
from tocsin.domain.wording.alert_types import STOPPED_WORDS, add_missed_runs
from tocsin.domain.wording.phrases import count_noun, format_phrase, join_names, localize_times
from tocsin.domain.wording.subjects import describe_waiting

MAX_LINES = 10

MAX_ITEMS = 100
"""How many items the text of a summary lists, and how many its JSON for webhooks."""

_MAX_ERROR = 200

_ADVICE = {
    AttentionKind.UNDONE: "`tocsin undone` lists the undone work, and how to rerun or dismiss it.",
    AttentionKind.PAUSED: "`tocsin paused` lists the pauses, and how to mark them as intended.",
}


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
        text = f"{local:%a} {local.day} {local:%b %H:%M}"
        return text if zone == common_zone else f"{text} {zone}"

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
