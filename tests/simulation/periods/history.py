"""The evidence about one sequence. Times are seconds, and a period is a label."""

from collections.abc import Callable
from dataclasses import dataclass, field
from math import inf


@dataclass(frozen=True)
class Work:
    """One period of one job or monitor."""

    job: str
    period: str

    def __str__(self):
        return f"{self.job} for {self.period}"


@dataclass
class Call:
    """What a target received, or what a monitored program did."""

    work: Work
    started: float
    ended: float = inf
    succeeded: bool = False
    execution: str = ""
    responded: bool = True
    """Whether Tocsin was still there to receive the result."""
    fire_time: float = inf
    """Where the period of ``work`` ends."""


@dataclass(frozen=True)
class Window:
    """The time that a successful call was told to process. These times are fire times."""

    work: Work
    since: float
    until: float
    previous: float | None = None
    """The job's last scheduled time before ``until``, if ``until`` is one too."""


@dataclass(frozen=True)
class Due:
    """Work that a schedule made due, or a trigger that was accepted."""

    work: Work
    at: float
    triggered: bool = False
    """Each plain trigger is work of its own, even if others have the same time."""


@dataclass(frozen=True)
class NamedRun:
    """A run that a person asked for by a trigger, with or without ``--for``, or a single retry."""

    work: Work
    at: float
    execution: str
    may_repeat: bool = True
    """A plain trigger asks for new work, so never for a repeat."""


@dataclass
class Backfill:
    """An accepted request. Only ``--all`` asks for repeats, and only ``job`` ignores parents."""

    job: str
    at: float
    repeats: tuple[str, ...] = ()
    """The jobs to which ``--all`` applies."""
    ended: float = inf
    """For ``job``; its children may take longer."""


@dataclass(frozen=True)
class Acceptance:
    """A request with ``repeat_uncertain``, for one of the jobs that it applies to."""

    job: str
    at: float


@dataclass(frozen=True)
class Record:
    """An entry of the public history of executions."""

    work: Work
    state: str
    reason: str | None = None
    ended: float = inf
    execution: str = ""
    trigger: str = "schedule"


@dataclass
class Pause:
    job: str
    started: float
    ended: float = inf


@dataclass
class Snapshot:
    """What a person could see at a time when nothing had happened for some minutes."""

    at: float
    records: list[Record] = field(default_factory=list)
    down: set[str] = field(default_factory=set)
    """The jobs and monitors in open incidents."""


@dataclass
class Repair:
    """The result of repairing everything twice, after every cause was removed."""

    snapshot: Snapshot
    repeated_at: float = inf
    remaining: list[Work] = field(default_factory=list)
    shown_open: list[Work] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    """Repairs that were refused, or did not end."""


@dataclass
class History:
    needs: Callable[[Work], list[Work]] = lambda _: []
    """The parents' periods that belong to a period."""
    follows: dict[str, str] = field(default_factory=dict)
    """For each unscheduled child, the parent whose successes make it due. Parents come first."""
    standbys: dict[str, str] = field(default_factory=dict)
    """For each standby, the monitor whose work it does."""
    does_work_of: Callable[[Due, Due], bool] = lambda _trigger, _due: False
    """Whether a plain trigger before some scheduled work may have done that work."""
    due: list[Due] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)
    windows: list[Window] = field(default_factory=list)
    named: list[NamedRun] = field(default_factory=list)
    backfills: list[Backfill] = field(default_factory=list)
    pauses: list[Pause] = field(default_factory=list)
    accepted: list[Acceptance] = field(default_factory=list)
    rescheduled: bool = False
    alerts: list[tuple[str, float]] = field(default_factory=list)
    """Jobs and monitors, each with a time at which an incident showed it as down."""
    before_repair: Snapshot | None = None
    repair: Repair | None = None
