"""One edition of the time zone rules for all nodes: the newest that any of them has brought.

The store keeps it, as a whole: so a node with older rules goes by the newer ones too, and whoever
brings newer ones knows by which the stored timers were planned.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace

import structlog

from tocsin.domain.access import DEFAULT_NAMESPACE
from tocsin.domain.instant import Millis
from tocsin.domain.job import JobStatus
from tocsin.domain.planning import Timer
from tocsin.domain.replan import Replan, go_by
from tocsin.domain.schedule.rules import ZoneRules, rules_by_path
from tocsin.domain.schedule.zones import rules_in_force
from tocsin.store.port import JobQuery, JobView, Node, Store
from tocsin.store.port.upkeep import Outlook

log = structlog.stdlib.get_logger("tocsin.engine")

RULES = "zone_rules"
"""The version in force and the one before it, with a space between."""

SETTLED = "zone_rules_settled"
"""The version by which all timers are planned, also those of nodes that learned of it late."""

PAGE = 500


class ZoneKeeper:
    """Keeps this node to the newest rules, and has stored timers follow them."""

    def __init__(self, *, store: Store, incarnation: Callable[[], str], since: Millis) -> None:
        self._store = store
        self._incarnation = incarnation
        self._since = since
        """What was changed from then on may have been planned by this node's own rules."""
        self._settled = ""

    def wanted(self, outlook: Outlook, _now: Millis) -> bool:
        """Whether a step would do anything."""
        version = (outlook.fact or "").partition(" ")[0]
        return not version == self._settled == rules_in_force().version

    async def step(self, now: Millis) -> int:
        """Compare this node's rules with those of the store; returns how many timers have moved."""
        stored = await self._store.get_fact(RULES)
        version, _, before = (stored or "").partition(" ")
        own = rules_in_force()
        if version > own.version:
            await self._adopt(version)
            return 0
        if version < own.version:
            return await self._put_into_force(own, stored, version, now)
        if not own.version or self._settled == version:
            return 0
        return await self._settle(version, before, now)

    async def adopt(self) -> None:
        """Go by the rules of the store, where these are newer."""
        version = (await self._store.get_fact(RULES) or "").partition(" ")[0]
        if version > rules_in_force().version:
            await self._adopt(version)

    async def _adopt(self, version: str) -> None:
        rules = await self._stored(version)
        if rules is None:
            return  # Who has brought it is about to store it.
        log.info(
            "zones.adopted",
            version=version,
            own=rules_in_force().version,
            meaning="another node has newer time zone rules",
        )
        go_by(rules)

    async def _put_into_force(
        self, own: ZoneRules, stored: str | None, version: str, now: Millis
    ) -> int:
        # Programs that kept no version went by the rules as Python finds them.
        before = await self._stored(version) or rules_by_path()
        moves = await self._moves(before, now, late=False)
        value = f"{own.version} {before.version}"
        if not await self._store.plan_anew(moves, fact=RULES, value=value, if_value=stored):
            return 0
        await self._keep(own)
        log.info("zones.in_force", version=own.version, before=before.version, moved=len(moves))
        return len(moves)

    async def _settle(self, version: str, before: str, now: Millis) -> int:
        """Once all nodes go by the rules in force, plan anew what they planned before that."""
        await self._keep(rules_in_force())
        settled = await self._store.get_fact(SETTLED)
        if settled == version:
            self._settled = version
            return 0
        nodes = await self._store.nodes()
        first = min((one.incarnation for one in nodes), default="")
        if first != self._incarnation() or any(_rules_of(one) != version for one in nodes):
            return 0
        # What was being computed when the rules changed may have been kept by the old ones.
        go_by(rules_in_force())
        moves = await self._moves(await self._stored(before) or rules_by_path(), now, late=True)
        if not await self._store.plan_anew(moves, fact=SETTLED, value=version, if_value=settled):
            return 0
        return len(moves)

    async def _moves(
        self, before: ZoneRules, now: Millis, *, late: bool
    ) -> Sequence[tuple[Timer, Millis]]:
        """The timers that were planned by other rules, each with the fire time that it stood at."""
        replan = Replan(before)
        moves = []
        async for view in self._planned():
            job, fire_at = view.job, view.next_fire_at
            if fire_at is None:
                continue
            try:
                known = late or job.updated_at >= self._since
                timer = replan.timer_of(job, fire_at, now=now, late=known)
            except ValueError as error:  # its zone is not known here
                log.error("job.not_planned", job_id=job.id, job=job.name, error=str(error))  # noqa: TRY400
                continue
            if timer is not None:
                moves.append((timer, fire_at))
        return moves

    async def _planned(self) -> AsyncIterator[JobView]:
        """All active jobs that go by a clock."""
        for namespace in sorted({DEFAULT_NAMESPACE, *await self._store.namespaces()}):
            query = JobQuery(
                namespace=namespace, statuses=(JobStatus.ACTIVE,), kind="cron", limit=PAGE
            )
            while True:
                page = await self._store.list_jobs(query)
                for view in page.items:
                    yield view
                if page.next is None:
                    break
                query = replace(query, cursor=page.next)

    async def _keep(self, rules: ZoneRules) -> None:
        """Store an edition for nodes that have older ones."""
        name = f"{RULES}.{rules.version}"
        if await self._store.get_fact(name) is None:
            await self._store.set_fact(name, rules.packed, if_value=None)

    async def _stored(self, version: str) -> ZoneRules | None:
        packed = await self._store.get_fact(f"{RULES}.{version}")
        return None if packed is None else ZoneRules.unpack(version, packed)


def _rules_of(node: Node) -> str | None:
    said = node.load.get("zone_rules") if isinstance(node.load, dict) else None
    return said if isinstance(said, str) else None
