"""Folds the items of one trouble into one, with its undone work and the jobs that wait for it."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from tocsin.domain.alerts.rules_and_silences import SEVERITY_RANK
from tocsin.domain.attention.items import AttentionItem, AttentionKind, sort_by_urgency


def merge_items(items: Sequence[AttentionItem]) -> list[AttentionItem]:
    """Return one item for each trouble, most urgent first.

    An item is folded into another that is about the same jobs, or about a parent that they wait
    for. An incident that still notifies people is never hidden inside one that is handled.
    """
    leaders: dict[str, AttentionItem] = {}
    for item in sorted(items, key=_precedence):
        for key in item.covers:
            leaders.setdefault(key, item)
    merged = {(item.kind, item.id): item for item in items}
    for item in items:
        host = _find_root(item, leaders)
        if host is not item:
            del merged[item.kind, item.id]
            merged[host.kind, host.id] = _fold(item, merged[host.kind, host.id])
    return sort_by_urgency(merged.values())


def _precedence(item: AttentionItem) -> tuple[bool, bool]:
    """A job's failure stands for its undone work, and both for a warning about that work."""
    return bool(item.titles), item.kind is AttentionKind.UNDONE


def _find_root(item: AttentionItem, leaders: Mapping[str, AttentionItem]) -> AttentionItem:
    """Follow an item to the one that it is shown in. Items that wait for each other stay apart."""
    path = [item]
    while (host := _find_host(path[-1], leaders)) is not None:
        if any(host is visited for visited in path):
            return item
        path.append(host)
    return path[-1]


def _find_host(item: AttentionItem, leaders: Mapping[str, AttentionItem]) -> AttentionItem | None:
    leads = any(leaders[key] is item for key in item.covers)
    for key in sorted(item.causes if leads else item.covers):
        host = leaders.get(key, item)
        would_hide = item.incident is not None and host.is_handled and not item.is_handled
        if host is not item and not would_hide:
            return host
    return None


def _fold(item: AttentionItem, host: AttentionItem) -> AttentionItem:
    known = host.covers | {job.id for job in host.waiting}
    jobs = [*(item.subjects if item.causes else ()), *item.waiting]
    if host.incident is None:
        host = replace(host, incident=item.incident, acknowledged=item.acknowledged)
    return replace(
        host,
        severity=max(host.severity, item.severity, key=SEVERITY_RANK.__getitem__),
        undone=host.undone + item.undone,
        waiting=(*host.waiting, *(job for job in jobs if job.id not in known)),
    )
