"""Combined messages: single messages that summarize many incidents."""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import chain, islice

from tocsin.domain.alerts.incident import SEVERITY_RANK, Closing, Incident, Severity
from tocsin.domain.instant import Millis

MAX_INCIDENTS = 5_000
"""The most incidents in one combined message, because one transaction writes them all."""

_VARIABLE_WORD = re.compile(r"\b[^\W\d]*\d\w*")


def sort_rarest_first(incidents: Sequence[Incident]) -> tuple[Incident, ...]:
    """Sort incidents with unusual errors first, so that a mass failure does not hide them."""
    patterns = {incident.id: _similarity_keys(incident) for incident in incidents}
    counts = Counter(chain.from_iterable(patterns.values()))

    def rank(incident: Incident) -> tuple[int, ...]:
        frequencies = (counts[pattern] for pattern in patterns[incident.id])
        return *frequencies, -SEVERITY_RANK[incident.severity], -incident.number

    return tuple(sorted(incidents, key=rank))


def summarize_incidents(
    combined_id: str, namespace: str, incidents: Sequence[Incident], now: Millis, *, listed: int
) -> Incident:
    """Merge incidents into one summary that names at most ``listed`` jobs or monitors.

    The incidents must be all open or all closed.
    """
    groups = [incident.down or incident.subjects for incident in incidents]
    # One subject of each incident first, so that a large incident does not hide the others.
    ordered = chain((group[:1] for group in groups), (group[1:] for group in groups))
    subjects = tuple(islice(chain.from_iterable(ordered), listed))
    is_open = any(incident.open for incident in incidents)
    more = sum(incident.down_count or incident.subject_count for incident in incidents) - len(
        subjects
    )
    by_hand = any(incident.closing is Closing.BY_HAND for incident in incidents)
    marked = all(incident.closing is Closing.MARKED for incident in incidents)
    closing = Closing.BY_HAND if by_hand else Closing.MARKED if marked else Closing.RECOVERED
    severities = (incident.severity for incident in incidents)
    times = [incident.acknowledged_at or 0 for incident in incidents]
    people = sorted({incident.acknowledged_by or "" for incident in incidents})
    is_acknowledged = is_open and all(times)
    return Incident(
        id=combined_id,
        namespace=namespace,
        number=0,
        severity=max(severities, key=SEVERITY_RANK.__getitem__, default=Severity.INFO),
        cause="digest",
        subjects=subjects,
        more=more,
        more_down=more if is_open or by_hand else 0,
        opened_at=min((incident.opened_at for incident in incidents), default=now),
        updated_at=now,
        closed_at=None if is_open else now,
        closing=None if is_open else closing,
        acknowledged_at=max(times) if is_acknowledged else None,
        acknowledged_by=", ".join(people) if is_acknowledged else None,
        unreached=tuple(
            dict(pair for incident in incidents for pair in incident.unreached).items()
        ),
    )


def _similarity_keys(incident: Incident) -> tuple[str, ...]:
    """Return the error and name of the incident's first job or monitor, without ids or numbers."""
    if not incident.subjects:
        return "", ""
    subject = incident.subjects[0]
    error = (subject.error or "").replace(subject.name, "")[:100]
    return _VARIABLE_WORD.sub("", f"{subject.trouble} {error}"), re.sub(r"\d+", "", subject.name)
