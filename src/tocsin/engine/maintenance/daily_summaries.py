"""Queues the daily summary of each channel that gets one."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Protocol

import structlog

from tocsin.domain.alerts.summaries.daily_summary import (
    KeptOut,
    delay_quiet_items,
    gets_daily_summary,
    is_summarized,
    local_day_of,
    select_items,
    starts_week,
    summary_time,
)
from tocsin.domain.alerts.summaries.daily_summary_text import build_daily_summary, build_proof
from tocsin.domain.attention.items import AttentionKind
from tocsin.domain.attention.pauses import paused_item
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.instant import MINUTE, Millis
from tocsin.store.port import AttentionStore, DocumentStore
from tocsin.store.port.attention import LastSummary
from tocsin.store.port.documents import Document, DocumentKind

log = structlog.stdlib.get_logger("tocsin.alerts")


class SummaryStore(AttentionStore, DocumentStore, Protocol):
    """What ``queue_daily_summaries`` reads and writes."""


async def queue_daily_summaries(store: SummaryStore, timezone: str, now: Millis) -> Millis:
    """Queue the summaries that are due, and return when to call again."""
    times = [await _queue_todays(store, timezone, now)]
    for (namespace, name), kept in (await store.list_kept_out()).items():
        if kept.at > now:
            times.append(kept.at)
        elif channel := await store.get_document(namespace, DocumentKind.CHANNEL, name):
            times += filter(None, [await _queue_delayed(store, channel, kept, timezone, now)])
    return min(times)


async def _queue_delayed(
    store: SummaryStore, channel: Document, kept: KeptOut, timezone: str, now: Millis
) -> Millis | None:
    """Queue what a silence kept out of a summary; return when to try again if another follows."""
    items = (await store.list_attention(channel.namespace, now=now)).items
    alerted = await store.list_alert_times(channel.namespace, channel.name)
    own = select_items(items, channel.name, alerted, now, weekly=True, is_delayed=True)
    own = [item for item in own if item.id in kept.ids]
    if further := delay_quiet_items(own, now):
        return further.at
    day, own = local_day_of(now, timezone), [item for item in own if not item.silenced]
    is_early = bool(own) and now < summary_time(day, timezone)
    summary = build_daily_summary(own, timezone) if own and not is_early else None
    await store.queue_delayed_summary(channel, summary, day=day, now=now)
    if is_early:  # It takes the place of today's.
        last = await store.last_summaries()
        await _queue_for_namespace(store, [channel], last, timezone, now, is_delayed=True)
    return None


async def _queue_todays(store: SummaryStore, timezone: str, now: Millis) -> Millis:
    """Queue today's summaries if they are due, and return when the next are.

    After an outage, only today's is sent. A channel gets its first on the morning after its
    creation.
    """
    day = local_day_of(now, timezone)
    if now < (due_at := summary_time(day, timezone)):
        return due_at
    channels = [
        channel
        for channel in await store.list_documents(None, DocumentKind.CHANNEL)
        if channel.enabled and channel.created_at < due_at and gets_daily_summary(channel.data)
    ]
    last = await store.last_summaries() if channels else {}
    waiting = defaultdict(list)
    for channel in channels:
        before = last.get((channel.namespace, channel.name))
        if not is_summarized(day, None if before is None else before.day):
            waiting[channel.namespace].append(channel)
    again_at = summary_time(day + 1, timezone)
    for namespace, own in waiting.items():
        try:
            await _queue_for_namespace(store, own, last, timezone, now)
        except StoreUnavailable:
            raise
        except Exception:
            # A fault in one namespace's data must not keep the others from their summaries.
            log.exception("alert.summary_failed", namespace=namespace)
            again_at = now + MINUTE
    return again_at


async def _queue_for_namespace(
    store: SummaryStore,
    channels: Sequence[Document],
    last: Mapping[tuple[str, str], LastSummary],
    timezone: str,
    now: Millis,
    *,
    is_delayed: bool = False,
) -> None:
    namespace, day = channels[0].namespace, local_day_of(now, timezone)
    items = (await store.list_attention(namespace, now=now)).items
    for channel in channels:
        before = last.get((namespace, channel.name))
        # Today's summary replaces an unsent one, which may have been the weekly one.
        weekly = starts_week(day, None if before is None or before.unsent else before.day)
        alerted = await store.list_alert_times(namespace, channel.name) if items else {}
        own = select_items(items, channel.name, alerted, now, weekly=weekly, is_delayed=is_delayed)
        kept_out, own = delay_quiet_items(own, now), [item for item in own if not item.silenced]
        if weekly and any(item.kind is AttentionKind.PAUSED for item in items):
            pauses = await store.list_long_pauses(namespace, now=now, channel=channel.name)
            own += [paused_item(pauses)] if pauses else []
        lost = (
            await store.count_lost_calls(namespace, channel.name, now=now) if own and weekly else 0
        )
        idle_for = now - max(channel.created_at, before.worked_at) if before else 0
        summary = (
            build_daily_summary(own, timezone, lost) if own else build_proof(channel.data, idle_for)
        )
        await store.queue_daily_summary(channel, summary, day=day, now=now, kept_out=kept_out)
