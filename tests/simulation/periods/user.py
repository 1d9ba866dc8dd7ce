"""A person who operates one copy of a shape, and keeps the evidence."""

import asyncio
import json
from dataclasses import replace
from math import inf

from tests.simulation.periods.history import (
    Acceptance,
    Backfill,
    Call,
    Due,
    History,
    NamedRun,
    Pause,
    Record,
    Repair,
    Snapshot,
    Window,
    Work,
)
from tests.simulation.periods.world import STEP, Namespace, at, rfc3339, short
from tests.support.stories.clock import DAY, from_rfc3339

REPAIR_TIMEOUT = 15 * STEP
BURST = 3


class User(Namespace):
    """A step ``verb:argument`` is the method ``do_verb``. It may be refused, or find nothing."""

    def __init__(self, world, shape):
        super().__init__(world)
        self.shape = shape
        self.history = History(self._needs, shape.follows, shape.standbys, shape.does_work_of)
        self.errors = []
        self.submit = self.send
        """Sends the requests that change something."""
        self._log = []
        self._fire_times = {}
        """Of the scheduled work that has become due."""
        self._rounds = 0
        self._backfills = {}
        self._retried_times = {}
        self._warned_retries = set()
        """The executions of single retries that came with a warning of repeated work."""

    def _work(self, job, fire_time):
        return Work(job, self.shape.period(fire_time))

    def _needs(self, work):
        if any(due.triggered and due.work == work for due in self.history.due):
            return []
        return self.shape.needs(work, self.history.due)

    def log(self, text):
        self._log.append((self.world.now, text))

    def trace(self):
        lines = list(self._log)
        for call in self.history.calls:
            result = "succeeds" if call.succeeded else "fails"
            unheard = "" if call.responded else ", but the node is dead"
            lines.append((call.started, f"    {call.work} {result}{unheard}"))
        lines.sort(key=lambda line: line[0])
        return [f"{rfc3339(time)[5:21]}  {text}" for time, text in lines]

    async def _request(self, method, path, body=None):
        """Return the response if the request is accepted."""
        status, response = await self.submit(method, path, body)
        result = {key: response[key] for key in ("detail", "total", "started") if key in response}
        self.log(f"  {method} {path} {json.dumps(body) if body else ''} -> {status} {result or ''}")
        if status >= 400 and status not in {409, 422}:
            self.errors.append(f"{method} {path} responded {status}")
        return response if status < 300 else None

    def note_due(self, rounds=None):
        """Record the work that has become due, also by an edit that moved it into the past."""
        is_edit, self._rounds = rounds is None, rounds or self._rounds
        for number in range(self._rounds):
            for job, time in self.shape.due(number).items():
                work = self._work(job, time)
                is_moved = work.period != short(time)
                is_new = is_moved if is_edit else number == self._rounds - 1
                if is_new and time <= self.world.now and work not in self._fire_times:
                    self._fire_times[work] = time
                    self.history.due.append(Due(work, self.world.now if is_edit else time))

    # Steps

    async def do(self, step):
        verb, _, argument = step.partition(":")
        await getattr(self, f"do_{verb.replace('-', '_')}")(*filter(None, [argument]))

    async def do_heal(self):
        self.broken.clear()
        self.failures.clear()
        self.slow.clear()

    async def do_report(self, status):
        """The monitored program runs."""
        (monitor,) = self.shape.standbys.values()
        now = self.world.now
        assert await self._request("POST", f"/monitors/{monitor}/reports", {"status": status})
        work = self._work(monitor, now - now % 60)
        self.history.calls.append(Call(work, now, now, status == "succeeded"))

    async def do_pause(self, job):
        if not self._pauses(job) and await self._request("POST", f"/jobs/{job}/pause"):
            self.history.pauses.append(Pause(job, self.world.now))

    async def do_resume(self):
        for pause in self._pauses():
            await self._request("POST", f"/jobs/{pause.job}/resume")
            pause.ended = self.world.now

    def _pauses(self, job=None):
        pauses = self.history.pauses
        return [pause for pause in pauses if pause.ended == inf and job in {None, pause.job}]

    async def do_skip(self, job):
        await self._request("POST", f"/jobs/{job}/skip")

    async def do_edit(self, kind):
        request = self.shape.edit(kind)
        assert await self._request(*request), self.trace()
        self.history.rescheduled = True
        self.note_due()

    async def do_cancel(self, job):
        """Cancel the oldest unfinished run."""
        for run in await self.executions(job):
            if not run["finished_at"]:
                await self._request("POST", f"/executions/{run['id']}/cancel")
                return

    async def do_trigger(self, job):
        now = self.world.now
        if run := await self._request("POST", f"/jobs/{job}/trigger"):
            work = self._work(job, await self._fire_time(run))
            self.history.due.append(Due(work, now, triggered=True))
            self.history.named.append(NamedRun(work, now, run["id"], may_repeat=False))

    async def do_burst(self, job):
        """Several triggers in one millisecond."""
        await asyncio.gather(*(self.do_trigger(job) for _ in range(BURST)))

    async def do_for(self, job):
        """Trigger the latest period that was due, or an earlier day if there is no schedule."""
        times = [time for work, time in self._fire_times.items() if work.job == job]
        if self.shape.follows:
            times = [self.shape.times(0)[0] - 3 * DAY]
        if not times:
            return
        now, body = self.world.now, {"fire_time": self.shape.name_for(times[-1])}
        if run := await self._request("POST", f"/jobs/{job}/trigger", body):
            work = self._work(job, times[-1])
            self.history.due.append(Due(work, now))
            self.history.named.append(NamedRun(work, now, run["id"]))

    async def do_retry(self, job, index=-1):
        """Retry the latest run that did not succeed, or else the latest one."""
        before = await self.executions(job)
        ended = [run for run in before if run["finished_at"]]
        if not (runs := [run for run in ended if run["state"] != "succeeded"] or ended):
            return
        now, original = self.world.now, runs[index]
        path = f"/executions/{original['id']}/retry"
        unasked = await self._request("POST", f"{path}?refuse_repeat=true")
        if not (first := unasked or await self._request("POST", path)):
            return
        retries = [first]
        if (original["skipped_count"] or 1) > 1:
            known = {run["id"] for run in (*before, first)}
            retries += [
                run
                for run in await self.executions(job)
                if run["retry_of"] == original["id"] and run["id"] not in known
            ]
        for run in retries:
            if not unasked:
                self._warned_retries.add(run["id"])
            work = self._work(job, await self._fire_time(run))
            self.history.named.append(NamedRun(work, now, run["id"]))

    async def do_retry_oldest(self, job):
        await self.do_retry(job, 0)

    def _note_acceptance(self, options, jobs, time):
        if options.get("repeat_uncertain"):
            self.history.accepted += [Acceptance(job, time) for job in jobs]

    async def do_bulk(self, **options):
        now = self.world.now
        everything = {"since": rfc3339(-10 * DAY), "until": rfc3339(now + 1)}
        if await self._request("POST", "/executions:retry", everything | options):
            self._note_acceptance(options, self.shape.parents, now)

    async def do_bulk_uncertain(self):
        await self.do_bulk(repeat_uncertain=True)

    async def do_incident(self, **options):
        for incident in (await self.incidents())[::-1]:
            now, path = self.world.now, f"/incidents/{incident['id']}/retry"
            if not incident["closed_at"] and await self._request("POST", path, options):
                jobs = [subject["name"] for subject in incident["subjects"]]
                self._note_acceptance(options, jobs, now)

    async def do_incident_uncertain(self):
        await self.do_incident(repeat_uncertain=True)

    async def do_backfill(self, job, **options):
        """Backfill all times since the jobs were created."""
        now = self.world.now
        body = {"from": rfc3339(self.shape.created), "to": rfc3339(now), **options}
        response = await self._request("POST", f"/jobs/{job}/backfills", body)
        if response and response["total"] + len(response["downstream"]):
            children = self.shape.descendants(job) if "downstream" in options else ()
            repeats = (job, *children) if "all" in options else ()
            self._note_acceptance(options, (job, *children), now)
            self.history.backfills.append(Backfill(job, now, repeats))
            self._backfills[response["id"]] = self.history.backfills[-1]

    async def do_downstream(self, job):
        await self.do_backfill(job, downstream=True)

    async def do_downstream_uncertain(self, job):
        await self.do_backfill(job, downstream=True, repeat_uncertain=True)

    async def do_all(self, job):
        await self.do_backfill(job, all=True)

    async def do_all_downstream(self, job):
        await self.do_backfill(job, all=True, downstream=True)

    async def do_repair(self, job):
        return await self._request("POST", f"/jobs/{job}/repairs")

    # Observations

    async def _fire_time(self, run):
        """Return the time that a run sends to its target."""
        if run["trigger"] == "schedule":
            return from_rfc3339(run["fire_time"])
        if run["id"] not in self._retried_times:
            sent = [call.fire_time for call in self.received if call.execution == run["id"]]
            if not sent and "attempts" not in run:
                run = await self.require("GET", f"/executions/{run['id']}")
            time = run.get("original_fire_time", run["fire_time"])
            self._retried_times[run["id"]] = sent[0] if sent else from_rfc3339(time)
        return self._retried_times[run["id"]]

    async def note_alerts(self):
        """Record the alerts so far, and return who is down."""
        down = set()
        for incident in await self.incidents():
            for subject in incident["subjects"]:
                name = subject["name"].removeprefix("backfill/").removeprefix("undone/")
                self.history.alerts.append((name, from_rfc3339(subject["last_at"]) + 0.001))
                if subject["recovered_at"]:  # It was shown as down until then.
                    self.history.alerts.append((name, from_rfc3339(subject["recovered_at"])))
                elif not incident["closed_at"]:
                    self.history.alerts.append((name, self.world.now))
                    down.add(name)
        return down

    async def _records(self):
        records = []
        for run in await self.executions():
            job, first = run["job_name"], await self._fire_time(run)
            last = from_rfc3339(run["skipped_until"]) if run["skipped_until"] else first
            works = {self._work(job, first), self._work(job, last)}
            works |= {
                work
                for work, time in self._fire_times.items()
                if work.job == job and first <= time <= last
            }
            ended = from_rfc3339(run["finished_at"]) if run["finished_at"] else inf
            reason = "lost" if run["error_kind"] == "lost" else run["reason"]
            records += [
                Record(work, run["state"], reason, ended, run["id"], run["trigger"])
                for work in sorted(works, key=str)
            ]
        return records

    def _log_undone(self, records):
        for record in records:
            if record.state != "succeeded":
                self.log(f"    history: {record.work} is {record.state} {record.reason or ''}")

    async def look_before_repair(self):
        down = await self.note_alerts()
        self.history.before_repair = Snapshot(self.world.now, await self._records(), down)
        self.log(f"nothing more happens; down: {', '.join(sorted(down)) or 'nobody'}")
        self._log_undone(self.history.before_repair.records)

    async def _await_backfills(self, jobs):
        """Return whether the backfills of some jobs have ended in time."""
        deadline = self.world.now + REPAIR_TIMEOUT
        for job in jobs:
            while "running" in [run["state"] for run in await self.items(f"/jobs/{job}/backfills")]:
                if self.world.now > deadline:
                    return False
                await asyncio.sleep(STEP)
        return True

    async def _repair_everything(self, repair):
        """Return whether there was anything to run."""
        total, repair.remaining = 0, []
        for job in self.shape.roots:
            if not (response := await self.do_repair(job)):
                repair.problems.append("a repair is refused")
                continue
            for entry in response["remaining"]:
                work = self._work(entry["job_name"], from_rfc3339(entry["period"]["fire_time"]))
                repair.remaining.append(work)
                self.log(f"    remaining: {work}, {entry['period']['state']}")
            if response["total"]:
                total += response["total"]
                await asyncio.sleep(STEP)
                if not await self._await_backfills(step["job_name"] for step in response["steps"]):
                    repair.problems.append("a repair does not end")
        return total > 0

    async def repair(self):
        """Remove every cause, and repair twice."""
        self.log("all targets work, and all jobs are resumed")
        await self.do_heal()
        if self._pauses():
            await self.do_resume()
            await asyncio.sleep(2 * STEP)
            await self._await_backfills(self.shape.parents)
        repair = Repair(self.history.before_repair)
        if await self._repair_everything(repair):
            repair.repeated_at = self.world.now
            await self._repair_everything(repair)
        for job in self.shape.parents:
            for period in await self.items(f"/jobs/{job}/periods?state=open"):
                repair.shown_open.append(self._work(job, from_rfc3339(period["fire_time"])))
        repair.snapshot = Snapshot(self.world.now, await self._records())
        self._log_undone(repair.snapshot.records)
        self.history.repair = repair

    async def complete_history(self):
        for job in {backfill.job for backfill in self._backfills.values()}:
            for listed in await self.items(f"/jobs/{job}/backfills"):
                if (backfill := self._backfills.get(listed["id"])) and listed["finished_at"]:
                    backfill.ended = from_rfc3339(listed["finished_at"])
        for call in self.received:
            own = self._work(call.job, call.fire_time)
            result = call.started, call.ended, call.succeeded, call.execution, call.responded
            works = [*self._earlier_works(call), own]
            self.history.calls += [Call(work, *result, at(work.period)) for work in works[:-1]]
            self.history.calls.append(Call(own, *result, call.fire_time))
            if call.succeeded and "since" in call.query:
                self.history.windows.append(self._window(own, call))
            self._extend_request(call, works[:-1])

    def _window(self, work, call):
        times = [time for other, time in self._fire_times.items() if other.job == work.job]
        earlier = (
            [time for time in times if time < call.fire_time] if call.fire_time in times else []
        )
        since = from_rfc3339(call.query["since"])
        return Window(work, since, call.fire_time, max(earlier, default=None))

    def _earlier_works(self, call):
        """Return the other periods in a call's window, if its parents had reported them done."""
        if "since" not in call.query:
            return []
        since = from_rfc3339(call.query["since"])
        ended = [earlier for earlier in self.history.calls if earlier.ended <= call.started]
        done, own = set(), {one.execution: one.fire_time for one in self.received}
        for earlier in ended:
            if earlier.succeeded and earlier.responded:
                done.add(earlier.work)
            elif earlier.responded and own[earlier.execution] == earlier.fire_time:
                done.discard(earlier.work)  # The repeat that a person asked for has failed.
        repeats = (run for run in self.history.named if run.may_repeat and run.at <= call.started)
        for run in repeats:  # A person who asks for a repeat does not accept the earlier result.
            if not any(last.work == run.work and last.started >= run.at for last in ended):
                done.discard(run.work)
        return [
            work
            for work in dict.fromkeys(due.work for due in self.history.due)
            if work.job == call.job and since < at(work.period) < call.fire_time
            if done.issuperset(self._needs(work))
        ]

    def _extend_request(self, call, earlier):
        """A retry despite a warning asks for its whole window, other requests for one period."""
        named = next((run for run in self.history.named if run.execution == call.execution), None)
        if named is not None and named.may_repeat:
            since = -inf if call.execution in self._warned_retries else call.fire_time - DAY
            asked = (work for work in earlier if at(work.period) > since)
            self.history.named += [replace(named, work=work) for work in asked]
