"""The guarantee for deferred jobs and commands. ``--scenario`` replays a seed of either."""

import asyncio

import pytest

from tests.simulation.alerts.deferred import DeferredJob, DeferredScenario
from tests.simulation.alerts.runners import CommandJob, RunnerScenario
from tests.simulation.alerts.world import World
from tests.support.scale import seeds
from tests.support.tables import table


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(3))
@pytest.mark.parametrize("scenario", [DeferredScenario, RunnerScenario])
def test_the_guarantee_holds(scenario, seed):
    world = World(seed, lower_caps=True)
    assert world.run(scenario(world).run) == {}


def simulate(behaviour, *, muted=False):
    """One job waits for a silent target. With ``muted``, a rule hides that for a while."""
    world = World(0)
    scenario, namespace = DeferredScenario(world), world.namespaces[0]
    limits = {"deadline": 900, "heartbeat_timeout": 30, "on_silence": "wait"}

    async def run():
        definition, _ = scenario.define_job("job", 1, schedule={"every": 60}, overlap="skip")
        definition["target"]["deferred"] = limits
        definition["delivery"] = "at_least_once"
        await scenario.save_channel(namespace, "ops", {})
        if muted:
            await scenario._put(namespace, "rules", {"when": {}, "on": ["failed"]})
        job = await scenario.create_job(DeferredJob(namespace, definition, 60))
        job.behaviour = behaviour
        await asyncio.sleep(150)
        await scenario.delete_rule(namespace)
        await asyncio.sleep(150)

    return world.run(run)


def test_a_silent_run_is_reported_when_the_rule_that_hid_it_is_deleted():
    assert simulate("die", muted=True) == {}


@pytest.mark.slow
@table(
    ("function", "fault", "behaviour", "violation"),
    {
        "ignored heartbeats hide a dead worker": (
            "deferred.timeouts._heartbeat_deadline",
            lambda _: None,
            "die",
            "not detected",
        ),
        "not waiting for a lost worker doubles the run": (
            "deferred.timeouts.waits_for_lost_worker",
            lambda _: False,
            "die",
            "second run",
        ),
        "an early deadline ends a healthy run": (
            "deferred.timeouts._has_passed",
            lambda at, now: at is not None and at <= now + 880_000,
            "slow",
            "healthy run declared dead",
        ),
    },
)
def test_a_fault_is_noticed(monkeypatch, function, fault, behaviour, violation):
    monkeypatch.setattr(f"tocsin.domain.{function}", fault)
    assert violation in simulate(behaviour)


@pytest.mark.slow
@pytest.mark.parametrize("faulty", [False, True])
@pytest.mark.parametrize("behaviour", ["absent", "mismatched", "die"])
def test_a_missing_or_silent_runner_is_reported(monkeypatch, behaviour, faulty):
    if faulty:
        monkeypatch.setattr("tocsin.domain.deferred.timeouts._heartbeat_deadline", lambda _: None)
    world = World(0)
    scenario, namespace = RunnerScenario(world), world.namespaces[0]
    limits = {"timeout": 900, "start_timeout": 900, "heartbeat_timeout": 30, "on_silence": "wait"}

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        definition, _ = scenario.define_job("job", 1, schedule={"every": 60}, overlap="skip")
        definition["target"] = {"command": "work", "runner": [definition["name"]], **limits}
        job = await scenario.add_command(CommandJob(namespace, definition, 60))
        job.behaviour = behaviour
        await asyncio.sleep(200)

    assert ("not notified" in world.run(run)) if faulty else world.run(run) == {}
