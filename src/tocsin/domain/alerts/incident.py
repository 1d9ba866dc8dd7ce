"""Incidents, which track jobs and monitors that fail for one cause until they recover."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, NamedTuple, TypeAlias, TypedDict

from tocsin.domain.instant import Millis

Position: TypeAlias = tuple[Millis, int]
"""A point in the growth of an incident: when a subject joined, and how many it then had."""

FIRST_POSITION: Position = (0, 0)
"""The position of the subject that has opened an incident."""


class SubjectKind(StrEnum):
    """Whether an alert is about a job, a monitor or a component, such as a runner."""

    JOB = "job"
    MONITOR = "monitor"
    COMPONENT = "component"


# Fields of this type are named `trouble`, because stored data and the API use that name.
class AlertType(StrEnum):
    """The type of problem that caused an alert."""

    FAILED = "failed"
    MISSED = "missed"
    LATE = "late"
    OVERRUN = "overrun"
    """A run exceeded its maximum duration."""
    STALE = "stale"
    """The heartbeats of a run stopped."""
    NEVER_REPORTED = "never_reported"
    """The first deadline passed without any report."""
    SILENT = "silent"
    """No report has arrived since an outage of Tocsin."""
    UNPROVEN = "unproven"
    """Scheduled times have passed without a proven success, for whatever reason."""
    UNAVAILABLE = "unavailable"
    """A component does not work, or fails to do some of its work."""
    DEGRADED = "degraded"
    """A component works but needs attention, or too many runs of a job or monitor fail."""


class Severity(StrEnum):
    """The severity of an incident, from lowest to highest."""

    INFO = "info"
    WARNING = "warning"
    CRITICAL = "critical"


SEVERITY_RANK = {severity: weight for weight, severity in enumerate(Severity)}


class Closing(StrEnum):
    """The reason why an incident closed."""

    RECOVERED = "recovered"
    BY_HAND = "by_hand"
    MARKED = "marked"
    """A person has marked a job's period as done. It is stored as a recovery, and acts as one."""
    DELETED = "deleted"
    PAUSED = "paused"
    EXPIRED = "expired"
    """The incident of a one-off job or monitor timed out after 24 hours."""
    RESCHEDULED = "rescheduled"
    """After an edit of its schedule or calendar, a monitor no longer expects the missed run."""
    CLOCK_RESET = "clock_reset"
    """A monitor's deadline had passed only by a clock that was ahead."""
    ACCEPTED = "accepted"
    """A user has accepted a monitor's unproven results, or a skip or mark has made up for them."""
    SUPERSEDED = "superseded"
    """The subject has another kind of problem now, which has its own incident."""

    @property
    def sets_aside(self) -> bool:
        """Whether a pause, an edit or the like closed the incident, without a recovery."""
        return not (self.is_announced or self is Closing.EXPIRED)

    @property
    def is_announced(self) -> bool:
        """Whether channels get a new message. Other reasons only update existing messages."""
        return self in {Closing.RECOVERED, Closing.BY_HAND, Closing.MARKED}


@dataclass(frozen=True, kw_only=True, slots=True)
class Link:
    """A related URL, such as a runbook."""

    title: str
    url: str


class Awaited(NamedTuple):
    """A parent that a sentence names, with the name that it had then."""

    kind: SubjectKind
    id: str
    name: str


class _AwaitedField(TypedDict, total=False):
    awaited: Any


def awaited_json(awaited: Sequence[Awaited]) -> _AwaitedField:
    """Render the field with the parents that a record's texts name, which hides them from keys."""
    return {"awaited": [parent._asdict() for parent in awaited]} if awaited else {}


@dataclass(frozen=True, kw_only=True, slots=True)
class Subject:
    """A job, a monitor or a problem of a component within an incident."""

    kind: SubjectKind
    id: str
    name: str
    title: str = ""
    """An optional display name."""
    trouble: AlertType
    since: Millis
    """When the problem began."""
    last_at: Millis
    """The time of the latest occurrence."""
    count: int = 1
    """The number of consecutive failures or missed runs."""
    error: str | None = None
    """The last error, as it was reported: plain text of any characters, up to 500."""
    host: str | None = None
    """The host that a job calls, or the machine that a monitor's report came from."""
    target: str | None = None
    """What a job calls or runs, such as a method and a URL; without credentials."""
    description: str = ""
    """The beginning of its description."""
    output: str | None = None
    """The response excerpt or the body of the failure report, up to 2,000 characters."""
    from_worker: bool = False
    """Whether a job's ``output`` is the end of a worker's output, not the start of a response."""
    hint: str | None = None
    """One sentence that suggests what to check."""
    execution_id: str | None = None
    owner: str | None = None
    mention: str | None = None
    """The id of the Slack user to mention in notifications."""
    links: tuple[Link, ...] = ()
    tags: tuple[str, ...] = ()
    changed: str | None = None
    """A description of the last edit of the job or monitor, and of who made it."""
    recovered_at: Millis | None = None
    set_aside: bool = False
    """Whether the alert ended by a pause, an edit or a deletion instead of a recovery."""
    is_superseded: bool = False
    """Whether it was set aside because it has another problem now."""
    marked_by: str | None = None
    """Who ended the alert by marking a period as done, although no run has succeeded."""
    joined: Position = FIRST_POSITION
    """Where its present stretch of bad runs began. A message from before then has not named it."""
    caused_by: tuple[str, ...] = ()
    """The ids of the jobs and monitors that a job's run waits for, or of a monitor's parent."""
    offline_runners: tuple[str, ...] = ()
    """The ids of the problems of the offline runners that a job's run lacks."""
    open_periods: int = 0
    """In a message about a job's recovery: its undone periods that no run or repair is doing."""
    last_success_at: Millis | None = None
    """When the subject last succeeded. Set only in a message about a missed or unproven run."""
    timezone: str | None = None
    """The time zone of its schedule; ``None`` for UTC, which is also a schedule's default."""
    outage_end: Millis | None = None
    """If a report may have been lost in an outage of Tocsin, its end. It began at ``since``."""
    missed_since: Millis | None = None
    """The first run that was missed after the last failure, which the other fields describe."""
    missed_at: Millis | None = None
    """When the latest of those runs was missed."""
    quiet_until: Millis | None = None
    """The monitor's first deadline after the silence in which it missed runs."""
    severity: Severity | None = None
    """The severity that its rule gave its last alert; ``None`` for the default of ``trouble``."""
    awaited: tuple[Awaited, ...] = ()
    """The parents that ``error`` names."""
    is_paused: bool = False
    """Whether an alert rule has paused the job, as ``changed`` then says."""
    is_estimate: bool = False
    """Whether the time limit of an overrun was only learned from earlier runs."""
    needs_check: bool = False
    """Whether a call of a job that is tracked, or must never repeat one, may have worked."""
    is_tolerable: bool = False
    """Whether a setting would have spared its alert. For a job, it is set only in a message."""
    failure_key: str | None = None
    """Equal for jobs that have failed on the same host with the same status or error."""
    waits_until: Millis | None = None
    """When its second chance ends, or has ended. See ``second_chance``."""
    never_repeats: bool = False
    """Whether it is a job that must never repeat a call."""

    def waits_at(self, now: Millis) -> bool:
        """Whether its second chance still keeps it from being announced."""
        return self.waits_until is not None and now < self.waits_until

    @property
    def only_waits_for_parent(self) -> bool:
        """Whether its only problem is a run that waits for its parents."""
        is_late_job = self.kind is SubjectKind.JOB and self.trouble is AlertType.LATE
        return is_late_job and bool(self.caused_by)

    @property
    def awaited_causes(self) -> tuple[str, ...]:
        """The ids of the parents or runners for which its run waits, and may still take place."""
        if self.only_waits_for_parent:
            return self.caused_by
        return self.offline_runners if self.trouble is AlertType.MISSED else ()

    @property
    def causes(self) -> tuple[str, ...]:
        """The ids of the subjects that may explain its problem."""
        return self.caused_by + self.offline_runners

    @property
    def is_down(self) -> bool:
        """Whether the subject has neither recovered nor left its incident."""
        return self.recovered_at is None

    @property
    def is_single_run(self) -> bool:
        """Whether its problem is about one bad run, with none missed after it."""
        return self.count == 1 and self.missed_since is None

    @property
    def paused_by_rule(self) -> bool:
        """Whether an alert rule has paused the job, which keeps it down until it is resumed."""
        return self.recovered_at is None and self.is_paused

    @property
    def is_longer_than_usual(self) -> bool:
        """Whether a monitor's run is past a time limit that is only Tocsin's estimate."""
        return self.trouble is AlertType.OVERRUN and self.is_estimate

    @property
    def display_name(self) -> str:
        """The title of the job or monitor, or its name if it has no title."""
        return self.title or self.name


@dataclass(frozen=True, kw_only=True, slots=True)
class Incident:
    """An incident with its affected jobs and monitors, as shown in notifications."""

    id: str
    namespace: str
    number: int
    """A sequential number, unique within the store."""
    severity: Severity
    cause: str
    """The grouping key, such as a target's host."""
    subjects: tuple[Subject, ...]
    """The listed subjects, in the order of ``order_subjects``."""
    more: int = 0
    """The number of jobs and monitors that are omitted from ``subjects``."""
    more_down: int = 0
    """The number of omitted jobs and monitors that are down."""
    opened_at: Millis
    updated_at: Millis
    closed_at: Millis | None = None
    closing: Closing | None = None
    acknowledged_at: Millis | None = None
    acknowledged_by: str | None = None
    acknowledged_note: str | None = None
    closed_by: str | None = None
    closed_note: str | None = None
    unreached: tuple[tuple[str, str], ...] = ()
    """Unreachable channels, each with its error."""
    relapse_offset: Millis = 0
    """What to add to the downtime of a reopened incident, mainly to leave out the healthy time."""

    @property
    def open(self) -> bool:
        """Whether the incident is open."""
        return self.closed_at is None

    @property
    def host_stopped(self) -> bool:
        """Whether a warning about two hosts closed because one stopped. The note names it."""
        return self.closing is Closing.PAUSED and self.closed_note is not None

    @property
    def announces_closing(self) -> bool:
        """Whether the incident has closed in a way that channels get a new message about."""
        return self.closing is not None and (self.closing.is_announced or self.host_stopped)

    @property
    def down(self) -> tuple[Subject, ...]:
        """The incident's jobs and monitors that have not recovered."""
        return tuple(subject for subject in self.subjects if subject.recovered_at is None)

    @property
    def subject_count(self) -> int:
        """The number of affected jobs and monitors, including those omitted from ``subjects``."""
        return len(self.subjects) + self.more

    @property
    def down_count(self) -> int:
        """The number of the incident's jobs and monitors that are still down."""
        return len(self.down) + self.more_down


def measure_downtime(
    subjects: Sequence[Subject],
    opened_at: Millis,
    closed_at: Millis,
    relapse_offset: Millis,
    *,
    all_listed: bool = True,
) -> Millis:
    """Return the time from a closed incident's first failure to its last recovery.

    Both can be earlier than its opening and closing, such as when they were reported late.
    The time between a recovery and a relapse does not count.
    """
    began = min([opened_at, *(subject.since for subject in subjects)])
    ends = [subject.recovered_at or closed_at for subject in subjects]
    return max(0, (max(ends) if ends and all_listed else closed_at) - began + relapse_offset)
