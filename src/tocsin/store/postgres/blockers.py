"""Long transactions that hold locks on Tocsin's tables, and so hold up a migration.

A migration that did not get its locks watches these instead of queueing again, because every later
request for the table would wait behind it.
"""

import time

from sqlalchemy import Connection

from tocsin.domain.duration import format_duration
from tocsin.domain.findings import Finding
from tocsin.store.migrations.foreign_tables import list_names
from tocsin.store.postgres.checks import OWN_TABLES, table_parameters
from tocsin.store.postgres.statements import raw_connection

LONG_TRANSACTION = 1.0
"""Seconds from which a transaction is a blocker. Those of nodes are shorter."""

# The text of a query is left out, because it may hold secrets.
_HOLDERS = f"""{OWN_TABLES}
    SELECT virtualtransaction, l.pid, usename, application_name, host(client_addr), state,
        extract(epoch FROM clock_timestamp() - xact_start)::int,
        array_agg(DISTINCT coalesce(pg_partition_root(relation), relation)::regclass::text)
    FROM pg_locks l LEFT JOIN pg_stat_activity USING (pid)
    WHERE granted AND l.pid IS DISTINCT FROM pg_backend_pid() AND relation IN (SELECT oid FROM own)
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
    GROUP BY 1, 2, 3, 4, 5, 6, xact_start ORDER BY xact_start"""  # noqa: S608  # constants


def find_blockers(conn: Connection) -> dict[str, Finding]:
    """Return the blockers by transaction id, oldest first; takes no lock on Tocsin's tables.

    Looks twice, because PostgreSQL hides the age of other roles' transactions.
    """
    if not (before := find_lock_holders(conn)):
        return {}
    time.sleep(LONG_TRANSACTION)
    return {key: holder for key, holder in find_lock_holders(conn).items() if key in before}


def find_lock_holders(conn: Connection) -> dict[str, Finding]:
    """Return all other transactions that hold a lock on one of Tocsin's tables, by id."""
    holders = {}
    rows = raw_connection(conn).execute(_HOLDERS, table_parameters())
    for key, pid, user, program, host, state, seconds, tables in rows:
        age = seconds and f"open for {format_duration(seconds * 1_000)}"
        details = filter(None, (program, user and f"user {user}", host, state, age))
        who = f"session {pid} ({', '.join(details)})" if pid else "a prepared transaction"
        end = f"SELECT pg_terminate_backend({pid})" if pid else "ROLLBACK PREPARED"
        holders[key] = Finding(
            code="blocker",
            problem=f"{who} holds locks on {list_names(tables)}",
            remedy=f"wait until it has finished, or end it with {end}",
        )
    return holders
