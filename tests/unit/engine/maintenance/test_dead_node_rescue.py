"""Rescuing the executions of dead nodes."""

import pytest

from tests.support.build import NO_LIMITS, NOW, claim_request, new_job, node
from tests.support.engine.engine_lab import INCARNATION, ManualClock, kinds, play, target_job
from tests.support.engine.no_metrics import NoMetrics
from tests.support.store.stores import InMemory
from tocsin.cluster.bus import Bus, ExecutionsChanged
from tocsin.domain.claims.misfire_and_overlap import plan_fires
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.engine.lease import Lease
from tocsin.engine.maintenance import dead_node_rescue as rescue_module
from tocsin.engine.maintenance.dead_node_rescue import OrphanRescuer


class Ward:
    """A rescuer, and a node that died with claims."""

    def __init__(self) -> None:
        self.clock = ManualClock()
        self.store = InMemory()
        self.lease = Lease(clock=self.clock, ttl=5_000)
        self.bus = Bus()
        self.told: list[int] = []
        self.bus.listen(
            lambda news: self.told.append(
                len(news.executions) if isinstance(news, ExecutionsChanged) else 0
            )
        )
        self.rescue = OrphanRescuer(
            store=self.store,
            lease=self.lease,
            clock=self.clock,
            bus=self.bus,
            meter=NoMetrics(),
            pending_work=lambda: None,
            interval=1_000,
        )

    async def dead(self, claims: int = 1) -> None:
        """A node claims something and is not heard of again."""
        await self.store.register(node("inc-dead"))
        await self.store.create_jobs(
            [new_job(target_job(f"job-{number}")) for number in range(claims)], limits=NO_LIMITS
        )
        left = claims
        while left:
            request = claim_request(NOW, incarnation="inc-dead", ahead=0)
            left -= len((await self.store.claim(request, plan_fires)).claims)

    async def alive(self, seconds: int) -> None:
        """This node renews its lease every second for so long."""
        if not self.lease.incarnation:
            await self.store.register(node(INCARNATION, now=self.clock.now()))
            self.lease.mark_acquired(INCARNATION, self.clock.monotonic())
        for _ in range(seconds):
            self.clock.pass_by(1_000)
            await self.store.renew(INCARNATION, now=self.clock.now(), ttl=5_000)
            self.lease.mark_renewed(self.clock.monotonic())

    async def step(self) -> int:
        return await self.rescue.step(self.clock.now())


def test_dead_nodes_are_revoked_and_their_executions_tried_again() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.alive(6)
        assert await ward.step() == 1
        (row,) = ward.store.executions.values()
        assert (row.state, row.owner, kinds(row)) == (State.PENDING, None, [ErrorKind.LOST])
        assert row.attempts[0].node == "node of inc-dead"
        assert list(ward.store.table("nodes")) == [INCARNATION]
        assert ward.told == [1]
        assert await ward.step() == 0

    play(story)


def test_a_node_that_has_just_come_back_itself_revokes_nobody() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        ward.clock.pass_by(60_000)
        await ward.alive(4)
        assert await ward.step() == 0
        assert "inc-dead" in ward.store.table("nodes")
        await ward.alive(1)
        assert await ward.step() == 1

    play(story)


def test_claims_of_a_revoked_node_are_rescued_by_any_node_at_once() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.store.leave("inc-dead")
        await ward.alive(1)
        assert await ward.step() == 1

    play(story)


@pytest.mark.parametrize("uptime", [1, 5], ids=["just started", "may revoke"])
def test_a_lost_attempt_names_a_node_that_another_node_revoked(uptime: int) -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.alive(uptime)
        assert await ward.step() == 0
        await ward.alive(1)
        assert await ward.store.revoke_expired_leases(now=NOW + 5_001, by="inc-other")
        assert await ward.step() == 1
        (row,) = ward.store.executions.values()
        assert row.attempts[0].node == "node of inc-dead"

    play(story)


def test_a_stalled_rescuer_counts_a_possibly_started_call_as_lost() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.store.leave("inc-dead")
        await ward.alive(1)
        # The instant at which it began this step: before those calls were due.
        assert await ward.rescue.step(NOW - 1_000) == 1
        (row,) = ward.store.executions.values()
        assert kinds(row) == [ErrorKind.LOST]

    play(story)


def test_a_node_without_a_lease_rescues_nothing() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.store.leave("inc-dead")
        await ward.alive(10)
        ward.clock.pass_by(4_600)
        assert await ward.step() == 0

    play(story)


def test_executions_are_rescued_in_batches() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead(rescue_module.BATCH + 200)
        await ward.alive(6)
        assert await ward.step() == rescue_module.BATCH + 200
        assert ward.told == [rescue_module.BATCH, 200]

    play(story)


def test_a_node_with_an_unsynced_clock_rescues_nothing() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.dead()
        await ward.alive(6)
        ward.clock.ready = False
        assert await ward.step() == 0
        assert "inc-dead" in ward.store.table("nodes")

    play(story)


def test_rescue_runs_again_when_the_next_lease_ends() -> None:
    async def story() -> None:
        ward = Ward()
        await ward.alive(1)
        assert ward.rescue.next_check_delay == 0.25, "it may revoke soon"
        await ward.alive(5)
        await ward.step()
        assert ward.rescue.next_check_delay == 1.0, "there is nobody else"
        await ward.store.register(node("inc-other", now=ward.clock.now() - 3_500))
        await ward.step()
        assert ward.rescue.next_check_delay == 1.0, "it ends later than that"
        ward.clock.pass_by(700)
        assert ward.rescue.next_check_delay == pytest.approx(0.801)
        ward.clock.pass_by(790)
        assert ward.rescue.next_check_delay == 0.1, "it does not spin"
        ward.clock.pass_by(60)
        ward.lease.mark_renewed(ward.clock.monotonic())
        await ward.step()
        assert "inc-other" not in ward.store.table("nodes")
        assert ward.rescue.next_check_delay == 1.0

    play(story)
