"""The order of an incident's subjects. The first gives the incident its title and its error."""

from collections.abc import Iterable

from tocsin.domain.alerts.incident import SEVERITY_RANK, Subject
from tocsin.domain.alerts.kinds import kind_of

MAX_WORST = 10

Rank = tuple[int, ...]
"""A sort key, which is lower for a worse subject."""


def rank_subject(subject: Subject) -> Rank:
    """Rank a subject by the severity of its alert, and among equals by what has happened."""
    kind = kind_of(subject)
    return (
        -SEVERITY_RANK[subject.severity or kind.severity],
        -1 if subject.paused_by_rule else 0,
        -SEVERITY_RANK[kind.severity],
        int(kind.is_doubtful),
    )


def worst_first(subjects: Iterable[Subject]) -> list[Subject]:
    """Order subjects: those that are down first, each after its causes, and then the worst first.

    The given order decides the rest.
    """
    ordered: list[Subject] = []
    remaining = sorted(subjects, key=rank_subject)
    while remaining:
        ids = {(subject.id, subject.is_down) for subject in remaining}
        waiting = {
            subject.id
            for subject in remaining
            if any((cause, subject.is_down) in ids for cause in subject.causes)
        }
        causes = [subject for subject in remaining if subject.id not in waiting]
        if not causes:
            # Subjects that were added before and after an edit of their parents can name each other
            # as causes.
            break
        ordered += causes
        remaining = [subject for subject in remaining if subject.id in waiting]
    return sorted(ordered + remaining, key=lambda subject: not subject.is_down)


def order_subjects(subjects: Iterable[Subject]) -> list[Subject]:
    """Order subjects by ``worst_first``. Of equals, the one that joined first keeps the title."""
    return worst_first(sorted(subjects, key=lambda own: (own.joined, own.since, own.id)))


def track_worst(
    worst: tuple[tuple[str, Rank], ...], subject: Subject
) -> tuple[tuple[str, Rank], ...]:
    """Return ``IncidentState.worst`` after one of the incident's subjects has changed."""
    ranks = dict(worst) | {subject.id: rank_subject(subject)}
    if not subject.is_down:
        del ranks[subject.id]
    return tuple(sorted(ranks.items(), key=lambda entry: entry[1])[:MAX_WORST])
