"""Storage of idempotency keys and the results of their API requests."""

from sqlalchemy import Connection, bindparam, delete, func, insert, select, text

from tocsin.domain.hooks.model import DELIVERY_RETENTION
from tocsin.domain.instant import DAY, Millis
from tocsin.store.port import IdempotentRequest
from tocsin.store.sql.common.rows import request_from_row, request_row, sanitize_text
from tocsin.store.sql.common.tables import NO_DELIVERY, requests

RETENTION: Millis = DAY


_IS_KEY = tuple(requests.c[name] == bindparam(name) for name in ("namespace", "operation", "key"))
_BY_KEY = select(requests).where(*_IS_KEY)
_DROP = delete(requests).where(*_IS_KEY)
_INSERT = insert(requests)
_PURGE_ALL = delete(requests).where(requests.c.created_at < bindparam("before"))
_PURGE_KEYS = _PURGE_ALL.where(text(NO_DELIVERY))


def find_duplicate_request(
    conn: Connection, request: IdempotentRequest | None
) -> IdempotentRequest | None:
    """Return the stored request with the same idempotency key, if any."""
    if request is None:
        return None
    return find_request(conn, request.namespace, request.operation, request.key)


def find_request(
    conn: Connection, namespace: str, operation: str, key: str
) -> IdempotentRequest | None:
    """Find a request by idempotency key."""
    row = conn.execute(_BY_KEY, _key_params(namespace, operation, key)).first()
    return None if row is None else request_from_row(row._asdict())


def store_request(conn: Connection, request: IdempotentRequest | None) -> None:
    """Store an idempotent request and its result."""
    if request is not None:
        conn.execute(_INSERT, request_row(request))


def delete_request(conn: Connection, request: IdempotentRequest | None) -> None:
    """Delete a rejected request, freeing its idempotency key."""
    if request is not None:
        conn.execute(_DROP, _key_params(request.namespace, request.operation, request.key))


def purge_requests(conn: Connection, before: Millis) -> None:
    """Delete idempotency keys that are more than 24 hours old, and expired delivery ids.

    Age is measured from the newest key's timestamp, or from ``before`` if that is later. Using only
    the history cutoff ``before`` would keep keys as long as executions.
    """
    newest = conn.execute(select(func.max(requests.c.created_at))).scalar()
    if newest is not None:
        latest = max(newest, before)
        conn.execute(_PURGE_KEYS, {"before": latest - RETENTION})
        conn.execute(_PURGE_ALL, {"before": latest - DELIVERY_RETENTION})


def _key_params(namespace: str, operation: str, key: str) -> dict[str, str]:
    return {"namespace": namespace, "operation": operation, "key": sanitize_text(key)}
