"""Runs events against a real node, skips the idle time between them, and looks at the list."""

import asyncio
import heapq
import itertools
from math import inf

from tests.simulation.jobs.work.application import Application
from tests.simulation.jobs.work.record import Look, Record, show
from tests.support.stories.clock import HOUR, MINUTE, from_rfc3339
from tests.support.stories.installation import Installation, simulate

POLL = 16
"""Seconds in which a node notices the end of a pause, or that its clock was set forward."""
CALL = 3
"""Seconds in which an ordinary call has ended."""
TICK = 0.013
"""Seconds after each look and step, so that the record's times give their order."""


class World(Installation):
    def __init__(self, store="sqlite"):
        super().__init__(store)
        self.application = Application(self)
        self.records = {}
        """By the name of the job."""
        self.repairing = set()
        """The names of the jobs that had a repair in progress at the last look, or have got one."""
        self.trace = []
        self._agenda = []
        self._order = itertools.count()
        self._lists = {}

    @property
    def jobs(self):
        return [record.job for record in self.records.values()]

    def log(self, *words):
        self.trace.append(" ".join(map(str, (show(self.time), *words))))

    def run(self, story, **settings):
        # With ``connect_ahead``, the forecast would be read every second after each skip.
        simulate(story, site=self, channel=False, connect_ahead="0s", **settings)
        return self

    async def _receive(self, url, headers, _body):
        return await self.application.respond(url, headers)

    async def create(self, job):
        await self.api("PUT", f"/jobs/{job.name}", job.definition)
        parent = self.records.get(job.parent)
        self.records[job.name] = Record(job=job, created=self.time, parent=parent)
        if parent:
            parent.children.append(self.records[job.name])

    def is_surely_active(self, job):
        """Whether a job has no pause, not even one whose end the node has yet to notice."""
        return all(pause.end + POLL <= self.time for pause in self.records[job.name].pauses)

    async def stop_for(self, seconds, *, crash):
        self.log("Tocsin", "crashes" if crash else "stops")
        if crash:
            self.application.disconnect()
        await self.deployment.stop(self.deployment.running[0], graceful=not crash)
        await asyncio.sleep(seconds)
        await self.start("node-1")
        self.log("Tocsin is back")
        await asyncio.sleep(POLL)

    # Time

    def plan(self, time, event):
        """Start an event, which is an async generator that yields the seconds that it waits."""
        heapq.heappush(self._agenda, (time, next(self._order), event))

    async def play(self):
        """Run the planned events to their ends, one step at a time."""
        while self._agenda:
            time, _, event = heapq.heappop(self._agenda)
            await self.advance(time)
            if (seconds := await anext(event, None)) is not None:
                self.plan(self.time + seconds, event)
            await asyncio.sleep(TICK)

    async def advance(self, end):
        """Go to a time, with looks on the way. Idle polls would be most of a seed's cost."""
        while self.time < end - TICK:
            stop = min(end, self._next_due() + CALL)
            if stop - self.time > 2 * POLL and self._is_settled():
                idle_until = min(await self.look(), self._next_due())
                await self.deployment.skip(max(0, min(idle_until - POLL, end - 1) - self.time))
                stop = min(stop, max(idle_until + CALL, self.time + 2 * POLL))
            else:
                stop = min(stop, self.time + POLL)
            await self.until(stop)

    async def finish(self):
        """Go on until a look finds every job quiet, or for three hours."""
        start = self.time
        while self.time < start + 3 * HOUR:
            await self.advance(self.time + MINUTE)
            looks = [record.looks[-1] for record in self.records.values()]
            if all(look.is_quiet and look.at > start for look in looks):
                return

    def _next_due(self):
        """Return the next scheduled time or end of a pause, or one that has only just passed."""
        after = self.time - CALL + TICK
        times = (job.next_time(after) for job in self.jobs)
        return min([*times, *(end for end in self._list_pause_ends() if end > after)])

    def _is_settled(self):
        """Whether the node has had the time to notice all that is due."""
        has_pause_ended = any(0 <= self.time - end < POLL for end in self._list_pause_ends())
        return self._next_due() > self.time and not has_pause_ended

    def _list_pause_ends(self):
        return [pause.end for record in self.records.values() for pause in record.pauses]

    # Looks

    async def look(self):
        """Record each job's entries, and return until when no run or repair needs the node."""
        await self.update_repairing()
        runs = (await self.api("GET", "/executions?state=pending&state=claimed"))["items"]
        busy, entries = {run["job_name"] for run in runs}, await self.read_list()
        for name, record in self.records.items():
            is_quiet = name not in busy | self.repairing
            record.looks.append(Look(at=self.time, entries=entries[name], is_quiet=is_quiet))
        await asyncio.sleep(TICK)
        may_start = any(
            not self.records[name].pause_at(self.time) for name in self.repairing - busy
        )
        if may_start or any(run["state"] == "claimed" for run in runs):
            return self.time
        starts = [run["available_at"] or run["due"] for run in runs if not run["queued"]]
        return min(map(from_rfc3339, starts), default=self.time if runs else inf)

    async def read_list(self):
        """Return the entries by the name of their job."""
        page = await self.api("GET", "/undone?limit=1000")
        assert not page["next_cursor"]
        entries = {name: {} for name in self.records}
        for entry in page["items"]:
            period = entry["period"]
            entries[entry["job_name"]][from_rfc3339(period["fire_time"])] = period["status"]
        for name, listed in entries.items():
            if listed != self._lists.get(name, {}):
                states = [f"{show(time)} {state}" for time, state in sorted(listed.items())]
                self.log(f"{name}: the list has", ", ".join(states) or "nothing")
        self._lists = entries
        return entries

    async def update_repairing(self):
        held = (name for name, own in self.records.items() if any(one.holds for one in own.pauses))
        self.repairing.update(held)  # The end of such a pause starts a repair.
        for name in sorted(self.repairing):
            repairs = (await self.api("GET", f"/jobs/{name}/backfills"))["items"]
            if not any(repair["state"] == "running" for repair in repairs):
                self.repairing.remove(name)
