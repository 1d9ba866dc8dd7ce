"""Rounds of checks on components."""

from dataclasses import replace

import msgspec
import pytest

from tests.support.build import MINUTE, NOW, SECOND, node
from tests.support.engine.engine_lab import ManualClock
from tests.support.store.stores import InMemory
from tocsin.domain.components.problem import Problem
from tocsin.domain.errors import StoreUnavailable
from tocsin.engine.maintenance.components import ComponentWatcher


@pytest.fixture
def watcher(store):
    return ComponentWatcher(store=store, clock=ManualClock(), stored_checks=[], node_checks=[])


def problem(name, kind="worn"):
    return Problem(kind=kind, component="disk", name=name, cause="worn out", remedy="replace it")


def finding(*names):
    async def check(_known, _now):
        return map(problem, names)

    return check


def broken(*_):
    raise KeyError("a bug")


async def open_names(store):
    return {stored.problem.name for stored in (await store.list_problems()).problems}


async def test_a_node_publishes_twenty_problems_of_each_kind_despite_a_broken_check(watcher):
    worn, full = [problem(str(number)) for number in range(21)], problem("sda", "full")
    watcher.node_checks = [lambda _: worn, broken, lambda _: [full]]
    assert watcher.own_problems() == [*worn[:20], full]


async def test_the_problems_of_a_node_count_while_it_has_a_lease(store, watcher):
    for name, ttl in {"expired": -1, "expiring": 0, "running": 1}.items():
        load = {"problems": msgspec.to_builtins([problem(name)])}
        await store.register(replace(node(name, ttl=ttl), load=load))
    await watcher.step(NOW)
    assert await open_names(store) == {"expiring", "running"}


@pytest.mark.parametrize(("check", "left"), [(broken, {"a", "b"}), (finding(), {"b"})])
async def test_a_broken_check_ends_no_problem_and_hides_no_other(store, watcher, check, left):
    watcher.stored_checks = [finding("a")]
    await watcher.step(NOW)
    watcher.stored_checks = [check, finding("b")]
    for now in range(NOW, NOW + 3 * MINUTE, 30 * SECOND):
        await watcher.step(now)
    assert await open_names(store) == left


async def test_a_node_cannot_alert_once_any_problem_is_unstored_for_three_rounds():
    async def refuse(method):
        if method == "change_problems":
            raise StoreUnavailable("read-only")

    store = InMemory(before=refuse)
    clock = ManualClock()
    watcher = ComponentWatcher(store=store, clock=clock, stored_checks=[], node_checks=[])
    for name in "abc":
        watcher.stored_checks.append(finding(name))
        with pytest.raises(StoreUnavailable):
            await watcher.step(clock.now())
        clock.pass_by(15 * SECOND)
    assert not watcher.cannot_alert
    clock.pass_by(1)
    assert watcher.cannot_alert
    await store.close()
