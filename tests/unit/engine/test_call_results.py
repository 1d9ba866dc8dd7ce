"""How the result of a call decides on its retry."""

import pytest

from tests.support.build import MINUTE, NOW, SECOND, attempt, failed_attempt
from tests.support.engine.engine_lab import Bench, claim, play, target_job
from tocsin.domain.executions.model import ErrorKind, State
from tocsin.domain.jobs.model import DeliveryMode
from tocsin.engine.caller_port import CallResult


def outcome(result, **fields):
    async def respond(_):
        return result

    async def story():
        bench = Bench(express=False)
        bench.caller.call = respond
        bench.begin()
        await bench.hold(claim(target_job("export", **fields)))
        return bench.results[0]

    return play(story)


@pytest.mark.parametrize(("retry_after", "delay"), [(None, SECOND), (MINUTE, MINUTE)])
def test_a_retry_honours_retry_after(retry_after, delay):
    assert outcome(CallResult(failed_attempt(), True, retry_after)).available_at == NOW + delay


@pytest.mark.parametrize(("written", "state"), [(False, State.PENDING), (True, State.FAILED)])
def test_an_at_most_once_call_is_retried_only_if_nothing_was_sent(written, state):
    result = CallResult(attempt(error_kind=ErrorKind.CONNECTION, error="reset"), written)
    assert outcome(result, delivery=DeliveryMode.AT_MOST_ONCE).state is state
