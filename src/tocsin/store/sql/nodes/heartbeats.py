"""Reading and renewing leases, whose newest times may be in ``idle_times``."""

from dataclasses import replace

from sqlalchemy import Connection, bindparam, select, update

from tocsin.domain.instant import MINUTE, Millis
from tocsin.store.port import Node
from tocsin.store.sql.common.idle_times import Advance, find_idle_times, latest_time
from tocsin.store.sql.common.metadata_keys import IDLE_TIME_KEYS, set_table_value
from tocsin.store.sql.common.rows import node_from_row
from tocsin.store.sql.nodes.tables import nodes

MAX_TABLE_LAG: Millis = 5 * MINUTE
"""How far the times in the tables, and so in a copy of the database, may be behind."""

_ALL = select(nodes).order_by(nodes.c.name, nodes.c.started_at)
_LEASES = "SELECT heartbeat_at, incarnation, lease_until - heartbeat_at, load FROM nodes LIMIT 2"
_RENEW = update(nodes).where(nodes.c.incarnation == bindparam("key"))
_ADVANCE = _RENEW.where(nodes.c.heartbeat_at == bindparam("stored")).values(
    heartbeat_at=bindparam("latest"),
    lease_until=nodes.c.lease_until - nodes.c.heartbeat_at + bindparam("latest"),
)


def list_nodes(conn: Connection) -> list[Node]:
    """Implement ``NodeReader.nodes``."""
    found = []
    for row in conn.execute(_ALL):
        node = node_from_row(row._asdict())
        at = int(latest_time(conn, node.incarnation, str(node.heartbeat_at)))
        until = node.lease_until + at - node.heartbeat_at
        found.append(replace(node, heartbeat_at=at, lease_until=until))
    return found


def renew_lease(
    conn: Connection, incarnation: str, *, now: Millis, ttl: Millis, load: str | None
) -> bool:
    """Renew a lease; return ``False`` if it was revoked."""
    times = find_idle_times(conn)
    leases = conn.connection.execute(_LEASES).fetchall() if times else []
    if times and [lease[1:] for lease in leases] == [(incarnation, ttl, load)]:
        stored = leases[0][0]
        advance = Advance(str(stored), str(now))
        if 0 <= now - stored < MAX_TABLE_LAG and times.keep(incarnation, advance):
            return True
    store_idle_times(conn)
    values = {"heartbeat_at": now, "lease_until": now + ttl, "load": load}
    renewed = bool(conn.execute(_RENEW, {"key": incarnation, **values}).rowcount)
    if times:
        times.allow(renewed and len(leases) == 1)
    return renewed


def store_idle_times(conn: Connection) -> None:
    """Copy the idle times to their tables."""
    times = find_idle_times(conn)
    for key, (stored, latest) in times.read().items() if times else ():
        if key in IDLE_TIME_KEYS:
            set_table_value(conn, key, latest, if_value=stored)
        else:
            conn.execute(_ADVANCE, {"key": key, "stored": int(stored), "latest": int(latest)})
