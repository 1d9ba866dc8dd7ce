"""Reading runners."""

from collections.abc import Collection
from typing import Any

from msgspec import convert
from sqlalchemy import Connection, Row, bindparam, select

from tocsin.domain.runners.model import Instances, Runner, RunnerHost
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.runners.tables import runners

_BY_KEYS = select(runners).where(runners.c.key_hash.in_(bindparam("key_hashes", expanding=True)))


def load_namespace_runners(conn: Connection, namespace: str) -> list[Runner]:
    """Return a namespace's runners by name."""
    query = select(runners).where(runners.c.namespace == namespace).order_by(runners.c.name)
    return [runner_from_row(row) for row in conn.execute(query)]


def load_runners(
    conn: Connection, key_hashes: Collection[str], *, lock: bool = False
) -> dict[str, Runner]:
    """Return the runners that have these keys, by the hash of the key."""
    query = _BY_KEYS.order_by(runners.c.key_hash).with_for_update() if lock else _BY_KEYS
    rows = conn.execute(query, {"key_hashes": list(key_hashes)})
    return {row.key_hash: runner_from_row(row) for row in rows}


def runner_from_row(row: Row[Any]) -> Runner:
    """Decode a row of ``runners``."""
    decoded = {
        "labels": tuple(load_json(row.labels)),
        "host": convert(load_json(row.host), RunnerHost),
        "instances": convert(load_json(row.instances or "{}"), Instances),
    }
    return Runner(**row._asdict() | decoded)
