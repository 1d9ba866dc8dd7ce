"""The state of a monitor: its health, its live runs, and the reports that change them."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from msgspec import field

from tocsin.domain.alerts.detection.safety_net import Outcome
from tocsin.domain.alerts.incident import AlertType
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.model import OUTAGE_AFTER, Health, MonitorSpec
from tocsin.domain.monitors.twin_hosts import ReportingHosts
from tocsin.domain.numbers.history import Measurement
from tocsin.domain.stored_sentences import is_about_estimate
from tocsin.domain.value import Value

_STORED_KEYS = {
    "seen_at": "heard_at",
    "check_at": "look_at",
    "alerting": "told",
    "expired": "given_up",
    "has_heartbeat": "beats",
    "source_silent_since": "held_since",
}


class ReportStatus(StrEnum):
    """The event that a report describes."""

    STARTED = "started"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    HEARTBEAT = "heartbeat"
    LOG = "log"
    ENDED = "ended"
    """The run is over, and its result is unknown."""
    SKIPPED = "skipped"
    """It started on time, and did no work. ``SkipReason`` says why."""


class SkipReason(StrEnum):
    """Why a run did no work. Only the first reason proves that no work is left undone."""

    NOTHING_TO_DO = "nothing_to_do"
    LOCKED = "locked"
    """Another run held the job's lock."""
    INFERRED = "inferred"
    """A watcher has concluded from outside that the run was skipped."""


RESULTS = frozenset({ReportStatus.SUCCEEDED, ReportStatus.FAILED})
NO_RESULTS = frozenset({ReportStatus.ENDED, ReportStatus.SKIPPED})
"""The statuses that end a run without saying whether it succeeded."""


class Report(Value, frozen=True, kw_only=True):
    """A report from a monitored program."""

    id: str
    status: ReportStatus
    at: Millis
    """Arrival time, by the server's clock."""
    client_time: Millis | None = None
    """Time of the event by the client's clock, which may be wrong."""
    delay: Millis | None = None
    """How long the client kept the report before sending it, if known."""
    run: str = ""
    """The run id; empty if the client sent none."""
    exit_status: int | None = None
    duration: Millis | None = None
    error: str | None = None
    """One line: why the run failed, or why the report or a part of it was ignored."""
    details: str | None = None
    """JSON that the program attached, as text."""
    continues: bool = False
    """Whether a start report during an unfinished run counts as a heartbeat of that run."""
    pending: bool = False
    """Whether this log report announces that the next run has not started yet."""
    will_retry: bool = False
    """Whether this log report is a failed attempt, after which its run waits for a retry."""
    resumes_in: Millis | None = None
    """How long until the scheduler starts the retry, or the last of ``new_parts``."""
    blocked: bool = False
    """Whether this log report says that its run cannot go on."""
    part: str = ""
    """The id of the part of the run that the report is about; empty for the run's first part."""
    new_parts: tuple[str, ...] = ()
    """The ids of the parts that the reported part has started, which must succeed too."""
    skip_reason: SkipReason | None = None
    guarded: bool = False
    """Whether the run ended with status 1, which may come from a guard or from the work."""
    hint: str | None = None
    """What a person can do so that such runs prove their work."""
    has_unknown_word: bool = False
    """Whether it is ``ENDED`` because a ping's query has an unknown status. It is not stored."""
    manual: bool = False
    """Whether a person started the run, which therefore says nothing about the schedule."""
    ignored: bool = False
    """Whether the report had no effect because of a filter or a pause."""
    body: bytes | None = None
    size: int = 0
    """Size of the body in bytes, when it is not loaded."""
    method: str = "POST"
    host: str | None = None
    """Name or address of the reporting machine."""
    source: str | None = None
    """The client's address and user agent, or the queue's URL if the report is ``queued``."""
    queued: bool = False
    """Whether a message queue delivered it, so its delay is exact and duplicates share an id."""
    namespace: str | None = None
    """The namespace of the sender's key; ``None`` for a ping URL. It is not stored."""

    @property
    def happened_at(self) -> Millis:
        """Time of the event by the server's clock."""
        return self.at - self.delay if self.delay else self.at


class Run(Value, frozen=True, kw_only=True, omit_defaults=True, rename=_STORED_KEYS):
    """A run of a monitored program that has started and not yet ended."""

    id: str
    started_at: Millis
    seen_at: Millis
    """The arrival time of the run's last report."""
    has_heartbeat: bool = False
    expired: bool = False
    """Whether the run can raise no more alerts, because it timed out or was already alerted on."""
    restarted_at: Millis | None = None
    """The latest of several starts without a run id. The deadline counts from the first."""
    client_time: Millis | None = None
    """The time of the run's latest start report, by the client's clock."""
    wait_until: Millis = 0
    """The run does not time out before this: after a delayed start, its end may be in transit."""
    awaits_retry: bool = False
    """Whether the run is between two attempts, when it sends no heartbeats."""
    is_counted: bool = False
    """Whether the run was counted as a failure when it timed out, so it is not counted again."""
    resumes_at: Millis = 0
    """When the scheduler continues the delayed run. The default time limit counts from then."""
    blocked_at: Millis | None = None
    """When the run was first reported as blocked. It must start again within the grace period."""
    obstacle: str = ""
    """The reported reason why the run is blocked."""
    parts: tuple[str, ...] = ()
    """The ids of the parts that must still succeed. Empty until the first part has succeeded."""
    named_at: Millis = 0
    """When a log report last named the run, which shows that its process is alive."""
    usual_limit: Millis | None = None
    """How long the run may take, judging by the monitor's earlier successes."""
    is_overtaken: bool = False
    """Whether a run that started later has succeeded since this one's last log or heartbeat."""

    @property
    def last_start(self) -> Millis:
        """The time of the run's latest start report, from which the duration is measured."""
        return self.restarted_at or self.started_at


class RunEnd(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The final status and end time of a run, kept to recognize duplicate reports."""

    status: ReportStatus | None
    """The status that the client reported; ``None`` if a user cancelled the run."""
    at: Millis
    client_time: Millis | None = None
    counted_until: Millis = 0
    """If the run failed, a retry that begins before this time is not counted as another failure."""


class ReplacedSchedule(Value, frozen=True, kw_only=True):
    """A schedule that applied until an edit."""

    until: Millis
    stored: dict[str, Any] | None
    """The schedule as stored JSON; ``None`` if the monitor had no schedule."""


class Overdue(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The first due time that passed without a run, under the schedule of that moment."""

    since: Millis
    earlier_misses: int = 0
    """The monitor's count of missed runs before that time."""
    schedules: tuple[ReplacedSchedule, ...] = ()
    """The schedules replaced since then, oldest first, by which a delayed report is judged."""


class Unproven(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The scheduled times that have passed since the last proven success."""

    count: int
    since: Millis
    at: Millis
    """The first and the last of them."""
    outcome: Outcome
    detail: str | None = None
    output: str | None = None
    hint: str | None = None
    """What happened at the last of them, and the cure that its report gave."""
    warn_at: Millis | None = None
    has_warned: bool = False
    has_waited: bool = False
    """Whether an outage of Tocsin has postponed the warning."""


class Unresolved(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A problem from before or during a pause, which is kept as long as its alert would be."""

    trouble: AlertType
    since: Millis
    count: int
    error: str | None = None
    due_at: Millis | None = None
    """When the first missed run was due."""


class Durations(Value, frozen=True, kw_only=True, array_like=True):
    """The longest successes of a month and of the month before, as ``usual_duration`` counts."""

    successes: int
    month: int
    longest: Millis
    longest_before: Millis | None


@dataclass(frozen=True, kw_only=True, slots=True)
class Outage:
    """A period in which no node could receive reports."""

    start: Millis
    end: Millis

    def exceeds_threshold(self, spec: MonitorSpec | None = None) -> bool:
        """Whether the outage was long enough to excuse a monitor's missing report."""
        own = None if spec is None else spec.outage_after
        return self.end - self.start > (own or OUTAGE_AFTER)


OUTAGE_MARGIN: Millis = MINUTE
"""A run that was due this shortly before an outage may not have started yet."""


def find_outage_at(outages: Iterable[Outage], due: Millis) -> Outage | None:
    """Return the outage that has kept a run from starting when it was due, if any."""
    long = (outage for outage in outages if outage.exceeds_threshold())
    return next((own for own in long if own.start - OUTAGE_MARGIN <= due <= own.end), None)


class MonitorState(Value, frozen=True, kw_only=True, omit_defaults=True, rename=_STORED_KEYS):
    """The health of a monitor and its deadlines. Times are by the server's clock."""

    health: Health = Health.NEW
    since: Millis
    """When the monitor entered its current health."""
    trouble: AlertType | None = None
    """Why the monitor is down or unknown."""
    due_at: Millis | None = None
    """When the next run is due; ``None``: never."""
    check_at: Millis | None = None
    """When to check the monitor next, normally its earliest deadline; ``None`` if it has none."""
    seen_at: Millis | None = None
    """The time of the newest report that was not ignored."""
    began_at: Millis | None = None
    """When the newest run began."""
    beat_at: Millis | None = None
    """Time of the last heartbeat."""
    pending_at: Millis | None = None
    """When the client said that its next run has not started yet; cleared by a later run."""
    succeeded_at: Millis | None = None
    failed_at: Millis | None = None
    """Time of the last failure. Only a run that began after it ends the alert."""
    failures: int = 0
    """Failures since the last success."""
    misses: int = 0
    """The number of missed runs since the last success."""
    missed_at: Millis | None = None
    """The time up to which missed runs have been counted while the monitor is down."""
    error: str | None = None
    """The error of the last failure."""
    output: str | None = None
    """The end of the last failure's output."""
    host: str | None = None
    """The machine that reported last."""
    hosts: ReportingHosts | None = None
    duration: Millis | None = None
    """Duration of the last run that ended."""
    wait_until: Millis | None = None
    """When a paused monitor resumes, or when one that is unknown after an outage alerts."""
    alerting: bool = False
    """Whether the monitor has an active alert. A new or unknown monitor can have one too."""
    details: str | None = None
    """The JSON that the program last attached to a report, as text."""
    runs: tuple[Run, ...] = ()
    """Runs that have not ended, oldest first."""
    ended: tuple[str, ...] = ()
    """Ids of the runs that ended last."""
    ends: dict[str, RunEnd] = field(default_factory=dict)
    """The results of the runs in ``ended``. Version 0.1 did not store them."""
    client_times: dict[ReportStatus, Millis] = field(default_factory=dict)
    """The client's timestamp in the last report of each status."""
    defined_by: str | None = None
    """The name of the key whose report created the monitor."""
    offsets: tuple[int, ...] = ()
    """By how many whole hours the last two successes were off schedule, if they were."""
    overlapped: bool = False
    """Whether the last result ended several runs, so that ``duration`` is unreliable."""
    excused_at: Millis = 0
    """The end of the first outage that excused a missing result. Ignored once a result arrives."""
    overdue: Overdue | None = None
    """The first due time that passed without a run, kept when a miss or edit moves ``due_at``."""
    counted_from: Millis | None = None
    """When due times last began to count afresh without a run, such as at the end of a pause."""
    obstacle: str | None = None
    """Why a run cannot start, from a log report since the last start or result."""
    source_silent_since: Millis | None = None
    """When the monitor became unknown because its source had stopped reporting.

    While this equals ``since``, the health has not changed again, and the source's return marks the
    monitor up.
    """
    backlog_until: Millis = 0
    """No miss is counted before this time, because a new monitor is still receiving old reports."""
    early_parts: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The parts whose success was reported before that of the part that started them.

    Each part's id maps to the ids of the parts that it has started in turn.
    """
    queue: str | None = None
    """The URL of the queue through which the last report came, if any."""
    no_result: str | None = None
    """Why the last run ended without a result, such as "skipped", which left the health unknown."""
    unproven: Unproven | None = None
    excused_run_at: Millis = 0
    """When the last run ended that counts as proof although it is no success."""
    guard_warned_at: Millis = 0
    """When the last run began whose status 1 raised or continued a warning."""
    failed_runs: int = 0
    """A bit for each of the latest results, set for a failure. The lowest is for the newest."""
    forgiven_runs: int = 0
    """Those bits of ``failed_runs`` that stand for a lost run which has raised no alert."""
    durations: Durations | None = None
    outage: Outage | None = None
    """The last outage of Tocsin in which a report may have been lost."""
    restarted_at: Millis | None = None
    """When the monitor's source last restarted while the run of an interval was awaited."""
    unresolved: Unresolved | None = None
    advice: str | None = None
    """How the last start's command hides failures, or why a check-in's schedule is refused."""
    is_estimate: bool | None = None
    """Whether the limit of the last overrun was only learned; ``None`` before 0.8.0."""

    @property
    def is_longer_than_usual(self) -> bool:
        """Whether a run is past a time limit that is only Tocsin's estimate."""
        is_estimate = (
            is_about_estimate(self.error) if self.is_estimate is None else self.is_estimate
        )
        return self.trouble is AlertType.OVERRUN and is_estimate

    @property
    def has_warned(self) -> bool:
        """Whether the safety net has raised its warning about missing proof."""
        return self.unproven is not None and self.unproven.has_warned

    @property
    def unproven_at(self) -> Millis:
        """The last scheduled time that has passed without proof, or 0."""
        return 0 if self.unproven is None else self.unproven.at

    def health_at(self, now: Millis) -> Health:
        """Return the health to display, which is ``LATE`` if a healthy monitor is overdue."""
        late = self.health is Health.UP and self.due_at is not None and self.due_at < now
        return Health.LATE if late else self.health


@dataclass(frozen=True, kw_only=True, slots=True)
class Transition:
    """A recorded change of a monitor's health."""

    at: Millis
    before: Health
    health: Health
    trouble: AlertType | None = None
    detail: str | None = None
    """An explanation that is shown in the monitor's history."""
    by: str | None = None
    """Who paused the monitor."""


class MonitorUpdate(Value, frozen=True, kw_only=True):
    """A monitor's new state, with the resulting health changes and alert signals."""

    state: MonitorState
    transitions: tuple[Transition, ...] = ()
    signals: tuple[Signal, ...] = ()
    warnings: tuple[Signal, ...] = ()
    """The signals of the safety net. They come last, so that any other alert takes precedence."""
    report: Report | None = None
    """The report to store instead of the received one, if it was reclassified."""
    measurement: Measurement | None = None
    """The numbers of the report's run, if the monitor checks any."""
    is_bulk_pause: bool = False
    """Whether the pause that it begins is a bulk pause."""

    def followed_by(self, following: MonitorUpdate) -> MonitorUpdate:
        """Combine this update with the update that follows it."""
        return MonitorUpdate(
            state=following.state,
            transitions=(*self.transitions, *following.transitions),
            signals=(*self.signals, *following.signals),
            warnings=(*self.warnings, *following.warnings),
            report=following.report,
            measurement=following.measurement,
        )
