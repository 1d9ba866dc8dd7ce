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
from tocsin.domain.sources.environments import describe_conflict
from tocsin.domain.sources.model import Inventory, Source, SourceStatus
from tocsin.domain.sources.names import source_tag

ANNOUNCE_AFTER = 40
"""Intervals in which a rollback can restore a removed entry without any message."""

_RETIRE = " A host that runs `tocsin watch host --retire` before it goes raises no alert."


def check_sources(
    sources: Sequence[Source], open_problems: Sequence[Problem], now: Millis
) -> Iterator[Problem]:
    """Yield the problems of sources, and dismiss past removals and those of gone sources."""
    sources = [source for source in sources if source.retired_at is None]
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
    name, error = source.name, source.current_error(now)
    has_never_worked = error is not None and source.confirmed_at is None
    if source.status(now) is SourceStatus.OFFLINE and not has_never_worked:
        check = "the scheduler or its watcher is"
        if source.is_host:
            check = "the host is on, and that its watcher is"
        offline = SOURCE_OFFLINE.problem(
            name,
            namespace=source.namespace,
            host=name if source.is_host else None,
            since=source.confirmed_at,
            cause=f"The {source.kind} scheduler has stopped reporting, so its jobs may not be "
            "running, and missed runs are not detected" + (f": {error}" if error else ""),
            remedy=f"Check that {check} running and can reach Tocsin. If "
            f"it is retired, run `tocsin sources delete {name}`."
            + (_RETIRE if source.is_host else ""),
        )
        # Only a machine needs the time of a reboot.
        yield replace(offline, is_urgent=not source.is_host)
    if faults := list(_list_faults(source, now)):
        causes, remedies = zip(*faults, strict=True)
        yield SOURCE_PROBLEM.problem(
            name,
            namespace=source.namespace,
            cause=". ".join(causes),
            remedy=" ".join(remedies),
            critical=has_never_worked,
        )
    if source.inventory is not None:
        yield from _removal_problems(source, source.inventory, now)


def _list_faults(source: Source, now: Millis) -> Iterator[tuple[str, str]]:
    """Yield the cause and the remedy of whatever keeps entries from being fully monitored."""
    name, inventory = source.name, source.inventory
    if source.error and (error := source.current_error(now)):
        remedy = "Correct the adapter's access to its scheduler; it keeps trying."
        if source.is_host:
            remedy = "Correct that on the host. The watcher notices within a minute."
        if source.confirmed_at is None:
            yield f"No inventory has arrived, so missed runs are not detected: {error}", remedy
        elif source.confirmed_at >= source.error.at:  # Otherwise it is silent, and goes offline.
            yield f"The adapter works only in part: {error}", remedy
    if conflict := describe_conflict(source, now):
        yield (
            conflict,
            "Run `sudo /usr/local/bin/tocsin watch host --name NEW` on all but one of them."
            if source.is_host
            else "Give each environment its own source name. Revoke a key that was replaced.",
        )
    if inventory and inventory.size == 0 and not inventory.is_emptied:
        yield (
            "The inventory is empty, so no monitor was added or removed",
            (
                "Check that the adapter may read the scheduler's entries. If there are none any "
                f"more, stop it and run `tocsin sources delete {name}`."
            ),
        )
    elif inventory and inventory.warnings:
        warnings = "; ".join(f"{warning.key}: {warning.message}" for warning in inventory.warnings)
        yield (
            f"Not every entry is fully monitored: {warnings}",
            (
                f"Correct or exclude the entries that `tocsin sources show {name}` lists. An entry "
                "without a usable schedule does not alert on missed runs: give its monitor a "
                "schedule, or pause it."
            ),
        )


def _removal_problems(source: Source, inventory: Inventory, now: Millis) -> Iterator[Problem]:
    name = source.name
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
