"""Link imported jobs as their events were chained.

Cronicle starts the event in ``chain`` after each success, whatever else starts that event. A job
with ``after`` instead waits for all its parents, and runs only once for each of its scheduled
times. The two agree only for an event that has no timing, and that one event starts.

The event in ``chain_error`` starts after each final failure, as the handler in ``on_failure`` does.
"""

from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from tocsin.importers.results import ImportCollector

_MAX_LISTED_EVENTS = 5


@dataclass(frozen=True, kw_only=True, slots=True, eq=False)
class Link:
    """An event, and what has become of it."""

    fields: Mapping[str, Any]
    location: str
    position: int | None
    """The position of its job in the collector's entries; ``None`` if it is left out."""


def link_chains(links: Sequence[Link], collector: ImportCollector) -> None:
    """Give the jobs their parents and handlers, and pause those whose chains would differ."""
    by_id = {str(link.fields["id"]): link for link in links if "id" in link.fields}
    starters: dict[Link, list[Link]] = defaultdict(list)
    for link in links:
        if started := _follow(link, "chain", by_id, collector):
            starters[started].append(link)
        if handler := _follow(link, "chain_error", by_id, collector):
            _link_to_handler(link, handler, collector)
    children: dict[int, int] = {}
    for link, parents in starters.items():
        _link_to_parent(link, parents, children, collector)
    _pass_down(dict(children), collector)
    _report_idle_handlers(children, collector)


def _follow(
    link: Link, field: str, by_id: Mapping[str, Link], collector: ImportCollector
) -> Link | None:
    """Return the event that a field names. If that was deleted, Cronicle only logs an error."""
    if not link.fields.get(field):
        return None
    started = by_id.get(str(link.fields[field]))
    if started is None and link.position is not None:
        collector.amend_job(link.position, f"{field} names an event that is not in the export")
    return started


def _link_to_handler(link: Link, handler: Link, collector: ImportCollector) -> None:
    if link.position is None:
        return
    if handler is link:
        reason = "it starts itself after a failure, which a job cannot; use retries"
    elif handler.position is None:
        reason = f"its failure starts {handler.location}, which is not imported"
    else:
        collector.handlers[link.position] = handler.position
        return
    collector.amend_job(link.position, pause_reason=reason)


def _link_to_parent(
    link: Link, parents: Sequence[Link], children: dict[int, int], collector: ImportCollector
) -> None:
    """Add a job to ``children``, which maps positions of parents to their children, or pause it."""
    names = ", ".join(parent.location for parent in parents[:_MAX_LISTED_EVENTS])
    if link.position is None:
        if any(parent.position is not None for parent in parents):
            collector.warnings.append(
                f"{link.location} stays in Cronicle, and no longer follows {names} once you "
                "disable that there"
            )
        return
    if "schedule" in collector.get_definition(link.position):
        reason = f"it also runs after {names}, besides its own timing; make that a second job"
    elif len(parents) > 1:
        reason = f"each of {names} starts it, but `after` waits for all; make a job for each"
    elif parents[0].position is None:
        reason = f"it runs after {names}, which is not imported"
    else:
        children[parents[0].position] = link.position
        return
    collector.amend_job(link.position, pause_reason=reason)


def _pass_down(children: dict[int, int], collector: ImportCollector) -> None:
    """Walk each chain from its first job, whose pause and misfire policy the others need too."""
    started = set(children.values())
    parents = deque(position for position in children if position not in started)
    while parents:
        parent = parents.popleft()
        if (child := children.pop(parent, None)) is None:
            continue
        definition, location = collector.get_definition(parent), collector.entries[parent].location
        collector.parents[child] = parent
        collector.amend_job(
            child,
            f"it runs only after the scheduled runs of {location}, not after a trigger"
            if "schedule" in definition
            else "",
            f"it runs once when {location} has succeeded on all servers, not once for each"
            if definition["target"].get("all_runners")
            else "",
            pause_reason=f"its parent {location} is paused" if "status" in definition else "",
            misfire=definition.get("misfire"),
        )
        parents.append(child)
    # No walk reaches a chain that has no first job.
    for child in children.values():
        collector.amend_job(child, pause_reason="its chain is a loop, which `after` refuses")


def _report_idle_handlers(children: Mapping[int, int], collector: ImportCollector) -> None:
    """Say where a failure starts no handler, once it is known which jobs are paused."""
    after_failure: set[int] = set()
    for handler in collector.handlers.values():
        position: int | None = handler
        while position is not None and position not in after_failure:
            after_failure.add(position)
            position = children.get(position)
    for job, handler in collector.handlers.items():
        location, name = collector.entries[job].location, collector.entries[handler].location
        if "status" in collector.get_definition(handler):
            collector.warnings.append(
                f"a failure of {location} starts nothing while {name} is paused"
            )
        if job in after_failure:
            collector.amend_job(job, f"it does not start {name} if its run follows another failure")
