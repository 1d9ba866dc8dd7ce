"""The application that the jobs call. It has troubles, and logs each call."""

import asyncio
from dataclasses import dataclass
from urllib.parse import parse_qs, urlsplit

from tests.simulation.jobs.work.record import Call, Ending, show
from tests.support.stories.clock import EPOCH, from_rfc3339, to_rfc3339

REFUSED = None
"""In place of a status."""

_READERS = {
    "fire_time": from_rfc3339,
    "fire_time_s": lambda text: int(text) - EPOCH,
    "fire_time_ms": lambda text: int(text) / 1_000 - EPOCH,
}


@dataclass(frozen=True, kw_only=True)
class Behaviour:
    status: int | None = 200
    seconds: float = 2


@dataclass(kw_only=True)
class Trouble:
    """How the calls of some jobs go for a while. Move ``until`` to end it early."""

    jobs: list[str]
    until: float
    behaviour: Behaviour


class Application:
    def __init__(self, world):
        self.world = world
        self.troubles = []

    def add_trouble(self, jobs, duration, **behaviour):
        names, until = [job.name for job in jobs], self.world.time + duration
        trouble = Trouble(jobs=names, until=until, behaviour=Behaviour(**behaviour))
        self.world.log(f"until {show(until)},", *names, "get", trouble.behaviour)
        self.troubles.append(trouble)
        return trouble

    def disconnect(self):
        """End the calls in progress, because their caller has died."""
        for record in self.world.records.values():
            record.crashes.append(self.world.time)
            for call in record.calls:
                self._end(record, call, Ending.CUT)

    async def respond(self, url, headers):
        address = urlsplit(url)
        record = self.world.records[address.path.removeprefix("/")]
        behaviour = self._find_behaviour(record.job)
        call = Call(
            time=from_rfc3339(headers["tocsin-fire-time"].upper()),
            run=headers["webhook-id"],
            is_rerun=headers["webhook-id"] != headers["tocsin-period-key"],
            started=self.world.time,
            works=behaviour.status == 200,
        )
        _check_placeholder(record.job, call.time, parse_qs(address.query))
        record.calls.append(call)
        if behaviour.status is REFUSED:
            self._end(record, call, Ending.FAILED)
            raise ConnectionRefusedError
        try:
            await asyncio.sleep(behaviour.seconds)
        except asyncio.CancelledError:
            self._end(record, call, Ending.TIMEOUT)
            raise
        endings = {200: Ending.OK, 502: Ending.BAD_GATEWAY}
        if behaviour.seconds >= 25:  # A router reports its own timeout in this way.
            endings |= dict.fromkeys((502, 503), Ending.TIMEOUT)
        self._end(record, call, endings.get(behaviour.status, Ending.FAILED))
        return behaviour.status, None

    def _find_behaviour(self, job):
        for trouble in reversed(self.troubles):
            if job.name in trouble.jobs and self.world.time < trouble.until:
                return trouble.behaviour
        return Behaviour()

    def _end(self, record, call, ending):
        if call.ending is None:
            call.ended, call.ending = self.world.time, ending
            self.world.log(
                f"{record.job.name}: {'repair' if call.is_rerun else 'call'} for {show(call.time)}",
                f"from {show(call.started)}: {ending.value}{', work done' if call.works else ''}",
            )


def _check_placeholder(job, time, query):
    """The log has the time of the header, so the URL must name the same."""
    if job.placeholder == "fire_date":
        assert query["for"] == [to_rfc3339(time)[:10]], (query, time)
    elif job.placeholder:
        assert abs(_READERS[job.placeholder](query["for"][0]) - time) < 1, (query, time)
