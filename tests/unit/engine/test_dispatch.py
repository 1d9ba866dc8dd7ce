"""Starting each call at its instant."""

import asyncio
from dataclasses import replace
from itertools import pairwise

import pytest

from tests.support.build import NOW, URL, every, failed_attempt, job
from tests.support.engine.engine_lab import (
    Bench,
    claim,
    ids,
    kinds,
    many,
    play,
    target_job,
    turns,
    with_version,
)
from tocsin.domain.executions.model import ErrorKind, Reason, State, TriggerKind
from tocsin.domain.jobs.model import DeliveryMode, JobStatus
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.buffer import ClaimStage
from tocsin.engine.calls import START_BATCH
from tocsin.engine.dispatch import OVERDUE, PREPARE_BATCH
from tocsin.engine.lanes import EAGER_LIMIT, SLOW_CALL


@pytest.fixture(autouse=True, params=[False, True], ids=["tasks", "express"])
def _kind_of_call(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Calls behave alike, whether they need a task or not."""
    monkeypatch.setattr(Bench, "express", request.param)


JOB = target_job("one", schedule=every(60_000))
OTHER = target_job("other", "http://two.example")


def stage(bench: Bench, execution_id: str) -> ClaimStage:
    held = bench.dispatcher._claims.get(execution_id)
    assert held is not None
    return held.stage


# --- at its instant


def test_a_call_leaves_at_its_instant_and_not_before() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB, NOW + 30)
        await bench.hold(one)
        bench.clock.pass_by(29)
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == []
        bench.clock.pass_by(1)
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids([one])
        assert bench.started == ids([one])

    play(story)


def test_the_dispatcher_wakes_for_the_earliest_instant() -> None:
    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        late, early = claim(JOB, NOW + 700), claim(OTHER, NOW + 200)
        await bench.hold(late)
        await bench.hold(early)
        await asyncio.sleep(0.1999)
        assert bench.caller.ids == []
        await asyncio.sleep(0.002)
        assert bench.caller.ids == ids([early])
        await asyncio.sleep(0.5)
        assert bench.caller.ids == ids([early, late])

    play(story)


def test_a_wall_clock_that_was_set_back_delays_waiting_claims() -> None:
    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        await bench.hold(claim(JOB, NOW + 200))
        bench.clock.wall -= 1_000
        await asyncio.sleep(1.1)
        assert bench.caller.ids == []
        await asyncio.sleep(0.11)
        assert len(bench.caller.ids) == 1

    play(story)


def test_a_result_is_handed_on_and_the_claim_held_until_it_is_stored() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        bench.caller.succeed(one.execution.id)
        await turns()
        (result,) = bench.results
        assert (result.state, len(result.attempts)) == (State.SUCCEEDED, 1)
        assert bench.dispatcher.buffered_count == 1
        assert bench.dispatcher.in_flight == 0
        bench.dispatcher.drop_claims([one.execution.id])
        assert bench.empty

    play(story)


def test_a_failed_call_becomes_a_retry() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        bench.caller.fail(one.execution.id)
        await turns()
        (result,) = bench.results
        assert (result.state, result.available_at) == (State.PENDING, NOW + 1_000)

    play(story)


def test_a_bug_in_making_the_call_ends_the_execution_and_frees_the_slot() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        bench.caller.break_down(one.execution.id, ZeroDivisionError())
        await turns()
        (result,) = bench.results
        assert (result.state, kinds(result)) == (State.FAILED, [ErrorKind.PROTOCOL])
        bench.dispatcher.drop_claims([one.execution.id])
        assert bench.empty

    play(story)


def test_a_bug_in_evaluating_a_call_leaks_no_slot(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(*_: object, **__: object) -> None:
        raise ZeroDivisionError

    async def story() -> None:
        bench = Bench(max_in_flight=1)
        bench.begin()
        one, other = claim(JOB), claim(JOB, salt="other")
        await bench.hold(one, other)
        with monkeypatch.context() as patched:
            patched.setattr("tocsin.engine.calls.settle_attempt", broken)
            bench.caller.succeed(one.execution.id)
            await turns()
        bench.caller.succeed(other.execution.id)
        await turns()
        assert [result.state for result in bench.results] == [State.FAILED, State.SUCCEEDED]
        assert kinds(bench.results[0]) == [ErrorKind.PROTOCOL]
        bench.dispatcher.drop_claims([one.execution.id, other.execution.id])
        assert bench.empty

    play(story)


def test_a_duplicate_claim_is_not_called_again() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        await bench.hold(one)
        assert len(bench.caller.ids) == 1

    play(story)


def test_a_claim_that_comes_back_before_its_result_is_known_to_be_stored_is_a_stray() -> None:
    """Held, it cannot be; forgotten, it would be nobody's: so the store is asked again."""

    async def story() -> None:
        bench = Bench()
        bench.begin()
        strays = bench.dispatcher.may_have_strays
        one = claim(JOB)
        await bench.hold(one)
        bench.caller.fail(one.execution.id)
        await turns()
        await bench.hold(claim(JOB, attempts=(failed_attempt(),), available_at=NOW))
        assert not strays.is_set()
        room = bench.dispatcher.capacity.remaining
        bench.dispatcher.drop_claims([one.execution.id])
        assert strays.is_set()
        assert bench.dispatcher.capacity.remaining == room, "it is owned still, and comes back"
        assert len(bench.caller.ids) == 1

    play(story)


# --- the lease


def test_calls_wait_without_a_lease_and_start_when_it_returns() -> None:
    async def story() -> None:
        bench = Bench()
        one = claim(JOB)
        await bench.hold(one)
        assert bench.caller.ids == []
        assert stage(bench, one.execution.id) is ClaimStage.READY
        bench.begin()
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids([one])

    play(story)


def test_a_lease_that_ends_between_the_slot_and_the_call_stops_the_call() -> None:
    async def story() -> None:
        bench = Bench(max_in_flight=1, max_per_lane=1, express=False)
        bench.begin()
        one = claim(JOB)
        bench.dispatcher.add_claims([one])
        assert stage(bench, one.execution.id) is ClaimStage.STARTING
        bench.clock.pass_by(10_000)
        await turns()
        assert bench.caller.ids == []
        assert stage(bench, one.execution.id) is ClaimStage.READY
        bench.lease.mark_renewed(bench.clock.monotonic())
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids([one])

    play(story)


def test_an_unsendable_call_waits_for_lease_renewal_without_spinning() -> None:
    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        bench.caller.may_send = False
        some = many(JOB, 3)
        await bench.hold(*some)
        loop = asyncio.get_running_loop()
        before = loop.steps  # type: ignore[attr-defined]
        await asyncio.sleep(1)
        assert loop.steps - before < 5  # type: ignore[attr-defined]
        assert bench.dispatcher.in_flight == 0
        assert {stage(bench, one.execution.id) for one in some} == {ClaimStage.READY}
        bench.caller.may_send = True
        bench.caller.calls.clear()
        bench.dispatcher.dispatch()
        await turns()
        assert sorted(bench.caller.ids) == sorted(ids(some))

    play(story)


def test_a_burst_starts_in_slices_and_the_loop_goes_on_between() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=100_000, max_in_flight=100_000, max_per_lane=100_000)
        bench.begin()
        hosts = [target_job(f"job-{n}", f"http://host-{n}.example") for n in range(250)]
        burst = [one for host in hosts for one in many(host, 20)]
        seen = []

        def look() -> None:
            seen.append(len(bench.dispatcher._calls.in_progress))
            if seen[-1] < len(burst):
                asyncio.get_running_loop().call_soon(look)

        asyncio.get_running_loop().call_soon(look)
        bench.dispatcher.add_claims(burst)
        await turns(100)
        assert seen[-1] == len(burst)
        steps = [later - earlier for earlier, later in pairwise(seen)]
        assert max(steps) <= START_BATCH
        assert sorted(bench.caller.ids) == sorted(ids(burst))

    play(story)


def test_slow_starts_come_in_smaller_batches_once_many_calls_run() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=250)
        bench.begin()
        hosts = [target_job(f"job-{n}", f"http://host-{n}.example") for n in range(200)]
        begin = bench.caller.begin

        def begin_slowly(*args):
            bench.clock.pass_by(1)
            return begin(*args)

        bench.caller.begin = begin_slowly
        bench.dispatcher.add_claims([claim(host) for host in hosts])
        running = [bench.dispatcher.in_flight]
        while running[-1] < len(hosts):
            await asyncio.sleep(0)
            running.append(bench.dispatcher.in_flight)
        assert 16 < running[0] <= 21  # They have taken 20 ms.
        busy = [count for count in running if count >= START_BATCH]
        assert max(later - earlier for earlier, later in pairwise(busy)) == 16

    play(story)


def test_a_fast_target_gets_few_calls_at_a_time() -> None:
    """Each would open a connection that the next ones can do without."""

    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=250, follows=True)
        bench.begin()
        await bench.hold(*many(JOB, 500))
        most = 0
        while bench.dispatcher.buffered_count:
            most = max(most, bench.dispatcher.in_flight)
            under_way = list(bench.caller._ends)
            assert under_way, "and yet somebody is always called"
            await asyncio.sleep(SLOW_CALL * 0.9 / len(under_way))
            for one in under_way:
                bench.caller.succeed(one)
            await turns()
            bench.dispatcher.drop_claims([one.id for one in bench.results])
            bench.results.clear()
        assert most == EAGER_LIMIT
        assert bench.empty
        assert len(bench.caller.calls) == 500

    play(story)


def test_a_slow_target_gets_calls_up_to_its_limit() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=250, follows=True)
        bench.begin()
        await bench.hold(*many(JOB, 500))
        assert bench.dispatcher.in_flight == EAGER_LIMIT
        for seen in (2 * EAGER_LIMIT, 3 * EAGER_LIMIT, 250, 250):
            await asyncio.sleep(SLOW_CALL * 1.01)
            await turns(10)
            assert bench.dispatcher.in_flight == seen
        for one in list(bench.caller._ends)[:50]:
            bench.caller.succeed(one)
            await asyncio.sleep(SLOW_CALL / EAGER_LIMIT)
        await asyncio.sleep(SLOW_CALL * 1.01)
        await turns(10)
        assert bench.dispatcher.in_flight == 250, "what lasts does not hold up what comes after it"

    play(story)


def test_exact_calls_do_not_wait_behind_potentially_slow_calls() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=250, follows=True)
        bench.begin()
        await bench.hold(*many(JOB, 500))
        at_most_once = target_job("exact", delivery=DeliveryMode.AT_MOST_ONCE)
        exact = many(at_most_once, 3)
        await bench.hold(*exact)
        assert set(ids(exact)) <= set(bench.caller.ids)

    play(story)


def test_a_busy_event_loop_does_not_make_a_call_count_as_slow() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=250, follows=True)
        bench.begin()
        await bench.hold(*many(JOB, EAGER_LIMIT + 1))

        def read() -> None:
            for one in list(bench.caller._ends):
                bench.caller.succeed(one)

        # As the loop does it: timers that are late, then what has come.
        loop = asyncio.get_running_loop()
        loop.call_later(SLOW_CALL, loop.call_soon, read)
        await asyncio.sleep(SLOW_CALL)
        await turns()
        assert bench.dispatcher._lanes._slow == {}

    play(story)


@pytest.mark.slow
def test_a_lone_claim_does_not_wait_for_a_burst_of_another_lane() -> None:
    """Of 20,000 that are due at one instant, all before it, it gives way to a few."""

    async def story() -> None:
        bench = Bench(max_claimed=100_000, max_in_flight=1_000, max_per_lane=250)
        bench.begin()
        lone = claim(OTHER, NOW + 10)
        await bench.hold(*many(JOB, 20_000, NOW + 10), lone)
        bench.clock.pass_by(10)
        bench.dispatcher.dispatch()
        await turns(1)
        assert bench.caller.ids.index(lone.execution.id) <= 2

    play(story)


def test_a_due_call_starts_between_responses_that_keep_the_timer_waiting() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        first, second, lone = *many(JOB, 2, NOW), claim(OTHER, NOW + 10)
        await bench.hold(first, second, lone)
        bench.clock.pass_by(9)
        bench.caller.succeed(first.execution.id)
        assert lone.execution.id not in bench.caller.ids
        bench.clock.pass_by(2 + OVERDUE)
        bench.caller.succeed(second.execution.id)
        if not Bench.express:
            await turns()
        assert bench.caller.ids[2:] == ids([lone])

    play(story)


def test_a_call_that_connected_past_the_end_of_the_lease_waits_for_the_next_renewal() -> None:
    async def story() -> None:
        bench = Bench(express=False)
        bench.begin()
        one = claim(JOB, NOW)
        await bench.hold(one)
        await turns()
        assert bench.caller.ids == ids([one])
        bench.clock.pass_by(5_000)
        bench.caller.not_started(one.execution.id)
        await turns()
        assert stage(bench, one.execution.id) is ClaimStage.READY
        assert bench.dispatcher.in_flight == 0
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids([one])
        bench.lease.mark_renewed(bench.clock.monotonic())
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids([one, one])
        assert list(bench.results) == []

    play(story)


def test_a_loop_that_starved_past_the_end_of_the_lease_starts_no_call() -> None:
    """Its timers are late, and the first thing that runs is the one that would call."""

    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        some = [claim(JOB, NOW + after, salt=str(after)) for after in (300, 1_000, 4_000, 8_000)]
        await bench.hold(*some)
        await asyncio.sleep(0.4)
        assert bench.caller.ids == ids(some[:1])
        bench.clock.pass_by(4_200)
        await asyncio.sleep(0.7)
        assert bench.caller.ids == ids(some[:1])
        assert [stage(bench, one) for one in ids(some[1:3])] == [ClaimStage.READY] * 2
        assert bench.dispatcher.in_flight == 1, "what is under way goes on"
        bench.lease.mark_renewed(bench.clock.monotonic())
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == ids(some[:3])

    play(story)


def test_a_clock_that_is_corrected_sets_the_timer_again() -> None:
    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        one, two = claim(JOB, NOW + 3_000, salt="1"), claim(JOB, NOW + 9_000, salt="2")
        await bench.hold(one, two)
        bench.clock.wall += 2_000
        bench.dispatcher.on_clock_change()
        await asyncio.sleep(1.001)
        assert bench.caller.ids == ids([one])
        bench.clock.wall += 6_500
        bench.dispatcher.on_clock_change()
        await turns()
        assert bench.caller.ids == ids([one, two])

    play(story)


def test_abandoning_drops_everything_without_a_result() -> None:
    async def story() -> None:
        bench = Bench(max_in_flight=2, max_per_lane=2)
        bench.begin()
        calling = many(JOB, 1)
        await bench.hold(*calling)
        bench.dispatcher.add_claims([*many(OTHER, 3), claim(JOB, NOW + 500)])
        stages = {held.stage for held in bench.dispatcher._claims.all()}
        starting = set() if Bench.express else {ClaimStage.STARTING}
        assert stages == {ClaimStage.CALLING, ClaimStage.READY, ClaimStage.WAITING} | starting
        bench.dispatcher.abort_all()
        await turns()
        assert bench.caller.aborted[:1] == ids(calling)
        assert bench.caller.aborted == bench.caller.ids
        assert len(bench.caller.ids) == (2 if Bench.express else 1)
        assert bench.results == []
        assert bench.empty
        assert bench.dispatcher.capacity.free_slots == 2

    play(story)


def test_abandoning_frees_the_slot_of_a_call_that_was_stopped_before_it_began() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        stopped, revised = claim(JOB), claim(OTHER)
        bench.dispatcher.add_claims([stopped, revised])
        bench.dispatcher.abort(ids([stopped]))
        bench.dispatcher.on_jobs_changed([with_version(OTHER, 2, status=JobStatus.PAUSED)])
        bench.dispatcher.abort_all()
        await turns()
        assert bench.empty
        assert bench.dispatcher.capacity.free_slots == 10

    play(story)


# --- changes from outside


def test_a_waiting_claim_uses_the_updated_definition() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB, NOW + 60_000)
        await bench.hold(one)
        newer = with_version(JOB, 2)
        bench.dispatcher.on_jobs_changed([newer])
        bench.clock.pass_by(60_000)
        bench.lease.mark_renewed(bench.clock.monotonic())
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.calls[0].job is newer

    play(story)


def test_an_older_job_event_does_not_undo_a_newer_one() -> None:
    async def story() -> None:
        bench = Bench()
        await bench.hold(claim(JOB))
        newer = with_version(JOB, 3)
        bench.dispatcher.on_jobs_changed([newer])
        bench.dispatcher.on_jobs_changed([with_version(JOB, 2, status=JobStatus.PAUSED)])
        (held,) = bench.dispatcher._claims.all()
        assert held.claim.job is newer
        assert bench.results == []

    play(story)


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"status": JobStatus.PAUSED}, Reason.PAUSED),
        ({"status": JobStatus.DELETED}, Reason.DELETED),
        ({"status": JobStatus.CANCELLED}, Reason.REQUESTED),
        ({"spec": replace(JOB.spec, schedule=every(7_000, anchor=NOW + 1))}, Reason.CHANGED),
    ],
)
@pytest.mark.parametrize("at", [ClaimStage.WAITING, ClaimStage.READY, ClaimStage.STARTING])
def test_an_obsolete_claim_is_cancelled_wherever_it_waits(
    change: dict[str, object], reason: Reason, at: ClaimStage
) -> None:
    async def story() -> None:
        bench = Bench(max_in_flight=1, max_per_lane=1, express=False)
        if at is ClaimStage.STARTING:
            bench.begin()
        one = claim(JOB, NOW + 60_000 if at is ClaimStage.WAITING else NOW)
        bench.dispatcher.add_claims([one])
        assert stage(bench, one.execution.id) is at
        bench.dispatcher.on_jobs_changed([with_version(JOB, 2, **change)])
        (result,) = bench.results
        assert (result.state, result.reason) == (State.CANCELLED, reason)
        bench.clock.pass_by(60_000)
        bench.lease.mark_acquired("inc-a", bench.clock.monotonic())
        bench.dispatcher.dispatch()
        await turns()
        assert bench.caller.ids == []
        bench.dispatcher.drop_claims([one.execution.id])
        assert bench.empty

    play(story)


def test_a_job_change_leaves_running_calls_alone() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        bench.dispatcher.on_jobs_changed([with_version(JOB, 2, status=JobStatus.PAUSED)])
        await turns()
        assert bench.caller.aborted == []
        assert bench.results == []

    play(story)


def test_retries_and_manual_runs_survive_a_schedule_change() -> None:
    async def story() -> None:
        bench = Bench()
        retry = claim(JOB, attempts=(failed_attempt(),))
        by_hand = claim(JOB, NOW + 5, salt="x", trigger=TriggerKind.MANUAL)
        await bench.hold(retry, by_hand)
        other = replace(JOB.spec, schedule=every(7_000, anchor=NOW + 1))
        bench.dispatcher.on_jobs_changed([with_version(JOB, 2, spec=other)])
        assert bench.results == []

    play(story)


def test_a_claim_of_a_paused_job_is_given_up_when_it_is_held() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        await bench.hold(claim(with_version(JOB, 2, status=JobStatus.PAUSED)))
        assert bench.caller.ids == []
        assert [result.reason for result in bench.results] == [Reason.PAUSED]

    play(story)


@pytest.mark.parametrize("at", [stage for stage in ClaimStage if stage is not ClaimStage.GONE])
def test_an_execution_ended_elsewhere_is_dropped_or_aborted(at: ClaimStage) -> None:
    async def story() -> None:
        bench = Bench(
            max_in_flight=1, max_per_lane=1, express=False if at is ClaimStage.STARTING else None
        )
        if at not in {ClaimStage.WAITING, ClaimStage.READY}:
            bench.begin()
        one = claim(JOB, NOW + 50 if at is ClaimStage.WAITING else NOW)
        bench.dispatcher.add_claims([one])
        if at in {ClaimStage.CALLING, ClaimStage.RECORDING}:
            await turns()
        if at is ClaimStage.RECORDING:
            bench.caller.succeed(one.execution.id)
            await turns()
        assert stage(bench, one.execution.id) is at
        bench.dispatcher.abort([one.execution.id])
        await turns()
        match at:
            case ClaimStage.CALLING:
                assert bench.caller.aborted == ids([one])
                (result,) = bench.results
                assert (result.state, kinds(result)) == (State.CANCELLED, [ErrorKind.CANCELLED])
            case ClaimStage.RECORDING:
                assert [result.state for result in bench.results] == [State.SUCCEEDED]
            case _:
                assert bench.caller.ids == []
                assert bench.results == []
        bench.dispatcher.drop_claims([one.execution.id])
        assert bench.empty
        assert bench.dispatcher.capacity.free_slots == 1

    play(story)


def test_a_check_aborts_the_call_it_looked_at_and_not_the_next_one_of_its_execution() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        one = claim(JOB)
        await bench.hold(one)
        looked_at = bench.dispatcher.calls_started_before(bench.clock.monotonic())
        assert len(looked_at) == 1
        bench.caller.fail(one.execution.id)
        await turns()
        bench.dispatcher.drop_claims([one.execution.id])
        await bench.hold(claim(JOB, attempts=(failed_attempt(),), available_at=NOW))
        bench.dispatcher.abort_calls(looked_at)
        await turns()
        assert bench.caller.aborted == []

    play(story)


def test_call_duration_counts_from_the_start_not_the_claim() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        await bench.hold(claim(JOB))
        began = bench.clock.monotonic()
        bench.clock.pass_by(1_000)
        await bench.hold(claim(OTHER))
        assert len(bench.dispatcher.calls_started_before(began)) == 1
        assert len(bench.dispatcher.calls_started_before(began + 1)) == 2

    play(story)


# --- claims on their way


def test_an_event_that_overtakes_the_claims_is_applied_to_them() -> None:
    async def story() -> None:
        bench = Bench()
        bench.begin()
        paused, ended, fine = claim(JOB), claim(OTHER), claim(OTHER, NOW + 1)
        with bench.dispatcher.capacity.track_fetch():
            bench.dispatcher.on_jobs_changed([with_version(JOB, 2, status=JobStatus.PAUSED)])
            bench.dispatcher.abort([ended.execution.id])
            bench.dispatcher.add_claims([paused, ended, fine])
        await turns()
        assert bench.caller.ids == []
        assert [result.id for result in bench.results] == ids([paused])
        assert not bench.dispatcher.is_buffered(ended.execution.id)
        assert bench.dispatcher.is_buffered(fine.execution.id)
        with bench.dispatcher.capacity.track_fetch():
            bench.dispatcher.add_claims([ended])
        await turns()
        assert bench.caller.ids == ids([ended]), "old news is not kept"

    play(story)


def test_reading_owned_claims_finds_stray_and_lost_ones() -> None:
    async def story() -> None:
        bench = Bench()
        kept, lost, changed = (claim(JOB, NOW + 60_000 * n) for n in (1, 2, 3))
        stray, came_and_went, came = (claim(OTHER, NOW + number) for number in (1, 2, 3))
        await bench.hold(kept, lost, changed)
        newer = with_version(JOB, 2)
        with bench.dispatcher.capacity.track_fetch(all_owned=True) as taking:
            await bench.hold(came_and_went, came)
            bench.dispatcher.drop_claims([came_and_went.execution.id])
            versions = {
                one.execution.id: one.job.version
                for one in (kept, stray, came_and_went, replace(changed, job=newer))
            }
            assert sorted(bench.dispatcher.find_claims_to_reload(taking, versions)) == sorted(
                ids([stray, changed])
            )
            strays = bench.dispatcher.reconcile(
                taking, versions, [stray, replace(changed, job=newer)]
            )
        assert strays == [stray]
        assert not bench.dispatcher.is_buffered(lost.execution.id)
        assert bench.dispatcher.is_buffered(came.execution.id), "claimed after that was read"
        held = bench.dispatcher._claims.get(changed.execution.id)
        assert held is not None
        assert held.claim.job is newer

    play(story)


def test_a_claim_that_found_no_slot_is_rejected() -> None:
    async def story() -> None:
        bench = Bench(max_in_flight=10, max_per_lane=1)
        bench.begin()
        first, second = many(JOB, 2)
        bench.dispatcher.add_claims([first, second])
        assert bench.dispatcher.drop_excess([first, second]) == ids([second])
        await turns()
        assert bench.caller.ids == ids([first])
        assert bench.dispatcher.buffered_count == 1

    play(story)


def test_requests_are_prepared_while_they_wait_some_at_a_time() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=1_000, max_in_flight=1_000, max_per_lane=1_000)
        bench.begin()
        claims = many(JOB, PREPARE_BATCH + 1, NOW + 50)
        bench.dispatcher.add_claims(claims)
        await turns(1)
        held = bench.dispatcher._claims.all()
        assert sum(one.prepared is not None for one in held) == PREPARE_BATCH
        await turns()
        bench.clock.pass_by(50)
        bench.dispatcher.on_clock_change()
        await turns()
        assert bench.caller.prepared == [(one, NOW + 50) for one in claims]
        assert all(one.prepared is None for one in held)

    play(story)


# --- room


def test_one_lane_cannot_fill_the_memory() -> None:
    async def story() -> None:
        bench = Bench(max_claimed=40, max_in_flight=8, max_per_lane=2)
        await bench.hold(*many(JOB, 19, NOW + 50))
        assert bench.dispatcher.capacity.saturated_lanes() == frozenset()
        await bench.hold(claim(JOB, NOW + 51))
        assert bench.dispatcher.capacity.saturated_lanes() == {JOB.spec.lane}
        assert bench.dispatcher.capacity.remaining == 20
        assert bench.dispatcher.capacity.ahead_limit == 5

    play(story)


@pytest.mark.parametrize("by_room", [False, True])
def test_free_capacity_is_signalled_only_for_the_kind_that_was_full(by_room: bool) -> None:
    async def story() -> None:
        bench = Bench(follows=True, max_in_flight=2, max_per_lane=1)
        bench.begin()
        told: list[float] = []
        dispatcher = bench.dispatcher

        def tell() -> None:
            told.append(bench.clock.monotonic())

        hangs, quick = claim(JOB), claim(OTHER)
        await bench.hold(hangs, quick)
        dispatcher.capacity.notify_when_free(
            tell,
            available=lambda: dispatcher.capacity.free_slots,
            busy_lanes=dispatcher.capacity.full_lanes,
            by_capacity=by_room,
        )
        await asyncio.sleep(0.1)
        assert told == []
        bench.caller.succeed(quick.execution.id)
        await asyncio.sleep(0.1)
        # The lane of the other one was full as well: it is of use that it is not any more.
        assert len(told) == 1
        dispatcher.capacity.notify_when_free(
            tell,
            available=lambda: dispatcher.capacity.free_slots,
            busy_lanes=dispatcher.capacity.full_lanes,
            by_capacity=False,
        )
        await bench.hold(claim(OTHER, NOW + 1))
        bench.caller.succeed(bench.caller.ids[-1])
        await asyncio.sleep(0.1)
        assert len(told) == 1, "only the lane that hangs was full, and it still is"

    play(story)


def test_waiting_for_capacity_does_no_work_while_there_is_none() -> None:
    async def story() -> None:
        bench = Bench(follows=True, max_in_flight=1, max_per_lane=1)
        bench.begin()
        await bench.hold(claim(JOB))
        dispatcher = bench.dispatcher
        dispatcher.capacity.notify_when_free(
            print,
            available=lambda: dispatcher.capacity.free_slots,
            busy_lanes=dispatcher.capacity.full_lanes,
            by_capacity=True,
        )
        loop = asyncio.get_running_loop()
        await asyncio.sleep(0.1)
        before = loop.steps  # type: ignore[attr-defined]
        await asyncio.sleep(60)
        assert loop.steps - before < 5  # type: ignore[attr-defined]

    play(story)


# --- the end


def test_unstarted_claims_are_released_wherever_they_wait() -> None:
    async def story() -> None:
        bench = Bench(max_in_flight=2, max_per_lane=2, express=False)
        bench.begin()
        calling = claim(JOB)
        await bench.hold(calling)
        others = [*many(OTHER, 3), claim(JOB, NOW + 500)]
        bench.dispatcher.add_claims(others)
        assert bench.dispatcher.drop_unstarted_claims() == ids(others)
        await turns()
        assert bench.caller.ids == ids([calling])
        bench.caller.succeed(calling.execution.id)
        await bench.dispatcher.finish_calls(1_000)
        bench.dispatcher.drop_claims(ids([calling]))
        assert bench.empty

    play(story)


def test_calls_that_outlast_the_grace_end_as_timeouts() -> None:
    async def story() -> None:
        bench = Bench(follows=True)
        bench.begin()
        quick, slow = claim(JOB), claim(OTHER)
        careful = target_job("careful", delivery=DeliveryMode.AT_MOST_ONCE)
        once = claim(careful)
        await bench.hold(quick, slow, once)
        loop = asyncio.get_running_loop()
        loop.call_later(0.2, bench.caller.succeed, quick.execution.id)
        began = loop.time()
        await bench.dispatcher.finish_calls(500)
        assert loop.time() - began == pytest.approx(0.5)
        results = {result.id: result for result in bench.results}
        assert results[quick.execution.id].state is State.SUCCEEDED
        assert results[slow.execution.id].state is State.PENDING
        assert kinds(results[slow.execution.id]) == [ErrorKind.TIMEOUT]
        ended = results[once.execution.id]
        assert (ended.state, kinds(ended)) == (State.FAILED, [ErrorKind.TIMEOUT])
        assert sorted(bench.caller.aborted) == sorted(ids([slow, once]))
        bench.dispatcher.drop_claims(results)
        assert bench.empty

    play(story)


def test_an_unsent_call_that_outlasts_a_shutdown_is_lost_even_if_the_clock_was_set_back():
    async def story():
        bench = Bench()
        bench.caller.sends = bench.caller._express = False
        bench.begin()
        await bench.hold(claim(JOB))
        bench.clock.wall -= 60_000
        await bench.dispatcher.finish_calls(500)
        assert [kinds(result) for result in bench.results] == [[ErrorKind.LOST]]

    play(story)


def test_a_claim_that_this_node_cannot_execute_is_left_to_the_reconciler():
    async def story():
        bench = Bench()
        bench.begin()
        await bench.hold(claim(job(target=HttpTarget(url=URL, credential="crm"))))
        assert (bench.caller.calls, bench.dispatcher.may_have_strays.is_set()) == ([], True)

    play(story)
