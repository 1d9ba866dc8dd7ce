"""What a world leaves behind for the oracle. Times are seconds since its first midnight."""

from dataclasses import dataclass, field
from enum import StrEnum
from math import inf

from tests.support.stories.clock import DAY, HOUR, MINUTE

GRACE = 4 * MINUTE
"""The grace period of each monitor."""
WAKE_UP = 35
"""How long a node needs after a jump of the clock until each of its loops has run."""
PAGER = "pager"
HOST = "db"
HOST_WAIT = HOUR
"""How long a script's run waits for its host."""


class Kind(StrEnum):
    ALERT = "alert"
    """Also a recovery."""
    ACTION = "action"
    """It says that a person has acknowledged or closed an incident."""
    SUMMARY = "summary"
    RESOLVE = "resolve"


class Result(StrEnum):
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    MISSED = "missed"
    LOST = "lost"
    BLOCKED = "blocked"
    """A child was not called at its time. The oracle derives that from the schedule."""


@dataclass(frozen=True, kw_only=True)
class Rule:
    """What a team has set for its subjects, besides their channels."""

    escalate_after: float | None = None
    escalate_to: str | None = None
    remind: float | None = None
    severity: str | None = None


@dataclass(frozen=True, kw_only=True)
class Subject:
    name: str
    kind: str
    """``job``, ``monitor``, ``script`` for a runner's job, or ``call`` for a one-off call."""
    first: float
    every: float = inf
    host: str = ""
    is_latest: bool = False
    never_repeats: bool = False
    parent: str | None = None
    channels: tuple[str, ...] = ("team",)
    """Its email channel, and perhaps the pager."""
    rule: Rule = Rule()
    takes: float = 0
    """How long a monitor's run takes before it fails, which is far longer than it may."""

    @property
    def cron(self):
        hour, minute = divmod(self.first // MINUTE, 60)
        if self.every == DAY:
            return f"{minute} {hour} * * *"
        step = self.every // MINUTE
        return ",".join(map(str, range(minute % step, 60, step))) + " * * * *"

    def list_times(self, until):
        if self.kind == "call":
            return [self.first]
        return list(range(self.first, int(until), self.every))


@dataclass(frozen=True, kw_only=True)
class Run:
    name: str
    at: float
    scheduled: float
    """A retry keeps the scheduled time of the run that it repeats."""
    result: Result


@dataclass(frozen=True, kw_only=True)
class Action:
    at: float
    verb: str
    """``acknowledge``, ``silence``, ``close``, ``retry`` or ``pause``."""
    incident: int | None = None
    name: str | None = None
    """The subject that was paused."""
    until: float = inf
    """When the silence or pause ends."""


@dataclass(frozen=True, kw_only=True)
class Message:
    at: float
    channel: str
    title: str
    kind: Kind
    incident: int | None = None
    down: frozenset[str] = frozenset()
    recovered: frozenset[str] = frozenset()
    warned: frozenset[str] = frozenset()
    """Those that are down only because too many of their runs fail."""
    key: str | None = None
    """The alert of a pager."""

    @property
    def names(self):
        return self.down | self.recovered

    def __str__(self):
        key = f", key {self.key[:13]}{self.key[36:]}" if self.key else ""
        return (
            f"{format_time(self.at)} {self.channel} got {self.title!r} "
            f"(incident {self.incident}{key}) "
            f"down={sorted(self.down)} recovered={sorted(self.recovered)}"
        )


@dataclass(kw_only=True)
class Record:
    subjects: dict[str, Subject]
    end: float
    runs: list[Run] = field(default_factory=list)
    actions: list[Action] = field(default_factory=list)
    messages: list[Message] = field(default_factory=list)
    jumps: list[tuple[float, float]] = field(default_factory=list)
    """The times that the clock has skipped, in which no node could send anything."""

    def is_paused(self, name, at):
        return any(pause.at <= at <= pause.until for pause in self.list_pauses(name))

    def find_next_pause(self, name, at):
        """Return when the pause begins that is in force at a time, or else the next one."""
        return min((pause.at for pause in self.list_pauses(name) if pause.until > at), default=inf)

    def list_pauses(self, name):
        return [action for action in self.actions if action.name == name]

    def list_ancestors(self, name):
        parent = self.subjects[name].parent
        return [parent, *self.list_ancestors(parent)] if parent else []

    def allow_for_jumps(self, at):
        """Return when a node has done what was due at a time, which the clock may have skipped."""
        for start, end in self.jumps:
            if start - WAKE_UP < at <= end:
                at = end + 0.001
        return at + WAKE_UP


def format_time(at):
    return f"{int(at // HOUR):02}:{int(at // MINUTE % 60):02}:{int(at % MINUTE):02}"
