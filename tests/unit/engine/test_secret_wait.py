"""Due claims wait for their secrets without a call slot and without an attempt."""

import asyncio

import pytest

from tests.support.engine.engine_lab import Bench, claim, ids, play, target_job, turns, with_version
from tocsin.domain.executions.model import Reason
from tocsin.domain.jobs.model import JobStatus


async def hold_a_claim():
    """Return a bench with one slot, a claim that waits for its secrets, and the event for them."""
    read, waiting = asyncio.Event(), claim(target_job("waits"))
    bench = Bench(
        max_in_flight=1,
        express=False,
        wait_for_secrets=lambda one: read.wait() if one.job.id == waiting.job.id else None,
    )
    bench.begin()
    await bench.hold(waiting)
    return bench, waiting, read


def test_other_jobs_use_the_slot_while_a_claim_waits_for_its_secret():
    async def story():
        bench, waiting, read = await hold_a_claim()
        await bench.hold(other := claim(target_job("other")))
        assert bench.started == ids([other])
        bench.caller.succeed(other.execution.id)
        read.set()
        await turns(10)
        bench.caller.succeed(waiting.execution.id)
        await turns()
        assert [len(one.attempts) for one in bench.results] == [1, 1]

    play(story)


@pytest.mark.parametrize("event", ["pause", "shutdown", "lost lease"])
def test_a_waiting_claim_counts_as_not_started(event):
    async def story():
        bench, waiting, read = await hold_a_claim()
        if event == "pause":
            paused = with_version(waiting.job, 9, status=JobStatus.PAUSED)
            bench.dispatcher.on_jobs_changed([paused])
        elif event == "shutdown":
            assert bench.dispatcher.drop_unstarted_claims() == ids([waiting])
        else:
            bench.dispatcher.abort_all()
        read.set()
        await turns(10)
        assert bench.caller.calls == []
        ended = [(one.reason, one.attempts) for one in bench.results]
        assert ended == [(Reason.PAUSED, ())] * (event == "pause")

    play(story)
