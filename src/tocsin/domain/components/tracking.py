"""Deciding when a problem that checks report opens, changes and ends."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.alerts.incident import AlertType, SubjectKind
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.signal import Signal, SignalKind
from tocsin.domain.alerts.subjects import SubjectInfo
from tocsin.domain.components.problem import INSTALLATION, PROBLEM_KINDS, Problem
from tocsin.domain.instant import DAY, FOREVER, MINUTE, SECOND, Millis
from tocsin.domain.value import Value

CHECK_INTERVAL: Millis = 15 * SECOND

END_AFTER: Millis = 30 * SECOND
"""A problem ends when no check has seen it for this long."""

END_AFTER_RESTART: Millis = 2 * MINUTE
"""The same, if a node that reported it has stopped: after a restart it must find it again."""

CAUSE_INTERVAL: Millis = 5 * MINUTE
"""The least time between two changes of a cause, which may quote a varying error."""

REPEAT_AFTER: Millis = DAY
"""A problem that outlasts the manual close of its incident opens a new one after this long."""


class OpenProblem(Value, frozen=True, kw_only=True, omit_defaults=True):
    """A stored problem."""

    problem: Problem
    namespace: str
    """The namespace of its incident."""
    since: Millis
    opened_at: Millis
    cause_changed_at: Millis = 0
    nodes: tuple[str, ...] = ()
    """The nodes that report it from their memory; empty if it follows from stored data."""

    @property
    def host(self) -> str | None:
        """The component's host, or else the nodes that have the problem."""
        return self.problem.host or ", ".join(self.nodes) or None

    def for_its_namespace(self) -> OpenProblem:
        """Return what the incident says. Only ``default`` gets the installation's details."""
        problem = self.problem
        if problem.namespace is not None or self.namespace == DEFAULT_NAMESPACE:
            return self
        vague = replace(
            problem,
            name=INSTALLATION,
            host=None,
            cause=f"The Tocsin installation has a problem of the kind {problem.kind}",
            remedy="Notify its operator: `tocsin status` shows the cause and the remedy to a key "
            f"for all namespaces. Once the namespace {DEFAULT_NAMESPACE} has a channel, such "
            "alerts go there, in full.",
        )
        return replace(self, problem=vague, nodes=())

    def subject_info(self) -> SubjectInfo:
        """Return what rules, silences and messages know about the component."""
        problem = self.for_its_namespace().problem
        return SubjectInfo(
            kind=SubjectKind.COMPONENT,
            id=self.problem.id,
            namespace=self.namespace,
            name=f"{problem.component}/{problem.name}",
            title=f"{problem.component} {problem.name}",
            tags=(problem.kind, *problem.tags),
            channels=problem.channels,
            timezone=problem.timezone,
        )

    def signal(self, now: Millis) -> Signal:
        """Return the signal that opens or updates the incident, which one kind shares."""
        shown = self.for_its_namespace()
        problem = shown.problem
        kind = PROBLEM_KINDS.get(problem.kind)
        return Signal(
            kind=SubjectKind.COMPONENT,
            id=self.problem.id,
            sign=SignalKind.DOWN,
            at=now,
            # Any problem that is not critical is stored and sent as `degraded`.
            trouble=AlertType.UNAVAILABLE if problem.critical else AlertType.DEGRADED,
            since=self.since,
            error=problem.cause,
            hint=problem.remedy,
            awaited=problem.awaited,
            waits_until=self.since + kind.wait
            if kind and kind.wait and not problem.is_urgent
            else None,
            host=shown.host,
            cause=problem.grouping_key,
        )


@dataclass(frozen=True, kw_only=True, slots=True)
class Observation:
    """What one round of checks found, and what is stored."""

    seen: Iterable[tuple[Problem, str | None]]
    """Each problem, with the node that reports it from its memory."""
    complete: bool = True
    """``False`` if a check failed, so that a missing problem proves nothing."""
    stored: Sequence[OpenProblem]
    incident_ends: Mapping[str, Millis]
    """When each stored problem left its last incident: 0 if never, ``FOREVER`` if it is in one."""
    node_starts: Mapping[str, Millis]
    """When each running node started, by name."""
    home: str
    """The namespace for problems of the installation."""


@dataclass(slots=True)
class ProblemChanges:
    """The problems to store and to delete, and the signals for their incidents, in order."""

    saved: list[OpenProblem] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    signals: list[Signal] = field(default_factory=list)

    def __bool__(self) -> bool:
        """Whether there is anything to write."""
        return bool(self.saved or self.deleted or self.signals)


def home_namespace(policies: Mapping[str, AlertPolicy]) -> str:
    """Choose the namespace for problems of the installation: the first that has a channel."""
    names = [name for name, policy in policies.items() if policy.fallback_channels()]
    return DEFAULT_NAMESPACE if DEFAULT_NAMESPACE in names or not names else min(names)


class ProblemTracker:
    """Compares rounds of checks with the stored problems.

    Delays count only while rounds follow each other, so an outage of Tocsin neither opens nor ends
    a problem.
    """

    def __init__(self) -> None:
        self._round_at: Millis = 0
        self._seen_since: dict[str, Millis] = {}
        self._absent_since: dict[str, Millis] = {}

    def compare(self, found: Observation, now: Millis) -> ProblemChanges:
        """Return the changes that follow from a round of checks."""
        if not 0 <= now - self._round_at <= 2 * CHECK_INTERVAL:
            self._seen_since, self._absent_since = {}, {}
        self._round_at = now
        seen = _merge_reports(found.seen)
        stored = {tracked.problem.id: tracked for tracked in found.stored}
        absent = stored.keys() - seen.keys() if found.complete else set()
        self._seen_since = {key: self._seen_since.get(key, now) for key in seen}
        self._absent_since = {key: self._absent_since.get(key, now) for key in sorted(absent)}
        changes = ProblemChanges()
        for key, since in self._absent_since.items():
            if (sign := _ending(stored[key], since, found.node_starts, now)) is not None:
                changes.deleted.append(key)
                changes.signals.append(_end_signal(key, sign, since))
        for key, (problem, nodes) in seen.items():
            before = stored.get(key)
            if not problem.dismissed:
                self._update(changes, before, problem, nodes, found=found, now=now)
            elif before is not None:
                changes.deleted.append(key)
                ending = _end_signal(key, SignalKind.SET_ASIDE, now, problem.closing_note)
                changes.signals.append(ending)
        # Endings first, so that a problem that moves does not join the incident that it leaves.
        changes.signals.sort(key=lambda signal: signal.sign is SignalKind.DOWN)
        return changes

    def _update(
        self,
        changes: ProblemChanges,
        before: OpenProblem | None,
        problem: Problem,
        nodes: tuple[str, ...],
        *,
        found: Observation,
        now: Millis,
    ) -> None:
        key, namespace = problem.id, problem.namespace or found.home
        if before is None:
            kind, first_seen = PROBLEM_KINDS.get(problem.kind), self._seen_since[key]
            if kind is not None and now - first_seen < kind.after:
                return
            since = min(problem.since or first_seen, first_seen)
            after = OpenProblem(
                problem=problem, namespace=namespace, since=since, opened_at=now, nodes=nodes
            )
            alert = True
        else:
            after = replace(_restate(before, problem, now), namespace=namespace, nodes=nodes)
            alert = _needs_signal(before, after, found.incident_ends[key], now)
            if namespace != before.namespace:
                changes.signals.append(_end_signal(key, SignalKind.SET_ASIDE, now))
        if after != before:
            changes.saved.append(after)
        if alert:
            changes.signals.append(after.signal(now))


def _merge_reports(
    reports: Iterable[tuple[Problem, str | None]],
) -> dict[str, tuple[Problem, tuple[str, ...]]]:
    """Return each problem once, as the first node with the worst report describes it."""
    merged: dict[str, tuple[Problem, tuple[str, ...]]] = {}
    for problem, node in sorted(
        reports, key=lambda report: (not report[0].critical, report[1] or "")
    ):
        first, nodes = merged.get(key := problem.id, (problem, ()))
        merged[key] = first, nodes if node is None else tuple(sorted({*nodes, node}))
    return merged


def _restate(before: OpenProblem, problem: Problem, now: Millis) -> OpenProblem:
    if problem.cause == before.problem.cause or problem.critical != before.problem.critical:
        return replace(before, problem=problem)
    is_recent = 0 <= now - before.cause_changed_at < CAUSE_INTERVAL
    if is_recent and not _recurred(problem, before.cause_changed_at):
        return before
    return replace(before, problem=problem, cause_changed_at=now)


def _needs_signal(before: OpenProblem, after: OpenProblem, left_at: Millis, now: Millis) -> bool:
    """Whether a problem is news to its incident, or opens another after it was closed by hand.

    The latter takes a day, unless it becomes critical, alerts another namespace or happens again.
    """
    if left_at == FOREVER:
        return after != before
    worse = after.problem.critical and not before.problem.critical
    moved = after.namespace != before.namespace
    is_new = left_at < before.opened_at or _recurred(after.problem, left_at)
    return worse or moved or is_new or left_at + REPEAT_AFTER <= now


def _recurred(problem: Problem, after: Millis) -> bool:
    """Whether a critical problem has happened again since an instant, such as a lost delivery."""
    return problem.critical and (problem.since or 0) > after


def _ending(
    stored: OpenProblem, absent_since: Millis, node_starts: Mapping[str, Millis], now: Millis
) -> SignalKind | None:
    """Return how an absent problem ends now, if it does. Only a running node proves a recovery."""
    starts = [node_starts[name] for name in stored.nodes if name in node_starts]
    restarted = len(starts) < len(stored.nodes) or any(
        start > absent_since - END_AFTER_RESTART for start in starts
    )
    if now - absent_since < (END_AFTER_RESTART if restarted else END_AFTER):
        return None
    return SignalKind.SET_ASIDE if stored.nodes and not starts else SignalKind.UP


def _end_signal(key: str, sign: SignalKind, at: Millis, note: str | None = None) -> Signal:
    return Signal(kind=SubjectKind.COMPONENT, id=key, sign=sign, at=at, note=note)
