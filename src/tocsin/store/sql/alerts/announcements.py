"""Loading of the facts that decide when people hear of a subject."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache, partial

from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.alerts.announcements.cache import cache_announcements, extend_announcements
from tocsin.domain.alerts.announcements.decision import IncidentFacts
from tocsin.domain.alerts.announcements.status import SubjectAlert, explain_alert
from tocsin.domain.alerts.incident import Closing, Subject
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.instant import FOREVER, Millis
from tocsin.store.port.alerts import MAX_LISTED_SUBJECTS
from tocsin.store.sql.alerts.incidents import load_causes, load_members
from tocsin.store.sql.alerts.outbox_rows import load_entries
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.common.ids import sorted_chunks
from tocsin.store.sql.common.rows import try_decode_execution
from tocsin.store.sql.executions.tables import AWAITS_PARENTS, LIVE, executions

_WAITING_RUNS = select(executions).where(
    executions.c.job_id.in_(bindparam("ids", expanding=True)), text(LIVE), text(AWAITS_PARENTS)
)


def _load_block_ends(conn: Connection, subjects: Collection[Subject]) -> dict[str, Millis]:
    """Return, by job id, when the first wait ends of the subjects' runs that are blocked."""
    ends: dict[str, Millis] = {}
    for ids in sorted_chunks(
        own.id for own in subjects if own.is_down and own.only_waits_for_parent
    ):
        for run in map(try_decode_execution, conn.execute(_WAITING_RUNS, {"ids": ids})):
            if run and (wait := run.parent_wait) and wait.blocked_at:
                ends[run.job_id] = min(wait.until or FOREVER, ends.get(run.job_id, FOREVER))
    return ends


def gather_facts(
    conn: Connection,
    state: IncidentState,
    subjects: Collection[Subject],
    policies: StoredPolicies,
    now: Millis,
) -> IncidentFacts:
    """Return the facts about an incident's subjects, which must include their causes."""
    # Only a job whose parent no longer covers it needs this query.
    load_block_ends = cache(partial(_load_block_ends, conn, subjects))
    return IncidentFacts(
        state=state,
        subjects={subject.id: subject for subject in subjects},
        find_block_end=lambda job_id: load_block_ends().get(job_id),
        policy=policies.get(state.namespace, AlertPolicy()),
        now=now,
    )


def summarize_announcements(
    conn: Connection,
    states: Collection[IncidentState],
    saved: Iterable[IncidentMembership],
    policies: StoredPolicies,
    now: Millis,
) -> list[IncidentState]:
    """Bring the summaries of incidents up to date, after the entries ``saved`` have changed."""
    changed: dict[str, list[Subject]] = defaultdict(list)
    for membership in saved:
        changed[membership.incident_id].append(membership.subject)
    partial = [state for state in states if len(changed[state.id]) < state.subjects]
    extended = {state.id for state in partial if changed[state.id] and _may_extend(state, now)}
    members = load_members(conn, [state.id for state in partial if state.id not in extended])
    result = []
    for state in states:
        own = members.get(state.id) or changed[state.id]
        if state.id in extended:
            with_causes = [*load_causes(conn, state.id, own), *own]
            facts = gather_facts(conn, state, with_causes, policies, now)
            result.append(extend_announcements(facts, own))
        else:
            result.append(cache_announcements(gather_facts(conn, state, own, policies, now)))
    return result


def _may_extend(state: IncidentState, now: Millis) -> bool:
    """Whether an incident is too large to read at each change, and its last summary still holds."""
    is_large = state.subjects > MAX_LISTED_SUBJECTS
    return is_large and state.reopened_at != now and state.closing in {None, Closing.RECOVERED}


def explain_alerts(
    conn: Connection,
    state: IncidentState,
    subjects: Sequence[Subject],
    policies: StoredPolicies,
    now: Millis,
) -> Mapping[str, SubjectAlert]:
    """Implement ``AlertStore.explain_alerts``."""
    with_causes = [*load_causes(conn, state.id, subjects), *subjects]
    facts = gather_facts(conn, state, with_causes, policies, now)
    entries = load_entries(conn, state)
    return {subject.id: explain_alert(subject, facts, entries) for subject in subjects}
