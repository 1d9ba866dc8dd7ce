"""Reading the graph of a job's or monitor's chain."""

from collections.abc import Callable, Mapping
from typing import NamedTuple, Protocol

from tocsin.domain.alerts.incident import Awaited
from tocsin.domain.attention.items import as_named
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.periods.chain_graph import ChainGraph, build_chain_graph
from tocsin.domain.wording.reasons import HealthReason, explain_job, explain_monitor
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import JobStore, MonitorDefinitionStore, PeriodStore
from tocsin.store.port.attention import AttentionStore


class _Store(AttentionStore, JobStore, MonitorDefinitionStore, PeriodStore, Protocol): ...


class MemberHealth(NamedTuple):
    """The health of a member of a chain, with its reason."""

    health: JobHealth | Health
    reason: HealthReason
    waits_for_parent: bool = False
    awaited: tuple[Awaited, ...] = ()


class Chain(NamedTuple):
    """The graph of a chain, and the health of its members by id."""

    graph: ChainGraph
    health: Mapping[str, MemberHealth]


class ChainService(ScopedService):
    """Reads chains, without the jobs and monitors that the caller may not see."""

    def __init__(self, *, store: _Store, now: Callable[[], Millis]) -> None:
        self._store = store
        self._now = now

    async def read(self, start: Job | Monitor) -> Chain:
        """Return the chain of a job or monitor that the caller can see."""
        grant, now = self._scope.grant, self._now()
        graph = await self._store.read_periods(
            lambda reader: build_chain_graph(
                reader, start, lambda subject: grant.allows_tags(subject.spec.tags)
            ),
            now=now,
        )
        subjects = [member.subject for member in graph.members]
        job_ids = [subject.id for subject in subjects if isinstance(subject, Job)]
        conditions = await self._store.get_job_conditions(job_ids, now=now)
        warnings = await self._store.list_warnings(start.namespace, list(map(as_named, subjects)))
        health = {
            job_id: MemberHealth(
                condition.health,
                explain_job(condition, 0, warnings.get(job_id, ())),
                condition.waits_for_parent,
                condition.awaited,
            )
            for job_id, condition in conditions.items()
        }
        for subject in subjects:
            if isinstance(subject, Monitor) and (
                found := await self._store.find_monitor(subject.namespace, subject.id)
            ):
                own = warnings.get(subject.id, ())
                reason = explain_monitor(subject.spec, found.state, own, now)
                health[subject.id] = MemberHealth(found.state.health_at(now), reason)
        return Chain(graph, health)
