"""The stored state of an incident."""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec import field

from tocsin.domain.alerts.incident import (
    FIRST_POSITION,
    Closing,
    Incident,
    Position,
    Severity,
    Subject,
)
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.value import Value

REOPEN_WITHIN: Millis = 10 * MINUTE
"""A job or monitor that fails again this soon after its recovery reopens its incident."""

REOPEN_QUIET: Millis = 30 * MINUTE
"""The minimum time between two "down again" messages about an incident."""


class IncidentState(Value, frozen=True, kw_only=True, omit_defaults=True):
    """The stored state of an incident. Its jobs and monitors are stored separately."""

    id: str
    namespace: str
    number: int
    severity: Severity
    only_warns: bool = False
    """Whether it has had only warnings since it opened, whatever severity a rule gives them."""
    cause: str | None
    origins: tuple[str, ...] = ()
    """If the cause is a bare exit status, the hosts and lines that have failed with it."""
    failure_keys: tuple[str, ...] = ()
    """The ``failure_key`` of each way in which its jobs have failed."""
    has_recovery: bool = False
    """Whether one of its subjects has recovered, even if it is down again."""
    opened_at: Millis
    updated_at: Millis
    revision: int = 0
    """Incremented by each change that channels should show."""
    closed_at: Millis | None = None
    closing: Closing | None = None
    dismissal: Closing | None = None
    """The actual reason for closing, such as ``RESCHEDULED``, when ``closing`` says ``PAUSED``.

    It is a separate field because version 0.3 cannot decode these reasons in ``closing``.
    """
    closed_by: str | None = None
    closed_note: str | None = None
    """Who closed it, manually or by marking a period, and why.

    A warning about two hosts collects its note while it is open, as hosts stop reporting.
    """
    acknowledged_at: Millis | None = None
    acknowledged_by: str | None = None
    acknowledged_note: str | None = None
    first_acknowledged_at: Millis | None = None
    """Kept when a relapse or a higher severity clears the acknowledgement."""
    relapse_offset: Millis = 0
    """What to add to the downtime of a reopened incident, mainly to leave out the healthy time."""
    down: int = 0
    """The number of the incident's jobs and monitors that are down."""
    subjects: int = 0
    joined_at: Millis
    """When a job or monitor last joined the incident."""
    newest: tuple[str, ...] = ()
    """The ids of the jobs and monitors that joined last. Messages always list these."""
    worst: tuple[tuple[str, tuple[int, ...]], ...] = ()
    """The ids and ranks of its worst subjects, which are listed however many others it has."""
    reopened_at: Millis = 0
    silenced_by_hand: Position | None = None
    """When a person silenced the incident itself, and how many subjects it then had."""

    # The summary of the subjects' announcements, which only `announcements.cache` sets. The stored
    # names are those that version 0.8 reads. `None` stands for `joined`, except in `newest_owed`.
    is_unannounced: bool = field(default=False, name="is_held")
    """Whether people are to hear of none of its subjects, since it opened or reopened."""
    all_wait: bool = False
    """Whether people are to hear of none of the subjects that are still down."""
    has_covered: bool = False
    newest_listed: Position | None = field(default=None, name="last_join_down")
    """The position of the newest subject that was not paused or deleted. Webhooks get that one."""
    newest_announced: Position | None = field(default=None, name="last_loud_join")
    """The position of the newest subject that people are to hear of."""
    newest_urgent: Position = field(default=FIRST_POSITION, name="urgent_join")
    newest_owed: Position | None = None
    """The position of the newest subject that is named although a person has silenced or closed."""
    last_recovery: Millis | None = None
    """When an announced subject last recovered: 0 if none has, ``None`` in an older summary."""
    wait_ends_at: Millis | None = field(default=None, name="release_at")
    """When the summary changes by itself, because the wait of a subject ends."""

    route: tuple[str, ...]
    """The channels configured for its jobs and monitors."""
    muted: bool = False
    """Whether all of its jobs and monitors are configured to notify nobody."""
    channels: tuple[str, ...] = ()
    """The channels to notify: configured ones, escalation targets and fallbacks."""
    held_channels: tuple[str, ...] = ()
    """Those of ``channels`` that were added during the present silence, and wait for its end."""
    unreached: tuple[tuple[str, str], ...] = ()
    """The channels that cannot be notified, each with its error."""
    undeliverable: bool = False
    """Whether no channel can be notified of the incident. Stored so that queries can filter."""
    silenced_until: Millis | None = field(default=None, name="held_until")
    """When the first silence ends; set only while all failing jobs and monitors are silenced."""
    notified_at: Millis | None = field(default=None, name="loud_at")
    """When the first message, or the last reminder or escalation, was queued."""

    notify_recovery: bool = field(default=True, name="recovered")
    reopen_within: Millis = REOPEN_WITHIN
    reopen_quiet: Millis = REOPEN_QUIET
    remind: Millis | None = None
    reminded_at: Millis = 0
    escalate_after: Millis | None = None
    escalate_to: tuple[str, ...] = ()
    escalate_from: Millis | None = None
    """When the escalation timer started; ``None`` while a silence delays the first message."""
    escalate_at: Millis | None = None
    escalated_at: Millis | None = None
    expires_at: Millis | None = None
    """When the incident closes by itself. Set for one-off jobs and monitors, which never rerun."""

    @property
    def closing_reason(self) -> Closing | None:
        """Why the incident closed, as users see it."""
        is_marked = self.closing is Closing.RECOVERED and self.closed_by is not None
        return Closing.MARKED if is_marked else self.dismissal or self.closing

    @property
    def host_stopped(self) -> bool:
        """Whether a warning about two hosts closed because one stopped."""
        return self.closing is Closing.PAUSED and self.closed_note is not None

    @property
    def open(self) -> bool:
        """Whether the incident is open."""
        return self.closed_at is None

    @property
    def joined(self) -> Position:
        """When the last job or monitor joined, and how many there were. Each join changes it."""
        return self.joined_at, self.subjects

    def has_grown(self, since: Position) -> bool:
        """Whether a subject has joined after a position, and has not been paused or deleted."""
        return self.joined != since if self.newest_listed is None else self.newest_listed > since

    def was_silenced_with(self, subject: Subject) -> bool:
        """Whether a person has silenced the incident after this subject had joined it."""
        return self.silenced_by_hand is not None and subject.joined <= self.silenced_by_hand

    @property
    def hides_lost_calls(self) -> bool:
        """Whether it is only about one-off calls that are not to be announced."""
        was_one_off = self.expires_at is not None or self.closing is Closing.EXPIRED
        return self.is_unannounced and was_one_off

    @property
    def silenced(self) -> bool:
        """Whether a silence currently suppresses the incident's alerts."""
        return self.silenced_until is not None


@dataclass(frozen=True, kw_only=True, slots=True)
class IncidentMembership:
    """The link between an incident and one affected job or monitor."""

    incident_id: str
    subject: Subject


def build_incident(state: IncidentState, subjects: Sequence[Subject]) -> Incident:
    """Build the ``Incident`` shown in notifications from stored state, jobs and monitors."""
    down = sum(subject.recovered_at is None for subject in subjects)
    return Incident(
        id=state.id,
        namespace=state.namespace,
        number=state.number,
        severity=state.severity,
        cause=state.cause or "",
        subjects=tuple(subjects),
        more=max(0, state.subjects - len(subjects)),
        more_down=max(0, state.down - down),
        opened_at=state.opened_at,
        updated_at=state.updated_at,
        closed_at=state.closed_at,
        closing=state.closing_reason,
        acknowledged_at=state.acknowledged_at,
        acknowledged_by=state.acknowledged_by,
        acknowledged_note=state.acknowledged_note if state.acknowledged_at else None,
        closed_by=None if state.open else state.closed_by,
        closed_note=None if state.open else state.closed_note,
        unreached=state.unreached,
        relapse_offset=state.relapse_offset,
    )
