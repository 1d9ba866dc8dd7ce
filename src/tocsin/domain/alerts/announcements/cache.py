"""The summary of its subjects' announcements that an incident stores.

Writes of the outbox read it instead of up to 10,000 subjects, and so do nodes of version 0.8. No
other module sets these fields.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from tocsin.domain.alerts.announcements.decision import (
    RELEASE_WITHIN,
    IncidentFacts,
    Timing,
    decide_announcement,
)
from tocsin.domain.alerts.incident import FIRST_POSITION, Closing, Position, Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.kinds import kind_of


def cache_announcements(facts: IncidentFacts) -> IncidentState:
    """Return an incident with the summary of ``facts.subjects``, which must be all that it has."""
    return _restart_timers(facts.state, _summarize(facts, list(facts.subjects.values())))


def extend_announcements(facts: IncidentFacts, changed: Sequence[Subject]) -> IncidentState:
    """Add some subjects to the summary of an incident that is too large to read at each change.

    This can only make a message due earlier. The next review computes the summary anew.
    """
    old, new = facts.state, _summarize(facts, changed)
    may_uncover = old.has_covered and not all(subject.is_down for subject in changed)
    review_at = facts.now + RELEASE_WITHIN if may_uncover else None
    owed = [position for position in (old.newest_owed, new.newest_owed) if position is not None]
    merged = replace(
        new,
        is_unannounced=old.is_unannounced and new.is_unannounced,
        has_covered=old.has_covered or new.has_covered,
        newest_listed=max(old.newest_listed or old.joined, new.newest_listed or new.joined),
        newest_announced=max(
            old.newest_announced or old.joined, new.newest_announced or new.joined
        ),
        newest_urgent=max(old.newest_urgent, new.newest_urgent),
        newest_owed=max(owed, default=None),
        last_recovery=max(old.last_recovery or 0, new.last_recovery or 0),
        wait_ends_at=min(
            filter(None, (old.wait_ends_at, new.wait_ends_at, review_at)), default=None
        ),
    )
    return _restart_timers(old, merged)


def _summarize(facts: IncidentFacts, subjects: Sequence[Subject]) -> IncidentState:
    state = facts.state
    decided = [(subject, decide_announcement(subject, facts)) for subject in subjects]
    announced = [subject for subject, own in decided if own.timing is Timing.NOW]
    timings = {own.timing for _, own in decided}
    is_known = bool(timings & {Timing.COVERED, Timing.DUE})
    # What had healed before the incident reopened is no reason to announce the reopening.
    current = [own for own in announced if own.is_down or own.joined[0] >= state.reopened_at]
    # After a silence or a close, nobody would hear that a cause no longer covers a run.
    is_closed = state.closing is Closing.BY_HAND and not state.silenced
    owed = [
        subject.joined
        for subject, own in decided
        if own.timing not in {Timing.FORGIVEN, Timing.SILENCED}
        and (is_closed or state.was_silenced_with(subject))
    ]
    return replace(
        state,
        is_unannounced=not (current or is_known),
        has_covered=Timing.COVERED in timings,
        all_wait=not is_known and not any(subject.is_down for subject in announced),
        newest_listed=_newest(subject for subject in subjects if not subject.set_aside),
        newest_announced=_newest(announced),
        newest_urgent=_newest(subject for subject, own in decided if own.is_urgent),
        newest_owed=max(owed, default=None),
        last_recovery=max(
            (own.recovered_at or 0 for own in announced if _has_healed(own)), default=0
        ),
        wait_ends_at=min((own.at for _, own in decided if own.at is not None), default=None),
    )


def _has_healed(subject: Subject) -> bool:
    """Whether a run has ended a problem that was certain."""
    return not (subject.is_down or subject.marked_by or kind_of(subject).is_doubtful)


def _newest(subjects: Iterable[Subject]) -> Position:
    return max((subject.joined for subject in subjects), default=FIRST_POSITION)


def _restart_timers(before: IncidentState, after: IncidentState) -> IncidentState:
    """Have reminders and escalation count from the first message to people."""
    if before.is_unannounced and not after.is_unannounced and after.open:
        return replace(after, notified_at=None, escalate_from=None)
    return after
