"""Reading the graph of a job's or monitor's chain."""

from collections.abc import Callable, Mapping
from typing import NamedTuple, Protocol

from tocsin.domain.instant import Millis
from tocsin.domain.jobs.health import JobHealth
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Health, Monitor
from tocsin.domain.periods.chain_graph import ChainGraph, build_chain_graph
from tocsin.services.common.scope import ScopedService
from tocsin.store.port import JobStore, MonitorDefinitionStore, PeriodStore


class _Store(JobStore, MonitorDefinitionStore, PeriodStore, Protocol): ...


class Chain(NamedTuple):
    """The graph of a chain, and the health of its members by id."""

    graph: ChainGraph
    health: Mapping[str, JobHealth | Health]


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
        health: dict[str, JobHealth | Health] = {
            job_id: condition.health for job_id, condition in conditions.items()
        }
        for subject in subjects:
            if isinstance(subject, Monitor) and (
                found := await self._store.find_monitor(subject.namespace, subject.id)
            ):
                health[subject.id] = found.state.health_at(now)
        return Chain(graph, health)
