"""SQL storage for attempts to sign in."""

from collections.abc import Collection, Mapping, Sequence
from typing import override

from sqlalchemy import Connection, delete, select, update

from tocsin.domain.access.audit import AuditEntry
from tocsin.domain.access.failure_limits import FailureLimit, Failures
from tocsin.domain.instant import Millis
from tocsin.store.port.sign_in_attempts import SignInAttemptStore
from tocsin.store.sql.access.audit import write_audit
from tocsin.store.sql.access.tables import sign_in_attempts
from tocsin.store.sql.common.base import StoreBase, read_transaction, write_transaction
from tocsin.store.sql.common.transaction import Transaction
from tocsin.store.sql.common.upsert import insert_if_new


class SqlSignInAttempts(StoreBase, SignInAttemptStore):
    """The SQL implementation of ``SignInAttemptStore``."""

    @override
    @write_transaction
    def take_attempt(
        self,
        tx: Transaction,
        limits: Mapping[str, int],
        *,
        now: Millis,
        window: Millis,
        audit: Sequence[AuditEntry] = (),
    ) -> Millis | None:
        table, named = sign_in_attempts, sign_in_attempts.c.counter.in_(limits)

        def find_end_of_block() -> Millis | None:
            locked = select(table).where(named).order_by(table.c.counter).with_for_update()
            ends = (
                FailureLimit.per_window(limits[row.counter], window).blocked_until(
                    Failures(count=row.attempts, forgive_at=row.expires_at), now
                )
                for row in tx.conn.execute(locked)
            )
            return max(filter(None, ends), default=None)

        tx.conn.execute(delete(table).where(table.c.expires_at <= now))
        # Checked before the inserts as well, so that a blocked client cannot add rows.
        if (until := find_end_of_block()) is not None:
            return until
        for counter in sorted(limits):
            row = {"counter": counter, "attempts": 0, "expires_at": now + window}
            insert_if_new(tx.conn, table, row)
        if (until := find_end_of_block()) is None:
            tx.conn.execute(update(table).where(named).values(attempts=table.c.attempts + 1))
            write_audit(tx, audit, ())
        return until

    @override
    @read_transaction
    def count_attempts(
        self, conn: Connection, counters: Collection[str], *, now: Millis
    ) -> Mapping[str, int]:
        table = sign_in_attempts
        query = select(table).where(table.c.counter.in_(counters), table.c.expires_at > now)
        return {row.counter: row.attempts for row in conn.execute(query)}

    @override
    @write_transaction
    def refund_attempt(self, tx: Transaction, counters: Collection[str]) -> None:
        attempts = sign_in_attempts.c.attempts
        for counter in sorted(counters):
            used = update(sign_in_attempts).filter_by(counter=counter).where(attempts > 0)
            tx.conn.execute(used.values(attempts=attempts - 1))
            # The end of its window would reveal that somebody has signed in.
            tx.conn.execute(delete(sign_in_attempts).filter_by(counter=counter, attempts=0))
