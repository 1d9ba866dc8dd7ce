"""Reading and writing the rows of deferred attempts."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

import msgspec
from sqlalchemy import Connection, bindparam, select, text

from tocsin.domain.deferred.attempts import DeferredAttempt
from tocsin.domain.deferred.timeouts import next_check, rewind_attempt
from tocsin.domain.errors import StoreCorrupt
from tocsin.domain.instant import Millis
from tocsin.store.sql.common.ids import id_chunks
from tocsin.store.sql.common.rows import dump_json, load_json
from tocsin.store.sql.common.upsert import upsert_rows
from tocsin.store.sql.deferred.tables import OPEN_ATTEMPT, deferred_attempts

_BY_KEY = select(deferred_attempts.c.data).where(
    deferred_attempts.c.execution_id == bindparam("of"),
    deferred_attempts.c.number == bindparam("number"),
)
_OF_EXECUTIONS = select(deferred_attempts.c.data).where(
    deferred_attempts.c.execution_id.in_(bindparam("ids", expanding=True))
)


def encode_attempt(attempt: DeferredAttempt) -> str:
    """Serialize a deferred attempt to JSON text."""
    return dump_json(msgspec.to_builtins(attempt))


def decode_attempt(data: str) -> DeferredAttempt:
    """Decode the output of ``encode_attempt``; raises ``StoreCorrupt`` if it is unreadable."""
    try:
        return msgspec.convert(load_json(data), DeferredAttempt)
    except (ValueError, msgspec.ValidationError) as error:
        raise StoreCorrupt(f"a deferred attempt cannot be read from its row ({error})") from error


def load_attempt(conn: Connection, execution_id: str, number: int) -> DeferredAttempt | None:
    """Return a deferred attempt."""
    data = conn.scalar(_BY_KEY, {"of": execution_id, "number": number})
    return None if data is None else decode_attempt(data)


def load_attempts(conn: Connection, execution_ids: Sequence[str]) -> list[DeferredAttempt]:
    """Return all deferred attempts of the given executions."""
    return [decode_attempt(data) for data in conn.scalars(_OF_EXECUTIONS, {"ids": execution_ids})]


def load_last_attempts(
    conn: Connection, execution_ids: Iterable[str]
) -> dict[str, DeferredAttempt]:
    """Return the last deferred attempt of each execution that has a readable one."""
    found = []
    for part in id_chunks(execution_ids):
        for data in conn.scalars(_OF_EXECUTIONS, {"ids": part}).all():
            with suppress(StoreCorrupt):
                found.append(decode_attempt(data))
    return {
        attempt.execution_id: attempt
        for attempt in sorted(found, key=lambda attempt: attempt.number)
    }


def write_attempt(conn: Connection, *attempts: DeferredAttempt) -> None:
    """Insert or replace deferred attempts."""
    rows = [
        {
            "execution_id": attempt.execution_id,
            "number": attempt.number,
            "namespace": attempt.namespace,
            "phase": attempt.phase.value,
            "worker": attempt.worker,
            "check_at": next_check(attempt),
            "data": encode_attempt(attempt),
        }
        for attempt in attempts
    ]
    upsert_rows(conn, deferred_attempts, rows)


def rewind_attempts(conn: Connection, now: Millis) -> None:
    """Reset future times in unfinished deferred attempts, after the clock was set back."""
    query = select(deferred_attempts.c.data).where(text(OPEN_ATTEMPT)).with_for_update()
    for attempt in map(decode_attempt, conn.scalars(query).all()):
        if (corrected := rewind_attempt(attempt, now)) != attempt:
            write_attempt(conn, corrected)
