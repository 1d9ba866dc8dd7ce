"""Subjects that share an incident, in cases that random seeds reach rarely."""

import asyncio
import json

import pytest

from tests.simulation.alerts.oracle import AT_ONCE, RETRY
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.subjects import Job
from tests.simulation.alerts.world import World
from tests.support.stories.clock import MINUTE, now


@pytest.mark.slow
def test_a_subject_that_fails_again_returns_to_its_full_incident():
    """In a new incident, it would be reported as recovered by each edit of the first."""
    world = World(0)
    world.caps["subjects per incident"] = 2
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        for _ in range(2):
            definition, _ = scenario.define_job("job", 1, schedule={"cron": "*/1 * * * *"})
            job = await scenario.create_job(Job(namespace, definition, MINUTE))
            job.behaviour = "reject"
        await asyncio.sleep(1.5 * MINUTE)
        job.behaviour = "succeed"
        await asyncio.sleep(2 * MINUTE)
        job.behaviour = "reject"
        await asyncio.sleep(4 * MINUTE)
        assert len(await world.open_incidents(namespace)) == 1

    assert world.run(run) == {}


@pytest.mark.slow
def test_an_earlier_incident_does_not_report_a_subject_that_is_down_again_as_recovered():
    world = World(0)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        for _ in range(2):
            definition, _ = scenario.define_job("job", 1, schedule={"cron": "*/1 * * * *"})
            job = await scenario.create_job(Job(namespace, definition, MINUTE))
            job.behaviour = "reject"
        await asyncio.sleep(1.5 * MINUTE)
        job.behaviour = "succeed"
        await asyncio.sleep(MINUTE)
        await scenario.acknowledge(namespace)
        job.behaviour = "reject"
        await asyncio.sleep(3 * MINUTE)
        assert len(await world.open_incidents(namespace)) == 2
        namespace.subjects["job-2"].behaviour = "succeed"
        await asyncio.sleep(MINUTE)
        assert namespace.channels["ops"].alerting() == ({job.name}, 0)
        assert '"Recovered: job-2, after' in "".join(namespace.channels["ops"].bodies)

    assert world.run(run) == {}


@pytest.mark.slow(except_for=["True"])
@pytest.mark.parametrize("alert_arrived", [True, False])
def test_a_delayed_recovery_does_not_follow_the_next_alert(alert_arrived):
    world = World(0)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        channel = namespace.channels["ops"]
        program = await scenario.add_program(namespace, "backup", None, "end", {})
        if not alert_arrived:
            channel.error = 429
            other = await scenario.add_program(namespace, "other", None, "end", {})
            other.monitor.behaviour = "fail"
            await other.run()
        for behaviour, wait in (("fail", AT_ONCE), ("succeed", 11 * MINUTE), ("fail", AT_ONCE)):
            program.monitor.behaviour = behaviour
            await program.run()
            await asyncio.sleep(wait)
            channel.error = 429
        channel.error, channel.repaired_at = None, now()
        await asyncio.sleep(RETRY + AT_ONCE)
        assert program.monitor.name in channel.alerting()[0]
        assert len(channel.open_incidents) == len(await world.open_incidents(namespace))
        assert not any("Recovered" in json.loads(body)["data"]["text"] for body in channel.bodies)

    assert world.run(run) == {}
