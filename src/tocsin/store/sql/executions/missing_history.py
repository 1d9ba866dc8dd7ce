"""Where the executions are incomplete, because of retention or a migration."""

from collections.abc import Sequence

from sqlalchemy import Connection, select

from tocsin.domain.executions.model import fire_time_from_id
from tocsin.domain.instant import Millis
from tocsin.store.sql.common.id_lists import in_ids
from tocsin.store.sql.common.ids import FIRST_ID, min_id_at_time, sorted_chunks
from tocsin.store.sql.common.metadata_keys import get_metadata
from tocsin.store.sql.maintenance.tables import history_marks

POSITION_KEY = "retention_position"
"""The id up to which the server's retention has examined the executions."""


_SUCCESSES_SINCE = select(history_marks.c.job_id, history_marks.c.successes_since).where(
    in_ids(history_marks.c.job_id)
)


def find_deleted_successes(
    conn: Connection, job_ids: Sequence[str], since: Millis
) -> dict[str, Millis]:
    """Implement ``MaintenanceStore.find_deleted_successes``."""
    found = dict.fromkeys(job_ids, complete_since(get_metadata(conn, POSITION_KEY) or FIRST_ID))
    for ids in sorted_chunks(job_ids):
        found.update((row[0], row[1]) for row in conn.execute(_SUCCESSES_SINCE, {"ids": ids}))
    return {key: at for key, at in found.items() if at > since}


def load_successes_since(conn: Connection, job_id: str) -> Millis:
    """Implement ``MaintenanceStore.successes_complete_since``."""
    return find_deleted_successes(conn, [job_id], 0).get(job_id, 0)


def complete_since(position: str) -> Millis:
    """Return the first fire time of which a walk up to ``position`` has seen no execution."""
    at = fire_time_from_id(position)
    return at if position == min_id_at_time(at) else at + 1
