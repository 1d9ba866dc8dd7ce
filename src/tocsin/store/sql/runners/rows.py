"""Reading runners."""

from collections.abc import Collection, Iterable
from typing import Any

from msgspec import convert
from msgspec.structs import replace
from sqlalchemy import Connection, Row, bindparam, select

from tocsin.domain.access.permissions import DEFAULT_NAMESPACE
from tocsin.domain.runners.model import SERVER_LABEL, Instances, Runner, RunnerHost
from tocsin.store.sql.common.rows import load_json
from tocsin.store.sql.runners.tables import runners

_BY_KEYS = select(runners).where(runners.c.key_hash.in_(bindparam("key_hashes", expanding=True)))

_HOST_NAMED_SERVER = select(runners.c.name).where(
    runners.c.namespace == DEFAULT_NAMESPACE, runners.c.name == SERVER_LABEL
)


def load_namespace_runners(conn: Connection, namespace: str) -> list[Runner]:
    """Return a namespace's runners by name."""
    query = select(runners).where(runners.c.namespace == namespace).order_by(runners.c.name)
    return runners_from_rows(conn, conn.execute(query))


def load_runners(
    conn: Connection, key_hashes: Collection[str], *, lock: bool = False
) -> dict[str, Runner]:
    """Return the runners that have these keys, by the hash of the key."""
    query = _BY_KEYS.order_by(runners.c.key_hash).with_for_update() if lock else _BY_KEYS
    rows = conn.execute(query, {"key_hashes": list(key_hashes)})
    return {runner.key_hash: runner for runner in runners_from_rows(conn, rows)}


def runners_from_rows(conn: Connection, rows: Iterable[Row[Any]]) -> list[Runner]:
    """Decode rows of ``runners``, and look up ``label_taken`` for the nodes' own runners."""
    found = [_decode_row(row) for row in rows]
    if any(runner.is_on_server for runner in found) and conn.scalar(_HOST_NAMED_SERVER):
        return [replace(runner, label_taken=runner.is_on_server) for runner in found]
    return found


def _decode_row(row: Row[Any]) -> Runner:
    decoded: dict[str, Any] = {
        "labels": tuple(load_json(row.labels)),
        "host": convert(load_json(row.host), RunnerHost),
        "instances": convert(load_json(row.instances or "{}"), Instances),
    }
    return Runner(**row._asdict() | decoded)
