"""Re-evaluation of open incidents against the current alert rules, silences and definitions."""

from collections import defaultdict

from msgspec.structs import replace
from sqlalchemy import Connection, bindparam, select, text, update

from tocsin.domain.alerts.after_silence import await_started_run, extend_silence
from tocsin.domain.alerts.grouping import MAX_SUBJECTS
from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_lifecycle import review_incident
from tocsin.domain.alerts.incident_state import IncidentMembership, IncidentState
from tocsin.domain.alerts.rules_and_silences import AlertPolicy
from tocsin.domain.alerts.subjects import refresh_entry
from tocsin.domain.instant import MINUTE, Millis
from tocsin.domain.monitors.state import MonitorState
from tocsin.store.sql.alerts.incidents import save_incidents, save_memberships
from tocsin.store.sql.alerts.inputs import load_subjects
from tocsin.store.sql.alerts.policies import StoredPolicies
from tocsin.store.sql.alerts.rows import INCIDENT, SUBJECT
from tocsin.store.sql.alerts.tables import STILL_DOWN, incident_subjects, incidents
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
_DOWN = select(incident_subjects.c.incident_id, incident_subjects.c.data).where(
    incident_subjects.c.incident_id.in_(bindparam("ids", expanding=True)), text(STILL_DOWN)
)


def review_due_incidents(tx: Transaction, now: Millis) -> bool:
    """Re-evaluate a batch of incidents that are due for a check; return whether more may remain."""
    conn = tx.conn
    states, more = _load_due_incidents(conn, now)
    if not states:
        return more
    down: dict[str, list[Subject]] = defaultdict(list)
    for incident_id, data in conn.execute(_DOWN, {"ids": [state.id for state in states]}):
        down[incident_id] += SUBJECT.load_readable([data])
    infos = load_subjects(
        conn, tx.statements, tx.cache, [subject for part in down.values() for subject in part]
    )
    policies = StoredPolicies(conn, tx.cache.policies)
    reviewed, edited = [], []
    for state in states:
        policy = policies.get(state.namespace, AlertPolicy())
        alerts, resumed = [], False
        for stored in down[state.id]:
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
                edited.append(IncidentMembership(incident_id=state.id, subject=subject))
                resumed |= stored.paused_by_rule and not subject.paused_by_rule
            alerts.append(alert)
        after = review_incident(state, alerts, now) if state.open else state
        reviewed.append(replace(after, revision=after.revision + resumed))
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
        subjects += state.down
        if states and subjects > MAX_SUBJECTS:
            return states, True
        states.append(state)
    return states, len(rows) == BATCH
