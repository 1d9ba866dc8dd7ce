"""Folds the items of one trouble into one, with its undone work and the jobs that wait for it."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TypeAlias

from msgspec.structs import replace

from tocsin.domain.alerts.incident import SEVERITY_RANK
from tocsin.domain.attention.items import AttentionItem, AttentionKind, sort_by_urgency

_Key: TypeAlias = tuple[AttentionKind, str]


def merge_items(items: Sequence[AttentionItem]) -> list[AttentionItem]:
    """Return one item for each trouble, most urgent first.

    An item is folded into another that is about the same jobs, or about a parent that they wait
    for. An incident that still notifies people is never hidden inside one that is handled.
    """
    leaders: dict[str, AttentionItem] = {}
    for item in sorted(items, key=_precedence):
        for key in item.covers:
            leaders.setdefault(key, item)
    hosts = {_key(item): _find_host(item, leaders) for item in items}
    guests = defaultdict(list)
    roots = []
    for item in items:
        root = _find_root(item, hosts)
        if root is item:
            roots.append(item)
        else:
            guests[_key(root)].append(item)
    return sort_by_urgency(_fold(root, guests[_key(root)]) for root in roots)


def _key(item: AttentionItem) -> _Key:
    return item.kind, item.id


def _precedence(item: AttentionItem) -> tuple[bool, bool]:
    """A job's failure stands for its undone work, and both for a warning about that work."""
    return bool(item.titles), item.kind is AttentionKind.UNDONE


def _find_root(item: AttentionItem, hosts: Mapping[_Key, AttentionItem | None]) -> AttentionItem:
    """Follow an item to the one that it is shown in. Items that wait for each other stay apart."""
    path = [item]
    while (host := hosts[_key(path[-1])]) is not None:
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


def _fold(host: AttentionItem, guests: Sequence[AttentionItem]) -> AttentionItem:
    if not guests:
        return host
    parts = [host, *guests]
    waiting = {job.id: job for part in parts for job in part.waiting}
    for guest in guests:
        if guest.causes:
            waiting |= {job.id: job for job in guest.subjects if job.id not in host.covers}
    # The first incident is the one that the item offers to acknowledge.
    first = next((part for part in parts if part.incident is not None), host)
    return replace(
        host,
        severity=max((part.severity for part in parts), key=SEVERITY_RANK.__getitem__),
        undone=sum(part.undone for part in parts),
        waiting=tuple(waiting.values()),
        is_excused=all(part.is_excused for part in parts),
        incident=first.incident,
        acknowledged=first.acknowledged,
    )
