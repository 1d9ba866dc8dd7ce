"""Re-evaluation of open incidents against the current alert rules, silences and definitions."""

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select, text, update

from tocsin.domain.alerts.grouping.incident_choice import MAX_SUBJECTS
from tocsin.domain.alerts.incident_review import review_incident
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.policy.after_silence import await_started_run, extend_silence
from tocsin.domain.alerts.policy.routing import AlertPolicy
from tocsin.domain.alerts.subjects import refresh_entry
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.state import MonitorState
from tocsin.store.sql.alerts.announcements import gather_facts
from tocsin.store.sql.alerts.incidents import load_members, save_incidents, save_memberships
from tocsin.store.sql.alerts.inputs import load_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import INCIDENT
from tocsin.store.sql.alerts.tables import incidents
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.monitors.rows import MONITOR_STATE
from tocsin.store.sql.monitors.tables import CHECK_SCHEDULED, watches

BATCH = 200
"""The maximum number of incidents that one transaction reviews."""

_DUE = (
    select(incidents.c.id, incidents.c.data)
    .where(text(CHECK_SCHEDULED), incidents.c.look_at <= bindparam("now"))
    .order_by(incidents.c.look_at)
    .limit(BATCH)
)


def review_due_incidents(tx: Transaction, now: Millis) -> bool:
    """Re-evaluate a batch of incidents that are due for a check; return whether more may remain."""
    conn = tx.conn
    states, more = _load_due_incidents(conn, now)
    if not states:
        return more
    members = load_members(conn, [state.id for state in states if state.open])
    down = [subject for subjects in members.values() for subject in subjects if subject.is_down]
    infos = load_subjects(conn, tx.statements, tx.cache, down)
    policies = StoredPolicies(conn, tx.cache.policies)
    reviewed, edited = [], []
    for state in states:
        policy = policies.get(state.namespace, AlertPolicy())
        subjects = {subject.id: subject for subject in members.get(state.id, ())}
        alerts, resumed = [], False
        for stored in [subject for subject in subjects.values() if subject.is_down]:
            info = infos.get(stored.id)
            subject = refresh_entry(stored, info, state.namespace)
            alert = policy.evaluate(subject, None if info is None else info.channels, now)
            if info is not None and (spec := info.monitor_spec) is not None:
                alert = extend_silence(alert, spec, policy, (state, stored), now)
                subject = alert.subject
                is_over = state.silenced and subject.quiet_until and not alert.silenced
                if is_over and (monitor_state := _load_monitor_state(conn, subject.id)):
                    alert = await_started_run(alert, spec, monitor_state, now)
            if subject != stored:
                subjects[subject.id] = subject
                edited.append(IncidentMembership(incident_id=state.id, subject=subject))
                resumed |= stored.paused_by_rule and not subject.paused_by_rule
            alerts.append(alert)
        facts = gather_facts(conn, state, subjects.values(), policies, now)
        after = review_incident(facts, alerts) if state.open else state
        reviewed.append(replace(after, revision=after.revision + 1) if resumed else after)
    save_memberships(conn, edited)
    save_incidents(tx, reviewed, policies, now, reviewed=True)
    return more


def _load_monitor_state(conn: Connection, monitor_id: str) -> MonitorState | None:
    data = conn.scalar(select(watches.c.data).where(watches.c.monitor_id == monitor_id))
    return None if data is None else MONITOR_STATE.try_load(data)


def _postpone(conn: Connection, incident_id: str, until: Millis) -> None:
    conn.execute(update(incidents).where(incidents.c.id == incident_id).values(look_at=until))


def _load_due_incidents(conn: Connection, now: Millis) -> tuple[list[IncidentState], bool]:
    rows = conn.execute(_DUE, {"now": now}).all()
    states: list[IncidentState] = []
    subjects = 0
    for row in rows:
        if (state := INCIDENT.try_load(row.data)) is None:
            _postpone(conn, row.id, now + MINUTE)
            continue
        subjects += state.subjects
        if states and subjects > MAX_SUBJECTS:
            return states, True
        states.append(state)
    return states, len(rows) == BATCH
