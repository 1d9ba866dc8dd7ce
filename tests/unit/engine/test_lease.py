"""What a node can prove of its lease."""

from tests.support.engine.engine_lab import ManualClock
from tocsin.engine.lease import Lease


def leased() -> tuple[Lease, ManualClock]:
    clock = ManualClock()
    return Lease(clock=clock, ttl=5_000), clock


def test_a_lease_is_not_held_before_it_was_granted() -> None:
    lease, _ = leased()
    assert not lease.is_valid
    assert lease.incarnation == ""


def test_a_lease_counts_from_the_request_not_the_response() -> None:
    lease, clock = leased()
    requested_at = clock.monotonic()
    clock.pass_by(4_000)
    lease.mark_acquired("a", requested_at)
    assert lease.is_valid
    clock.pass_by(600)
    assert not lease.is_valid


def test_a_lease_ends_a_tenth_of_its_length_early() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    clock.pass_by(4_499)
    assert lease.is_valid
    clock.pass_by(1)
    assert not lease.is_valid


def test_a_lease_ignores_the_wall_clock() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    clock.wall += 3_600_000
    assert lease.is_valid


def test_a_renewal_extends_a_lease_and_a_late_one_revives_it() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    clock.pass_by(4_000)
    lease.mark_renewed(clock.monotonic())
    clock.pass_by(4_000)
    assert lease.is_valid
    clock.pass_by(60_000)
    assert not lease.is_valid
    lease.mark_renewed(clock.monotonic())
    assert lease.is_valid


def test_a_lease_is_stable_after_one_full_term_without_a_gap() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    for _ in range(4):
        clock.pass_by(1_000)
        lease.mark_renewed(clock.monotonic())
        assert not lease.is_stable
    clock.pass_by(1_000)
    assert lease.is_stable


def test_a_gap_makes_a_lease_unstable() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    clock.pass_by(4_000)
    lease.mark_renewed(clock.monotonic())
    clock.pass_by(4_000)
    assert lease.is_stable
    clock.pass_by(2_000)
    lease.mark_renewed(clock.monotonic())
    assert lease.is_valid
    assert not lease.is_stable


def test_a_lost_lease_is_gone_with_its_incarnation() -> None:
    lease, clock = leased()
    lease.mark_acquired("a", clock.monotonic())
    clock.pass_by(4_000)
    lease.mark_lost()
    assert not lease.is_valid
    assert lease.incarnation == ""
    lease.mark_acquired("b", clock.monotonic())
    clock.pass_by(4_000)
    assert lease.is_valid
    assert not lease.is_stable, "the time of the one before does not count"
