"""A job's history, told in one line, for tables of cases about its periods.

The real services write it to a store in memory, and no node runs. Times are in 2027 and UTC, and a
history begins on Monday, 11 January. Its steps are separated by ``;``, and each is ``TIME ACTION``:

- ``ok``, ``failed``, ``timeout``: the run that is due then ends so. ``running``: it only starts.
- ``trigger OUTCOME``, ``retry OUTCOME``: a request starts a run, which ends as above.
- ``edit SCHEDULE``: a cron expression with an optional zone, ``at TIME``, or ``on demand``.
- ``mark STATUS TIME``, ``skip``, ``pause``, ``resume``, ``cancel``: as the commands of that name.
- Nothing: only the clock moves.
"""

from datetime import datetime

from tests.api.harness import EXECUTIONS, JOBS
from tests.support import build
from tocsin.domain.executions.model import ErrorKind
from tocsin.domain.instant import format_instant
from tocsin.domain.periods.identity import PeriodKey

NEVER_TWICE = {"delivery": "at_most_once", "track": "every"}
_ENDINGS = {
    "ok": build.succeed,
    "failed": build.fail,
    "timeout": lambda claim, now: build.fail(
        claim, now, error_kind=ErrorKind.TIMEOUT, http_status=None
    ),
}


def at(text):
    """Parse a time such as ``01-13T06:00``."""
    return round(datetime.fromisoformat(f"2027-{text}Z").timestamp() * 1_000)


def short(period):
    """The reverse of ``at``, for a period's time; ``None`` stays."""
    return period and format_instant(period.key.time)[5:16]


def schedule_of(text):
    """Return the definition of a schedule that is written as in ``edit``."""
    if text == "on demand":
        return {"on_demand": True}
    if text.startswith("at "):
        return {"at": format_instant(at(text.removeprefix("at ")))}
    fields = text.split()
    return {"cron": " ".join(fields[:5]), "timezone": "".join(fields[5:]) or "UTC"}


class Ledger:
    """Tells the histories of jobs, and reads what the store knows of them."""

    def __init__(self, api):
        self.api = api

    async def tell(self, schedule, history, name="pay", **fields):
        """Create a job, play its history, and return the job as it is then."""
        self.api.clock.now = at("01-11T12:00")
        fields = {"retry": {"max_attempts": 1}, **fields}
        await self.api.create(name=name, schedule=schedule_of(schedule), **fields)
        for step in filter(None, history.split("; ")):
            time, _, action = step.partition(" ")
            self.api.clock.now = at(time)
            await self._act(name, *action.partition(" ")[::2])
        return (await self.api.context.services.jobs.get(name)).job

    async def read(self, question):
        """Call a function with a ``PeriodReader``."""
        return await self.api.store.read_periods(question, now=self.api.clock.now)

    async def period(self, job, time):
        """Return a job's scheduled period."""
        key = PeriodKey(at(time))
        return await self.read(lambda reader: reader.load_periods(job, [key])[key])

    async def _act(self, name, verb, rest):
        path = f"{JOBS}/{name}"
        if verb == "edit":
            await self._send("PATCH", path, {"schedule": schedule_of(rest)})
        elif verb == "mark":
            status, time = rest.split()
            body = {"status": status, "periods": [format_instant(at(time))]}
            await self._send("POST", f"{path}/marks", body)
        elif verb in {"skip", "pause", "resume", "cancel"}:
            await self._send("POST", f"{path}/{verb}")
        elif verb == "trigger":
            await self._send("POST", f"{path}/trigger?repeat=true")
            await self._run(rest)
        elif verb == "retry":
            newest = (await self.api.get(EXECUTIONS, job=name))["items"][0]
            await self._send("POST", f"{EXECUTIONS}/{newest['id']}/retry?repeat=true")
            await self._run(rest)
        elif verb:
            await self._run(verb)

    async def _send(self, method, path, body=None):
        response = await self.api.client.request(method, path, json=body)
        assert response.is_success, response.text

    async def _run(self, outcome):
        (claim,) = await self.api.claim()
        if outcome != "running":
            await self.api.record(_ENDINGS[outcome](claim, self.api.clock.now))
