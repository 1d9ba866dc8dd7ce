"""Periodic checks of components, whose problems become incidents."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Protocol, TypeAlias

import msgspec
import structlog

from tocsin.domain.alerts.signal import SignalKind
from tocsin.domain.components.problem import Problem
from tocsin.domain.components.tracking import (
    CHECK_INTERVAL,
    Observation,
    ProblemTracker,
    home_namespace,
)
from tocsin.domain.errors import StoreError, StoreUnavailable
from tocsin.domain.instant import FOREVER, SECOND, Millis
from tocsin.domain.value import Json
from tocsin.engine.clock import Clock
from tocsin.engine.loop import MaintenanceTask
from tocsin.store.port import AlertStore, ComponentStore, Node, NodeReader
from tocsin.store.port.shared_reads import gather_reads

log = structlog.stdlib.get_logger("tocsin.alerts")

PUBLISHED_AS = "problems"
"""The entry of ``Node.load`` that holds a node's own problems."""

MAX_PUBLISHED = 20
"""The most problems of one kind that a node publishes, since each heartbeat writes them all."""

StoredCheck: TypeAlias = Callable[[Sequence[Problem], Millis], Awaitable[Iterable[Problem]]]
"""Takes the open problems and the time, and returns the problems that stored data shows.

Its result is the same on every node.
"""

NodeCheck: TypeAlias = Callable[[Millis], Iterable[Problem]]
"""Returns the problems that this process has now. Called for each heartbeat: it must be cheap."""


class _Store(AlertStore, ComponentStore, NodeReader, Protocol): ...


class ComponentWatcher:
    """Runs the checks of components, and stores the problems that are new, changed or over.

    A node publishes the problems in its memory with its heartbeat, so they reach the other nodes,
    also from a follower, and disappear with its lease.
    """

    def __init__(
        self,
        *,
        store: _Store,
        clock: Clock,
        stored_checks: Iterable[StoredCheck],
        node_checks: Iterable[NodeCheck],
    ) -> None:
        self._store = store
        self._clock = clock
        self._tracker = ProblemTracker()
        self.stored_checks = list(stored_checks)
        self.node_checks = list(node_checks)
        self._unannounced: dict[str, Millis] = {}
        """Since when this node has tried to store the incident of each problem."""

    def maintenance_task(self) -> MaintenanceTask:
        """Return the periodic task that runs the checks."""
        return MaintenanceTask(name="components", interval=CHECK_INTERVAL / SECOND, step=self.step)

    @property
    def cannot_alert(self) -> bool:
        """Whether a problem's incident has remained unstored for over three check intervals."""
        now = self._clock.now()
        return any(now - since > 3 * CHECK_INTERVAL for since in self._unannounced.values())

    def publish(self) -> Json:
        """Return this node's problems for its heartbeat."""
        published: Json = msgspec.to_builtins(self.own_problems())
        return published

    def own_problems(self) -> list[Problem]:
        """Return the problems in this process's memory. A check that fails is only logged."""
        by_kind: defaultdict[str, list[Problem]] = defaultdict(list)
        for check in self.node_checks:
            try:
                for problem in check(self._clock.now()):
                    by_kind[problem.kind].append(problem)
            except Exception:
                log.exception("component.check_failed")
        return [problem for problems in by_kind.values() for problem in problems[:MAX_PUBLISHED]]

    async def step(self, now: Millis) -> None:
        """Run one round of checks."""
        if not self._clock.ready:
            return
        stored, nodes = await self._store.list_problems(), await self._store.nodes()
        running = [node for node in nodes if node.lease_until >= now]
        seen: list[tuple[Problem, str | None]] = [
            (problem, node.name) for node in running for problem in published_problems(node)
        ]
        known = [tracked.problem for tracked in stored.problems]
        results = await gather_reads(_run_check(check, known, now) for check in self.stored_checks)
        seen += [(problem, None) for result in results for problem in result or ()]
        needs_home = any(problem.namespace is None for problem, _ in seen)
        found = Observation(
            seen=seen,
            complete=None not in results,
            stored=stored.problems,
            incident_ends=stored.incident_ends,
            node_starts={node.name: node.started_at for node in running},
            home=home_namespace(await self._store.refresh_policies() if needs_home else {}),
        )
        changes = self._tracker.compare(found, now)
        self._unannounced = {
            signal.id: self._unannounced.get(signal.id, now)
            for signal in changes.signals
            if signal.sign is SignalKind.DOWN and stored.incident_ends.get(signal.id) != FOREVER
        }
        if changes:
            await self._store.change_problems(changes, now=now)
            for problem in (tracked.problem for tracked in changes.saved):
                log.warning(
                    "component.problem",
                    kind=problem.kind,
                    name=problem.name,
                    cause=problem.cause,
                    remedy=problem.remedy,
                )


async def _run_check(
    check: StoredCheck, known: Sequence[Problem], now: Millis
) -> list[Problem] | None:
    """Return the problems that a check finds, or ``None`` if it fails while the store works."""
    try:
        return list(await check(known, now))
    except StoreUnavailable:
        raise
    except StoreError as error:
        # The message says what is damaged, so a traceback would add nothing.
        log.error("component.check_failed", error=str(error))  # noqa: TRY400
    except Exception:
        log.exception("component.check_failed")
    return None


def published_problems(node: Node) -> list[Problem]:
    """Return the problems in a node's last heartbeat, including those that are not open yet."""
    published = node.load.get(PUBLISHED_AS) if isinstance(node.load, dict) else None
    return msgspec.convert(published or [], list[Problem])
