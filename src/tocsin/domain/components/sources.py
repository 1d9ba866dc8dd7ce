"""The problems of sources."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from tocsin.domain.components.problem import (
    ENTRIES_REMOVED,
    SOURCE_OFFLINE,
    SOURCE_PROBLEM,
    Problem,
)
from tocsin.domain.components.retired_jobs import REPORTED_FOR
from tocsin.domain.instant import Millis
from tocsin.domain.sources.entries import MAX_REMOVED_KEYS
from tocsin.domain.sources.model import Inventory, Source, SourceStatus
from tocsin.domain.sources.names import source_tag

ANNOUNCE_AFTER = 40
"""Intervals in which a rollback can restore a removed entry without any message."""


def check_sources(
    sources: Sequence[Source], open_problems: Sequence[Problem], now: Millis
) -> Iterator[Problem]:
    """Yield the problems of sources, and dismiss those of deleted sources and past removals."""
    found = {
        problem.id: replace(problem, tags=(source_tag(source.name),))
        for source in sources
        for problem in _source_problems(source, now)
    }
    yield from found.values()
    existing = {(source.namespace, source.name) for source in sources}
    for problem in open_problems:
        if problem.component == SOURCE_OFFLINE.component and problem.id not in found:
            is_deleted = (problem.namespace, problem.name) not in existing
            if is_deleted or problem.kind == ENTRIES_REMOVED.name:
                yield replace(problem, dismissed=True)


def _source_problems(source: Source, now: Millis) -> Iterator[Problem]:
    name = source.name
    if source.status(now) is SourceStatus.OFFLINE:
        yield SOURCE_OFFLINE.problem(
            name,
            namespace=source.namespace,
            since=source.confirmed_at,
            cause=f"The {source.kind} source has stopped sending its inventory, so its jobs may "
            "not be running, and missed runs are not detected",
            remedy="Check that the scheduler or its watcher is running and can reach Tocsin. If "
            f"it is retired, run `tocsin sources delete {name}`.",
        )
    if source.inventory is not None:
        yield from _inventory_problems(source, source.inventory, now)


def _inventory_problems(source: Source, inventory: Inventory, now: Millis) -> Iterator[Problem]:
    name = source.name
    if inventory.size == 0:
        yield SOURCE_PROBLEM.problem(
            name,
            namespace=source.namespace,
            cause="The inventory is empty, so no monitor was added or removed",
            remedy="Check that the adapter may read the scheduler's entries. If there are none any "
            f"more, stop it and run `tocsin sources delete {name}`.",
        )
    elif inventory.warnings:
        yield SOURCE_PROBLEM.problem(
            name,
            namespace=source.namespace,
            cause="Not every entry is fully monitored: "
            + "; ".join(f"{warning.key}: {warning.message}" for warning in inventory.warnings),
            remedy=f"Correct the entries that `tocsin sources show {name}` lists. An entry without "
            "a usable schedule alerts on failures, but not on missed runs.",
        )
    removals = [
        removal
        for removal in inventory.removals
        if ANNOUNCE_AFTER * source.interval <= now - removal.at < REPORTED_FOR
    ]
    if removals:
        keys = [key for removal in reversed(removals) for key in removal.keys][:MAX_REMOVED_KEYS]
        more = sum(removal.count for removal in removals) - len(keys)
        yield ENTRIES_REMOVED.problem(
            name,
            namespace=source.namespace,
            since=removals[0].at,
            cause=f"The scheduler no longer has these entries, so their monitors are paused: "
            f"{', '.join(keys)}" + (f" and {more:,} more" if more else ""),
            remedy="If that is a mistake, restore them, and their monitors continue. Otherwise "
            "close this incident.",
        )
