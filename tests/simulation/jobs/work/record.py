"""What happened to one job, as its application and its owner saw it. Times are in seconds."""

from dataclasses import dataclass, field
from enum import Enum
from math import inf

from tests.simulation.jobs.work.kinds import Job
from tests.support.stories.clock import DAY, HOUR, MINUTE

NOT_DONE, CHECK = "not_done", "check"

CLAIM_HORIZON = 30
"""A node may take a run this long before it is due."""


def show(time):
    day, rest = divmod(round(time, 1), DAY)
    return f"{day:.0f}d {rest // HOUR:02.0f}:{rest % HOUR // MINUTE:02.0f}:{rest % MINUTE:04.1f}"


class Ending(Enum):
    """How a call ended for the caller."""

    OK = "ok"
    FAILED = "failed"
    """The connection was refused, or the application reported a failure."""
    BAD_GATEWAY = "bad gateway"
    TIMEOUT = "timeout"
    CUT = "cut by a crash"


@dataclass(kw_only=True)
class Call:
    time: float
    """The scheduled time that the call is for, or the moment of its trigger."""
    run: str
    is_rerun: bool = False
    """Whether its run is not the first for that time, which here means that it is a repair's."""
    started: float
    ended: float = inf
    ending: Ending | None = None
    works: bool
    """Whether the application does the work. It goes on when the caller hangs up."""


@dataclass(kw_only=True)
class Pause:
    start: float
    end: float = inf
    skips_times: bool = False
    holds: bool = False
    """Whether its work is to run afterwards."""

    def includes(self, time):
        return self.start <= time < self.end


@dataclass(kw_only=True)
class Look:
    """The job's entries on the list of undone work at one moment."""

    at: float
    entries: dict[float, str]
    """The state of each, by its time."""
    is_quiet: bool = True
    """Whether the job had no due run and no repair in progress."""


@dataclass(kw_only=True)
class Repair:
    shown: Look
    """The list just before the request."""
    is_bulk: bool = False
    named_checks: frozenset[float] | None = None
    """The times that the response names as left over. A bulk repair names none."""

    @property
    def at(self):
        return self.shown.at


@dataclass(kw_only=True)
class Record:
    job: Job
    created: float
    calls: list[Call] = field(default_factory=list)
    looks: list[Look] = field(default_factory=list)
    pauses: list[Pause] = field(default_factory=list)
    triggers: list[float] = field(default_factory=list)
    repairs: list[Repair] = field(default_factory=list)
    marks: dict[float, float] = field(default_factory=dict)
    """When the person marked each time as done or skipped."""
    crashes: list[float] = field(default_factory=list)
    parent: Record | None = field(default=None, repr=False)
    children: list[Record] = field(default_factory=list, repr=False)

    @property
    def quiet_looks(self):
        return [look for look in self.looks if look.is_quiet]

    def calls_for(self, time, until=inf):
        return [call for call in self.calls if call.time == time and call.started <= until]

    def later_calls(self, time, until):
        """Return the calls for other times that have started since ``time``."""
        return [call for call in self.calls if call.time != time <= call.started <= until]

    def is_made_up_for(self, time, until):
        """Whether a call for another time has since succeeded with the same work."""
        return any(
            call.ending is Ending.OK
            and call.ended <= until
            and self.job.does_same_work(time, call.time)
            for call in self.later_calls(time, until)
        )

    def pause_at(self, time):
        return next((pause for pause in self.pauses if pause.includes(time)), None)

    def pause_of(self, time):
        """Return the pause that keeps a time from running. None does so for a trigger."""
        return self.pause_at(time) if self.job.is_scheduled_at(time) else None

    def is_held(self, time, until):
        """Whether a pause that holds work, and had begun by ``until``, may have stopped a time.

        It has not if the time was on the list before it, or if a call for it had succeeded.
        """
        return any(
            pause.holds
            and time < pause.end
            and pause.start <= until
            and (pause.includes(time) or not self._had_ended(time, pause.start))
            for pause in self.pauses
        )

    def _had_ended(self, time, at):
        repair = self.last_repair(at)
        looks = [look for look in self.quiet_looks if time < look.at <= at]
        is_rerun = repair is not None and not any(look.at > repair.at for look in looks)
        return bool(looks) and not is_rerun

    def has_input(self, time, until):
        """Whether the job's parent, if any, has a success that counts for a time."""
        if (parent := self.parent) is None:
            return True
        calls = (call for call in parent.calls if parent.job.is_scheduled_at(call.time))
        ends = [call.ended for call in calls if call.time >= time and call.ending is Ending.OK]
        return min(ends, default=inf) <= until

    def is_settled_by_person(self, time, until):
        pause = self.pause_of(time)
        return self.marks.get(time, inf) <= until or bool(pause and pause.skips_times)

    def last_repair(self, until):
        return next((repair for repair in reversed(self.repairs) if repair.at <= until), None)

    def is_retried_blindly(self, call):
        """Whether the job's defaults repeat such a call, although it may have done the work."""
        return call.ending is Ending.CUT or (call.ending is Ending.TIMEOUT and self.job.is_poll)
