"""Global key-value metadata, which is stored in the ``facts`` table."""

from sqlalchemy import ColumnElement, Connection, bindparam, delete, select, update

from tocsin.store.port.maintenance import WATERMARK_KEY
from tocsin.store.port.monitors import LAST_AVAILABLE_AT
from tocsin.store.sql.common.idle_times import Advance, find_idle_times, latest_time
from tocsin.store.sql.common.tables import facts
from tocsin.store.sql.common.upsert import insert_if_new

IDLE_TIME_KEYS = frozenset({LAST_AVAILABLE_AT, WATERMARK_KEY})
"""The keys whose newest value may be in ``idle_times``. Set them last in a transaction."""

# Prebuilt: building these statements takes longer than running them.
_GET = select(facts.c.value).where(facts.c.name == bindparam("of"))
_HOLD = _GET.with_for_update()
_SET = (
    update(facts)
    .where(facts.c.name == bindparam("of"), facts.c.value == bindparam("was"))
    .values(value=bindparam("to"))
)
_DELETE = delete(facts).where(facts.c.name == bindparam("of"))
_DELETE_IF = _DELETE.where(facts.c.value == bindparam("was"))


def get_metadata(conn: Connection, name: str, *, lock: bool = False) -> str | None:
    """Return the value of a metadata key, or ``None`` if unset. ``lock`` holds it until commit."""
    found = get_table_value(conn, name, lock=lock)
    return latest_time(conn, name, found) if found and name in IDLE_TIME_KEYS else found


def get_table_value(conn: Connection, name: str, *, lock: bool = False) -> str | None:
    """Like ``get_metadata``, but without ``idle_times``."""
    found: str | None = conn.scalar(_HOLD if lock else _GET, {"of": name})
    return found


def has_prefix(prefix: str) -> ColumnElement[bool]:
    """Match the metadata keys that start with a prefix. Unlike ``LIKE``, a range uses the index."""
    return (facts.c.name >= prefix) & (facts.c.name < _prefix_end(prefix))


def _prefix_end(prefix: str) -> str:
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)


def set_metadata(conn: Connection, name: str, value: str, *, if_value: str | None) -> bool:
    """Set a metadata key if it holds ``if_value`` (``None`` if unset); return whether it did."""
    if if_value is None:
        return insert_if_new(conn, facts, {"name": name, "value": value})
    if name in IDLE_TIME_KEYS and (times := find_idle_times(conn)):
        stored = get_table_value(conn, name)
        if stored is None or latest_time(conn, name, stored) != if_value:
            return False
        if times.keep(name, Advance(stored, value)):
            return True
        if_value = stored
    return set_table_value(conn, name, value, if_value=if_value)


def set_table_value(conn: Connection, name: str, value: str, *, if_value: str) -> bool:
    """Like ``set_metadata``, but without ``idle_times``."""
    return conn.execute(_SET, {"of": name, "was": if_value, "to": value}).rowcount == 1


def delete_metadata(conn: Connection, name: str, *, if_value: str | None = None) -> bool:
    """Delete a metadata key, unless it differs from ``if_value``; return whether it did."""
    if if_value is None:
        return conn.execute(_DELETE, {"of": name}).rowcount == 1
    return conn.execute(_DELETE_IF, {"of": name, "was": if_value}).rowcount == 1


def lock_metadata(conn: Connection, name: str, default: str) -> str:
    """Lock a metadata key until commit and return its value; if unset, set it to ``default``."""
    value = _lock_or_create_key(conn, name, default)
    return default if value is None else value


def swap_metadata(conn: Connection, name: str, value: str) -> str | None:
    """Set a metadata key, locking it until commit, and return its previous value."""
    before = _lock_or_create_key(conn, name, value)
    if before is not None:
        set_metadata(conn, name, value, if_value=before)
    return before


def write_and_undo(conn: Connection) -> None:
    """Add and delete a key that nothing else uses, so that the commit has to reach the disk."""
    name = "trial_write"
    set_metadata(conn, name, "", if_value=None)
    delete_metadata(conn, name)


def _lock_or_create_key(conn: Connection, name: str, default: str) -> str | None:
    """Lock a metadata key and return its value; if unset, store ``default`` and return ``None``."""
    value = get_metadata(conn, name, lock=True)
    if value is None and not set_metadata(conn, name, default, if_value=None):
        value = get_metadata(conn, name, lock=True)
    return value
