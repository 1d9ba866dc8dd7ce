"""Give the alert rows of 0.1 to 0.7 the values that newer ones have, and review their incidents."""

import json
from collections.abc import Callable
from typing import Any

import sqlalchemy as sa
from alembic import op
from sqlalchemy.dialects.postgresql import UUID

revision = "0050"
down_revision = "0049"
branch_labels = None
depends_on = None

type _Data = dict[str, Any]

_Id = sa.Text().with_variant(UUID(as_uuid=False), "postgresql")

# Version 0.1 kept a message in the incident until it queued it.
_QUEUE = sa.text(
    """UPDATE notices SET telling = :type, wanted = told + 1, data = NULL
    WHERE incident_id = :id AND (wanted <= told OR telling = 'changed')"""
)
_REVIEW = """UPDATE incidents SET look_at = 0
    WHERE closed_at IS NULL AND data NOT LIKE '%"last_recovery"%' OR id IN (
        SELECT incident_id FROM notices WHERE wanted > told AND (priority IS NULL OR data IS NULL)
    )"""


def upgrade() -> None:
    _convert("incidents", ["id"], """data NOT LIKE '%"route"%'""", _add_route)
    subjects = "incident_subjects", ["incident_id", "subject_id"]
    _convert(*subjects, "data LIKE '%paused by the rule%'", _add_pause)
    _convert(*subjects, "data LIKE '%The run is taking longer than usual%'", _add_estimate)
    _convert("transitions", ["monitor_id", "id"], """data LIKE '%"paused by %'""", _add_pauser)
    # Version 0.6 warned for a day about a monitor's second host that had stopped.
    op.execute("""DELETE FROM component_problems WHERE data LIKE '%"kind"\\:"twin_host_gone"%'""")
    gone = "closed_at IS NULL AND cause LIKE 'component_twin_host_gone%'"
    _convert("incidents", ["id"], gone, lambda incident: {"expires_at": incident["opened_at"]})
    op.execute(f"UPDATE incidents SET look_at = 0 WHERE {gone}")  # noqa: S608
    op.execute(_REVIEW)


def _add_route(incident: _Data) -> _Data:
    added = {"route": incident.get("channels", []), "escalate_from": None, "pending": None}
    if incident.get("loud_at") is not None:
        added["escalate_from"] = incident.get("escalate_from") or incident["opened_at"]
        if incident.get("escalate_to") and incident.get("escalate_at") is None:
            added["escalated_at"] = 0
    if incident.get("pending") and incident.get("closed_at") is None:
        op.get_bind().execute(_QUEUE, {"type": incident["pending"], "id": incident["id"]})
    return added


def _add_pause(subject: _Data) -> _Data:
    is_paused = (subject.get("changed") or "").startswith("paused by the rule")
    return {"is_paused": True} if is_paused else {}


def _add_estimate(subject: _Data) -> _Data:
    is_estimate = (subject.get("error") or "").startswith("The run is taking longer than usual")
    return {"is_estimate": True} if is_estimate and subject["trouble"] == "overrun" else {}


def _add_pauser(transition: _Data) -> _Data:
    if transition["health"] != "paused" or transition.get("by"):
        return {}
    return {"by": transition["detail"].removeprefix("paused by ")}


def _convert(name: str, key: list[str], condition: str, add: Callable[[_Data], _Data]) -> None:
    """Add fields to the JSON of the matching rows. ``None`` removes a field."""
    conn = op.get_bind()
    table = sa.table(name, *(sa.column(part, _Id) for part in key), sa.column("data"))
    query = sa.select(table).where(sa.text(condition)).order_by(*key).with_for_update()
    for *values, text in conn.execute(query).all():
        try:
            old = json.loads(text)
            added = add(old)
        except ValueError, LookupError, TypeError, AttributeError:
            continue  # No node can read it either.
        new = {k: v for k, v in (old | added).items() if v is not None or k not in added}
        if new != old:
            row = table.update().filter_by(**dict(zip(key, values, strict=True)))
            conn.execute(row.values(data=json.dumps(new, separators=(",", ":"))))
