"""The periodic checks for nodes that are gone, and for outages of the whole installation."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Protocol

from msgspec.structs import replace

from tocsin.domain.components import outages
from tocsin.domain.components.lost_nodes import (
    LostNode,
    NodeStart,
    absent_member_problem,
    find_still_lost,
    lost_node_problem,
)
from tocsin.domain.components.problem import NODE_LOST, OUTAGE_SKIPPED_RUNS, Problem
from tocsin.domain.instant import DAY, FOREVER, MINUTE, Millis
from tocsin.store.port import ComponentStore, MonitorStore, NodeReader, RestoreStore
from tocsin.store.port.replication import Membership

FORGET_AFTER: Millis = 30 * DAY
"""How long a lost node is reported if nobody closes its incident."""

STOPPED_MEMBER_GRACE: Millis = 15 * MINUTE
"""How long a member of a replicated cluster may stay away after a clean stop, as for a reboot."""


class _Store(ComponentStore, MonitorStore, NodeReader, RestoreStore, Protocol): ...


async def check_lost_nodes(
    store: _Store, timezone: str, _known: Sequence[Problem], now: Millis
) -> list[Problem]:
    """Report the nodes that died, until they return, are replaced, or their incident is closed."""
    if not (stored := await store.list_lost_nodes()):
        return []
    running = [
        NodeStart(node.name, node.started_at)
        for node in await store.nodes()
        if node.lease_until >= now
    ]
    open_problems = await store.list_problems()
    closed = {
        tracked.problem.id
        for tracked in open_problems.problems
        if tracked.opened_at <= open_problems.incident_ends[tracked.problem.id] < FOREVER
    }
    found, kept = list[Problem](), list[LostNode]()
    for node in find_still_lost(stored, running):
        problem = lost_node_problem(node, timezone)
        is_dismissed = problem.id in closed or now - node.last_seen >= FORGET_AFTER
        found.append(replace(problem, dismissed=is_dismissed))
        if not is_dismissed:
            kept.append(node)
    if kept != list(stored):
        await store.update_lost_nodes(stored, kept)
    return found


async def check_members(
    membership: Membership, known: Sequence[Problem], _now: Millis
) -> list[Problem]:
    """Report the absent members of a replicated cluster. One that has left causes no recovery."""
    seen, reported = membership.overview(), {problem.id for problem in known}
    roles = {copy.name: copy.role for copy in seen.copies}
    found = [
        absent_member_problem(name, has_stopped=False)
        for name, role in roles.items()
        if role == "silent"
    ]
    for copy in seen.absent_voters:
        problem = absent_member_problem(copy.name, has_stopped=True)
        # An absent copy's lag is the time for which this node has missed it. A new leader may have
        # only just started, so an open problem stays open.
        is_overdue = copy.lag_ms + NODE_LOST.after >= STOPPED_MEMBER_GRACE or problem.id in reported
        if copy.role == "stopped" and is_overdue:
            found.append(problem)
    return found + [
        replace(problem, dismissed=True)
        for problem in known
        if problem.kind == NODE_LOST.name and problem.name not in roles
    ]


async def check_outages(
    store: _Store,
    timezone: str,
    omit_examples: Callable[[str, Mapping[str, int]], Awaitable[Mapping[str, int]]],
    known: Sequence[Problem],
    now: Millis,
) -> list[Problem]:
    """Report each namespace's last outage that cost or delayed runs. It ends without a recovery.

    ``omit_examples`` takes the demonstration's jobs out of a namespace's runs.
    """
    found = {
        problem.id: replace(problem, dismissed=True)
        for problem in known
        if problem.kind == OUTAGE_SKIPPED_RUNS.name
    }
    recent = [
        outage
        for outage in await store.outages(now - outages.NOTICE_LASTS)
        if outage.exceeds_threshold() and outage.end <= now
    ]
    if recent:
        restore = await store.get_restore()
        for outage in recent:
            is_restore = restore is not None and outage.start <= restore.restored_at <= outage.end
            is_short = outage.end - outage.start < outages.SHORT_OUTAGE and not is_restore
            skipped = await store.count_misfires(
                outage.start, outage.end, limit=outages.MAX_READ, omit_made_up=is_short
            )
            delayed = await store.count_late_runs(outage.start, outage.end, limit=outages.MAX_READ)
            for namespace in sorted({*skipped.by_namespace, *delayed.by_namespace}):
                lost, late = [
                    await omit_examples(namespace, runs.by_namespace.get(namespace, {}))
                    for runs in (skipped, delayed)
                ]
                if not lost and (is_short or is_restore or not late):
                    continue
                problem = outages.outage_problem(
                    outage,
                    namespace,
                    timezone,
                    skipped=outages.AffectedRuns(lost, skipped.is_partial),
                    late=outages.AffectedRuns(late, delayed.is_partial),
                    first_due=min((delayed.first_due[namespace, job] for job in late), default=0),
                    is_restore=is_restore,
                )
                found[problem.id] = problem
    return list(found.values())
