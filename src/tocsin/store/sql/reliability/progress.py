"""Storage of how much execution and monitor history has been added to the daily counts."""

import msgspec
from msgspec.structs import replace
from sqlalchemy import Connection

from tocsin.domain.instant import Millis
from tocsin.domain.value import Value
from tocsin.store.sql.common.metadata_keys import get_metadata, lock_metadata, set_metadata

_KEY = "reliability"


class RollupProgress(Value, frozen=True, kw_only=True):
    """How far executions and monitor uptime have been added to the daily counts."""

    writes: int = 0
    """Incremented by each change."""
    journal_since: Millis | None = None
    """When the journal began, a whole second. Earlier executions are counted from their rows."""
    backfill_after: str | None = None
    """The id of the last earlier execution that was counted; ``None`` if none remain."""
    uptime_until: Millis = 0


def load_progress(conn: Connection) -> RollupProgress:
    """Read how far the rollups have progressed."""
    return msgspec.json.decode(get_metadata(conn, _KEY) or "{}", type=RollupProgress)


def lock_progress(conn: Connection) -> RollupProgress:
    """Read the rollup progress, and lock it until commit."""
    return msgspec.json.decode(lock_metadata(conn, _KEY, "{}"), type=RollupProgress)


def save_progress(conn: Connection, before: RollupProgress, after: RollupProgress) -> bool:
    """Store the rollup progress if it still equals ``before``; return whether it was stored."""
    stored = lock_metadata(conn, _KEY, "{}")
    value = msgspec.json.encode(replace(after, writes=before.writes + 1)).decode()
    unchanged = msgspec.json.decode(stored, type=RollupProgress) == before
    return unchanged and set_metadata(conn, _KEY, value, if_value=stored)
