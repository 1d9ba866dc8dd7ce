"""Loads the open warnings of jobs and monitors."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from sqlalchemy import Connection, select, text

from tocsin.domain.attention.items import Named
from tocsin.domain.components.problem import owner_of_component
from tocsin.domain.wording.reasons import OpenWarning, as_warning
from tocsin.store.sql.alerts.rows import PROBLEM, SUBJECT
from tocsin.store.sql.alerts.tables import STILL_DOWN, incident_subjects, incidents
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.components.tables import component_problems

_member = incident_subjects.c
_number = select(incidents.c.number).where(incidents.c.id == _member.incident_id)
_OPEN = select(_member.data, _number.scalar_subquery()).where(text(STILL_DOWN))


def load_warnings(
    conn: Connection, namespace: str, subjects: Sequence[Named]
) -> Mapping[str, Sequence[OpenWarning]]:
    """Implement ``AttentionStore.list_warnings``."""
    by_name = {(subject.kind, subject.name): subject.id for subject in subjects}
    owners = {subject.id: subject.id for subject in subjects}
    for tracked in PROBLEM.load_readable(conn.scalars(select(component_problems.c.data))):
        problem = tracked.problem
        owner = owner_of_component(f"{problem.component}/{problem.name}")
        if problem.namespace == namespace and owner is not None and owner in by_name:
            owners[problem.id] = by_name[owner]
    found = defaultdict(list)
    for part in sorted_chunks(owners):
        for data, number in conn.execute(_OPEN.where(_member.subject_id.in_(part))):
            if (subject := SUBJECT.try_load(data)) and (warning := as_warning(subject, number)):
                found[owners[subject.id]].append(warning)
    return {key: sorted(own, key=lambda warning: warning.incident) for key, own in found.items()}
