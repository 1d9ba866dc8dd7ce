"""Moving what format 5 has stored in ``facts`` and ``documents`` to its own tables.

Readers look in both places. Operations and refusals of deliveries move when they next change.
"""

from sqlalchemy import Connection, delete, select

from tocsin.store.port.operations import OperationKind
from tocsin.store.sql.common.metadata_keys import has_prefix
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.operations.rows import find_operations
from tocsin.store.sql.periods.past_schedules import move_past_schedules
from tocsin.store.sql.resources.legacy_texts import IS_TEXT_PART, take_first_section
from tocsin.store.sql.resources.owner_records import move_owner_record
from tocsin.store.sql.resources.tables import documents


def _delete_leftovers(conn: Connection) -> bool:
    """Delete the tokens of searches, and some of a text. The records of owners have moved."""
    conn.execute(delete(facts).where(has_prefix("cycle_search/") | has_prefix("deleted_calendar/")))
    key = documents.c.namespace
    batches = [batch.state for batch in find_operations(conn, OperationKind.JOB_BATCH)]
    if unused := conn.scalar(select(key).where(IS_TEXT_PART, key.not_in(batches)).limit(1)):
        take_first_section(conn, unused)
    return unused is not None


MOVERS = (move_past_schedules, move_owner_record, _delete_leftovers)
"""Each moves a part, and returns whether it has. The next runs only once it has not."""


def move_legacy_state(conn: Connection) -> bool:
    """Move a part; return whether there was any."""
    return any(move(conn) for move in MOVERS)
