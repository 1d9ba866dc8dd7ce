"""The oracle notices faults that are put into the product."""

import asyncio

import pytest

from tests.simulation.alerts.oracle import FALLBACK
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.world import World
from tests.support.stories.caps import LOWERED


def simulate():
    """With all limits lowered, a run stops its heartbeats and the alert is escalated."""
    world = World(0)
    world.caps |= {name: row[0][-1] for name, row in LOWERED.items()}
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        program = await scenario.add_program(namespace, "monitor", None, "rid", {"stale_after": 15})
        await scenario.escalate(namespace)
        await asyncio.sleep(46)
        program.monitor.behaviour = "die"
        await program.run()
        await asyncio.sleep(280)

    return world.run(run)


def test_there_is_no_violation_without_a_fault():
    assert simulate() == {}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("function", "fault", "violation"),
    [
        ("domain.monitors.due_times.stale_at", lambda *_: None, "not detected"),
        ("domain.monitors.due_times.stale_at", lambda _, run: run.seen_at + 22_000, "not at once"),
        ("domain.alerts.outbox.due_notifications._urgent_message", lambda *_: None, "not notified"),
        ("domain.alerts.incident_review.find_escalation_time", lambda _: None, "not escalated"),
    ],
)
def test_a_fault_is_noticed(monkeypatch, function, fault, violation):
    monkeypatch.setattr(f"tocsin.{function}", fault)
    assert violation in simulate()


@pytest.mark.slow
@pytest.mark.parametrize(("status", "permanent"), [(403, False), (410, True)])
def test_only_a_permanent_error_of_a_webhook_requires_the_fallback_at_once(status, permanent):
    world = World(0)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        for name in ("ops", "chat"):
            await scenario.save_channel(namespace, name, {})
        namespace.channels["ops"].error = status
        program = await scenario.add_program(namespace, "monitor", None, "end", {})
        program.monitor.behaviour = "fail"
        await program.run()
        await asyncio.sleep(FALLBACK)
        assert namespace.channels["chat"].alerting() == ({program.monitor.name}, 0)

    assert world.run(run) == {}
    assert bool(world.oracle.checked["no fallback at once"]) == permanent
