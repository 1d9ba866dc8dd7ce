"""A node claims only the jobs whose capability it has."""

import pytest

from tests.support.build import HOUR, NOW, SECOND, at, fail, job, succeed, timer, triggered
from tests.support.engine.printer_target import PrinterTarget
from tests.support.store.drive import (
    add,
    change,
    claim,
    claim_one,
    executions,
    join,
    record,
    rescue_all,
    trigger,
)
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.jobs.model import Overlap
from tocsin.domain.targets import registry
from tocsin.domain.targets.log import LogTarget

LOBBY = frozenset({"printer:lobby", "printer:roof"})
CELLAR = frozenset({"printer:cellar"})


@pytest.fixture(autouse=True)
def _registered(monkeypatch):
    monkeypatch.setattr(registry, "TARGETS", [*registry.TARGETS, PrinterTarget])


async def claimed_only_with(store, capabilities, now, **fields):
    before = await executions(store)
    for others in {frozenset(), LOBBY, CELLAR} - {capabilities}:
        claimed = await claim(store, now, capabilities=others)
        assert (list(claimed.claims), claimed.more) == ([], False)
        assert claimed.wake_at == NOW + HOUR
    assert await executions(store) == before
    return await claim_one(store, now, capabilities=capabilities, **fields)


@pytest.mark.parametrize("overlap", [Overlap.ALLOW, Overlap.QUEUE])
async def test_fires_retries_rescues_and_triggers_wait_for_a_capable_node(store, overlap):
    of = job("a", at(NOW), target=PrinterTarget("lobby"), overlap=overlap)
    await add(store, of, job("later", at(NOW + HOUR)))
    await join(store, "inc-a", "inc-b")
    first = await claimed_only_with(store, LOBBY, NOW)
    await record(store, fail(first, NOW, error_kind=ErrorKind.decode("paper_jam")))
    now = NOW + 5 * SECOND
    await claimed_only_with(store, LOBBY, now, incarnation="inc-b")
    await store.leave("inc-b")
    await rescue_all(store, now)
    third = await claimed_only_with(store, LOBBY, now)
    assert [one.error_kind for one in third.execution.attempts] == ["paper_jam", "lost"]
    manual, _ = await trigger(store, triggered(of, now))
    assert manual.queued == (overlap is Overlap.QUEUE)
    await record(store, succeed(third, now), now=now)
    assert (await claimed_only_with(store, LOBBY, now)).execution.id == manual.id


async def test_a_backlog_for_other_nodes_does_not_use_up_the_limit(store):
    others = [job(None, at(NOW + 2 * (n % 2)), target=PrinterTarget("cellar")) for n in range(300)]
    mine = job("mine", at(NOW + 1), target=PrinterTarget("lobby"))
    await add(store, *others, mine, job("http", at(NOW + 1)))
    await join(store)
    claimed = await claim(store, limit=2, capabilities=LOBBY)
    assert ({one.job.name for one in claimed.claims}, claimed.more) == ({"mine", "http"}, False)


async def test_a_pending_execution_follows_edits_of_the_target(store):
    of = job("a", at(NOW + HOUR))
    await add(store, of)
    await join(store)
    await trigger(store, triggered(of))
    for printer, capabilities in (("lobby", LOBBY), ("cellar", CELLAR)):
        of = await change(store, of, timer=timer(of), target=PrinterTarget(printer))
        taken = await claimed_only_with(store, capabilities, NOW)
        await store.release_claims("inc-a", [taken.execution.id], now=NOW)
    await change(store, of, timer=timer(of), target=LogTarget(text="x"))
    assert (await claim_one(store)).execution.id == taken.execution.id
