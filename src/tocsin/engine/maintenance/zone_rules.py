"""Sharing the newest time zone rules between nodes.

The store keeps the full rules, so that older nodes can use them and a newer node knows which rules
the timers were planned with.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from itertools import product
from typing import Protocol

import structlog

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.claims.misfire_and_overlap import Timer
from tocsin.domain.claims.zone_changes import TimerReplanner, activate_zone_rules
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import JobStatus
from tocsin.domain.schedule.kinds import ZONED_KIND_NAMES
from tocsin.domain.schedule.zone_rules import ZoneRules, system_rules
from tocsin.domain.schedule.zones import active_rules
from tocsin.store.port import (
    AccessStore,
    JobQuery,
    JobStore,
    JobView,
    MaintenanceStore,
    Node,
    NodeReader,
)
from tocsin.store.port.maintenance import PendingWork

log = structlog.stdlib.get_logger("tocsin.engine")

RULES = "zone_rules"
"""The metadata key of the current and the previous version of the rules, separated by a space."""

SETTLED = "zone_rules_settled"
"""The metadata key of the version that all timers follow, even those planned during the switch."""

PAGE = 500


class _Store(AccessStore, JobStore, MaintenanceStore, NodeReader, Protocol): ...


class ZoneRulesSync:
    """Switches all nodes to the newest time zone rules, and recomputes next fire times."""

    def __init__(self, *, store: _Store, incarnation: Callable[[], str], since: Millis) -> None:
        self._store = store
        self._incarnation = incarnation
        self._since = since
        """Jobs changed since then may have been planned with this node's rules."""
        self._settled = ""

    def has_work(self, pending_work: PendingWork, _now: Millis) -> bool:
        """Return whether this node or the stored timers may use outdated time zone rules."""
        version = (pending_work.metadata or "").partition(" ")[0]
        return not version == self._settled == active_rules().version

    async def step(self, now: Millis) -> int:
        """Sync time zone rules between this node and the store; return how many timers moved."""
        stored = await self._store.get_metadata(RULES)
        version, _, before = (stored or "").partition(" ")
        own = active_rules()
        if version > own.version:
            await self._activate_stored_rules(version)
            return 0
        if version < own.version:
            return await self._publish_own_rules(own, stored, version, now)
        if not own.version or self._settled == version:
            return 0
        return await self._finish_rules_rollout(version, before, now)

    async def load_newer_rules(self) -> None:
        """Switch to the store's time zone rules if they are newer than this node's."""
        version = (await self._store.get_metadata(RULES) or "").partition(" ")[0]
        if version > active_rules().version:
            await self._activate_stored_rules(version)

    async def _activate_stored_rules(self, version: str) -> None:
        rules = await self._load_rules(version)
        if rules is None:
            # The node that announced this version has not stored its rules yet. The next step tries
            # again.
            return
        log.info(
            "zones.adopted",
            version=version,
            own=active_rules().version,
            meaning="another node has newer time zone rules",
        )
        activate_zone_rules(rules)

    async def _publish_own_rules(
        self, own: ZoneRules, stored: str | None, version: str, now: Millis
    ) -> int:
        # Releases that stored no version used Python's default rules.
        before = await self._load_rules(version) or system_rules()
        moves = await self._replan_timers(before, now, late=False)
        value = f"{own.version} {before.version}"
        if not await self._store.replan_timers(moves, key=RULES, value=value, if_value=stored):
            return 0
        await self._save_rules(own)
        log.info("zones.in_force", version=own.version, before=before.version, moved=len(moves))
        return len(moves)

    async def _finish_rules_rollout(self, version: str, before: str, now: Millis) -> int:
        """Replan outdated timers once all nodes use the current time zone rules."""
        await self._save_rules(active_rules())
        settled = await self._store.get_metadata(SETTLED)
        if settled == version:
            self._settled = version
            return 0
        nodes = await self._store.nodes()
        first = min((node.incarnation for node in nodes), default="")
        if first != self._incarnation() or any(
            _node_rules_version(node) != version for node in nodes
        ):
            return 0
        # Activate the same rules again to clear the caches. A computation that ran during the
        # switch may have cached times from the old rules.
        activate_zone_rules(active_rules())
        moves = await self._replan_timers(
            await self._load_rules(before) or system_rules(), now, late=True
        )
        if not await self._store.replan_timers(moves, key=SETTLED, value=version, if_value=settled):
            return 0
        return len(moves)

    async def _replan_timers(
        self, before: ZoneRules, now: Millis, *, late: bool
    ) -> Sequence[tuple[Timer, Millis]]:
        replan = TimerReplanner(before)
        moves = []
        async for view in self._active_zoned_jobs():
            job, fire_at = view.job, view.next_fire_at
            if fire_at is None:
                continue
            try:
                known = late or job.updated_at >= self._since
                timer = replan.replan_timer(job, fire_at, now=now, late=known)
            except ValueError as error:
                # This node does not know the job's time zone. Leave its timer as it is, and go on
                # with the other jobs.
                log.error("job.not_planned", job_id=job.id, job=job.name, error=str(error))  # noqa: TRY400
                continue
            if timer is not None:
                moves.append((timer, fire_at))
        return moves

    async def _active_zoned_jobs(self) -> AsyncIterator[JobView]:
        namespaces = sorted({DEFAULT_NAMESPACE, *await self._store.namespaces()})
        for namespace, kind in product(namespaces, ZONED_KIND_NAMES):
            query = JobQuery(
                namespace=namespace, statuses=(JobStatus.ACTIVE,), kind=kind, limit=PAGE
            )
            while True:
                page = await self._store.list_jobs(query)
                for view in page.items:
                    yield view
                if page.next is None:
                    break
                query = replace(query, cursor=page.next)

    async def _save_rules(self, rules: ZoneRules) -> None:
        """Store the time zone rules, so that nodes with older rules can load them."""
        name = f"{RULES}.{rules.version}"
        if await self._store.get_metadata(name) is None:
            await self._store.set_metadata(name, rules.packed, if_value=None)

    async def _load_rules(self, version: str) -> ZoneRules | None:
        packed = await self._store.get_metadata(f"{RULES}.{version}")
        return None if packed is None else ZoneRules.unpack(version, packed)


def _node_rules_version(node: Node) -> str | None:
    version = node.load.get("zone_rules") if isinstance(node.load, dict) else None
    return version if isinstance(version, str) else None
