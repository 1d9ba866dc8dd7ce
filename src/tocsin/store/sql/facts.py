"""Facts about the store as a whole."""

from sqlalchemy import Connection, bindparam, select, update
from sqlalchemy.dialects import postgresql, sqlite

from tocsin.store.sql.tables import facts

# Both dialects know the clause, but SQLAlchemy has it on each one's own insert only.
_ADD = {
    "sqlite": sqlite.insert(facts).on_conflict_do_nothing().returning(facts.c.name),
    "postgresql": postgresql.insert(facts).on_conflict_do_nothing().returning(facts.c.name),
}
# Built once, because that takes longer than to run them.
_GET = select(facts.c.value).where(facts.c.name == bindparam("of"))
_HOLD = _GET.with_for_update()
_SET = (
    update(facts)
    .where(facts.c.name == bindparam("of"), facts.c.value == bindparam("was"))
    .values(value=bindparam("to"))
)


def get_fact(conn: Connection, name: str) -> str | None:
    """A fact, ``None`` where nobody has set it."""
    found: str | None = conn.scalar(_GET, {"of": name})
    return found


def set_fact(conn: Connection, name: str, value: str, *, if_value: str | None) -> bool:
    """Set a fact on condition that it has a value, or none; whether it was set."""
    if if_value is None:
        added = conn.execute(_ADD[conn.dialect.name], {"name": name, "value": value})
        return added.first() is not None
    return conn.execute(_SET, {"of": name, "was": if_value, "to": value}).rowcount == 1


def hold_fact(conn: Connection, name: str, first: str) -> str:
    """A fact, ``first`` where nobody has set it; who else asks waits for this transaction."""
    held = _hold(conn, name, first)
    return first if held is None else held


def swap_fact(conn: Connection, name: str, value: str) -> str | None:
    """Set a fact, and return what it was; who else does so waits for the end of the transaction."""
    before = _hold(conn, name, value)
    if before is not None:
        set_fact(conn, name, value, if_value=before)
    return before


def _hold(conn: Connection, name: str, first: str) -> str | None:
    """Lock a fact; ``None`` where it had to be set first."""
    held: str | None = conn.scalar(_HOLD, {"of": name})
    if held is None and not set_fact(conn, name, first, if_value=None):
        held = conn.scalar(_HOLD, {"of": name})
    return held
