"""The times that an idle node advances without writing to the database.

A node that does nothing else still advances three stored times: its heartbeat, when it could last
receive reports, and the latest reading of its clock. A lone node on SQLite keeps their newest
values in ``IdleTimes`` instead. It copies them to the tables with the first heartbeat after any
other write, and any node does so when it registers. The tables are therefore exact whenever two
nodes are registered, and no lease is revoked or kept because of these values.
"""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from sqlalchemy import Connection

INFO_KEY = "idle_times"
"""The entry of ``Connection.info`` that holds the ``IdleTimes``, if the database has them."""


class Advance(NamedTuple):
    """A newer value of a time, which applies only while the table has the ``stored`` one."""

    stored: str
    latest: str


class IdleTimes(Protocol):
    """Times by their metadata key or a node's incarnation, outside of any transaction."""

    def read(self) -> Mapping[str, Advance]:
        """Return what any process has kept."""

    def keep(self, key: str, advance: Advance) -> bool:
        """Keep a time; return ``False`` if the caller has to write it to its table."""

    def allow(self, allowed: bool) -> None:
        """Let ``keep`` accept times until this connection next changes a row, or stop it."""

    def discard(self) -> None:
        """Delete what this connection has kept, and stop keeping times."""


def find_idle_times(conn: Connection) -> IdleTimes | None:
    """Return the idle times of a connection's database."""
    return conn.info.get(INFO_KEY)


def latest_time(conn: Connection, key: str, stored: str) -> str:
    """Return the newest value of a time, given the one in its table."""
    times = find_idle_times(conn)
    advance = None if times is None else times.read().get(key)
    return advance.latest if advance is not None and advance.stored == stored else stored
