"""The periodic checks for nodes that are gone, and for outages of the whole installation."""

from collections import Counter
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
from tocsin.domain.jobs.model import Job, MisfirePolicy
from tocsin.domain.monitors.state import OUTAGE_MARGIN, Outage
from tocsin.domain.period_report.model import ReportQuery
from tocsin.domain.period_report.summary import EventKind
from tocsin.services.stats.period_report import ReportStore, read_report
from tocsin.store.port import AccessStore, ComponentStore, MonitorStore, NodeReader
from tocsin.store.port.replication import Membership

FORGET_AFTER: Millis = 30 * DAY
"""How long a lost node is reported if nobody closes its incident."""

STOPPED_MEMBER_GRACE: Millis = 15 * MINUTE
"""How long a member of a replicated cluster may stay away after a clean stop, as for a reboot."""

type _OmitExamples = Callable[[str, Mapping[str, int]], Awaitable[Mapping[str, int]]]


class _Store(AccessStore, ComponentStore, MonitorStore, NodeReader, ReportStore, Protocol): ...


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
    omit_examples: _OmitExamples,
    known: Sequence[Problem],
    now: Millis,
) -> list[Problem]:
    """Report each namespace's last outage that cost or delayed runs. It ends without a recovery.

    ``omit_examples`` takes the demonstration's jobs out of a namespace's runs.
    """
    recent = [
        outage
        for outage in await store.outages(now - outages.NOTICE_LASTS)
        if outage.exceeds_threshold() and outage.end <= now
    ]
    found = {
        problem.id: replace(problem, dismissed=not recent)
        for problem in known
        if problem.kind == OUTAGE_SKIPPED_RUNS.name
    }
    for outage in (own for own in recent if now - own.end <= outages.COUNTED_FOR):
        for namespace in await store.namespaces():
            problem = await _describe_outage(
                store, outage, namespace, timezone, omit_examples, now=now
            )
            found |= {problem.id: problem} if problem else {}
    return list(found.values())


async def _describe_outage(
    store: _Store,
    outage: Outage,
    namespace: str,
    timezone: str,
    omit_examples: _OmitExamples,
    *,
    now: Millis,
) -> Problem | None:
    """Describe what the report says about an outage, if that is news to a namespace."""
    since, until = outage.start - OUTAGE_MARGIN, outage.end + 1
    query = ReportQuery(namespace=namespace, since=since, until=until, only_unusual=True)
    report = await read_report(store, query, now)
    events = (event for event in report.events if event.kind is not EventKind.PAUSE)
    if (event := next((event for event in events if event.since == outage.start), None)) is None:
        return None
    skipped, delayed = Counter[str](), Counter[str]()
    for tally in event.tallies:
        delayed[tally.subject.name] += (late := tally.counts.late + tally.counts.in_progress)
        skipped[tally.subject.name] += tally.counts.due - late
    lost, late_runs = [await omit_examples(namespace, +runs) for runs in (skipped, delayed)]
    is_restore = event.kind is EventKind.RESTORE
    if outage.end - outage.start < outages.SHORT_OUTAGE and not is_restore:
        losses = {
            job.id
            for job in (tally.subject for tally in event.tallies)
            if isinstance(job, Job) and job.name in lost
            if job.spec.misfire.policy is not MisfirePolicy.LATEST  # That makes up for them.
        }
        # Jobs with listed work or an incident have told of themselves.
        losses -= {row.subject.id for row in report.rows if row.subject and row.listed}
        is_news = bool(losses - await store.find_alerted_jobs(losses, outage.start))
    else:
        is_news = bool(lost or (late_runs and not is_restore))
    if not is_news:
        return None
    return outages.outage_problem(
        outage,
        namespace,
        timezone,
        skipped=outages.AffectedRuns(lost, report.is_partial),
        late=outages.AffectedRuns(late_runs, report.is_partial),
        first_due=min((own.first_started for own in event.tallies), default=0),
        is_restore=is_restore,
    )
