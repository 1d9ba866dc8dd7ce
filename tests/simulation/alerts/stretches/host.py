"""A watched host with a runner, which runs the scripts while the host is up."""

from tests.simulation.alerts.stretches.record import HOST, Result, Run

CLAIM = {"claim": "c" * 22}


class Host:
    def __init__(self, world):
        self._world = world
        self._key = None

    async def add(self):
        runner = await self._world.api("POST", "/runners", {"name": HOST, "labels": [HOST]})
        self._key = runner["key"]
        await self.check_in()

    async def check_in(self):
        """Send the watcher's inventory, and run what is offered."""
        world = self._world
        if self._key is None or world.scenario.is_host_down(world.time):
            return
        inventory = {"kind": "host", "instance": HOST, "interval": "60s", "entries": []}
        await world.api("PUT", f"/sources/{HOST}", inventory | {"digest": "none"})
        poll = {"hostname": HOST, "commands": ["backup"], "capacity": 9, "wait": 0}
        for offer in (await self._post("poll", poll))["offers"]:
            await self._run(offer)

    async def _run(self, offer):
        world = self._world
        await self._post(f"runs/{offer}/take", CLAIM)
        run = await world.api("GET", f"/executions/{offer.partition('.')[0]}")
        script = world.record.subjects[run["job_name"]]
        has_failed = world.scenario.find_fault(script, world.time) is not None
        result = Result.FAILED if has_failed else Result.SUCCEEDED
        scheduled = script.list_times(world.time + 1)[-1]
        world.record.runs.append(
            Run(name=script.name, at=world.time, scheduled=scheduled, result=result)
        )
        await self._post(f"runs/{offer}/result", CLAIM | {"exit_code": int(has_failed)})

    async def _post(self, path, body):
        return await self._world.api("POST", f"/runner/{path}", body, key=self._key)
