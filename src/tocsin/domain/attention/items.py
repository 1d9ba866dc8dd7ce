"""The items of the list of what needs attention, and their order."""

from collections.abc import Container, Iterable, Sequence
from enum import StrEnum
from typing import NamedTuple

from msgspec.structs import replace

from tocsin.domain.alerts.incident import (
    SEVERITY_RANK,
    AlertType,
    Awaited,
    Severity,
    Subject,
    SubjectKind,
)
from tocsin.domain.alerts.incident_review import find_acknowledgement_end
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.incident_title import (
    MAX_NAMES,
    find_awaited,
    find_shared_host,
    split_waiting,
)
from tocsin.domain.alerts.kinds import ALERT_KINDS, AlertKind, kind_of
from tocsin.domain.alerts.policy.routing import Alert, AlertPolicy
from tocsin.domain.alerts.subjects import as_subject, own_timezone
from tocsin.domain.components.problem import find_problem_kind, format_title
from tocsin.domain.dependencies.model import as_awaited
from tocsin.domain.instant import Millis
from tocsin.domain.jobs.model import Job
from tocsin.domain.monitors.model import Monitor
from tocsin.domain.periods.descriptions import describe_period, describe_range
from tocsin.domain.periods.state import Period
from tocsin.domain.periods.tracking import OwedRange
from tocsin.domain.sources.names import source_of
from tocsin.domain.targets.description import one_line_cause
from tocsin.domain.value import Value
from tocsin.domain.wording.alert_types import AlertWords, get_alert_words
from tocsin.domain.wording.phrases import choose_timezone


class AttentionKind(StrEnum):
    """What an item of the list is about. Among equally severe items, they come in this order."""

    CHANNEL = "channel"
    INCIDENT = "incident"
    DOWN = "down"
    """A job or monitor that is down, and in no incident."""
    UNDONE = "undone"
    PAUSED = "paused"
    """Everything that has been switched off for over a week."""


_KIND_RANK = {kind: rank for rank, kind in enumerate(AttentionKind)}


class Named(NamedTuple):
    """A job, monitor, component, channel or silence that an item names."""

    kind: str
    id: str
    name: str
    title: str = ""
    """A monitor's display name, or what is wrong with a component."""


def as_named(owner: Job | Monitor) -> Named:
    """Return the kind, id and name of a job or monitor."""
    kind = SubjectKind.JOB if isinstance(owner, Job) else SubjectKind.MONITOR
    return Named(kind, owner.id, owner.name)


class AttentionItem(Value, frozen=True, kw_only=True):
    """One thing that needs attention."""

    kind: AttentionKind
    id: str
    """The id of the incident, job or monitor, or the name of the channel."""
    severity: Severity
    subjects: tuple[Named, ...] = ()
    """The first things that it concerns, without the jobs that only wait for them."""
    more: int = 0
    """How many others it concerns."""
    waiting: tuple[Named, ...] = ()
    """The jobs that wait for it."""
    host: str | None = None
    """The host on which its subjects fail, if they are several jobs."""
    undone: int = 0
    """The undone runs that it stands for."""
    problem: str = ""
    """An ``AlertType``, or else ``undone``, ``paused`` or, for a channel, ``failing``."""
    is_longer_than_usual: bool = False
    """Whether the problem is an overrun of a limit that is only Tocsin's estimate."""
    count: int = 1
    """The first subject's failures in a row, or the job's entries on the list of undone work."""
    error: str | None = None
    """The latest error, on one line and with credentials masked."""
    waits_for_parent: bool = False
    """Whether ``error`` is about a wait for parents, which a limited key may not see."""
    awaited: tuple[Awaited, ...] = ()
    """The parents that ``error`` may name."""
    since: Millis
    """When it began; for a channel, when its last message failed."""
    missed_since: Millis | None = None
    """The first run that the first subject has missed after its last failure."""
    timezone: str | None = None
    """The zone in which its alerts give times, if not the server's."""
    changed_at: Millis = 0
    """When it last changed or failed again. Unproven results never change, and have 0."""
    incident: int | None = None
    """The incident's number."""
    acknowledged: bool = False
    """Whether somebody has acknowledged it within the last 24 hours."""
    silenced_until: Millis | None = None
    quiet_until: Millis | None = None
    """The same, if the silence is a recurring one."""
    is_excused: bool = False
    """Whether it leaves the headline green: an unannounced lost call, or a source at rest."""
    is_quiet: bool = False
    """Whether no message tells of it: an untracked job's latest time, unless a pause stopped it."""
    muted: bool = False
    channels: tuple[str, ...] = ()
    """The channels to which it is routed; empty for a failing channel."""
    covers: frozenset[str] = frozenset()
    """The ids of all jobs, monitors and components that it is about."""
    causes: frozenset[str] = frozenset()
    """If it is only about jobs that wait, the ids of their parents."""
    unreached: tuple[str, ...] = ()
    """The failing channels that its alerts mention."""

    @property
    def alert_kind(self) -> AlertKind:
        """The behaviour of its problem, which is the default if that is no type of alert."""
        return ALERT_KINDS.get(self.problem, AlertKind())

    @property
    def words(self) -> AlertWords:
        """The words for its problem."""
        return get_alert_words(self.problem, is_longer_than_usual=self.is_longer_than_usual)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of ``subjects``."""
        return tuple(subject.name for subject in self.subjects)

    @property
    def titles(self) -> tuple[str, ...]:
        """For an incident about components, what is wrong with each of ``subjects``."""
        return tuple(named.title for named in self.subjects if named.kind == SubjectKind.COMPONENT)

    @property
    def silenced(self) -> bool:
        """Whether a silence keeps it from notifying."""
        return self.silenced_until is not None

    @property
    def is_handled(self) -> bool:
        """Whether somebody has acknowledged, silenced or muted it."""
        return self.acknowledged or self.silenced or self.muted or self.is_excused

    @property
    def urgency(self) -> tuple[bool, bool, int, int, int, str]:
        """The sort key: what nobody has handled first, then by severity, kind and newest."""
        return (
            self.kind is AttentionKind.PAUSED,
            self.is_handled,
            -SEVERITY_RANK[self.severity],
            _KIND_RANK[self.kind],
            -(self.incident or self.since),
            self.id,
        )


class AttentionList(NamedTuple):
    """The most urgent items, and the number of all."""

    items: Sequence[AttentionItem]
    total: int


def sort_by_urgency(items: Iterable[AttentionItem]) -> list[AttentionItem]:
    """Put items in the order of the list."""
    return sorted(items, key=lambda item: item.urgency)


def incident_item(state: IncidentState, covers: Iterable[str], now: Millis) -> AttentionItem:
    """Build the item of an open incident, with only the ids of its subjects."""
    return AttentionItem(
        kind=AttentionKind.INCIDENT,
        id=state.id,
        severity=state.severity,
        since=state.opened_at,
        incident=state.number,
        acknowledged=find_acknowledgement_end(state, now) is not None,
        silenced_until=state.silenced_until,
        is_excused=state.hides_lost_calls,
        muted=state.muted,
        channels=state.channels,
        covers=frozenset(covers),
        unreached=tuple(name for name, _ in state.unreached),
    )


def down_item(alert: Alert, edited_at: Millis | None) -> AttentionItem:
    """Build the item of a job or monitor that is down without an incident.

    Its last edit counts as a change, because that is usually the resume which put it on the list.
    """
    item = AttentionItem(
        kind=AttentionKind.DOWN,
        id=alert.subject.id,
        severity=alert.severity,
        since=alert.subject.since,
        silenced_until=alert.silenced_until,
        muted=alert.muted,
        channels=alert.channels,
        covers=frozenset({alert.subject.id}),
    )
    item = add_subjects(item, [alert.subject], 1)
    return replace(item, changed_at=max(item.changed_at, edited_at or 0))


def add_subjects(
    item: AttentionItem, listed: Sequence[Subject], down: int, quiet: Container[str] = ()
) -> AttentionItem:
    """Complete an incident's item from some of its ``down`` subjects, the worst first.

    The silenced and muted ones, whose ids are ``quiet``, are left out unless there are no others.
    """
    if not listed:
        return item
    subjects = [subject for subject in listed if subject.id not in quiet] or listed
    first, (causes, waiting) = subjects[0], split_waiting(subjects)
    awaited = [find_awaited(subject) for subject in causes]
    named = causes[:MAX_NAMES]
    changes = (
        subject.missed_at or subject.last_at
        for subject in subjects
        if not kind_of(subject).is_static
    )
    return replace(
        item,
        subjects=tuple(map(_name, named)),
        more=max(0, down - (len(listed) - len(subjects)) - len(named) - len(waiting)),
        waiting=(*item.waiting, *map(_name, waiting)),
        host=find_shared_host(subjects),
        problem=first.trouble.value,
        is_longer_than_usual=first.is_longer_than_usual,
        count=first.count,
        error=one_line_cause(first.error),
        waits_for_parent=bool(awaited[0]),
        awaited=first.awaited,
        since=min(subject.since for subject in subjects),
        missed_since=first.missed_since,
        timezone=choose_timezone(subject.timezone for subject in listed),
        changed_at=max(changes, default=0),
        causes=frozenset[str]().union(*awaited) if all(awaited) else frozenset(),
    )


def find_resting_sources(subjects: Iterable[Subject]) -> set[str]:
    """Return the names of the offline sources among subjects that a recurring silence covers."""
    return {subject.name.partition("/")[2] for subject in subjects if _may_rest(subject)}


def is_at_rest(subjects: Iterable[Subject], sources: Container[str]) -> bool:
    """Whether subjects are only offline sources, and missed runs of the monitors of ``sources``."""
    return all(
        _may_rest(subject)
        or (
            subject.kind is SubjectKind.MONITOR
            and kind_of(subject).is_miss
            and source_of(subject.name) in sources
        )
        for subject in subjects
    )


def _may_rest(subject: Subject) -> bool:
    kind = find_problem_kind(subject)
    return kind is not None and kind.may_rest


def _name(subject: Subject) -> Named:
    return Named(subject.kind, subject.id, subject.name, format_title(subject))


def undone_item(
    job: Job,
    count: int,
    listed: tuple[Millis, Millis],
    policy: AlertPolicy,
    now: Millis,
    *,
    is_quiet: bool = False,
) -> AttentionItem:
    """Build the item of a job's undone work, which is routed like a warning about the job.

    ``listed`` has the times at which its first and its last entry got on the list.
    """
    alert = policy.evaluate(as_subject(job, AlertType.DEGRADED), None, now)
    return AttentionItem(
        kind=AttentionKind.UNDONE,
        id=job.id,
        severity=alert.severity,
        subjects=(as_named(job),),
        covers=frozenset({job.id}),
        undone=count,
        problem="undone",
        count=count,
        since=listed[0],
        timezone=own_timezone(job.spec.schedule),
        changed_at=listed[1],
        is_quiet=is_quiet,
        silenced_until=alert.silenced_until,
        muted=alert.muted,
        channels=alert.channels,
    )


def add_latest_period(
    item: AttentionItem, job: Job, period: Period, owed: OwedRange | None
) -> AttentionItem:
    """Complete the item of a job's undone work with its newest entry, or that entry's range."""
    if owed and owed.periods > 1:
        zone = period.former_timezone or job.spec.schedule.timezone
        return replace(item, error=describe_range(owed, zone))
    return replace(
        item,
        error=one_line_cause(describe_period(period)),
        waits_for_parent=bool(period.needs),
        awaited=as_awaited(period.unmet),
        causes=find_awaited_parents(period),
    )


def find_awaited_parents(period: Period) -> frozenset[str]:
    """Return the ids of the parents whose results a period lacks."""
    return frozenset(need.id for need in period.needs if not need.met)


def channel_item(name: str, error: str, failed_at: Millis) -> AttentionItem:
    """Build the item of a channel whose last message failed. It is critical: alerts get lost."""
    return AttentionItem(
        kind=AttentionKind.CHANNEL,
        id=name,
        severity=Severity.CRITICAL,
        subjects=(Named("channel", name, name),),
        problem="failing",
        error=one_line_cause(error),
        since=failed_at,
        changed_at=failed_at,
    )
