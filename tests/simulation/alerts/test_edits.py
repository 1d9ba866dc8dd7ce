"""An edit applies to the failures and misses that came before it."""

import asyncio

import pytest

from tests.simulation.alerts.oracle import AT_ONCE
from tests.simulation.alerts.scenario import Scenario
from tests.simulation.alerts.subjects import Job
from tests.simulation.alerts.world import World


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "down"),
    [
        ({"failures": 2}, False),
        ({"failures": 1}, True),
        ({"failures": 1, "schedule": {"every": "1h"}}, True),
        ({"misses": 2}, False),
        ({"misses": 1}, True),
        ({"misses": 1, "schedule": {"every": "1h"}}, False),
    ],
)
def test_a_lowered_threshold_applies_at_once(change, down):
    world = World(0)
    namespace, url = world.namespaces[0], "/api/v1/monitors/backup"
    namespace.wants_recoveries = False  # The oracle does not know this monitor.

    async def alerts_after(*request):
        await world.api(namespace, *request)
        await asyncio.sleep(AT_ONCE)
        return namespace.channels["ops"].alerting() == ({"backup"}, 0)

    async def run():
        await Scenario(world).save_channel(namespace, "ops", {})
        fields = {"schedule": {"every": 60}, "grace": 10, "failures": 3, "misses": 3}
        await world.api(namespace, "POST", "/api/v1/monitors", {"name": "backup", **fields})
        assert not await alerts_after("POST", f"{url}/reports", {"status": "failed"})
        await asyncio.sleep(80)
        assert await alerts_after("PATCH", url, change) == down
        assert not await alerts_after("POST", f"{url}/reports", {"status": "succeeded"})

    assert world.run(run) == {}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["job", "monitor"])
def test_a_failure_is_reported_when_an_edit_leaves_the_rule_that_tolerated_it(kind):
    world = World(0)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        await scenario.save_channel(namespace, "ops", {})
        namespace.rules["a"] = {"when": {"tags": ["flaky"]}, "failures": 3}
        await world.api(namespace, "PUT", "/api/v1/rules/a", namespace.rules["a"])
        fields = {"tags": ["flaky"], "schedule": {"cron": "*/5 * * * *"}}
        if kind == "job":
            definition, _ = scenario.define_job("job", 1, **fields)
            subject = await scenario.create_job(Job(namespace, definition, 300))
            subject.behaviour = "reject"
        else:
            program = await scenario.add_program(namespace, "monitor", 300, "end", fields)
            subject = program.monitor
            subject.behaviour = "fail"
            world.spawn(program.run_on_schedule())
        await asyncio.sleep(340)
        assert namespace.channels["ops"].alerting() == (set(), 0)
        await world.api(namespace, "PATCH", subject.url, {"tags": []})
        subject.definition["tags"] = []
        await asyncio.sleep(AT_ONCE)
        assert namespace.channels["ops"].alerting() == ({subject.name}, 0)

    assert world.run(run) == {}


def test_a_job_that_a_rule_has_paused_stays_in_its_incident_when_it_is_edited():
    world = World(0)
    scenario, namespace = Scenario(world), world.namespaces[0]

    async def run():
        await world.api(namespace, "PUT", "/api/v1/rules/a", {"pause_after": 1})
        definition, _ = scenario.define_job("job", 1, schedule={"every": 60})
        job = await scenario.create_job(Job(namespace, definition, 60))
        job.behaviour = "reject"
        await asyncio.sleep(65)
        edited = await world.api(namespace, "PATCH", job.url, {"description": "Edited"})
        assert edited["status"] == "paused"
        assert len(await world.open_incidents(namespace)) == 1

    assert world.run(run) == {}


@pytest.mark.slow
def test_an_incident_that_a_schedule_edit_closes_says_so():
    world = World(0)
    namespace, url = world.namespaces[0], "/api/v1/monitors/backup"
    namespace.wants_recoveries = False  # The oracle does not know this monitor.

    async def run():
        await Scenario(world).save_channel(namespace, "ops", {})
        await world.api(namespace, "PUT", url, {"schedule": {"every": 60}, "grace": 10})
        await world.api(namespace, "POST", f"{url}/reports", {"status": "succeeded"})
        await asyncio.sleep(70 + AT_ONCE)
        await world.api(namespace, "PATCH", url, {"schedule": {"every": "1h"}})
        await asyncio.sleep(AT_ONCE)
        (incident,) = (await world.api(namespace, "GET", "/api/v1/incidents"))["items"]
        assert incident["closing"] == "rescheduled"
        assert "Closed, schedule changed: backup" in namespace.channels["ops"].bodies[-1]

    assert world.run(run) == {}
