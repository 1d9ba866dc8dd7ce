"""Who gets the next call slot."""

from collections import Counter
from dataclasses import replace
from itertools import chain

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.engine.engine_lab import claim, many, target_job
from tests.support.scale import examples
from tocsin.domain.jobs.model import DeliveryMode, Job
from tocsin.engine.buffer import BufferedClaim
from tocsin.engine.lanes import LaneScheduler

ONE, TWO, THREE = (target_job(name, f"http://{name}.example") for name in ("one", "two", "three"))
SAME_HOST = target_job("lone", "http://one.example")
MOVED = replace(ONE, spec=TWO.spec)
EXACT, EXACT_TWO = (
    target_job(f"exact-{name}", f"http://{name}.example", delivery=DeliveryMode.AT_MOST_ONCE)
    for name in ("one", "two")
)
ALL = (ONE, TWO, THREE, SAME_HOST, EXACT, EXACT_TWO, MOVED)


def held(lanes: LaneScheduler, of: object, count: int = 1) -> list[BufferedClaim]:
    added = [BufferedClaim(one) for one in many(of, count)]  # type: ignore[arg-type]
    for one in added:
        lanes.add(one.lane, [one])
    return added


def take(lanes: LaneScheduler) -> list[str]:
    return [one.claim.job.name for one in lanes.take_startable()]


def test_lanes_take_turns() -> None:
    lanes = LaneScheduler(max_in_flight=6, max_per_lane=6, max_per_job=100)
    held(lanes, ONE, 100)
    held(lanes, TWO, 2)
    held(lanes, THREE, 2)
    assert take(lanes) == ["one", "two", "three", "one", "two", "three"]


def test_a_free_slot_stays_with_the_origin_that_has_an_idle_connection() -> None:
    lanes = LaneScheduler(max_in_flight=6, max_per_lane=6, max_per_job=100)
    for job in (ONE, TWO, THREE):
        held(lanes, job, 50)
    take(lanes)
    for job in (THREE, THREE, ONE, TWO, ONE):
        lanes.release_slot(BufferedClaim(claim(job)))
        assert take(lanes) == [job.name]


def test_a_free_slot_goes_to_the_origin_with_the_fewest_calls() -> None:
    lanes = LaneScheduler(max_in_flight=6, max_per_lane=6, max_per_job=100)
    held(lanes, ONE, 50)
    take(lanes)
    held(lanes, TWO, 50)
    started = []
    for _ in range(4):
        lanes.release_slot(BufferedClaim(claim(ONE)))
        started += take(lanes)
    assert started == ["two", "two", "two", "one"]


def test_a_lone_call_precedes_the_backlogs_of_others() -> None:
    lanes = LaneScheduler(max_in_flight=2, max_per_lane=6, max_per_job=100)
    held(lanes, ONE, 50)
    held(lanes, TWO, 50)
    for one in list(lanes.take_startable()):
        lanes.release_slot(one)
    held(lanes, THREE)
    assert take(lanes) == ["three", "one"]


def test_a_lone_call_waits_neither_for_a_burst_to_start_nor_for_its_slots() -> None:
    def lone(number: int) -> list[BufferedClaim]:
        return held(lanes, target_job("lone", f"http://lone-{number}.example"))

    lanes = LaneScheduler(max_in_flight=64, max_per_lane=64, max_per_job=100)
    for job in (ONE, TWO, THREE):
        burst = [BufferedClaim(one) for one in many(job, 50)]
        lanes.add(burst[0].lane, burst)
    lone(0)
    started = take(lanes)
    assert (started[0], len(started)) == ("lone", 56)
    for number in range(1, 9):
        lone(number)
    assert take(lanes) == ["lone"] * 6
    held(lanes, EXACT, 3)
    assert take(lanes) == ["exact-one"] * 2


def test_an_origin_does_not_wait_for_another_that_shares_its_lane_in_the_store() -> None:
    origins = (f"http://host-{number}.example" for number in range(100_000))
    same = next(
        job for one in origins if (job := target_job("same", one)).spec.lane == ONE.spec.lane
    )
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=2, max_per_job=100)
    held(lanes, ONE, 5)
    held(lanes, same)
    assert take(lanes) == ["one", "same", "one"]
    assert lanes.full_lanes() == {ONE.spec.lane}


def test_a_full_lane_is_skipped_until_one_of_its_calls_ends() -> None:
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=2, max_per_job=100)
    held(lanes, ONE, 5)
    held(lanes, TWO, 1)
    assert Counter(take(lanes)) == {"one": 2, "two": 1}
    assert take(lanes) == []
    lanes.release_slot(BufferedClaim(claim(ONE)))
    assert take(lanes) == ["one"]


def test_no_more_than_max_in_flight_are_under_way() -> None:
    lanes = LaneScheduler(max_in_flight=3, max_per_lane=3, max_per_job=100)
    held(lanes, ONE, 2)
    held(lanes, TWO, 2)
    assert len(take(lanes)) == 3
    assert lanes.in_flight == 3
    assert take(lanes) == []
    lanes.release_slot(BufferedClaim(claim(TWO)))
    assert len(take(lanes)) == 1


def test_the_backlog_of_a_full_lane_takes_no_free_slot_from_the_others() -> None:
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=2, max_per_job=100)
    held(lanes, ONE, 50)
    take(lanes)
    assert lanes.free_slots() == 8
    held(lanes, TWO, 1)
    assert lanes.free_slots() == 7, "but what is about to start in another lane does"


def test_a_lane_is_full_with_what_is_ready_and_saturated_with_a_refill_on_top() -> None:
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=2, max_per_job=100)
    held(lanes, ONE, 1)
    assert lanes.full_lanes() == frozenset()
    held(lanes, ONE, 1)
    assert lanes.full_lanes() == {ONE.spec.lane}
    take(lanes)
    held(lanes, ONE, 1)
    assert lanes.saturated_lanes() == frozenset()
    held(lanes, ONE, 1)
    assert lanes.saturated_lanes() == {ONE.spec.lane}


@pytest.mark.parametrize(("max_in_flight", "limit"), [(100, 100), (4, 20)])
def test_a_lane_may_have_a_longer_backlog_while_most_slots_are_free(max_in_flight, limit) -> None:
    lanes = LaneScheduler(max_in_flight=max_in_flight, max_per_lane=10, max_per_job=100, eager=2)
    held(lanes, ONE, limit - 1)
    take(lanes)
    assert bool(lanes.saturated_lanes(has_room=False)) == (limit > 20)
    assert lanes.saturated_lanes() == frozenset()
    held(lanes, ONE, 1)
    assert lanes.saturated_lanes() == {ONE.spec.lane}


def test_a_removed_claim_is_not_started() -> None:
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=5, max_per_job=100)
    first, second = held(lanes, ONE, 2)
    lanes.remove(first)
    lanes.remove(first)
    assert list(lanes.take_startable()) == [second]
    lanes.remove(BufferedClaim(claim(TWO)))


def test_no_lane_state_remains_after_all_calls_end() -> None:
    lanes = LaneScheduler(max_in_flight=10, max_per_lane=1, max_per_job=100)
    gone = held(lanes, ONE, 3)
    for one in gone[1:]:
        lanes.remove(one)
    take(lanes)
    lanes.release_slot(BufferedClaim(claim(ONE)))
    assert nothing_left(lanes)


# --- few at a time to what answers at once


def test_a_lane_gets_its_eager_calls_plus_one_per_slow_call_up_to_its_limit() -> None:
    lanes = LaneScheduler(max_in_flight=100, max_per_lane=5, max_per_job=100, eager=2)
    held(lanes, ONE, 20)
    held(lanes, TWO, 1)
    first = list(lanes.take_startable())
    assert Counter(one.claim.job.name for one in first) == {"one": 2, "two": 1}
    assert lanes.is_throttled
    assert not lanes.can_start
    ones = [one for one in first if one.claim.job is ONE]
    lanes.mark_slow(ones[0])
    lanes.mark_slow(ones[0])
    assert take(lanes) == ["one"], "once for each"
    lanes.mark_slow(ones[1])
    more = list(lanes.take_startable())
    assert len(more) == 1
    lanes.release_slot(ones[0])
    assert take(lanes) == [], "two that do not last are under way still"
    lanes.release_slot(more[0])
    assert take(lanes) == ["one"]
    for one in lanes._ready:
        assert lanes._calling[one] == 3


def test_at_its_limit_a_lane_does_not_wait_for_calls_to_become_slow() -> None:
    lanes = LaneScheduler(max_in_flight=100, max_per_lane=2, max_per_job=100, eager=8)
    held(lanes, ONE, 20)
    first = list(lanes.take_startable())
    assert len(first) == 2
    assert not lanes.is_throttled
    lanes.mark_slow(first[0])
    assert take(lanes) == []


def test_a_lane_whose_ready_claims_are_gone_is_not_held_back() -> None:
    lanes = LaneScheduler(max_in_flight=100, max_per_lane=5, max_per_job=100, eager=1)
    ready = held(lanes, ONE, 2)
    list(lanes.take_startable())
    assert lanes.is_throttled
    lanes.remove(ready[1])
    assert not lanes.is_throttled


def test_only_exact_claims_bypass_the_eager_limit() -> None:
    lanes = LaneScheduler(max_in_flight=100, max_per_lane=4, max_per_job=100, eager=1)
    held(lanes, ONE, 5)
    assert take(lanes) == ["one"]
    exact = held(lanes, EXACT, 2)
    lanes.remove(exact[0])
    assert list(lanes.take_startable()) == [exact[1]]
    assert lanes.is_throttled
    lanes.remove(held(lanes, EXACT, 1)[0])
    assert take(lanes) == [], "nor when the one before them is taken away"


# --- each job its share


def test_claims_beyond_a_job_limit_wait_without_blocking_a_slot_or_lane() -> None:
    lanes = LaneScheduler(max_in_flight=20, max_per_lane=10, max_per_job=2)
    first, second, third, fourth = held(lanes, ONE, 4)
    (lone,) = held(lanes, SAME_HOST)
    assert list(lanes.take_startable()) == [first, second, lone]
    assert lanes.free_slots() == 16, "what waits for its job takes no slot"
    assert lanes.full_lanes() == frozenset(), "nor does it fill its lane"
    lanes.release_slot(first)
    assert list(lanes.take_startable()) == [third]
    lanes.release_slot(lone)
    assert list(lanes.take_startable()) == []
    lanes.remove(fourth)
    lanes.release_slot(second)
    assert list(lanes.take_startable()) == []


def test_a_slot_of_a_job_goes_to_the_claim_that_has_waited_longest() -> None:
    lanes = LaneScheduler(max_in_flight=20, max_per_lane=10, max_per_job=1)
    first, second, third = held(lanes, ONE, 3)
    assert list(lanes.take_startable()) == [first]
    (fourth,) = held(lanes, ONE)
    for one, then in ((first, second), (second, third), (third, fourth)):
        lanes.release_slot(one)
        assert list(lanes.take_startable()) == [then]


def test_claims_that_were_set_aside_are_admitted_in_order() -> None:
    lanes = LaneScheduler(max_in_flight=20, max_per_lane=10, max_per_job=2)
    first, second, third, fourth = held(lanes, ONE, 4)
    assert list(lanes.take_startable()) == [first, second]
    lanes.release_slot(first)
    lanes.release_slot(second)
    assert list(lanes.take_startable()) == [third, fourth]


def test_a_claim_that_was_set_aside_goes_back_into_its_own_lane() -> None:
    lanes = LaneScheduler(max_in_flight=20, max_per_lane=10, max_per_job=1)
    (before,) = held(lanes, ONE)
    after, gone = held(lanes, MOVED, 2)
    assert list(lanes.take_startable()) == [before]
    lanes.release_slot(before)
    assert list(lanes.take_startable()) == [after]
    lanes.release_slot(after)
    lanes.remove(gone)
    assert list(lanes.take_startable()) == []
    assert nothing_left(lanes)


def test_removing_a_claim_passes_its_slot_to_the_next_of_its_job() -> None:
    lanes = LaneScheduler(max_in_flight=20, max_per_lane=10, max_per_job=1)
    first, second, third = held(lanes, ONE, 3)
    assert list(lanes.take_startable()) == [first]
    lanes.release_slot(first)
    lanes.remove(second)
    assert list(lanes.take_startable()) == [third]


# --- hosts that hang


def hang(lanes: LaneScheduler, number: int, calls: int) -> int:
    """Offer calls to a further host; return how many start."""
    held(lanes, target_job(f"hung-{number}", f"http://hung-{number}.example"), calls)
    return len(take(lanes))


@pytest.mark.parametrize(
    ("late_hosts", "slots"),
    [
        pytest.param(0, 3, id="four hosts have filled the node"),
        pytest.param(12, 2, id="a dozen more have followed"),
        pytest.param(55, 1, id="the last quiet slots go one to a host"),
        pytest.param(57, 0, id="the rest is kept for exact claims"),
    ],
)
def test_a_quiet_origin_finds_slots_on_a_node_that_hung_hosts_have_filled(late_hosts, slots):
    lanes = LaneScheduler(max_in_flight=1_000, max_per_lane=250, max_per_job=250, eager=250)
    assert [hang(lanes, number, 250) for number in range(4)] == [250, 250, 250, 126]
    for number in range(late_hosts):
        hang(lanes, 4 + number, 5)
    held(lanes, ONE, 20)
    assert len(take(lanes)) == slots


def test_the_last_slots_for_exact_claims_go_singly_and_only_to_quiet_origins() -> None:
    lanes = LaneScheduler(max_in_flight=64, max_per_lane=64, max_per_job=100)
    held(lanes, EXACT, 59)
    held(lanes, EXACT_TWO, 1)
    assert (lanes.free_slots(), lanes.full_lanes()) == (4, frozenset())
    take(lanes)
    assert (lanes.free_slots(), lanes.full_lanes()) == (1, {EXACT.spec.lane})


# --- claims that come at their instant


def test_a_burst_that_was_claimed_ahead_leaves_slots_for_exact_claims() -> None:
    lanes = LaneScheduler(max_in_flight=32, max_per_lane=32, max_per_job=100)
    held(lanes, ONE, 100)
    assert take(lanes) == ["one"] * 28
    assert lanes.free_slots() == 2
    held(lanes, EXACT, 5)
    assert lanes.can_start
    assert take(lanes) == ["exact-one"] * 4
    assert not lanes.can_start
    assert lanes.free_slots() == 0


def test_exact_claims_start_before_those_claimed_ahead() -> None:
    lanes = LaneScheduler(max_in_flight=3, max_per_lane=3, max_per_job=100)
    held(lanes, ONE, 2)
    held(lanes, TWO, 2)
    held(lanes, EXACT, 2)
    assert take(lanes) == ["exact-one", "exact-one", "two"]


def test_a_lane_loses_its_priority_when_its_exact_claim_is_removed() -> None:
    lanes = LaneScheduler(max_in_flight=32, max_per_lane=32, max_per_job=100)
    held(lanes, THREE, 20)
    held(lanes, TWO, 10)
    assert len(take(lanes)) == 28
    (at_its_instant,) = held(lanes, EXACT)
    (gone,) = held(lanes, EXACT_TWO)
    lanes.remove(gone)
    assert lanes.can_start
    assert list(lanes.take_startable()) == [at_its_instant]


def test_exact_claims_without_a_slot_are_rejected() -> None:
    lanes = LaneScheduler(max_in_flight=32, max_per_lane=20, max_per_job=2)
    held(lanes, ONE, 19)
    assert len(take(lanes)) == 2
    came = held(lanes, EXACT, 3)
    assert lanes.drop_excess(came) == [came[2]], "a job has its limit at its instant too"
    assert list(lanes.take_startable()) == came[:2]


def test_a_claim_waiting_in_one_lane_does_not_block_its_job_in_another() -> None:
    lanes = LaneScheduler(max_in_flight=3, max_per_lane=2, max_per_job=2)
    (one,) = held(lanes, ONE)
    held(lanes, MOVED)
    assert len(take(lanes)) == 2
    (moved,) = held(lanes, MOVED)
    (other,) = held(lanes, ONE)
    assert take(lanes) == [], "the job has its limit"
    held(lanes, TWO)
    assert take(lanes) == ["two"], "and now the lane of its new target too"
    lanes.release_slot(one)
    assert list(lanes.take_startable()) == [other]
    lanes.release_slot(other)
    assert list(lanes.take_startable()) == []
    lanes.remove(moved)


@pytest.mark.slow
@examples(300)
@given(
    max_in_flight=st.integers(1, 40),
    max_per_lane=st.integers(1, 4),
    max_per_job=st.integers(1, 2),
    eager=st.integers(1, 5),
    jobs=st.sets(st.sampled_from(range(len(ALL))), min_size=1, max_size=3).map(
        lambda chosen: [ALL[number] for number in sorted(chosen)]
    ),
    moves=st.lists(
        st.tuples(st.sampled_from("+++++---xyttll"), st.integers(0, 2)), min_size=20, max_size=80
    ),
)
def test_limits_hold_and_no_slot_stays_free_while_a_claim_can_use_it(
    max_in_flight: int,
    max_per_lane: int,
    max_per_job: int,
    eager: int,
    jobs: list[Job],
    moves: list[tuple[str, int]],
) -> None:
    lanes = LaneScheduler(
        max_in_flight=max_in_flight,
        max_per_lane=max_per_lane,
        max_per_job=max_per_job,
        eager=eager,
    )
    ahead = max_in_flight - max_in_flight // 16
    one_lane = not (ONE in jobs and MOVED in jobs)
    ready: dict[int, list[BufferedClaim]] = {number: [] for number in range(len(jobs))}
    calling: dict[int, list[BufferedClaim]] = {number: [] for number in range(len(jobs))}

    def in_lane(which: int) -> int:
        lane = jobs[which].spec.lane
        return sum(len(of) for number, of in calling.items() if jobs[number].spec.lane == lane)

    def quick_in_lane(which: int) -> int:
        lane = jobs[which].spec.lane
        return sum(
            not one.slow
            for number, of in calling.items()
            if jobs[number].spec.lane == lane
            for one in of
        )

    def of_job(which: int) -> int:
        return sum(len(of) for number, of in calling.items() if jobs[number].id == jobs[which].id)

    def total() -> int:
        return sum(map(len, calling.values()))

    for move, chosen in moves:
        which = chosen % len(jobs)
        match move:
            case "+":
                ready[which] += held(lanes, jobs[which])
            case "-" if calling[which]:
                lanes.release_slot(calling[which].pop())
            case "x" if ready[which]:
                lanes.remove(ready[which].pop())
            case "y" if ready[which]:
                lanes.remove(ready[which].pop(0))
            case "l" if calling[which]:
                lanes.mark_slow(calling[which][0])
            case "t":
                for one in lanes.take_startable():
                    number = jobs.index(one.claim.job)
                    in_order = one is ready[number][0]
                    assert in_order or not one_lane, "in order within a job"
                    ready[number].remove(one)
                    calling[number].append(one)
                for number, job in enumerate(jobs):
                    could = (
                        ready[number]
                        and of_job(number) < max_per_job
                        and in_lane(number) < max_per_lane
                    )
                    exact = job.spec.delivery is DeliveryMode.AT_MOST_ONCE
                    eagerly = quick_in_lane(number) < min(eager, max_per_lane)
                    # Where no call may begin anyway, none waits for the sake of its lane.
                    if could and not exact and not eagerly and total() < ahead:
                        assert lanes.is_throttled, "somebody looks after it"
                        could = False
                    assert not could or total() >= (max_in_flight if exact else ahead)
                assert not lanes.can_start
            case _:
                pass
        assert lanes.in_flight == total() <= max_in_flight
        assert max(map(of_job, calling)) <= max_per_job
        assert max(map(in_lane, calling)) <= max_per_lane
    for one in chain.from_iterable(ready.values()):
        lanes.remove(one)
    for one in chain.from_iterable(calling.values()):
        lanes.release_slot(one)
    assert nothing_left(lanes)


def nothing_left(lanes: LaneScheduler) -> bool:
    return not any(
        (
            lanes._ready,
            lanes._calling,
            lanes._calling_of_job,
            lanes._deferred,
            lanes._slow,
            lanes.is_throttled,
            lanes._ranks,
            lanes.in_flight,
        )
    )


@given(
    limits=st.tuples(st.integers(1, 17), st.integers(1, 4), st.integers(1, 2), st.integers(1, 3)),
    moves=st.lists(st.sampled_from([*ALL, None, None, None]), min_size=10, max_size=40),
)
def test_admit_is_equivalent_to_add_and_take(
    limits: tuple[int, ...], moves: list[Job | None]
) -> None:
    names = ("max_in_flight", "max_per_lane", "max_per_job", "eager")
    short, long = (LaneScheduler(**dict(zip(names, limits, strict=True))) for _ in range(2))
    by_short: list[BufferedClaim] = []
    by_long: list[BufferedClaim] = []
    for job in moves:
        if job is not None:
            same = BufferedClaim(held(long, job)[0].claim)
            by_short += [same] if short.try_acquire_slot(same) else short.take_startable()
        elif by_long:
            long.release_slot(by_long.pop(0))
            short.release_slot(by_short.pop(0))
            by_short += short.take_startable()
        by_long += long.take_startable()
        assert [id(one.claim) for one in by_short] == [id(one.claim) for one in by_long]
