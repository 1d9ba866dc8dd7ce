"""Whether and when people hear of a subject, as a pure function of the present facts.

A *stretch* lasts from a subject's first bad run to its next success, and is one entry in an
incident. The first rule that fits decides about it:

1. It is dropped if the subject was paused or deleted, or has only waited for a cause and then
   succeeded.
2. A run that waits for a *cause*, which is a parent or an offline runner in the same incident, is
   covered while that cause is down and announced. When the run is missed, it no longer waits.
3. It is announced within a minute if a person has silenced the incident since it joined.
4. It waits for the end of a silence, and is forgiven if it has healed in one.
5. A run whose cause has ended has five minutes to start, and is announced only if it is still
   blocked. If its wait ends within 70 minutes, the miss is announced instead.
6. It waits for the end of its second chance, and is forgiven if it has healed by then. An
   acknowledgement or a manual close ends that wait.
7. A run that is missed behind its parent waits five minutes for its job's next run, and 70 if that
   succeeds. The chain has usually recovered by then, and that message names it.
8. Otherwise it is announced, even if it has healed meanwhile.

``due_notifications`` compares the result with what each channel has received. Webhooks get every
subject, because programs read them.
"""

from collections.abc import Callable, Iterator, Mapping
from enum import StrEnum

from msgspec import field

from tocsin.domain.alerts.announcements.second_chance import LONGEST_WAIT
from tocsin.domain.alerts.incident import AlertType, Closing, Subject, SubjectKind
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.instant import FOREVER, MINUTE, Millis
from tocsin.domain.value import Value

RELEASE_WITHIN: Millis = 5 * MINUTE
"""How long a run may go on waiting after its cause has ended."""


class Timing(StrEnum):
    """Whether people hear of a stretch."""

    NOW = "now"
    DUE = "due"
    """At a time, whatever happens until then."""
    SECOND_CHANCE = "second_chance"
    """At a time, unless the subject recovers first."""
    IF_BLOCKED = "if_blocked"
    """At a time, if its run cannot start even then."""
    SILENCED = "silenced"
    COVERED = "covered"
    FORGIVEN = "forgiven"


class Announcement(Value, frozen=True):
    """When people hear of a stretch."""

    timing: Timing
    at: Millis | None = None
    """When the wait ends, if the timing is one."""
    is_urgent: bool = False
    """Whether it goes ahead of the gaps between the messages about a growing incident."""


class IncidentFacts(Value, frozen=True, kw_only=True):
    """What the announcements of an incident's subjects depend on."""

    state: IncidentState
    subjects: Mapping[str, Subject]
    """By id, at least the subjects in question, their causes, and the causes of those."""
    find_block_end: Callable[[str], Millis | None]
    """Given a job's id, when the wait of its blocked run ends; ``None`` if it has no such run."""
    policy: AlertPolicy
    now: Millis
    covered: dict[str, bool] = field(default_factory=dict)
    """Remembers ``_is_covered``, because long chains would otherwise be followed many times."""


def decide_announcement(subject: Subject, facts: IncidentFacts) -> Announcement:
    """Decide whether and when people hear of a subject's stretch."""
    causes, state = _list_causes(subject, facts), facts.state
    if subject.set_aside or (causes and not subject.is_down):
        return Announcement(Timing.FORGIVEN)
    if _is_covered(subject, facts):
        return Announcement(Timing.COVERED)
    own = _decide_alone(subject, state, facts.now)
    if own.timing is Timing.FORGIVEN or state.was_silenced_with(subject):
        return own
    if until := _find_silence_end(subject, facts):
        is_waiting = subject.is_down
        return Announcement(Timing.SILENCED, until) if is_waiting else Announcement(Timing.FORGIVEN)
    if causes and (until := _find_release_end(subject, facts)):
        is_later = own.at is not None and own.at >= until
        return own if is_later else Announcement(Timing.IF_BLOCKED, until)
    until = subject.joined[0] + (RELEASE_WITHIN if subject.is_down else LONGEST_WAIT)
    is_ordinary = own.timing is Timing.NOW and not own.is_urgent
    if is_ordinary and state.open and facts.now < until and _has_missed_parent(subject, facts):
        return Announcement(Timing.DUE, until)
    return own


def _find_release_end(subject: Subject, facts: IncidentFacts) -> Millis | None:
    """Return until when a run that no cause covers may still start; ``None`` if that is over."""
    chain = list(_walk_chain(subject, facts))
    ended_at = max(link.recovered_at or 0 for link in chain)
    until = ended_at + RELEASE_WITHIN
    if subject.only_waits_for_parent:
        ends = (facts.find_block_end(link.id) for link in chain if link.is_down)
        block_end = next(filter(None, ends), None)
        if block_end is None:  # Its parent is in progress, or it has started.
            return facts.now + RELEASE_WITHIN
        if block_end <= ended_at + LONGEST_WAIT:
            until = max(until, block_end + RELEASE_WITHIN)
    return until if facts.now < until else None


def _has_missed_parent(subject: Subject, facts: IncidentFacts) -> bool:
    is_missed_job = subject.kind is SubjectKind.JOB and subject.trouble is AlertType.MISSED
    return is_missed_job and any(key in facts.subjects for key in subject.caused_by)


def _decide_alone(subject: Subject, state: IncidentState, now: Millis) -> Announcement:
    """Decide about a subject without regard to causes and silences."""
    acted_at = _find_action(subject, state)
    if subject.waits_until is None:
        return Announcement(Timing.NOW, is_urgent=subject.never_repeats or acted_at is not None)
    until = min(subject.waits_until, acted_at or FOREVER)
    if subject.waits_until == FOREVER or (subject.recovered_at or FOREVER) < until:
        return Announcement(Timing.FORGIVEN)
    if now < until and acted_at is None:
        return Announcement(Timing.SECOND_CHANCE, until)
    return Announcement(Timing.NOW, is_urgent=True)


def _find_action(subject: Subject, state: IncidentState) -> Millis | None:
    """Return when a person first acknowledged, silenced or closed the incident with the subject."""
    times = []
    if state.acknowledged_at is not None and subject.joined[0] <= state.acknowledged_at:
        times.append(state.acknowledged_at)
    if state.silenced_by_hand is not None and state.was_silenced_with(subject):
        times.append(state.silenced_by_hand[0])
    if state.closing is Closing.BY_HAND and state.closed_at is not None:
        times.append(state.closed_at)
    return min(times, default=None)


def _find_silence_end(subject: Subject, facts: IncidentFacts) -> Millis | None:
    """Return the end of the silence that covers a subject, or did when it recovered.

    A silence of the whole incident is left to ``due_notifications``, as it stops webhooks too.
    """
    if subject.is_down and facts.state.silenced:
        return None
    return facts.policy.find_silence_end(subject, subject.recovered_at or facts.now)


def _list_causes(subject: Subject, facts: IncidentFacts) -> list[Subject]:
    return [facts.subjects[key] for key in subject.awaited_causes if key in facts.subjects]


def _walk_chain(subject: Subject, facts: IncidentFacts) -> Iterator[Subject]:
    """Yield a subject, what it waits for, and what those wait for while they are down."""
    seen, pending = {subject.id}, [subject]
    while pending:
        yield (waiting := pending.pop())
        causes = _list_causes(waiting, facts) if waiting.is_down else []
        pending += (cause for cause in causes if cause.id not in seen)
        seen.update(cause.id for cause in causes)


def _is_covered(subject: Subject, facts: IncidentFacts) -> bool:
    if subject.id not in facts.covered:
        # After an edit of their parents, two jobs can name each other. Neither then is covered.
        facts.covered[subject.id] = False
        causes = _list_causes(subject, facts)
        facts.covered[subject.id] = any(_can_cover(cause, facts) for cause in causes)
    return facts.covered[subject.id]


def _can_cover(cause: Subject, facts: IncidentFacts) -> bool:
    """Whether a cause is down, and each channel has its alert or is about to get it."""
    if not cause.is_down:
        return False
    if _list_causes(cause, facts):
        return _is_covered(cause, facts)
    return _decide_alone(cause, facts.state, facts.now).timing is Timing.NOW
