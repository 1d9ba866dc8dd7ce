"""The graph of a chain: the jobs and monitors that are linked to one, with their latest periods."""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from graphlib import TopologicalSorter
from itertools import islice
from typing import NamedTuple, TypeAlias

from tocsin.domain.dependencies.pairing import LinkedParent
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.reader import PeriodReader
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import find_latest_period

MAX_SHOWN = 50
MAX_COUNTED = 500
"""Counting the members that are not shown stops here, because each one costs a query."""

Visibility: TypeAlias = Callable[[Job | Monitor], bool]


class Step(NamedTuple):
    """A newly found member of a chain. ``link`` is set if it is a parent of ``known``."""

    known: Job | Monitor
    found: Job | Monitor
    link: LinkedParent | None


class Member(NamedTuple):
    """A job or monitor of the graph. Only a job has a ``latest`` period."""

    subject: Job | Monitor
    parent_ids: Sequence[str]
    latest: Period | None


@dataclass(frozen=True, kw_only=True, slots=True)
class ChainGraph:
    """The nearest members of a chain, parents first, and the number of the other visible ones."""

    members: Sequence[Member]
    omitted: int
    more_omitted: bool


def build_chain_graph(
    reader: PeriodReader, start: Job | Monitor, is_visible: Visibility
) -> ChainGraph:
    """Build the graph of the visible jobs and monitors that are linked to ``start``."""
    limit = MAX_SHOWN + MAX_COUNTED
    steps = islice(walk_chain(reader, start, is_visible, max_children=limit), limit - 1)
    found = [start, *(step.found for step in steps)]
    shown = {subject.id: subject for subject in found[:MAX_SHOWN]}
    members = [
        Member(
            subject, ids, find_latest_period(reader, subject) if isinstance(subject, Job) else None
        )
        for subject, ids in sort_parents_first(reader, shown)
    ]
    omitted = len(found) - len(shown)
    return ChainGraph(members=members, omitted=omitted, more_omitted=omitted == MAX_COUNTED)


def walk_chain(
    reader: PeriodReader, start: Job | Monitor, is_visible: Visibility, *, max_children: int
) -> Iterator[Step]:
    """Yield each visible member of a chain once, nearest first. No hidden one is passed through."""
    seen, unvisited = {start.id}, deque([start])
    while unvisited:
        known = unvisited.popleft()
        links = reader.list_parents(known) if isinstance(known, Job) else ()
        steps = [Step(known, link.subject, link) for link in links if link.subject is not None]
        steps += (Step(known, job, None) for job in reader.list_children(known.id, max_children))
        for step in steps:
            if step.found.id not in seen and is_visible(step.found):
                seen.add(step.found.id)
                unvisited.append(step.found)
                yield step


def sort_parents_first(
    reader: PeriodReader, subjects: Mapping[str, Job | Monitor]
) -> list[tuple[Job | Monitor, list[str]]]:
    """Return ``subjects``, which are given by id, each with the ids of its parents among them."""
    parents = {
        subject.id: [link.id for link in reader.list_parents(subject) if link.id in subjects]
        if isinstance(subject, Job)
        else []
        for subject in subjects.values()
    }
    return [(subjects[key], parents[key]) for key in TopologicalSorter(parents).static_order()]
