"""A pause or deletion that commits while a command of the job is handed to a waiting runner."""

import asyncio

import pytest

from tests.store.postgres.waiting import Held, until_waiting
from tests.support.build import NOW, SECOND, every, job
from tests.support.processes.process import WAIT_TIMEOUT, wait_until
from tests.support.store import drive
from tocsin.domain.deferred.attempts import Phase, new_attempt
from tocsin.domain.executions.model import Reason, State
from tocsin.domain.runners.model import Runner, RunnerHost
from tocsin.domain.targets.command import CommandTarget
from tocsin.store.port.deferred import RunRequest
from tocsin.store.postgres import PostgresStore
from tocsin.store.postgres.statements import PostgresStatements

pytestmark = [
    pytest.mark.parametrize(
        ("change", "reason"), [(drive.pause, Reason.PAUSED), (drive.delete, Reason.DELETED)]
    ),
    pytest.mark.needs("postgres"),
]

JOB = job("backup", every(60 * SECOND), target=CommandTarget(command="backup", runner=("db",)))


@pytest.fixture
async def store(url):
    made = PostgresStore(url, stall=round(WAIT_TIMEOUT) * SECOND)
    await made.open()
    yield made
    await made.close()


@pytest.fixture
async def hand_over(store):
    """Claim the job's fire, and return a function that hands it to a runner."""
    host = RunnerHost(commands=("backup",))
    await store.add_runner(Runner(namespace="default", name="db", key_hash="key", created_at=NOW))
    await store.mark_runner_seen("key", NOW, host=host)
    await drive.add(store, JOB)
    await drive.join(store)
    (claim,) = (await drive.claim(store, capabilities=frozenset({"command"}))).claims
    attempt = new_attempt(claim.execution, claim.job, node="node-a", token_hash="token", now=NOW)
    request = RunRequest("key", claim.execution.id, 1, "claim")
    return lambda: store.defer_attempts("inc-a", [(attempt, claim.job.version)], [request])


def hold(monkeypatch, name):
    """Stop the transactions that reach one of the store's statements."""
    held, statement = Held(), getattr(PostgresStatements, name)

    def wait_and_run(*arguments):
        held.there.set()
        wait_until(held.go_on.is_set, "the transaction may continue")
        return statement(*arguments)

    monkeypatch.setattr(PostgresStatements, name, wait_and_run)
    return held


async def waits_for_lock(url, task):
    """Return true when a session waits for a lock, or false if the task ends first."""
    waiting = asyncio.create_task(until_waiting(url))
    await asyncio.wait([task, waiting], return_when=asyncio.FIRST_COMPLETED)
    waiting.cancel()
    await asyncio.wait([waiting])
    return not waiting.cancelled()


async def test_a_change_that_comes_first_prevents_the_start(
    store, url, hand_over, monkeypatch, change, reason
):
    held = hold(monkeypatch, "add_to_counters")
    changing = asyncio.create_task(change(store, JOB))
    await held.reached()
    handing = asyncio.create_task(hand_over())
    await waits_for_lock(url, handing)
    held.go_on.set()
    await changing
    result = await handing
    assert result.answers == {}
    assert [(one.state, one.reason) for one in result.executions] == [(State.CANCELLED, reason)]


async def test_a_change_that_comes_second_returns_after_the_runner_has_the_command(
    store, url, hand_over, monkeypatch, change, reason
):
    held = hold(monkeypatch, "mark_deferred")
    handing = asyncio.create_task(hand_over())
    await held.reached()
    changing = asyncio.create_task(change(store, JOB))
    waited = await waits_for_lock(url, changing)
    held.go_on.set()
    await changing
    (execution,) = (await handing).executions
    assert waited, f"the job was {reason} while its command was being handed over"
    assert (await store.get_run(execution.id, 1)).attempt.phase is Phase.RUNNING
