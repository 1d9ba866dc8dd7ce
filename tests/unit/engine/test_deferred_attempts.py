"""Starting deferred attempts, and enforcing their timeouts."""

import asyncio

import pytest

from tests.support.build import MINUTE, NOW, SECOND, URL, at, attempt, failed_attempt, job
from tests.support.engine.engine_lab import Bench, kinds
from tests.support.engine.no_metrics import NoMetrics
from tests.support.store import drive
from tocsin.cluster.bus import ExecutionsChanged
from tocsin.domain.deferred.settings import Deferral
from tocsin.domain.errors import StoreUnavailable
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.domain.targets.http import HttpTarget
from tocsin.engine.caller_port import CallResult, NotStarted
from tocsin.engine.deferred_start import DeferredAttemptStarter
from tocsin.engine.maintenance.deferred_timeouts import BATCH, DeferredTimeouts
from tocsin.engine.options import EngineOptions

ACCEPTED = CallResult(attempt(http_status=202), True)
DEFERRED = frozenset({"deferred"})


class Target:
    def __init__(self, result=ACCEPTED):
        self.result, self.calls = result, []

    async def call(self, claim):
        self.calls.append(claim)
        if isinstance(self.result, Exception):
            raise self.result
        return self.result


async def claim_jobs(store, count=1, **fields):
    target = HttpTarget(url=URL, deferred=Deferral(deadline=MINUTE))
    await drive.join(store)
    await drive.add(store, *(job(None, at(NOW), target=target, **fields) for _ in range(count)))
    return await drive.claim_all(store, capabilities=DEFERRED)


async def start(store, target, *claims):
    bench = Bench()
    bench.begin()
    starter = DeferredAttemptStarter(
        store=store,
        caller=target,
        lease=bench.lease,
        clock=bench.clock,
        bus=bench.bus,
        meter=NoMetrics(),
        options=EngineOptions(node_name="node-a", public_url="https://tocsin.example"),
    )
    await asyncio.gather(*map(starter.run, claims))
    return bench


def announced(bench):
    changes = [news for news in bench.news if isinstance(news, ExecutionsChanged)]
    return [execution for change in changes for execution in change.executions]


@pytest.mark.parametrize(("retry_after", "delay"), [(None, SECOND), (MINUTE, MINUTE)])
async def test_a_refused_start_honours_retry_after(store, retry_after, delay):
    target = Target(CallResult(failed_attempt(), True, retry_after))
    (retry,) = announced(await start(store, target, *await claim_jobs(store)))
    assert (retry.state, retry.available_at) == (State.PENDING, NOW + delay)


@pytest.mark.parametrize("written", [False, True])
async def test_an_at_most_once_job_is_retried_only_if_nothing_was_sent(store, written):
    (claim,) = await claim_jobs(store, delivery=DeliveryMode.AT_MOST_ONCE)
    broken = attempt(error_kind=ErrorKind.CONNECTION, error="reset")
    await start(store, Target(CallResult(broken, written)), claim)
    assert ((await drive.stored(store, claim)).state is State.PENDING) is not written


@pytest.mark.parametrize(
    ("error", "lost"), [(NotStarted(), "its lease"), (StoreUnavailable("down"), "its database")]
)
async def test_a_request_that_the_node_could_not_send_is_retried(store, error, lost):
    claims = await claim_jobs(store, delivery=DeliveryMode.AT_MOST_ONCE)
    (retry,) = announced(await start(store, Target(error), *claims))
    assert (retry.state, kinds(retry)) == (State.PENDING, [ErrorKind.LOST])
    assert lost in retry.attempts[0].error


async def test_released_claims_and_those_of_paused_jobs_are_not_called(store):
    released, paused, kept = claims = await claim_jobs(store, 3)
    await store.release_claims("inc-a", [released.execution.id], now=NOW)
    await drive.pause(store, paused.job)
    bench = await start(store, target := Target(), *claims)
    assert drive.ids(target.calls) == drive.ids([kept])
    assert paused.execution.id in drive.ids(announced(bench))


async def test_a_retry_gets_its_own_report_url_and_tokens(store):
    target = Target(CallResult(failed_attempt(), True))
    await start(store, target, *await claim_jobs(store))
    target.result = ACCEPTED
    await start(store, target, await drive.claim_one(store, NOW + SECOND, capabilities=DEFERRED))
    first, second = target.calls
    assert second.report_url.startswith("https://tocsin.example/")
    assert second.report_url != first.report_url
    await second.save_tokens("sealed")
    assert (await store.get_run(second.execution.id, 2)).attempt.encrypted_tokens == "sealed"


@pytest.mark.parametrize(("ready", "count", "ended"), [(True, BATCH + 1, BATCH + 1), (False, 1, 0)])
async def test_one_step_ends_all_overdue_attempts_if_the_clock_is_ready(store, ready, count, ended):
    bench = await start(store, Target(), *await claim_jobs(store, count))
    bench.news.clear()
    bench.clock.ready = ready
    await DeferredTimeouts(store=store, clock=bench.clock, bus=bench.bus).step(NOW + 2 * MINUTE)
    assert len(announced(bench)) == ended
