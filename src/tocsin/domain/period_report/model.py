"""The query of a period report, its rows, and their counts."""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from tocsin.domain.executions.model import Reason
from tocsin.domain.instant import MAX_INSTANT, MINUTE, Millis
from tocsin.domain.jobs.model import Job, Overlap
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.monitors.state import Outage
from tocsin.domain.periods.marks import Pause
from tocsin.domain.periods.state import Cause, Status
from tocsin.domain.value import Value

LATE_AFTER: Millis = MINUTE

MAX_DERIVED = 50_000
"""The most unusual runs that one report reads. Beyond that, its counts are lower bounds."""


class ReportQuery(Value, frozen=True, kw_only=True):
    """Selects the periods in ``[since, until)`` of the jobs and monitors that match."""

    namespace: str
    since: Millis
    until: Millis
    any_tags: tuple[str, ...] | None = None
    tags: tuple[str, ...] = ()
    text: str | None = None
    job_id: str | None = None
    only_unusual: bool = False
    """Whether to leave out monitors, and the jobs that have only punctual successes.

    Each one-off job then has a row of its own.
    """


class Note(StrEnum):
    """Why a period is mentioned, where its own reason does not say."""

    OUTAGE = "outage"
    LATE = "late"
    REPAIRED = "repaired"
    OVERDUE = "overdue"
    """It has been due for over a minute, and no node has created its run."""


class Why(NamedTuple):
    """A reason that several periods of a row can share."""

    kind: Note | Cause | Reason
    stop: Outage | Pause | None = None
    """What kept them from running on time."""


@dataclass(slots=True)
class Counts:
    """Periods by status. ``late``, ``no_record`` and ``just_due`` are parts of other counts."""

    done: int = 0
    not_done: int = 0
    check: int = 0
    skipped: int = 0
    in_progress: int = 0
    late: int = 0
    no_record: int = 0
    """Those of ``check`` whose history has expired."""
    just_due: int = 0
    """Those of ``in_progress`` that became due in the last minute, and so are no news."""

    @property
    def due(self) -> int:
        """All periods."""
        return self.done + self.not_done + self.check + self.skipped + self.in_progress

    def add(self, other: Counts) -> None:
        """Add other counts to these."""
        for name in self.__slots__:
            setattr(self, name, getattr(self, name) + getattr(other, name))


class Verdict(NamedTuple):
    """What a report says about a period. Without ``why``, it is done on time or only just due."""

    status: Status
    why: Why | None = None
    detail: str = ""
    started_at: Millis | None = None
    """When its run started, if that was late."""


@dataclass(slots=True)
class Tally:
    """The periods of a row that share a reason, with the earliest as an example."""

    time: Millis
    example: Verdict
    subject: Job | Monitor
    counts: Counts = field(default_factory=Counts)
    first_started: Millis = MAX_INSTANT
    """The time of the earliest that is done or in progress."""
    names: list[str] = field(default_factory=list)
    """In a row of one-off jobs, all that have this reason."""


class Mark(NamedTuple):
    """A period that a timeline draws by itself."""

    time: Millis
    verdict: Verdict
    run_id: str | None


@dataclass(slots=True, kw_only=True)
class Row:
    """The periods of one job or monitor, or of the one-off jobs that share a tag."""

    name: str
    subject: Job | Monitor | None = None
    """``None`` for one-off jobs, whose ``name`` is their first tag or else empty."""
    counts: Counts = field(default_factory=Counts)
    tallies: dict[Why, Tally] = field(default_factory=dict)
    listed: int = 0
    """How many of its periods are on the list of undone work."""
    down: list[tuple[Millis, Millis]] = field(default_factory=list)
    """When a monitor was down."""
    marks: list[Mark] = field(default_factory=list)
    """The late starts of a job, or each run of one-off jobs."""
    is_partial: bool = False
    """Whether its older periods were not read."""

    def count(self, subject: Job | Monitor, time: Millis, verdict: Verdict, size: int = 1) -> None:
        """Add periods that share a verdict, of which the first is at ``time``."""
        added, why = Counts(), verdict.why
        setattr(added, verdict.status.value, size)
        if why is None:
            added.just_due = added.in_progress
        else:
            added.late = added.done
            added.no_record = size * (why.kind is Cause.HISTORY_EXPIRED)
            started = time if added.done or added.in_progress else MAX_INSTANT
            self._add_tally(why, Tally(time, verdict, subject, added, started))
        self.counts.add(added)

    def merge(self, other: Row) -> None:
        """Add another row's periods to this one."""
        self.counts.add(other.counts)
        self.listed += other.listed
        self.marks += other.marks
        for why, tally in other.tallies.items():
            self._add_tally(why, tally)
            self.tallies[why].names.append(other.name)

    def _add_tally(self, why: Why, added: Tally) -> None:
        own = self.tallies.setdefault(why, Tally(added.time, added.example, added.subject))
        if added.time < own.time:
            own.time, own.example, own.subject = added.time, added.example, added.subject
        own.first_started = min(own.first_started, added.first_started)
        own.counts.add(added.counts)

    @property
    def is_clean(self) -> bool:
        """Whether the record shows that every period was done on time, or is only just due."""
        return not (self.tallies or self.down or self.is_partial)

    @property
    def main_reason(self) -> tuple[Why, Tally] | None:
        """The most frequent reason; of equally frequent ones, that with more work left undone."""

        def weigh(pair: tuple[Why, Tally]) -> tuple[int, ...]:
            counts = pair[1].counts
            return counts.due, counts.not_done, counts.check, counts.late, -pair[1].time

        return max(self.tallies.items(), key=weigh, default=None)

    @property
    def outgrows_interval(self) -> bool:
        """Whether it is a poll that states no ``overlap``, and works, but skips most times."""
        job, tally = self.subject, self.tallies.get(Why(Reason.OVERLAP))
        if not (isinstance(job, Job) and tally and job.spec.is_poll):
            return False
        is_default = job.spec.overlap is Overlap.SKIP and job.spec.leaves_open("overlap")
        works = self.counts.done > 0 and not self.counts.not_done
        return is_default and works and 2 * tally.counts.due > self.counts.due


class Rows(NamedTuple):
    """What the store has found for a query."""

    rows: list[Row]
    outages: list[Outage]
    notes: dict[tuple[str, Millis], str]
    """The notes of pauses, by the id of their job or monitor and by their start."""
    is_partial: bool
    """Whether a limit has left out jobs, monitors or runs of an unknown number of rows."""
